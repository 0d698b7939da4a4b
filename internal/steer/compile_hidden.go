package steer

import (
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// The _map subtree is not hidden as a whole, because zones may use that name for other data.

// HiddenRecord reports whether a record is a steering record: any in a subtree that Hidden names, or
// part of a map. rel is its owner, relative to the apex.
func HiddenRecord(rel []byte, t wire.Type, data []byte) bool {
	return Hidden(rel) || steertxt.IsMapRecord(rel, t, data)
}

// HasHiddenRecords reports whether any record of z is a HiddenRecord.
func HasHiddenRecords(z *zone.Zone) bool { return hasSubtree(z, dnssec.Label) || Declared(z) }

// HoldsMap reports whether a name in z has a record of a map.
func HoldsMap(z *zone.Zone, name []byte) bool {
	if !steertxt.InMaps(z.Relative(name)) {
		return false
	}
	n, ok := z.Find(name)
	if !ok {
		return false
	}
	s, _ := n.Set(wire.TypeTXT)
	return hasMapRecord(n.Rel(), &s)
}

func hasMapRecord(rel []byte, s *zone.RRset) bool {
	for data, rest, ok := wire.NextRecord(s.Records); ok; data, rest, ok = wire.NextRecord(rest) {
		if steertxt.IsMapRecord(rel, s.Type, data) {
			return true
		}
	}
	return false
}

// hasMaps reports whether a zone has any record of a map.
func hasMaps(z *zone.Zone) (found bool) {
	if hasSubtree(z, steertxt.MapLabel) {
		z.Each(func(owner []byte, s *zone.RRset) bool {
			found = s.Type == wire.TypeTXT && hasMapRecord(z.Relative(owner), s)
			return !found
		})
	}
	return found
}

// withoutMaps returns a zone with the public records among the RRsets at and below _map, or nil if
// all are public.
func withoutMaps(z *zone.Zone, sets []raw) *zone.Zone {
	b := zone.NewBuilder()
	hides := false
	b.Add(new(z.SOA()))
	b.Add(&wire.RR{Owner: z.Apex(), Type: wire.TypeNS, Data: []byte("\x07invalid\x00")})
	for _, r := range sets {
		for data := range wire.Records(r.records) {
			if steertxt.IsMapRecord(r.owner[:r.rel], r.typ, data) {
				hides = true
			} else {
				b.Add(&wire.RR{Owner: r.owner, Type: r.typ, TTL: r.ttl, Data: data})
			}
		}
	}
	if !hides {
		return nil
	}
	public, _ := b.Finish()
	return public
}

// BelowMaps returns the zone in which ordinary clients look up the names at and below _map, or nil
// if that is the zone itself.
func BelowMaps(p *Program) *zone.Zone { return p.belowMaps }
