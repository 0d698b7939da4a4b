package ranking

import (
	"cmp"
	"fmt"
	"slices"

	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/geo/region"
)

// UnmatchedTag is a site's or policy's tag that matches no client.
type UnmatchedTag struct {
	Site          SiteID
	Record        uint32 // the number of the map record that has the tag, or 0
	Policy        bool   // the tag is the policy's country=
	Tag, Value    string
	lacks, Remedy string // lacks says what the data has instead
}

// Text describes the problem, given the name of the site or map.
func (u *UnmatchedTag) Text(site string) string {
	tag := fmt.Sprintf("%s=%s of site %q", u.Tag, u.Value, site)
	if u.Policy {
		tag = "country=" + u.Value + ":" + site
	} else if u.Record != 0 {
		tag = fmt.Sprintf("%s=%s in map %q", u.Tag, u.Value, site)
	}
	return tag + " matches no client: the geolocation data has " + u.lacks
}

// Unmatched returns the tags that match no place in the ranking's table, in a stable order.
func (r *Ranking) Unmatched() (list []UnmatchedTag) {
	if r.Table.Caveats().Awaited != nil {
		return nil // the download may bring their clients
	}
	for w, sites := range r.named {
		if u, matches := examineSelector(w, r.Table.Contents()); !matches {
			for _, u.Site = range sites {
				list = append(list, u)
			}
		}
	}
	slices.SortFunc(list, func(a, b UnmatchedTag) int {
		return cmp.Or(cmp.Compare(a.Site, b.Site), cmp.Compare(a.Text(""), b.Text("")))
	})
	return list
}

// Unmatched returns selectors that match no client, one for each cause. A map may list countries
// that have no clients, so those are left out.
func (m *Map) Unmatched(t *place.Table) (list []UnmatchedTag) {
	if t.Caveats().Awaited != nil {
		return nil
	}
	causes := map[string]bool{}
	for _, w := range m.SortedSelectors() {
		if w.Class != ByASN && w.Class != BySubdivision {
			continue
		}
		u, matches := examineSelector(w, t.Contents())
		u.Record = m.Selectors[w]
		if !matches && !causes[u.Tag+u.Remedy] {
			causes[u.Tag+u.Remedy] = true
			list = append(list, u)
		}
	}
	return list
}

// examineSelector reports whether a tag matches some client, and otherwise explains why not.
func examineSelector(w Selector, has *place.Contents) (u UnmatchedTag, matches bool) {
	const add = "add its networks to geo.networks, or remove the tag"
	u = UnmatchedTag{Policy: w.Class == ByOverride, lacks: "no such clients", Remedy: "correct the value, " + add}
	u.Tag, u.Value = w.Tag()
	switch w.Class {
	case ByContinent:
		matches = has.Continents[w.Name]
	case ByASN:
		matches = has.ASNs[w.ASN]
		if len(has.ASNs) == 0 {
			u.lacks = "no AS numbers"
			u.Remedy = "list an ASN database in geo.database, " + add
		}
	case BySubdivision:
		matches = has.Subdivisions[u.Value]
		if c, ok := country.Territory(w.Name, w.Subdivision); ok {
			u.lacks = "this territory as a country"
			u.Remedy = "use country=" + c.Code
		} else if !region.Known(w.Name, w.Subdivision) {
			u.Remedy = "check the code against ISO 3166-2"
		} else if !has.Divided[w.Name] {
			u.lacks = "no subdivisions of " + w.Name
			u.Remedy = "list a city database in geo.database, " + add
		}
	default:
		matches = has.Countries[w.Name]
		if w.Name == "EU" {
			u.Remedy = "for all of Europe, set continent=EU on the site"
		}
	}
	return u, matches
}
