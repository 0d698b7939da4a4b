package steer

import (
	"fmt"
	"maps"
	"slices"

	"geodns/internal/dns/steertxt"
)

// rivals iterates over the sets of records that a weighted pick chooses among: all records of a
// family, or those of one site if the policy selects a site first.
func (b *ruleBuilder) rivals(yield func(Family, []uint16) bool) {
	r := b.rule
	for f := range r.family {
		fam := &r.family[f]
		if r.Spec.Policy.Sequence() == steertxt.Together && !yield(Family(f), fam.twice[:len(fam.members)]) {
			return
		}
		for s := range fam.bySite {
			serves := r.Spec.Policy.Sequence() == steertxt.ByPlace ||
				slices.ContainsFunc(r.steps, func(x step) bool { return x.site == SiteID(s) })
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
	if node := b.p.node(m); node != nil {
		name = node.Name
		if twin := b.listedTwin(m); twin != "" {
			return twin, true
		}
	}
	if _, listed = b.weightOf(name); !listed && m.site != NoSite {
		name = b.p.Sites[b.rule.sites[m.site]].Name
		_, listed = b.weightOf(name)
	}
	return name, listed
}

// listedTwin returns an IPv4 address of an IPv6 record's node that weight= lists, or "".
func (b *ruleBuilder) listedTwin(m *member) string {
	for _, a := range b.p.node(m).Addrs {
		if _, listed := b.weightOf(a.String()); listed && a.Is4() && m.addr.Is6() {
			return a.String()
		}
	}
	return ""
}

// warnOrderOnly warns about a pick that never leaves a record out, and so only orders the answer.
// Resolvers shuffle it.
func (b *ruleBuilder) warnOrderOnly() {
	r := b.rule
	// Updates or an ALIAS may add records, and answers= would then leave some out.
	mayGrow := r.answers > 0 && (b.o.mayBeVacant() || r.follows)
	if r.pick == steertxt.PickRotate || r.aliases || mayGrow {
		return
	}
	most := 0
	what := "pick=" + r.pick.String()
	for f, list := range b.rivals {
		most = max(most, len(list))
		weights := r.family[f].weights
		if weights == nil || !slices.ContainsFunc(list, func(i uint16) bool { return weights[i] == 0 }) {
			continue
		}
		if equalUnlessZero(weights, list) {
			return // weight 0 sets a record aside, which needs no answers=
		}
		what = "a weight other than 0"
	}
	leavesSomeOut := r.answers > 0 && r.answers < most
	if most < 2 || leavesSomeOut {
		return
	}
	b.problem(steertxt.RuleNoEffect, "pick",
		what+" has no effect here: it only orders the records of an answer, and resolvers shuffle them",
		"set answers=1, or remove pick= and any weights", true)
}

// equalUnlessZero reports whether the listed records whose weight is not 0 all have the same weight.
func equalUnlessZero(weights []uint64, list []uint16) bool {
	distinct := map[uint64]bool{}
	for _, i := range list {
		distinct[weights[i]] = true
	}
	delete(distinct, 0)
	return len(distinct) <= 1
}

// warnWeights warns about weights that never compete with another.
func (b *ruleBuilder) warnWeights() {
	if len(b.spec.Weights) == 0 {
		return
	}
	competes := map[string]bool{} // the names that share a set of rivals with another name
	for f, list := range b.rivals {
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
			continue // addNamedSites reports an unknown name
		}
		why := "here: it applies to all records or to none"
		remedy := "remove the weight"
		if b.spec.Policy.Sequence() != steertxt.Together {
			why = "here: policy=" + b.spec.Policy.String() + " uses weights only within a site"
			if b.rule.steps == nil {
				why += ", except for clients of unknown location"
			}
			remedy += ", or use policy=all to share clients between sites"
		}
		b.problemAtValue(steertxt.RuleNoEffect, "weight", w.What,
			fmt.Sprintf("weight=%d@%s has no effect %s", w.Weight, w.What, why), remedy, true)
	}
}
