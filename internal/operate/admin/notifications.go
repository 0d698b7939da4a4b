package admin

import (
	"geodns/internal/control"
	"geodns/internal/operate/notification"
)

func newSender(o *Owners, incidents func(thorough bool) []control.Incident) *notification.Sender {
	u := notification.Uses{Log: o.Log, Name: o.Settings.Start.ServerName(), Config: o.Settings.Config, Fleet: o.Fleet}
	if o.Store.DB != nil {
		u.File = o.Settings.Start.Store + ".notified"
	}
	u.Workflows = o.Settings.Workflows
	u.Incidents = incidents
	return notification.New(u)
}
