//go:build linux

package transfer

import (
	"slices"

	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/server"
	"geodns/internal/steer/snapshot"
)

// servedTo returns the zone with exactly this apex, or nil if there is none or it is private and x comes
// from an outsider.
func (e *Exchanger) servedTo(x *server.Exchange, apex wire.Domain) *snapshot.Served {
	s := e.served(apex)
	if !e.o.Rules.Knows([]byte(apex), s.Restriction(), x.From.Addr(), signer(x)) {
		return nil
	}
	return s
}

// reaches reports whether x may transfer a zone. s may be nil.
func (e *Exchanger) reaches(x *server.Exchange, apex wire.Domain, s *snapshot.Served) bool {
	access := e.o.Rules.Access(apex).Access
	if s != nil {
		access = s.Access
	} else if access.IsPublic() && e.o.Zones.WasPrivate(apex) { // its entry has gone with it, but a catalog may list it still
		access = &snapshot.Access{Private: true}
	}
	return e.o.Rules.Reaches([]byte(apex), access, x.From.Addr(), signer(x))
}

const confinedReason = "the zone is private, and the peer may not query it; " +
	"only if the peer restricts the zone too, list it under transfer in the zone's entry"

// whyNotServed returns the reason to log when servedTo finds nothing.
func (e *Exchanger) whyNotServed(x *server.Exchange, apex wire.Domain) string {
	switch isListed, _ := e.o.Rules.Access(apex).Allows(x.From.Addr(), signer(x)); {
	case e.served(apex) == nil:
		return "the zone is not served here"
	case isListed:
		return confinedReason
	}
	return "the zone is private, and the peer is not listed in its transfer.allow, updates or query-allow"
}

// foreignMembers returns a function that selects a catalog's entries for the zones that the peer may not
// transfer, or nil if there are none.
func (e *Exchanger) foreignMembers(x *server.Exchange, z *zone.Zone, rules *Zone) func(rel []byte) bool {
	if !rules.Catalog || (rules.allowsEverywhere(x.From.Addr(), signer(x)) && !e.o.Zones.ConfinesCatalog(signer(x))) {
		return nil
	}
	return func(rel []byte) bool {
		member := catalog.MemberAt(z, slices.Concat(rel, z.Apex()))
		if member == nil {
			return false
		}
		apex := wire.Domain(wire.AppendLower(nil, member))
		return !e.reaches(x, apex, e.served(apex))
	}
}
