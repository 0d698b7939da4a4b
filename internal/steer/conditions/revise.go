package conditions

import (
	"time"

	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// revise starts tracking an incrementally compiled zone version, visiting only the replaced rules.
// It returns nil if s is not a revision of the served version.
func (n *change) revise(s *snapshot.Served) (*steered, *steer.Revision) {
	k := n.k
	b := s.Steering
	z := k.zones[s.Domain()]
	if b == nil || z == nil {
		return nil, nil
	}
	old := n.served(z).Steering
	v := b.RevisionOf(old.Program)
	if v == nil {
		return nil, nil
	}
	if old.States.Len() == 0 || len(v.Old)+len(v.New) == 0 {
		b.Continue(old, nil, n.index)
		return z, &steer.Revision{} // there is no rule state to update
	}
	var states []*steer.RuleState
	for _, r := range v.Old {
		states = append(states, old.States.At(r.Number))
		n.dropRule(z, old, r.Number)
	}
	states = append(states, k.awayState(z.apex).states...)
	k.dropAway(z.apex)
	n.carryOver(z.apex, states, b.Continue(old, states, n.index))
	n.own[z] = true
	for _, r := range v.New {
		k.watch(z, b, r)
	}
	return z, v
}

// dropRule stops tracking a rule, so that another can take its number.
func (n *change) dropRule(z *steered, b *steer.LiveProgram, rule int) {
	if z.replaced == nil {
		z.replaced = map[int]int{}
	}
	z.replaced[rule]++
	if it := z.due[rule]; it != nil {
		n.k.due.Set(it, time.Time{})
	}
	delete(n.k.waiting, ruleRef{z, rule})
	if b.Now.Len() > 0 {
		n.ramps[z] -= ramps(b.Now.At(rule))
	}
}
