package admin

import (
	"geodns/internal/base/storelayout"
	"geodns/internal/status/notification"
)

func newSender(o *Services, incidents *IncidentFinder) *notification.Sender {
	u := notification.Uses{Log: o.Log, Name: o.Settings.Start.ServerName(), Config: o.Settings.Config, Fleet: o.Fleet}
	if o.Store.DB != nil {
		u.File = storelayout.Notified.Path(o.Settings.Start.Store)
	}
	u.Workflows = o.Settings.Workflows
	u.Incidents = incidents.findForSender
	u.Aftermath = incidents.findAftermath
	u.Stalled = incidents.prompt.isStalled
	return notification.New(u)
}
