package admin

import (
	"slices"

	"geodns/internal/analyze/drill"
	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/service/primary"
)

// describeDeployment returns what a plan needs to know of the name servers.
func describeDeployment(o *Services) *drill.Deployment {
	d := &drill.Deployment{Config: o.Settings.Config(), Primaries: o.Settings.Zones().Primaries, LookedUp: o.Primary.LookedUp}
	d.Secondaries = func(apex wire.Domain) []drill.Secondary { return describeSecondaries(o.Primary, apex) }
	if r := o.Member.Role(); r != nil && r.Takeover != nil {
		d.Unprotected = !r.Takeover.Protected
	}
	if o.Fleet != nil {
		servers := o.Fleet.Status().Servers
		for _, m := range d.Config.Fleet.Servers {
			if !slices.ContainsFunc(servers, func(s fleet.Server) bool { return s.Name == m.Name && s.Heard }) {
				d.Silent = append(d.Silent, m.Name)
			}
		}
	}
	return d
}

func describeSecondaries(pr *primary.Primary, apex wire.Domain) (list []drill.Secondary) {
	notified := pr.NotifyStatus(apex)
	for _, delay := range pr.Watcher().Delays(apex) {
		hasFailed := func(n control.NotifyStatus) bool {
			return n.Server == delay.Peer.String() && (n.Error != "" || (n.Pending && n.Attempts > 1))
		}
		list = append(list, drill.Secondary{Delay: delay, RefusesNotify: slices.ContainsFunc(notified, hasFailed)})
	}
	return list
}
