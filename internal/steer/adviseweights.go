package steer

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
)

// rivals iterates over the sets of records that a weighted pick chooses among: all records of a
// family, or those of one site if the policy selects a site first.
func (r *Rule) rivals(yield func(Family, []uint16) bool) {
	for f := range r.family {
		fam := &r.family[f]
		if r.Spec.Policy.Sequence() == steertxt.Together && !yield(Family(f), fam.twice[:len(fam.members)]) {
			return
		}
		for s := range fam.bySite {
			serves := r.Spec.Policy.Sequence() == steertxt.ByPlace || slices.ContainsFunc(r.steps, func(x step) bool { return x.site == SiteID(s) })
			if serves && !yield(Family(f), fam.bySite[s].members) {
				return
			}
		}
		for i := range r.steps {
			if s := &r.steps[i]; s.parts != nil && !yield(Family(f), s.members(fam, Family(f))) {
				return
			}
		}
	}
}

// weighedAs returns the address, node or site whose weight a record has. listed reports whether the
// policy sets that weight.
func (b *ruleBuilder) weighedAs(m *member) (name string, listed bool) {
	name = m.name()
	if _, listed = b.weightOf(name); listed {
		return name, true
	}
	if m.unit != noUnit {
		name = b.p.Nodes[m.unit].Name
	}
	if _, listed = b.weightOf(name); !listed && m.site != NoSite {
		name = b.p.Sites[b.rule.sites[m.site]].Name
		_, listed = b.weightOf(name)
	}
	return name, listed
}

// warnWeights warns about weights that never compete with another.
func (b *ruleBuilder) warnWeights() {
	if len(b.spec.Weights) == 0 {
		return
	}
	competes := map[string]bool{}
	for f, list := range b.rule.rivals {
		names := map[string]bool{}
		for _, i := range list {
			name, _ := b.weighedAs(&b.rule.family[f].members[i])
			names[name] = true
		}
		if len(names) > 1 {
			maps.Copy(competes, names)
		}
	}
	for _, w := range b.spec.Weights {
		if _, known := b.find(w.What); !known || competes[w.What] {
			continue
		}
		why, remedy := "here: it applies to all records or to none", "remove the weight"
		if b.spec.Policy.Sequence() != steertxt.Together {
			why = "here: policy=" + b.spec.Policy.String() + " uses weights only within a site"
			if b.rule.steps == nil {
				why += ", except for clients of unknown location"
			}
			remedy += ", or use policy=all to share clients between sites"
		}
		b.problemAtValue(steertxt.RuleNoEffect, "weight", w.What, fmt.Sprintf("weight=%d@%s has no effect %s", w.Weight, w.What, why), remedy, true)
	}
}

// adviseWeight warns about a lone weight that looks like a canary percentage. If the other nodes
// have weight 1, weight=5 gets most of the answers, not 5%.
func (b *ruleBuilder) adviseWeight() {
	if b.spec.Pick != steertxt.PickWeighted {
		return
	}
	for f, list := range b.rule.rivals {
		b.adviseCanary(f, list)
	}
}

func (b *ruleBuilder) adviseCanary(f Family, list []uint16) {
	const few = 5 // a smaller weight may just mean a bigger machine
	canary, weight, inNode, share, others := "", uint64(0), false, 0.0, map[string]bool{}
	for at, chance := range b.rule.Chances(f, list) {
		m := &b.rule.family[f].members[list[at]]
		name, listed := b.weighedAs(m)
		w, _ := b.weightOf(name)
		if !listed && m.unit != noUnit && b.p.Nodes[m.unit].Weight != 1 {
			name, w, listed, inNode = b.p.Nodes[m.unit].Name, uint64(b.p.Nodes[m.unit].Weight), true, true
		}
		switch {
		case !listed:
			others[name] = true
		case canary == "" || canary == name:
			canary, weight, share = name, w, share+chance
		default:
			return // weights that are set against each other are deliberate
		}
	}
	most := uint64(100)
	if inNode || b.names.site(canary) != nil {
		most = 50 // a large weight for a site or machine is meant to get most of the answers
	}
	if weight < few || weight >= most || share < 0.5 || len(others) == 0 {
		return
	}
	var write []string
	if inNode {
		write = append(write, fmt.Sprintf("weight=%d@%s", weight, canary))
	}
	for i, name := range slices.Sorted(maps.Keys(others)) {
		write = append(write, fmt.Sprintf("weight=%d@%s", max(1, (99-int(weight)+len(others)-i)/len(others)), name))
	}
	where := ""
	if b.spec.Policy.Sequence() != steertxt.Together {
		where = " at its site"
	}
	if b.firstTime(b.rule.SteerName + " " + canary) { // once for both families
		b.problemAtValue(RuleShare, "weight", canary, fmt.Sprintf("%s gets %.0f %% of the answers%s: a weight is not a percentage, and every other node has weight 1", canary, 100*share, where),
			fmt.Sprintf("to give it %d %%, add %s", weight, strings.Join(write, "; ")), true)
	}
}
