package steer

import (
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// HidesLive reports whether an answer can lack record i of an address or MX set while all nodes are up, and none is
// drained or full. A failover that a person or a database moves can be at any step.
func (r *Rule) HidesLive(t wire.Type, i int) bool {
	if r.Kind() == Targets {
		at := slices.IndexFunc(r.tiers, func(tier need) bool { return slices.Contains(tier.hosts, uint16(i)) })
		isShortened := at >= 0 && r.answers > 0 && len(r.tiers[at].hosts) > r.answers && (at == 0 || !r.keepsNextHops())
		return isShortened && r.MayLeaveOut(t, i)
	}
	f, _ := familyFor(r, t)
	fam := &r.family[f]
	if i >= len(fam.members) {
		return false
	}
	if r.pick == steertxt.PickWeighted && fam.weights != nil && fam.weights[i] == 0 && slices.Max(fam.weights) > 0 {
		return true
	}
	if r.steps != nil {
		return r.isStandby(f, i)
	}
	isAtOtherSite := func(x member) bool { return x.site != NoSite && x.site != fam.members[i].site }
	if r.Spec.Policy.Sequence() == steertxt.ByPlace && slices.ContainsFunc(fam.members, isAtOtherSite) {
		return true
	}
	return r.answers > 0 && len(fam.members) > r.answers
}

// isStandby is HidesLive for a failover.
func (r *Rule) isStandby(f Family, i int) bool {
	for _, s := range r.steps {
		// Only an A query goes on to the next step for lack of its family.
		lacksFamily := !r.holdsFamily(&s, f) && (f == V4 || r.orderPerFamily)
		if lacksFamily || r.familiesOf(&s) == 0 {
			continue
		}
		var inStep []int
		for j, x := range r.family[f].members {
			if view := (Member{SiteID: x.site, family: int(f), index: j}); view.isIn(s) {
				inStep = append(inStep, j)
			}
		}
		if !slices.Contains(inStep, i) || (r.answers > 0 && len(inStep) > r.answers) {
			return true
		}
		if !r.Spec.ByHand && r.needsWriter == nil {
			break
		}
	}
	return false
}
