package conditions

import (
	"slices"

	"geodns/internal/health"
	"geodns/internal/steer"
)

// SkippedStep is a preferred step that a failback could not choose.
type SkippedStep struct {
	Step string
	// Why completes the sentence "The step is ...".
	Why string
	// Local and Foreign are this server's and the primary's active drains of the step's records.
	Local, Foreign health.Drains
	// InZone is set if the zone drains one of its records.
	InZone bool
}

// skippedSteps describes the steps before the chosen one.
func (n *change) skippedSteps(p *steer.LiveProgram, r *steer.Rule, chosen string) (list []SkippedStep) {
	in := &steer.Inputs{LiveProgram: p, Verdicts: n.w.Verdicts, NoClient: true}
	members := in.AllMembers(r)
	for i, step := range r.Order() {
		if step == chosen {
			break
		}
		s := SkippedStep{Step: step, Why: in.WhyNotUp(r, i)}
		units := map[uint32]bool{}
		for _, x := range members {
			if x.Step() != i {
				continue
			}
			s.InZone = s.InZone || x.Drainer() == steer.DrainedInZone
			for _, part := range append(x.Addresses(), x) {
				for _, unit := range listUnits(p.Program, &part) {
					units[unit] = true
				}
			}
		}
		unrelated := func(d health.Drain) bool {
			covers := false
			p.Covered(&d, func(unit uint32) { covers = covers || units[unit] })
			return !covers || !d.Active(n.now)
		}
		s.Local = slices.DeleteFunc(slices.Clone(n.k.local), unrelated)
		s.Foreign = slices.DeleteFunc(slices.Clone(n.k.foreign(n.now)), unrelated)
		list = append(list, s)
	}
	return list
}
