package advice

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/geo/country"
	"geodns/internal/geo/towns"
	"geodns/internal/steer"
	"geodns/internal/steer/ranking"
)

// Unmatched returns a warning for each tag of the programs that matches no client, sorted.
func Unmatched(programs iter.Seq[*steer.Program]) (warnings []string) {
	found := map[*steer.Ranking][]ranking.UnmatchedTag{}
	for p := range programs {
		var last *steer.Ranking
		for _, r := range p.Rules() {
			if r == nil || !r.Ranks() || r.Ranking() == last {
				continue
			}
			last = r.Ranking()
			list, known := found[last]
			if !known {
				list = last.Unmatched()
				if r.Map() != nil {
					list = append(list, r.Map().Unmatched(last.Table)...)
				}
				found[last] = list
			}
			for _, u := range list {
				zone := strings.ToLower(wire.NameString(p.Zone().Apex()))
				of := p.SiteName(r, u.Site)
				if u.Record != 0 {
					zone, of = r.Map().Zone, r.Map().Name
				}
				warnings = append(warnings, "zone "+zone+": "+u.Text(of)+"; "+u.Remedy)
			}
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// adviseLocations warns about tags that match no client and about mistyped coordinates.
func (b *policy) adviseLocations(order *steer.Ranking) {
	for _, u := range order.Unmatched() {
		site := b.sites[u.Site].Name
		_, assigned := country.Lookup(u.Value)
		switch text := u.Text(site); {
		case u.Tag == "country" && !assigned: // already reported as steertxt.RuleCountry
		case u.Policy:
			b.Warn(steer.RuleNoMatch, u.Tag, "", text, u.Remedy)
		default:
			b.siteWarning(steer.RuleNoMatch, b.sites[u.Site], u.Tag, u.Value, text, u.Remedy)
		}
	}
	for _, s := range b.sites {
		if !s.Placed || !b.firstTime("at "+s.Name) {
			continue
		}
		// The site is probably in a country of its clients or of its addresses.
		countries := slices.Clone(s.Countries)
		for _, code := range s.Subdivisions {
			countries = append(countries, code[:2])
		}
		for _, network := range s.Nets {
			n, _ := order.Table.Find(network.Addr())
			if p := order.Table.Place(n); p.Country != "" && p.Source.Global() {
				countries = append(countries, p.Country)
			}
		}
		if c := b.correct(towns.Point{Lat: s.Lat, Lon: s.Lon}, countries); c.text != "" {
			b.siteWarning(steer.RuleCoordinates, s, "at", "", fmt.Sprintf("site %q: %s", s.Name, c.text),
				fmt.Sprintf("use at=%g,%g", c.meant.Lat, c.meant.Lon))
		}
	}
}

// position is where a site claims to be, and the countries in which it probably is.
type position struct {
	at        towns.Point
	countries string
}

// correction is the result of towns.LikelyMistake.
type correction struct {
	text  string
	meant towns.Point
}

// correct searches the towns once for each position.
func (shared *Adviser) correct(at towns.Point, countries []string) correction {
	key := position{at, strings.Join(countries, ",")}
	c, known := shared.positions[key]
	if !known {
		c.text, c.meant = towns.LikelyMistake(at, countries)
		shared.positions[key] = c
	}
	return c
}

// siteWarning warns once about a site's tag: at the tag, or at the policy if another zone declares
// the site.
func (b *policy) siteWarning(rule string, site *steer.Site, tag, value, text, remedy string) {
	own := slices.IndexFunc(b.declarations, func(d steer.Declaration) bool { return d.Kind == "site" && d.Label == site.Name })
	switch {
	case !b.firstTime(text):
	case own >= 0:
		d := &b.declarations[own]
		b.draft.Warn(rule, d.Owner, d.Data, site.Tags.Find(tag, value), text, remedy)
	default:
		b.Warn(rule, "with", "", text, remedy)
	}
}
