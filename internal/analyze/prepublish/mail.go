package prepublish

import (
	"slices"

	"geodns/internal/analyze/check"
	"geodns/internal/base/riskychange"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// checkMail returns the harm that steering does to the mail of the names in scope.
func (v *view) checkMail() []riskychange.Flaw {
	names := slices.Concat(v.scope.Names, v.scope.Mail)
	for _, n := range v.scope.Neighbours {
		if rules := v.Settings.ZoneSettings(n.Apex); rules.Copy && !rules.FromMembers {
			continue // its records are someone else's to correct
		}
		// The index of other zones has no pointers within a zone, such as that from the apex to its _spf.
		names = append(append(names, n.Names...), string(n.Apex))
	}
	slices.Sort(names)
	return check.Mail(slices.Compact(names), v.finder(v.version), func(apex wire.Domain) (*zone.Zone, *steer.Program) {
		s := v.steered(apex)
		return s.Zone, s.entry.Program()
	})
}
