package overview

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// cacheSlack is added to the expiry of answers, because a program acts on the result at once. Resolvers count
// TTLs in whole seconds, and from the arrival of the answer.
const cacheSlack = 2 * time.Second

// SwitchOff answers control.SwitchOffQuestion for a site or node, as the incidents of its drains do. zone
// is empty or in lower case with the trailing dot.
func SwitchOff(in *Input, zone, name string) control.SwitchOff {
	earlier := *in
	earlier.Now = in.Now.Add(-cacheSlack)
	s := newSurvey(&earlier)
	out := switchOff(s, zone, name)
	if out.Safe || !out.Drained {
		return out
	}
	if off := s.fleet.silentSecondaries(); off != nil && !s.fleet.mayBeCutOff() {
		silent := lists.Map(off, func(x absentee) string { return x.label })
		s = s.without(off)
		rest := switchOff(s, zone, name)
		out.Silent, out.SafeWithoutSilent = silent, rest.Safe
		out.Condition = rest.Condition
		out.Why += " Apart from " + join(silent) + ": " + rest.Why
	}
	return out
}

func switchOff(s *survey, zone, name string) control.SwitchOff {
	all := where(s.Status.Nodes.Drains, func(d control.Drain) bool {
		inZone := zone == "" || d.Zone == "" || d.Zone == zone
		return d.Name == name && d.Owner == "" && !d.Unmatched && inZone
	})
	if len(all) == 0 {
		return control.SwitchOff{Why: name + " is not drained. The drain has ended, or was cancelled."}
	}
	// In each zone, the oldest drain proves the most.
	slices.SortStableFunc(all, func(a, b control.Drain) int { return a.From.Compare(b.From) })
	out := control.SwitchOff{Drained: true, Why: "No. The drain starts at " + s.clock.format(all[0].From) + "."}
	seen := map[string]bool{}
	for _, d := range where(all, func(d control.Drain) bool { return d.Active }) {
		if seen[d.Zone] || seen[""] {
			continue
		}
		seen[d.Zone] = true
		state := judgeSwitchOff(s, &d)
		out.Safe = !state.obstacle.forbidsSwitchOff()
		out.Why = sentences(describeSwitchOff(s, &d, &state))
		if !out.Safe {
			out.Condition = ""
			break
		}
		if state.obstacle != noObstacle {
			out.Condition = out.Why
		}
		out.Why = cmp.Or(out.Condition, out.Why) // a yes for one zone must not hide the condition of another
	}
	if notes := roleWarnings(s, &all[0]); out.Safe && notes != nil {
		out.Why = sentences("Yes, but only its nodes.", sentences(notes...), "For the nodes: "+out.Why)
		out.Condition = out.Why
	}
	return out
}
