package advice

import (
	"cmp"
	"maps"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// dependentTag describes tags of sites and nodes that only some policies use.
type dependentTag struct {
	tags   []string
	usedBy func(r *steer.Rule) bool // nil for a tag that overrides a check
	needs  string
	remedy string
}

var dependentTags = [...]dependentTag{
	{
		[]string{"subdivision", "country", "asn", "continent"},
		func(r *steer.Rule) bool { return r.Spec.Policy.Sequence() == steertxt.ByPlace && r.Map() == nil },
		"policy=nearest", "set policy=nearest, or remove the tag",
	},
	{[]string{"capacity"}, (*steer.Rule).Spreads, spreadingPolicy, "remove the tag"},
	{[]string{"fleet-capacity"}, (*steer.Rule).Spreads, spreadingPolicy, "remove the tag"},
	{[]string{"weight"}, func(r *steer.Rule) bool {
		several := !r.FailsOver() || r.Traits().SiteStep || r.Traits().JointStep
		return r.Spec.Pick == steertxt.PickWeighted && r.Kind() != steer.Targets && len(r.Spec.CNAMEs) == 0 && several
	}, "pick=weighted among several nodes", "set pick=weighted, or remove the tag"},
	{
		[]string{"probe"},
		func(r *steer.Rule) bool { return len(r.Spec.Check) > 0 }, "check=",
		"add check= to a policy, or remove probe= and need=",
	},
	{
		[]string{"probe-addr"},
		func(r *steer.Rule) bool { return r.Traits().UsesService }, "a check other than an agent or a file",
		"add such a check to a policy, or remove the tag",
	},
	{[]string{"check-port"}, nil, "a check that it applies to", overrideRemedy},
	{[]string{"check-host"}, nil, "a check that it applies to", overrideRemedy},
	{[]string{"check-path"}, nil, "a check that it applies to", overrideRemedy},
}

const (
	spreadingPolicy = "policy=nearest or policy=all for A or AAAA records"
	overrideRemedy  = "correct the name of the check, or remove the tag"
)

// IdleDeclarations finds tags of sites and nodes that have no effect in any zone. Zones share
// declarations through with=, so one program cannot tell. The zero value is ready to use.
type IdleDeclarations struct {
	tags map[idleTag]*steer.Problem // nil if the tag has an effect
}

// idleTag identifies a declaration and a row of dependentTags.
type idleTag struct {
	zone, subtree, label string
	row                  int
	check                string // the check that an override names, if any
}

// usedBy reports whether the tag has an effect on a rule.
func (k *idleTag) usedBy(p *steer.Program, r *steer.Rule) (some bool) {
	row := &dependentTags[k.row]
	if row.usedBy != nil {
		return row.usedBy(r)
	}
	r.EachTarget(func(local uint32) {
		c := &p.Checks[p.Targets[local].Check]
		if !some && (k.check == "" || k.check == c.Name) {
			some = c.Overridable(row.tags[0])
		}
	})
	return some
}

// Add records how a program uses its sites and nodes.
func (d *IdleDeclarations) Add(p *steer.Program) {
	idle := map[uint32][]idleTag{} // by unit
	for i := range p.Sites {
		d.note(p, idle, p.SiteUnit(i), idleTag{zone: p.Sites[i].Zone, subtree: "_site", label: p.Sites[i].Name}, p.Sites[i].Tags)
	}
	for i := range p.Nodes {
		d.note(p, idle, p.NodeUnit(i), idleTag{zone: p.Nodes[i].Zone, subtree: "_node", label: p.Nodes[i].Name}, p.Nodes[i].Tags)
	}
	for _, r := range p.Rules() {
		if len(idle) == 0 {
			break
		}
		use := func(unit uint32) {
			keys := slices.DeleteFunc(idle[unit], func(k idleTag) bool {
				if k.usedBy(p, r) {
					d.tags[k] = nil
				}
				return d.tags[k] == nil
			})
			if len(keys) == 0 {
				delete(idle, unit)
			} else {
				idle[unit] = keys
			}
		}
		for id := range steer.SiteID(r.Sites()) {
			use(p.SiteUnit(p.SiteOf(r, id)))
		}
		for _, x := range p.AllUp().AllMembers(r) {
			use(x.Unit)
			if x.Site != nil {
				use(p.SiteUnit(x.SiteIndex))
			}
		}
	}
}

// note adds a declaration's dependent tags to idle, unless they are known to have an effect.
func (d *IdleDeclarations) note(p *steer.Program, idle map[uint32][]idleTag, unit uint32, k idleTag, tags steertxt.TagList) {
	for _, t := range tags {
		k.row = slices.IndexFunc(dependentTags[:], func(x dependentTag) bool { return slices.Contains(x.tags, t.Key) })
		defaultWeight := t.Key == "weight" && t.Value == "1"
		if k.row < 0 || defaultWeight {
			continue
		}
		x := &dependentTags[k.row]
		k.check = ""
		if x.usedBy == nil {
			k.check = steertxt.OverriddenCheck(t.Value)
		}
		warning, seen := d.tags[k]
		hasEffect := seen && warning == nil
		if hasEffect || slices.Contains(idle[unit], k) {
			continue
		}
		apex := p.Zone().Apex()
		if at := slices.IndexFunc(p.With(), func(w wire.Domain) bool { return w.String() == k.zone }); at >= 0 {
			apex = []byte(p.With()[at])
		}
		needs, remedy := x.needs, x.remedy
		if k.row == 0 && p.Maps() != nil {
			needs = "policy=nearest without map="
			remedy = "move the tag to the map, or remove it"
		}
		if d.tags == nil {
			d.tags = map[idleTag]*steer.Problem{}
		}
		idle[unit] = append(idle[unit], k)
		d.tags[k] = &steer.Problem{
			Owner: slices.Concat([]byte{byte(len(k.label))}, []byte(k.label+"\x05"+k.subtree), apex),
			At:    t.ValueAt, Rule: steertxt.RuleNoEffect, Warning: true,
			Text: t.Key + "= has no effect: this " + k.subtree[1:] + " is not used with " + needs, Remedy: remedy,
		}
	}
}

// Problems returns a warning for each tag that no added program uses. Data is not set.
func (d *IdleDeclarations) Problems() []*steer.Problem {
	list := slices.DeleteFunc(slices.Collect(maps.Values(d.tags)), func(p *steer.Problem) bool { return p == nil })
	slices.SortFunc(list, func(a, b *steer.Problem) int { return cmp.Or(slices.Compare(a.Owner, b.Owner), a.At-b.At) })
	return list
}
