package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/steer"
)

// findDeadNames reports the names that have one kind of loss.
func findDeadNames(s *survey, why loss) []finding {
	names := where(s.names, func(n *name) bool { return n.loss() == why && n.inputs.ActiveStep(n.rule).Alarm.IsZero() })
	names = slices.DeleteFunc(names, s.isEmpty)
	names = slices.DeleteFunc(names, (*name).isDrilled)
	ids := s.ids.identifyLosses(names)
	groups := groupBy(names, func(n *name) string { return cmp.Or(ids[n], kindNameDown) })
	return lists.Map(groups, func(group []*name) finding {
		f := examineNames(s, group)
		f.ID = cmp.Or(ids[group[0]], kindNameDown)
		f.Hides = s.ids.hiddenByLoss(f.ID, group)
		failed := failedNodesOf(first(group, maxNames))
		f.Since = lastFailure(failed)
		f.awaitsSwitch = why == awaitsCommand || allAre(group, isHeldBack)
		f.staysStuck = slices.ContainsFunc(group, s.moves.staysStuck)
		if allAre(group, staysOnWorkingNodes) {
			f.effect = keptOnDrained
		}
		f.describe = func(x *control.Incident) { describeLoss(s, x, why, group, failed) }
		return f
	})
}

// loss says why a name gives its clients no live node.
type loss int

const (
	noLoss loss = iota
	noNode
	stuck         // a failover has a live step, but has not switched to it
	awaitsCommand // likewise, and it has failover=manual
	lostFamily    // a failover's best step has lost one address family, and all clients must use that step
	vacant        // a failover has records, but none where its clients are sent
	stranded      // only=yes keeps some clients from the live nodes
)

func (n *name) loss() loss {
	switch {
	case !n.dead(), n.isBroken(): // see findBrokenNames
		return noLoss
	case n.census.Stranded != nil:
		return stranded
	case n.hasVacantChoice():
		return vacant
	case n.census.Up == 0 || !n.rule.FailsOver():
		return noNode
	case n.addresses() && n.atBestStep():
		return lostFamily
	case n.rule.Spec.ByHand:
		return awaitsCommand
	}
	return stuck
}

// hasVacantChoice reports whether a failover lacks records at all choices that it may use without a command.
func (n *name) hasVacantChoice() bool {
	if !n.rule.FailsOver() {
		return false
	}
	isUsable := func(x steer.Member) bool {
		if n.rule.Spec.ByHand {
			return x.IsInActiveStep()
		}
		return !x.Stray()
	}
	return !slices.ContainsFunc(n.inputs.Members(n.rule, n.census.Type), isUsable)
}

func isVacant(n *name) bool { return n.loss() == vacant }

func hasLostFamily(n *name) bool { return n.loss() == lostFamily }

func isStuck(n *name) bool { return n.loss() == stuck }

func needsCommand(n *name) bool { return n.loss() == awaitsCommand }

// staysOnWorkingNodes reports whether a name needs a command only because its active choice is drained.
func staysOnWorkingNodes(n *name) bool {
	worksAtActiveStep := func(x steer.Member) bool {
		return x.Step() == n.inputs.ActiveIndex(n.rule) && x.Drainer() != steer.NotDrained && x.Health() != steer.Down
	}
	return needsCommand(n) && slices.ContainsFunc(n.inputs.Members(n.rule, n.census.Type), worksAtActiveStep)
}

// staysOnRecoveringNodes reports whether the active choice of a name with failover=manual keeps passing its probes again.
func staysOnRecoveringNodes(n *name) bool {
	return needsCommand(n) && n.census.Stage == steer.Reached && n.recovering()
}

// someClients ends the entry in Incident.Failed of a name that is dead for only some of its clients.
const someClients = " (some clients)"

// asFailed returns the entry of a dead name in Incident.Failed.
func (n *name) asFailed() string {
	if n.loss() == stranded {
		return n.Name + " " + n.Type + someClients
	}
	return n.Name + " " + n.Type
}

