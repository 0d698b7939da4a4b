package overview

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/control"
)

// This file is the second step: it turns the facts of a finding into a level. No other code chooses one.

// facts is all that a level depends on, besides the kind. The zero value has nothing unusual.
type facts struct {
	// Who is affected?
	effect          effect
	onlyNonCritical bool // the fault is the own fault of zones with "critical: false"
	deadlineIsNear  bool // signatures or a copy of a zone are about to expire

	// How sure are we?
	outvoted    bool // most sites do not see the failures
	unconfirmed bool // only this server's resolver shows it, and the other members are stopped
	fromPeer    bool // another member has shared it, which members do only with critical incidents

	// Is it planned?
	followsStop    bool // its cause is the planned stop of a member
	drainUnmatched bool // the drain names nothing that is being served
	nodeRetired    bool // that is because its node was removed

	// Is it passing?
	age               time.Duration
	catchesUp         bool // a secondary is still working through a change of many zones
	nodesReturn       bool // all failed nodes pass their probes again, and no name lacks them
	answeredNodesPass bool // names have no live node, but the nodes in their answers pass their probes
}

// effect is what happens to users, where that differs among the incidents of one kind.
type effect int

const (
	usualEffect       effect = iota
	keptOnDrained            // failover=manual keeps them on drained nodes that work
	shortOfNodes             // they go to another site, or further nodes are drained or busy
	missAliasTarget          // they get no address of an ALIAS target
	sentToFailedNodes        // some answers still lead to failed nodes
	sentToLostSite           // some answers still lead to a lost site
	unserved                 // no node can serve some of them
)

// chooseLevel returns the level of an incident. Each case is a row of the tables in docs/incidents.md.
func chooseLevel(k kind, f facts) control.Level {
	level := k.level
	switch {
	case f.nodesReturn: // old answers lead to working nodes
	case f.effect == unserved, f.effect == sentToLostSite, f.deadlineIsNear, f.fromPeer:
		level = control.LevelCritical
	case f.effect == sentToFailedNodes, f.effect == shortOfNodes, f.effect == missAliasTarget, f.effect == keptOnDrained:
		level = control.LevelWarning
	case k.stillWaits(f.age), f.catchesUp, f.outvoted, f.nodeRetired:
		level = control.LevelNotice
	case f.drainUnmatched:
		level = control.LevelWarning
	}

	if level == control.LevelCritical && (f.answeredNodesPass || f.onlyNonCritical || f.unconfirmed) {
		level = control.LevelWarning
	}
	if level == control.LevelWarning && f.followsStop {
		level = control.LevelPlanned
	}
	return level
}

// stillWaits reports whether a fault is within the kind's patience. Its age is negative if another clock is ahead.
func (k kind) stillWaits(age time.Duration) bool { return k.patience > 0 && age < k.patience }

// setLevels judges findings by their facts.
func setLevels(s *survey, list []finding) {
	for i := range list {
		f := &list[i]
		f.age = s.Now.Sub(f.Since) // an unknown start is long ago
		f.Level = chooseLevel(s.kinds[f.Kind], f.facts)

		stillFailing := f.facts
		stillFailing.answeredNodesPass = false
		f.Downgraded = f.Level != chooseLevel(s.kinds[f.Kind], stillFailing)
	}
}

// calmStops judges the consequences of a planned stop again, because only link finds that fact.
func calmStops(s *survey, list []finding) {
	i := slices.IndexFunc(list, func(x finding) bool { return x.Kind == kindStopped })
	if i < 0 {
		return
	}
	for j := range list {
		x := &list[j]
		x.followsStop = x.Cause == list[i].ID
		if level := chooseLevel(s.kinds[x.Kind], x.facts); level != x.Level {
			x.Level = level
			x.Advice = nil // it is about a repair
		}
	}
	// The stop goes before its consequences, which now have the same level.
	slices.SortStableFunc(list, func(a, b finding) int {
		isPlannedEffect := func(f finding) bool { return f.Level == control.LevelPlanned && f.Cause != "" }
		return cmp.Or(a.compare(b), trueFirst(!isPlannedEffect(a), !isPlannedEffect(b)))
	})
}
