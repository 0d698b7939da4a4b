package steer

import (
	"fmt"
	"maps"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/steer/ranking"
)

// maxJoints limits the different choices of several sites in a policy's map.
const maxJoints = 1024

// mapBuilder applies a policy's map to its rule.
type mapBuilder struct{ *ruleBuilder }

// findMap resolves map=, and the IDs of the map's sites that the rule has.
func (b mapBuilder) findMap() (found *item[*ranking.Map], ids map[string]SiteID) {
	name := b.spec.Map
	switch found = b.names.siteMap(name); {
	case found == nil:
		remedy := `declare ` + name + `._map TXT "v=map1; order=..", or correct the name`
		if len(b.own.maps) > 0 {
			remedy += " (a map is named by the label next to _map)"
		}
		remedy = orMeant(name, b.names, func(d *declared) map[string]*item[*ranking.Map] { return d.maps }, remedy)
		b.problem(RuleMapUnknown, "map", fmt.Sprintf("map %q not found", name), remedy, false)
		return nil, nil
	case found.spec.Invalid:
		b.problem(RuleMapUnknown, "map", fmt.Sprintf("map %q has errors", name), "correct the records of "+name+"._map."+found.zone, false)
		return nil, nil
	}
	b.countShared(&found.uses)
	if found.at < 0 {
		found.at = len(b.p.maps)
		b.p.maps = append(b.p.maps, name+"._map."+found.zone)
	}
	b.spend(priceLook * len(found.spec.Sites))
	ids = map[string]SiteID{}
	var unknown []string
	for label := range found.spec.Sites {
		if site := b.names.site(label); site == nil {
			unknown = append(unknown, label)
		} else if id, ok := b.local[site.at]; ok {
			ids[label] = id
		}
	}
	if unknown != nil {
		b.reportUnknownSites(found, unknown)
		return nil, nil
	}
	return found, ids
}

// reportUnknownSites reports the sites of a map that the policy cannot see.
func (b mapBuilder) reportUnknownSites(found *item[*ranking.Map], unknown []string) {
	name := b.spec.Map
	// Without with=, the mistake must be in the zone's own map, so the first report points there.
	mapIsWrong := b.own.maps[name] == found && b.spec.With == ""
	slices.Sort(unknown)
	for _, label := range unknown[:min(len(unknown), maxProblems)] {
		text := fmt.Sprintf("site %q of map %q not found", label, name)
		remedy := orMeant(label, b.names, func(d *declared) map[string]*item[steertxt.Site] { return d.sites },
			"declare "+label+"._site, or correct the name")
		if mapIsWrong && b.firstTime(text) {
			b.mapProblem(found.spec, found.spec.Sites[label], RuleSiteUnknown, "order", label, text, remedy, false)
		} else {
			b.problem(RuleSiteUnknown, "map", text, remedy, false)
		}
	}
}

// newMapping translates a map's labels to the IDs of the rule's sites.
func (b mapBuilder) newMapping(found *item[*ranking.Map], ids map[string]SiteID) *ranking.Mapping {
	m := found.spec
	p := &ranking.Mapping{Map: m, Name: found.label, Zone: found.zone, First: SiteID(len(b.rule.sites))}
	joints := map[string]SiteID{}
	confined := map[string][]SiteID{}
	for _, order := range m.Orders {
		steps := []SiteID{}
		for _, text := range order.Steps {
			var sites []SiteID
			for _, label := range steertxt.Parts(text) {
				b.spend(priceWord)
				if id, ok := ids[label]; ok {
					sites = append(sites, id)
				}
			}
			slices.Sort(sites)
			// A step of several sites gets an ID of its own. One step over the limit is kept, so that join reports it.
			if len(sites) > 1 && len(p.Joints) <= maxJoints {
				key := fmt.Sprint(sites)
				if _, ok := joints[key]; !ok {
					joints[key] = p.First + SiteID(len(p.Joints))
					p.Joints = append(p.Joints, sites)
				}
				sites = []SiteID{joints[key]}
			}
			steps = append(steps, sites...)
		}
		p.Steps = append(p.Steps, steps)
		if order.Only {
			sites := p.SitesOf(steps...)
			slices.Sort(sites)
			confined[fmt.Sprint(sites)] = sites
		}
	}
	p.Confined = slices.SortedFunc(maps.Values(confined), slices.Compare)
	return p
}

// join adds a group for each step of several sites, so that the fast path treats it as one site.
func (b mapBuilder) join(joints [][]SiteID) {
	if len(joints) > maxJoints {
		b.problem(RuleTooMany, "map", fmt.Sprintf("the map has more than %d different choices of several sites", maxJoints),
			"use fewer combinations", false)
		return
	}
	for f := range b.rule.family {
		fam := &b.rule.family[f]
		for _, sites := range joints {
			g := group{whole: true}
			for _, s := range sites {
				if fam.bySite[s].whole {
					g.members = append(g.members, fam.bySite[s].members...)
				}
			}
			slices.Sort(g.members)
			b.spend(priceMember + priceLook*len(g.members))
			g.twice = slices.Repeat(g.members, 2)
			g.sums = fam.sumsOf(g.members)
			fam.bySite = append(fam.bySite, g)
		}
	}
}

// takeAll adds the eligible records of those sites in a step that are up.
func (c *Chooser) takeAll(in *Inputs, r *Rule, f Family, sites []SiteID, p pass, res *Result, t *Trace) bool {
	for _, s := range sites {
		c.take(in, r, f, s, p, res, t)
	}
	slices.Sort(c.candidates) // restore zone order, which rotation relies on
	res.Site = NoSite
	return len(c.candidates) > 0
}

// Confines reports whether the rule's map has only=yes. The name's records must then be given only
// to clients that were located.
func (r *Rule) Confines() bool { return r.mapping != nil && r.mapping.Confines }

// anyLive reports whether some client can get a record of the family that is at least partly live.
func (f *family) anyLive(in *Inputs, r *Rule) bool {
	for i := range f.members {
		if r.eligible(in, &f.members[i], PartlyLive) == Eligible {
			return true
		}
	}
	return false
}
