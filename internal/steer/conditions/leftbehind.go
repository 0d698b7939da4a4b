package conditions

import (
	"cmp"
	"slices"

	"geodns/internal/steer/world"
)

// LeftBehind is a failover that an operator may expect a command to move, but that stays at its step.
type LeftBehind struct {
	ActiveStep
	// TargetStep is set for an ALIAS, and is the step of its target. Otherwise this is the name's other address family.
	TargetStep string
}

func (f failover) hasStep(name string) bool { return slices.Contains(f.rule.Order(), name) }

func (f failover) readActiveStep() ActiveStep {
	return activeStep(f.served.Apex(), f.served.Steering, f.rule)
}

// splitByStep sets aside the failovers of a name that lack a step of one with failover=manual. If A and AAAA each have an
// order= of addresses, no step fits both, and nothing else could move the name.
func splitByStep(all []failover, step string) (moving []failover, staying []LeftBehind) {
	if !slices.ContainsFunc(all, func(f failover) bool { return f.rule.Spec.ByHand && f.hasStep(step) }) {
		return all, nil
	}
	for _, f := range all {
		if f.hasStep(step) {
			moving = append(moving, f)
		} else {
			staying = append(staying, LeftBehind{ActiveStep: f.readActiveStep()})
		}
	}
	return moving, staying
}

// findStayingAliases returns the aliases that have copied a shared failover, and are not at the given step.
func findStayingAliases(w *world.World, target failover, step string) (list []LeftBehind) {
	name := slices.Concat(target.rule.Owner, target.served.Apex())
	for s := range w.Zones.Each {
		if s.Steering == nil || s.Zone == nil {
			continue
		}
		for _, r := range s.Steering.Rules() {
			f := failover{s, r}
			if !r.Shared() || !f.hasStep(step) || !s.Steering.CopiesPolicyOf(r, name) {
				continue
			}
			if active := f.readActiveStep(); active.Step != step {
				list = append(list, LeftBehind{ActiveStep: active, TargetStep: step})
			}
		}
	}
	slices.SortFunc(list, func(a, b LeftBehind) int { return cmp.Compare(a.Owner, b.Owner) })
	return list
}
