package steer

// This file finds the location tags of policy=nearest that cannot work with the geolocation data.

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/geo/region"
	"geodns/internal/geo/towns"
)

// Warnings about locations, which need Options.Advise.
const (
	RuleNoMatch     = "steer-no-match"
	RuleCoordinates = "steer-coordinates"
)

// unmatched is a site's or policy's tag that matches no client.
type unmatched struct {
	site          SiteID
	record        uint32 // the number of the map record that has the tag, or 0
	policy        bool   // the tag is the policy's country=
	tag, value    string
	lacks, remedy string // lacks says what the data has instead
}

// text describes the problem, given the name of the site or map.
func (u *unmatched) text(site string) string {
	tag := fmt.Sprintf("%s=%s of site %q", u.tag, u.value, site)
	if u.policy {
		tag = "country=" + u.value + ":" + site
	} else if u.record != 0 {
		tag = fmt.Sprintf("%s=%s in map %q", u.tag, u.value, site)
	}
	return tag + " matches no client: the geolocation data has " + u.lacks
}

// unmatched returns the tags that match no place in the ranking's table, in a stable order.
func (r *Ranking) unmatched() (list []unmatched) {
	for w, sites := range r.named {
		if u, matches := examineWord(w, r.table.Contents()); !matches {
			for _, u.site = range sites {
				list = append(list, u)
			}
		}
	}
	slices.SortFunc(list, func(a, b unmatched) int {
		return cmp.Or(cmp.Compare(a.site, b.site), cmp.Compare(a.text(""), b.text("")))
	})
	return list
}

// examineWord reports whether a tag matches some client, and otherwise explains why not.
func examineWord(w word, has *place.Contents) (u unmatched, matches bool) {
	const add = "add its networks to geo.networks, or remove the tag"
	u = unmatched{policy: w.class == byOverride, tag: "country", value: w.name, lacks: "no such clients", remedy: "correct the value, " + add}
	switch w.class {
	case byContinent:
		u.tag, matches = "continent", has.Continents[w.name]
	case byASN:
		u.tag, u.value, matches = "asn", fmt.Sprint(w.asn), has.ASNs[w.asn]
		if len(has.ASNs) == 0 {
			u.lacks, u.remedy = "no AS numbers", "list an ASN database in geo.database, "+add
		}
	case bySubdivision:
		u.tag, u.value = "subdivision", w.name+"-"+w.subdivision
		matches = has.Subdivisions[u.value]
		if c, ok := country.Territory(w.name, w.subdivision); ok {
			u.lacks, u.remedy = "this territory as a country", "use country="+c.Code
		} else if !region.Known(w.name, w.subdivision) {
			u.remedy = "check the code against ISO 3166-2"
		} else if len(has.Subdivisions) == 0 {
			u.lacks, u.remedy = "no subdivisions", "list a city database in geo.database, "+add
		}
	default:
		if matches = has.Countries[w.name]; w.name == "EU" {
			u.remedy = "for all of Europe, set continent=EU on the site"
		}
	}
	return u, matches
}

// Unmatched returns a warning for each tag of the programs that matches no client, sorted.
func Unmatched(programs iter.Seq[*Program]) (warnings []string) {
	found := map[*siteSet][]unmatched{}
	for p := range programs {
		var last *siteSet
		for i := range p.rules.Len() {
			r := p.Rule(i)
			if r == nil || r.ranking == nil || r.ranking == last {
				continue
			}
			last = r.ranking
			list, known := found[last]
			if !known {
				list = last.Load().unmatched()
				if r.mapping != nil {
					list = append(list, r.mapping.unmatched(last.Load().table.Contents())...)
				}
				found[last] = list
			}
			for _, u := range list {
				zone, of := p.origin, p.SiteName(r, u.site)
				if u.record != 0 {
					zone, of = r.mapping.zone, r.mapping.name
				}
				warnings = append(warnings, "zone "+zone+": "+u.text(of)+"; "+u.remedy)
			}
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}

// adviseLocations warns about tags that match no client and about mistyped coordinates.
func (b *ruleBuilder) adviseLocations(order *Ranking) {
	for _, u := range order.unmatched() {
		site := b.p.Sites[b.rule.sites[u.site]].Name
		_, assigned := country.Lookup(u.value)
		switch text := u.text(site); {
		case u.tag == "country" && !assigned: // already reported as steertxt.RuleCountry
		case u.policy:
			b.problem(RuleNoMatch, u.tag, text, u.remedy, true)
		default:
			b.siteWarning(RuleNoMatch, site, u.tag, u.value, text, u.remedy)
		}
	}
	for _, at := range b.rule.sites {
		s := &b.p.Sites[at]
		if !s.Placed || !b.firstTime("at "+s.Name) {
			continue
		}
		// The site is probably in a country of its clients or of its addresses.
		countries := slices.Clone(s.Countries)
		for _, code := range s.Subdivisions {
			countries = append(countries, code[:2])
		}
		for _, network := range s.Nets {
			n, _ := order.table.Find(network.Addr())
			if p := order.table.Place(n); p.Country != "" && p.Source.Global() {
				countries = append(countries, p.Country)
			}
		}
		if text, meant := towns.Slip(towns.Point{Lat: s.Lat, Lon: s.Lon}, countries); text != "" {
			b.siteWarning(RuleCoordinates, s.Name, "at", "", fmt.Sprintf("site %q: %s", s.Name, text), fmt.Sprintf("use at=%g,%g", meant.Lat, meant.Lon))
		}
	}
}

// siteWarning warns once about a site's tag: at the tag, or at the policy if another zone declares
// the site.
func (b *ruleBuilder) siteWarning(rule, site, tag, value, text, remedy string) {
	switch s := b.own.sites[site]; {
	case !b.firstTime(text):
	case s != nil:
		b.compiler.problem(rule, s.owner, s.data, s.spec.Tags.Find(tag, value), text, remedy, true)
	default:
		b.problem(rule, "with", text, remedy, true)
	}
}
