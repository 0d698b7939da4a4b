package review

import (
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/analyze/forecast"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// ACLChange describes how a zone's query-allow changes.
type ACLChange string

// Values of ACLChange.
const (
	Public   ACLChange = "public"   // a private zone is opened to everyone
	Wider    ACLChange = "wider"    // more clients are admitted
	Narrower ACLChange = "narrower" // some clients are cut off
)

// ZonesWith returns the zones whose query ACL changes in the given way, sorted.
func (d *Diff) ZonesWith(change ACLChange) (zones []string) {
	for i := range d.Names {
		if d.Names[i].ACLChange == change {
			zones = append(zones, d.Names[i].Name)
		}
	}
	slices.Sort(zones)
	return zones
}

// isPublic reports whether a admits all clients of an address family.
func isPublic(a *snapshot.Access) bool {
	return a.IsPublic() || slices.ContainsFunc(a.Networks, func(p netip.Prefix) bool { return p.Bits() == 0 })
}

// compareQueryACLs returns an entry for each zone that is removed, or whose query-allow changes. Nobody
// knows which resolvers the clients use, so a zone that loses any of its clients moves everybody.
func compareQueryACLs(before, after Version) (list []NameDiff) {
	for _, name := range slices.Sorted(maps.Keys(before.Zones)) {
		z := before.Zones[name]
		apex := string(wire.AppendLower(nil, z.Apex()))
		old, now := before.ZoneOf(apex), after.ZoneOf(apex)
		if old == nil {
			continue
		}
		m := Move{From: aclChange(old.Access), To: "not served", Percent: 100, Everyone: true}
		m.Countries, m.Networks = []CountryShare{}, []netip.Prefix{}
		n := NameDiff{Name: name, Type: wire.TypeString(wire.TypeSOA), Percent: 100, Sites: []SiteDiff{}, Fallbacks: []Move{}}
		if now != nil && (after.Zones[name] != nil || absorbs(after.Model, z)) {
			keeps := now.Access.Covers(old.Access)
			if keeps && old.Access.Covers(now.Access) {
				continue
			}
			m.To = aclChange(now.Access)
			n.ACLChange = Narrower
			if keeps {
				n.New = true
				n.Percent = 0
				n.ACLChange = Wider
			}
			if isPublic(now.Access) && !isPublic(old.Access) {
				n.ACLChange = Public
			}
		}
		m.gains = m.To
		n.Moves = []Move{m}
		list = append(list, n)
	}
	return list
}

func aclChange(a *snapshot.Access) string {
	if a.IsPublic() {
		return "served to everyone"
	}
	if len(a.Networks) == 0 {
		return "served to nobody"
	}
	return "served to " + humanize.List(lists.Strings(a.Networks), humanize.MaxListed)
}

// absorbs reports whether m answers for the names of a removed zone, as it does if they moved to the parent.
func absorbs(m *forecast.Model, z *zone.Zone) bool {
	anyone := &forecast.Client{Prefix: netip.PrefixFrom(netip.IPv4Unspecified(), 0)}
	return !slices.ContainsFunc(allRecords(z), func(rr wire.RR) bool {
		q := forecast.Question{Name: string(wire.AppendLower(nil, rr.Owner)), Type: rr.Type}
		return rr.Type != wire.TypeSOA && rr.Type != wire.TypeNS &&
			m.Resolve(q, anyone).Is(forecast.NXDomain, forecast.NoData, forecast.Referral)
	})
}
