package overview

import (
	"strings"

	"geodns/internal/control"
)

func findDrains(s *survey) (list []finding) {
	inForce := first(s.drains.inForce(), maxIncidents)
	covered := s.Meter.covered.update(s, inForce)
	for _, d := range inForce {
		retired := d.Unmatched && !s.drains.mayBeUnavailable(&d) && s.tracer.retired(&d, covered[targetOf(&d)])
		if retired {
			s.drains.markRetired(targetOf(&d))
		}
		if retired && !d.Until.IsZero() {
			continue // the drain ends by itself
		}
		f := newFinding(kindDrain, d.From, strings.Fields(d.Name+" "+short(s.drains.zoneFlag(&d))+" "+short(d.Owner))...)
		f.Until = d.Until
		f.drainUnmatched = d.Unmatched
		f.nodeRetired = retired
		if d.Unmatched {
			f.describe = func(x *control.Incident) { describeUnmatchedDrain(s, x, &d, retired) }
		} else {
			examineDrain(s, &f, &d)
		}
		list = append(list, f)
	}
	return list
}

// drainState is how far a drain has come.
type drainState struct {
	nodes     []*node
	switchOff control.Advice
	proof     drainProof
	// failure is set if drained nodes have failed and users may notice, unless the nodes are returning.
	failure   *impact
	returning bool
}

func examineDrain(s *survey, f *finding, d *control.Drain) {
	nodes, sites := s.drains.drained(d)
	state := drainState{nodes: nodes, switchOff: control.Advice{Question: control.SwitchOffQuestion}}
	state.switchOff.Short, state.switchOff.Long, state.proof = canSwitchOff(s, d, nodes, sites)
	// Once the nodes can be switched off, their failure cannot reach any user.
	if failed := where(nodes, (*node).failing); len(failed) > 0 && state.proof != proven {
		m := s.impact(failed)
		exposed := m.expires.After(s.Now) || m.isOngoing() || m.byOthers()
		drainHarms := keepsHosts(nodes) || usedBy(nodes, (*name).needsIPv4)
		switch {
		case !exposed && m.isOver():
		case s.recovery.returning(failed) && !drainHarms:
			state.returning = true
		case exposed:
			f.effect = sentToFailedNodes
			state.failure = &m
		default:
			state.failure = &m
		}
	}
	if len(nodes) > 0 && nodes[0].site.dark() {
		f.Continues = kindSiteDown + ":" + nodes[0].site.ID
		if nodes[0].site.failedBefore(d.From) {
			f.Runbook = s.kinds[kindSiteDown].runbook
		}
	}
	f.describe = func(x *control.Incident) { describeDrain(s, x, d, &state) }
}
