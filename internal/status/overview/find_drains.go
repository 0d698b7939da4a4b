package overview

import (
	"slices"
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
	nodes    []*node
	exposure *exposure
	obstacle obstacle
	// failure is set if drained nodes have failed and users may notice, unless the nodes are returning.
	failure   *impact
	returning bool
}

func examineDrain(s *survey, f *finding, d *control.Drain) {
	nodes, _ := s.drains.drained(d)
	failed := where(nodes, (*node).failing)
	state := drainState{nodes: nodes}
	if !s.forRecord || len(failed) > 0 {
		state = judgeSwitchOff(s, d) // reads the answers of all zones
	}
	// Once the nodes can be switched off, their failure cannot reach any user.
	if len(failed) > 0 && state.obstacle != noObstacle {
		m := s.impact(failed)
		exposed := m.expires.After(s.Now) || m.isOngoing() || m.byOthers() || m.frozen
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
	f.describe = func(x *control.Incident) {
		describeDrain(s, x, d, &state)
		if d.Local {
			describeLocalDrain(s, x, d, &state)
		}
	}
}

// describeLocalDrain replaces the parts of describeDrain's advice that assume a drain for all servers.
func describeLocalDrain(s *survey, x *control.Incident, d *control.Drain, state *drainState) {
	x.Detail += " The drain is local, so the other name servers do not have it."
	for i := range x.Advice {
		if a := &x.Advice[i]; a.Question == control.SwitchOffQuestion {
			a.Short, a.Long = describeSwitchOff(s, d, &drainState{exposure: state.exposure, obstacle: onlyOnThisServer})
		}
	}
	if r := s.Status.Role; r != nil && r.Primary == r.Self { // here, a command to extend the drain would apply to all servers
		undrain := commandOn(s.CLI, "undrain", d, s.drains.zoneFlag(d))
		x.Advice[len(x.Advice)-1] = todo("Cancel the drain when you are done.", "", undrain)
	}
}

// obstacle is the first reason not to switch off drained nodes.
type obstacle int

const (
	noObstacle obstacle = iota

	// These are conditions, which only the operator can check.
	siteMayHaveMore
	machineMayHaveMore
	hostsStay

	// From here on, the drain has not done all that it can, or that is unknown.
	onlyForOneName
	stillSteered
	neededInOutage
	onlyOnThisServer
	answeredElsewhere
	usedByNoName
	primaryLacksKeys
	awaitsSecondary
	onlyPrimaryKnows
	othersInDoubt
	stillCached
	notOnRecord
	usedUnsteered
)

func (o obstacle) forbidsSwitchOff() bool { return o >= onlyForOneName }

// judgeSwitchOff finds out whether clients can still be sent to drained nodes.
func judgeSwitchOff(s *survey, d *control.Drain) drainState {
	d = s.drains.preferShared(d)
	nodes, sites := s.drains.drained(d)
	e := s.tracer.exposure(withDrainedAddress(d, nodes), sites...)
	s.tracer.askProviders(&e, nodes, sites)
	inFleet := s.poll.askFleet(&e, &e.spareExpires, drainKey(d, nodes),
		"has not confirmed the drain. It may not have it yet, or serve other zones")
	return drainState{nodes: nodes, exposure: &e, obstacle: findObstacle(s, d, &e, inFleet)}
}

func findObstacle(s *survey, d *control.Drain, e *exposure, inFleet bool) obstacle {
	nodes, sites := s.drains.drained(d)
	names := namesUsing(nodes, sites...)
	switch {
	case d.Owner != "":
		return onlyForOneName
	case len(e.steered) > 0:
		return stillSteered
	case len(namesOf(nodes, (*node).deadNames)) > 0:
		return neededInOutage
	case d.Isolated || d.Local || (!d.Primary && slices.ContainsFunc(names, func(n *name) bool { return n.inputs.Copy })):
		return onlyOnThisServer
	case e.byOthers():
		return answeredElsewhere
	case len(names) == 0:
		return usedByNoName
	case s.Status.Role.PrimaryLacksKeys():
		return primaryLacksKeys
	case e.doubts.worst().rank == secondaryLate:
		return awaitsSecondary
	case d.Primary && !inFleet:
		return onlyPrimaryKnows
	case e.doubts.worst().rank != noDoubt:
		return othersInDoubt
	case e.spareExpires.After(s.Now):
		return stillCached
	case s.tracer.unrecordedUntil(d).After(s.Now):
		return notOnRecord
	case len(e.plain) > 0:
		return usedUnsteered
	case s.drains.missedAddresses(d).addrs != nil && len(sites) > 0 && !s.nodeLabels[d.Name]:
		return siteMayHaveMore
	case s.drains.missedAddresses(d).addrs != nil:
		return machineMayHaveMore
	case keepsHosts(nodes), len(e.withOtherMX) > 0:
		return hostsStay
	}
	return noObstacle
}
