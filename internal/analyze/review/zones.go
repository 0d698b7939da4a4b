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

// ACLChange describes how a zone's query-allow or secondaries change.
type ACLChange string

// Values of ACLChange.
const (
	Public   ACLChange = "public"   // a private zone is opened to everyone
	Wider    ACLChange = "wider"    // more clients are admitted
	Narrower ACLChange = "narrower" // some clients are cut off
	// With the next two, the zone admits the same clients as before.
	Sent      ACLChange = "sent"      // a secondary of a wider entry gets the zone
	Withdrawn ACLChange = "withdrawn" // such a secondary loses the zone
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
			if n.ACLChange = classifyChange(old.Access, now.Access); n.ACLChange == "" {
				continue
			}
			m.To = aclChange(now.Access) + describePeers(old.Access, now.Access)
			if now.Access.Covers(old.Access) || n.ACLChange == Sent {
				n.New = true
				n.Percent = 0
			}
		}
		m.gains = m.To
		n.Moves = []Move{m}
		list = append(list, n)
	}
	return list
}

// classifyChange returns "" if a zone reaches the same clients and secondaries.
func classifyChange(was, next *snapshot.Access) ACLChange {
	switch {
	case next.IsOpen() && !was.IsOpen():
		return Public
	case !was.AdmitsSame(next) && next.Covers(was):
		return Wider
	case !was.AdmitsSame(next):
		return Narrower
	case was.Withdraws(next):
		return Withdrawn
	case !was.Covers(next):
		return Sent
	}
	return ""
}

// describePeers names the secondaries that lose or get a zone. The text follows that of aclChange.
func describePeers(was, next *snapshot.Access) (text string) {
	if peers := was.ListWithdrawn(next); len(peers) > 0 {
		text += "; not sent to " + humanize.List(peers, humanize.MaxListed)
	}
	if peers := was.ListGained(next); len(peers) > 0 {
		text += "; sent to " + humanize.List(peers, humanize.MaxListed)
	}
	return text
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
