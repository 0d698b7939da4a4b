package admin

import (
	"context"

	"geodns/internal/change/gitdir"
	"geodns/internal/control"
	"geodns/internal/operate/notification"
	"geodns/internal/operate/overview"
)

func (ad *Admin) newSender() *notification.Sender {
	u := notification.Uses{Log: ad.Log, Name: ad.Settings.Start.ServerName(), Config: ad.Settings.Config, Fleet: ad.Fleet}
	if ad.Store.DB != nil {
		u.File = ad.Settings.Start.Store + ".notified"
	}
	u.InCheckout = func() bool {
		_, repository := gitdir.Locate(ad.ConfigFile)
		return repository != ""
	}
	u.Incidents = func(thorough bool) []control.Incident {
		all := ad.findIncidents(thorough)
		ad.critical.noteSurvey(all)
		return all
	}
	return notification.New(u)
}

// findIncidents waits for the answers of secondaries only if thorough is set.
func (ad *Admin) findIncidents(thorough bool) []control.Incident {
	in := ad.overviewInput(new(ad.status(false)))
	in.Reported = ad.critical.heardReports()
	if !thorough {
		return ad.routine.FindIncidents(*in)
	}
	return overview.Incidents(in)
}

// TestNotifications implements control.LocalCommands.
func (ad *Admin) TestNotifications(ctx context.Context, o control.NotificationTest) ([]control.Delivery, error) {
	return ad.Notifications.Test(ctx, o)
}
