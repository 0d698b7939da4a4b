package admin

import (
	"context"
	"net/netip"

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

// findIncidents asks the secondaries what they answer only if thorough is set.
func (ad *Admin) findIncidents(thorough bool) []control.Incident {
	in := ad.overviewInput(new(ad.status(false)))
	in.Reported = ad.critical.heardReports()
	if !thorough {
		in.Secondaries = func([]byte) []netip.AddrPort { return nil }
	}
	return overview.Incidents(in)
}

// TestNotifications implements control.LocalCommands.
func (ad *Admin) TestNotifications(ctx context.Context, o control.NotificationTest) ([]control.Delivery, error) {
	return ad.Notifications.Test(ctx, o)
}
