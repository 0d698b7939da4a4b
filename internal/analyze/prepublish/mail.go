package prepublish

import (
	"slices"

	"geodns/internal/analyze/check"
	"geodns/internal/base/riskychange"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// checkMail returns the harm that steering and broken SPF records do to the mail of the names in scope.
func (v *view) checkMail() []riskychange.Flaw {
	names := slices.Concat(v.scope.Names, v.scope.Mail)
	spared := map[string]bool{} // the zones whose SPF records do not point to the change, or must not hold it
	for _, n := range v.scope.Neighbours {
		if v.isCopy(n.Apex) {
			continue
		}
		// The index of other zones has no MX records within a zone, such as that from the apex to a host with a CNAME.
		names = append(append(names, n.Names...), string(n.Apex))
		spared[n.Apex.String()] = n.Names == nil
	}
	slices.Sort(names)
	flaws := check.Mail(slices.Compact(names), v.finder(v.version), func(apex wire.Domain) (*zone.Zone, *steer.Program) {
		s := v.steered(apex)
		return s.Zone, s.entry.Program()
	}, v.options())
	return slices.DeleteFunc(flaws, func(f riskychange.Flaw) bool { return f.Victims != nil && spared[f.Victims[0]] })
}
