package admin

import (
	"geodns/internal/operate/notification"
)

func newSender(o *Owners, incidents *IncidentFinder) *notification.Sender {
	u := notification.Uses{Log: o.Log, Name: o.Settings.Start.ServerName(), Config: o.Settings.Config, Fleet: o.Fleet}
	if o.Store.DB != nil {
		u.File = o.Settings.Start.Store + ".notified"
	}
	u.Workflows = o.Settings.Workflows
	u.Incidents = incidents.findForSender
	u.Stalled = incidents.prompt.isStalled
	return notification.New(u)
}