// findBrokenNames reports the names whose own application fails. They explain no other incident.
func findBrokenNames(s *survey) []finding {
	names := where(s.names, (*name).isBroken)
	if breakTogether(where(names, func(n *name) bool { return !s.recovery.onlyWaits(n) })) {
		return []finding{examineBroken(s, names)}
	}
	var list []finding
	var waiting []*name
	for _, group := range groupBy(names, func(n *name) string { return n.zone }) {
		if s.recovery.allOnlyWait(group) {
			waiting = append(waiting, group...)
		} else {
			list = append(list, examineBroken(s, group))
		}
	}
	list = keepWorst(s, list)
	if waiting != nil {
		list = append(list, examineBroken(s, waiting))
	}
	return list
}

// examineBroken returns one finding for broken names. If they are in several zones, the fault is not a zone's own.
func examineBroken(s *survey, names []*name) finding {
	f := examineNames(s, names)
	for _, t := range failingFirst(names)[0].failures {
		f.Since = due.First(f.Since, t.Since)
	}
	if zones := zonesOf(names); len(zones) == 1 {
		f.ID = idOfBroken(zones[0])
		f.onlyNonCritical = s.areNonCritical(zones[0])
	} else {
		f.ID = idOfManyBroken
		f.Hides = lists.Map(zones, idOfBroken)
	}
	f.describe = func(x *control.Incident) { describeBroken(s, x, names) }
	return f
}

// examineNames begins the finding for names without a live node.
func examineNames(s *survey, names []*name) finding {
	f := newFinding(kindNameDown, time.Time{}, distinct(names)...)
	f.Failed = lists.Map(names, (*name).asFailed)
	f.deadNames = names
	s.recovery.noteWaiting(&f, names)
	return f
}

// findEmptyNames reports the empty names. It shares its kind with findDeadNames, so that a name whose nodes first fail
// and then deregister has one incident.
func findEmptyNames(s *survey) (list []finding) {
	zoneOf := func(n EmptyName) string { return n.Zone }
	var shared, own []EmptyName
	for _, group := range groupBy(s.Empty, func(n EmptyName) string { return s.sourcesOf(n)[0] }) {
		if len(groupBy(group, zoneOf)) > 1 {
			shared = append(shared, group...)
		} else {
			own = append(own, group...)
		}
	}
	if shared != nil {
		list = append(list, examineEmpty(s, shared))
	}
	groups := groupBy(own, zoneOf)
	if len(groups) > fewZones {
		x := examineEmpty(s, own)
		zones := distinct(lists.Map(own, zoneOf))
		x.ID = idOfManyPools
		x.onlyNonCritical = s.areNonCritical(zones...)
		x.Hides = lists.Map(zones, s.ids.idOfPool)
		return append(list, x)
	}
	for _, group := range groups {
		x := examineEmpty(s, group)
		x.ID = s.ids.idOfPool(group[0].Zone)
		x.onlyNonCritical = s.areNonCritical(group[0].Zone)
		list = append(list, x)
	}
	return list
}

func examineEmpty(s *survey, empty []EmptyName) finding {
	f := newFinding(kindNameDown, time.Time{}, distinct(empty)...)
	f.Explains = []problem.Code{problem.PolicyIdle, problem.AliasEmpty}
	for _, n := range empty {
		f.Since = due.Later(f.Since, n.loss.At)
		f.Failed = append(f.Failed, n.asFailed()...)
		f.Failed = append(f.Failed, control.EmptyPart(n.String())) // this is news, even if its nodes were down before
	}
	f.describe = func(x *control.Incident) { describeEmpty(s, x, empty) }
	return f
}

// findSplits reports the failovers whose clients use two steps at once.
func findSplits(s *survey) []finding {
	splits := where(s.splits, func(x split) bool { return !s.drillsName(x.name) })
	if len(splits) == 0 {
		return nil
	}
	slices.SortFunc(splits, func(a, b split) int { return strings.Compare(a.name, b.name) })
	failed := gather(first(splits, maxNames), func(x split) []*node { return x.failed })
	f := newFinding(kindSplit, lastFailure(failed), distinct(splits)...)
	s.recovery.noteReturning(&f, failed)
	f.describe = func(x *control.Incident) { describeSplits(s, x, splits, failed) }
	return []finding{f}
}
