package admin

import (
	"geodns/internal/base/storelayout"
	"geodns/internal/status/notification"
)

func newSender(o *Services, incidents *IncidentFinder) *notification.Sender {
	u := notification.Uses{Log: o.Log, Name: o.Settings.Start.ServerName(), Config: o.Settings.Config, Fleet: o.Fleet}
	u.File = o.Store.Beside(storelayout.Notified)
	u.Workflows = o.Settings.Workflows
	u.Incidents = incidents.findForSender
	u.Aftermath = incidents.findAftermath
	u.Stalled = incidents.prompt.isStalled
	return notification.New(u)
}
