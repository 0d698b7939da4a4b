package latencymap

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/geo/place"
	"geodns/internal/steer"
	"geodns/internal/steer/ranking"
	"geodns/internal/steer/snapshot"
)

// label names the learned map, or the subtree of learned records within another map.
const label = "learned"

// Today is how clients are steered now. Without a policy, only its Table is set.
type Today struct {
	Table *place.Table
	// Name is the steered name that stands for all that use the map.
	Name string

	within  string
	program *steer.Program
	rule    *steer.Rule
	records []ranking.ParsedRecord
	// countries and networks hold the orders in earlier learned records.
	countries map[string][]string
	networks  map[netip.Prefix][]string
	pinned    map[netip.Prefix]bool // net= in the operator's records
	orders    map[uint32][]string   // caches order
}

// Find returns the policy that learned records will apply to: one that has all the sites, and uses the
// map within, or else the learned map or none. name, in wire form, restricts the search if not nil.
func Find(snap *snapshot.Snapshot, name []byte, within string, sites []string) (*Today, error) {
	var found []*Today
	why := "no policy=nearest found; check the zones with geodns check, and do not redirect the output into a file that they include"
	if within != "" {
		why = fmt.Sprintf("no valid policy uses map %q; correct --within, or check the zones with geodns check", within)
	}
	closest := len(sites) + 1 // how many sites the policy that why is about lacks
	for z := range snap.Zones.Each {
		p := z.Program()
		if p == nil {
			continue
		}
		for _, r := range p.Rules() {
			if r == nil || !r.Ranks() || (within != "" && r.Spec.Map != within) {
				continue
			}
			owner := slices.Concat(r.Owner, z.Apex())
			t := &Today{Name: wire.NameString(owner), within: within, program: p, rule: r}
			lacks := slices.DeleteFunc(slices.Clone(sites), t.has)
			switch {
			case name != nil && !wire.EqualFold(name, owner):
			case len(lacks) > 0:
				if len(lacks) < closest {
					closest, why = len(lacks), fmt.Sprintf("%s has no site %q; name each log after its _site record", t.Name, lacks[0])
				}
			case within == "" && r.Spec.Map != "" && r.Spec.Map != label:
				closest, why = 0, fmt.Sprintf("%s uses map %q; add --within %[2]s to keep its rules", t.Name, r.Spec.Map)
			default:
				found = append(found, t)
			}
		}
	}
	if found == nil {
		return nil, fmt.Errorf("no steered name to compare with: %s", why)
	}
	t := slices.MinFunc(found, func(a, b *Today) int {
		return cmp.Or(cmp.Compare(b.rule.Spec.Map, a.rule.Spec.Map), b.rule.Sites()-a.rule.Sites(), cmp.Compare(a.Name, b.Name))
	})
	for _, other := range found {
		if name == nil && other.program != t.program && other.rule.Spec.Map == t.rule.Spec.Map && t.mapName() != other.mapName() {
			return nil, fmt.Errorf("%s and %s use different maps of the same name; choose one with --name", t.Name, other.Name)
		}
	}
	t.readMap()
	return t, nil
}

// mapName returns the full name of the policy's map, or "".
func (t *Today) mapName() string {
	for _, name := range t.program.Maps() {
		if strings.HasPrefix(name, t.rule.Spec.Map+"._map.") {
			return name
		}
	}
	return ""
}

func (t *Today) has(site string) bool {
	for id := range t.rule.Sites() {
		if t.program.SiteName(t.rule, steer.SiteID(id)) == site {
			return true
		}
	}
	return false
}

// subtree returns the name, relative to the apex, that learned records are below.
func (t *Today) subtree() string { return strings.TrimSuffix(label+"."+t.within, ".") + "._map" }

func (t *Today) learned(r *ranking.ParsedRecord) bool {
	return strings.Contains("."+r.Owner, "."+t.subtree()+".")
}

func (t *Today) readMap() {
	t.Table = t.program.Rankings().Table()
	t.records = t.rule.Map().Parsed()
	t.orders = map[uint32][]string{}
	t.countries = map[string][]string{}
	t.networks = map[netip.Prefix][]string{}
	t.pinned = map[netip.Prefix]bool{}
	for i := range t.records {
		r := &t.records[i]
		if !t.learned(r) {
			for _, p := range r.Nets {
				t.pinned[p] = true
			}
			continue
		}
		for _, p := range r.Nets {
			t.networks[p] = r.Sites()
		}
		for _, c := range r.Countries {
			t.countries[c] = r.Sites()
		}
	}
}

// order returns the sites for clients at a place that no net= matches, or nil if that is unknown.
func (t *Today) order(at uint32) []string {
	order, known := t.orders[at]
	if !known && t.rule != nil {
		for _, r := range t.rule.RankAt(new(t.Table.Place(at))) {
			order = append(order, t.program.SiteName(t.rule, r.Site))
		}
		t.orders[at] = order
	}
	return order
}

// written returns the operator's most specific record for a place, and its tag that matches.
func (t *Today) written(p place.Place) (*ranking.ParsedRecord, string) {
	if t.within != "" {
		for i, tag := range t.rule.Map().MatchesAt(&p) {
			if !t.learned(&t.records[i]) {
				return &t.records[i], tag
			}
		}
	}
	return nil, ""
}

// fixed reports whether the operator has assigned a network: by net=, or by the policy's country=.
func (t *Today) fixed(p netip.Prefix, country string) bool {
	for bits := p.Bits(); len(t.pinned) > 0 && bits >= 0; bits-- {
		if t.pinned[netip.PrefixFrom(p.Addr(), bits).Masked()] {
			return true
		}
	}
	return t.rule != nil &&
		slices.ContainsFunc(t.rule.Spec.CountryOverrides, func(o steertxt.CountryOverride) bool { return o.Country == country })
}

// only returns the sites that only=yes allows at all the places, or nil if it applies to none. ok is
// false if it treats them differently, so that no single record can stand for them.
func (t *Today) only(places []place.Place) (sites []string, ok bool) {
	for i, p := range places {
		var allowed []string
		if r, _ := t.written(p); r != nil && r.Only {
			allowed = r.Sites()
		}
		if i > 0 && !slices.Equal(sites, allowed) {
			return nil, false
		}
		sites = allowed
	}
	return sites, true
}

// placesIn returns the places of a network's addresses.
func (t *Today) placesIn(p netip.Prefix) (list []place.Place) {
	for a := p.Addr(); ; {
		at, scope := t.Table.Find(a)
		list = append(list, t.Table.Place(at))
		last := place.LastOf(netip.PrefixFrom(a, scope).Masked())
		if !last.Less(place.LastOf(p)) {
			return list
		}
		a = last.Next().Addr(a.Is4())
	}
}
