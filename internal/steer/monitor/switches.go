package monitor

import (
	"cmp"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// A policy switches when its check= gets another name, in place of an old one or beside it. For each node, that is an edit
// of the check that the same policy had there.

// formerCheck is the target that a policy had for a node before a switch.
type formerCheck struct {
	*target
	stays bool // the policy still names that check
}

// findSwitches returns the former checks of a program's added targets, which must not have begun yet. m.mu must be held.
func (m *Monitor) findSwitches(req *bindRequest, slots []uint32) map[uint32]formerCheck {
	if m.o.Hosts == nil {
		return nil
	}
	served := m.o.Hosts.served.Load().Zones.Named(wire.Domain(req.zone))
	if served.Program() == nil || served.Steering.Slots == nil {
		return nil
	}
	p := req.whole
	var rules []*steer.Rule
	if v := p.RevisionOf(served.Program()); v != nil {
		rules = v.New
	} else {
		rules = p.Rules()
	}
	found := map[uint32]formerCheck{}
	for _, r := range rules {
		var before map[string][]formerUse
		r.EachTarget(func(local uint32) {
			i := int(local) - req.countBound()
			if i < 0 || m.targets.bySlot[slots[i]] != nil {
				return
			}
			if before == nil {
				before = m.listFormerUses(served.Steering, r)
			}
			t := p.Targets[local]
			if former, ok := chooseFormer(before[t.Name()], &p.Checks[t.Check], req.keys[i]); ok {
				found[slots[i]] = former
			}
		})
	}
	return found
}

// formerUse is a formerCheck, with the check as its policy has declared it.
type formerUse struct {
	formerCheck
	declared *steer.Check
}

// listFormerUses returns the probed targets that r's name had for the same types, by node.
func (m *Monitor) listFormerUses(was *steer.LiveProgram, r *steer.Rule) map[string][]formerUse {
	byNode := map[string][]formerUse{}
	for old := range was.RulesAt(r.Owner) {
		if !slices.ContainsFunc(r.TypeList(), old.Steers) {
			continue
		}
		old.EachTarget(func(local uint32) {
			t, check := m.targets.bySlot[was.Slots[local]], &was.Checks[was.Targets[local].Check]
			if t != nil && t.task != nil {
				stays := slices.Contains(r.Spec.Check, check.Name)
				byNode[t.key.Node()] = append(byNode[t.key.Node()], formerUse{formerCheck{t, stays}, check})
			}
		})
	}
	return byNode
}

// chooseFormer returns the one of a node's former checks that a new check is most likely to replace. ok is false if the
// policy had the check already.
func chooseFormer(uses []formerUse, check *steer.Check, key Key) (former formerCheck, ok bool) {
	isSame := func(u formerUse) bool { return u.declared.Name == check.Name && u.declared.Zone == check.Zone }
	if len(uses) == 0 || slices.ContainsFunc(uses, isSame) {
		return former, false
	}
	if replaced := slices.DeleteFunc(slices.Clone(uses), func(u formerUse) bool { return u.stays }); len(replaced) > 0 {
		uses = replaced
	}
	closest := slices.MinFunc(uses, func(a, b formerUse) int { return cmp.Compare(key.distanceTo(a.key), key.distanceTo(b.key)) })
	return closest.formerCheck, true
}

// switchEdits returns the switches as edits. m.mu must be held.
func (m *Monitor) switchEdits(req *bindRequest, added []uint32) (list []edit) {
	for _, slot := range added {
		if former, ok := req.switches[slot]; ok {
			list = append(list, newEdit(m.targets.bySlot[slot], former.target))
		}
	}
	return list
}

// verdictSource returns the target whose verdict a new one begins with, or nil. m.mu must be held.
func (m *Monitor) verdictSource(t *target, req *bindRequest) *target {
	former, switched := req.switches[t.slot]
	switch {
	case !switched:
		return m.targets.predecessor(t)
	case former.stays && !former.judged.Dead():
		return nil // that the node passes one check says nothing about a second
	}
	return former.target
}
