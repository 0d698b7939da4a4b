package admin

import "geodns/internal/analyze/drill"

// describeDeployment returns what a plan needs to know of the name servers.
func describeDeployment(o *Services) *drill.Deployment {
	d := &drill.Deployment{Config: o.Settings.Config(), Primaries: o.Settings.Zones().Primaries, LookedUp: o.Primary.LookedUp}
	if r := o.Member.Role(); r != nil && r.Takeover != nil {
		d.Unprotected = !r.Takeover.Protected
	}
	return d
}
