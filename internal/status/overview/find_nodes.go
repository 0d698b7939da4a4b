package overview

import (
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

func findLostSites(s *survey) []finding {
	return lists.Map(s.failedSites(), func(at *site) finding {
		m := s.impact(where(at.nodes, (*node).down), at)
		f := examineNodes(s, kindSiteDown, m.nodes, at.ID)
		f.impact = &m
		switch {
		case len(m.dead) > 0, m.lacksHosts():
			f.effect = unserved
		case m.isOngoing(), m.byOthers(), m.frozen:
			f.effect = sentToLostSite
		}
		s.recovery.noteWaitingSite(&f, &m)
		oldAnswersFail := !f.nodesReturn && findTies(s, m.nodes) == nil && !mayBeBeyondCut(s, m.nodes)
		if oldAnswersFail && m.endsWithCaches(s.Now) {
			f.Until = s.clock.roundUp(m.expires) // as in the headline
		}
		noteExpiry(s, &m, at.Name)
		f.describe = func(x *control.Incident) { describeLostSite(s, x, at, &m) }
		return f
	})
}

// findTies returns the votes on failed nodes that others find up, if no majority decides.
func findTies(s *survey, failed []*node) []control.Vote {
	return where(fleetOf(s.Status).Disputes, func(v control.Vote) bool {
		isTied := !v.Decided && v.Verdict == "down" && !s.recovery.onlyAwaited(v)
		return isTied && slices.ContainsFunc(failed, func(n *node) bool { return slices.Contains(n.Addresses, short(v.Address)) })
	})
}

// mayBeBeyondCut reports whether nodes may only seem down, because this server is cut off from their site.
func mayBeBeyondCut(s *survey, failed []*node) bool {
	home, alone := cutOff(s.Status)
	return alone && slices.ContainsFunc(failed, func(n *node) bool { return n.site.Label != home })
}

// findFailedNodes reports failed nodes at sites that are still up.
func findFailedNodes(s *survey) []finding {
	nodes := s.failedAtLiveSites()
	if len(nodes) == 0 {
		return nil
	}
	m := s.impact(nodes)
	f := examineNodes(s, kindNodesDown, nodes, distinct(nodes)...)
	f.impact = &m
	leaveTheirSite := slices.ContainsFunc(nodes, func(n *node) bool { return len(n.site.movedTo) > 0 })
	othersAreDrained := slices.ContainsFunc(s.Status.Nodes.Drains, func(d control.Drain) bool { return d.Active })
	othersAreBusy := usedBy(nodes, func(n *name) bool { return n.census.Spread })
	switch {
	case m.lacksHosts():
		f.effect = unserved
	case m.isOngoing(), m.byOthers(), m.frozen:
		f.effect = sentToFailedNodes
	case leaveTheirSite, othersAreDrained, othersAreBusy:
		f.effect = shortOfNodes // fewer nodes are left, and a drain must not hide that
	}
	noteExpiry(s, &m, join(nodes))
	f.describe = func(x *control.Incident) { describeFailedNodes(s, x, &m) }
	return []finding{f}
}

// examineNodes begins the finding for nodes that are down.
func examineNodes(s *survey, kind string, nodes []*node, subjects ...string) finding {
	f := newFinding(kind, lastFailure(nodes), subjects...)
	setFailedNodes(&f.Incident, nodes)
	f.Hides = hiddenByFailure(nodes, f.Since)
	s.recovery.noteReturning(&f, nodes)
	return f
}

func failedNodesOf(names []*name) []*node {
	return gather(names, func(n *name) []*node { return n.failed })
}

// lastFailure returns when the last of some nodes went down.
func lastFailure(nodes []*node) (since time.Time) {
	for _, n := range nodes {
		since = due.Later(since, n.Since)
	}
	return since
}

// failedNodes returns the entries of nodes in Incident.Failed.
func failedNodes(nodes []*node) []string {
	return lists.Map(nodes, func(n *node) string { return control.NodePart(n.Name, slices.Min(n.Addresses)) })
}

func setFailedNodes(x *control.Incident, nodes []*node) {
	x.Failed = failedNodes(nodes)
	x.PartsByAddress = map[string]string{}
	for i, n := range nodes {
		for _, address := range n.Addresses {
			x.PartsByAddress[address] = x.Failed[i]
		}
	}
}

// sameFault is how far apart the probes may notice the nodes that one fault has taken down.
const sameFault = 10 * time.Second

// hiddenByFailure returns the earlier incidents of nodes that are down, the last of them since a time. Nodes that
// failed together had none, and must not keep those of other nodes open.
func hiddenByFailure(nodes []*node, since time.Time) (ids []string) {
	for _, n := range nodes {
		if since.Sub(n.Since) > sameFault {
			ids = append(ids, kindNodesDown)
		}
		if n.failure.Flaky != nil {
			ids = append(ids, kindFlaky)
		}
	}
	return ids
}

// findBusyNodes reports the names whose failures have cascaded. Their serving nodes are in no other incident.
func findBusyNodes(s *survey) []finding {
	names := where(s.names, func(n *name) bool { return n.census.Spread })
	if len(names) == 0 {
		return nil
	}
	nodes := where(s.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.serving, func(of *name) bool { return of.census.Spread })
	})
	f := newFinding(kindBusy, time.Time{}, distinct(nodes)...)
	// Nodes that are up again still count as failed, because they take turns at failing, and that is no news.
	setFailedNodes(&f.Incident, where(nodes, func(n *node) bool { return n.troubled }))
	for _, n := range names {
		f.Since = due.First(f.Since, n.inputs.Cascade(n.rule).Since)
	}
	struggle := slices.ContainsFunc(nodes, func(n *node) bool { return n.struggles })
	if struggle && slices.ContainsFunc(names, func(n *name) bool { return !n.census.Stage.IsLive() }) {
		f.effect = unserved
		f.Hides = []string{kindNameDown, kindNodesDown}
	}
	f.describe = func(x *control.Incident) { describeBusyNodes(s, x, names, struggle) }
	return []finding{f}
}

// findFlakyNodes reports the nodes that fail many of their probes, unless they are drained.
func findFlakyNodes(s *survey) []finding {
	nodes := where(s.nodes, func(n *node) bool { return n.flaky != nil && !s.drilled(n.site) })
	if len(nodes) == 0 {
		return nil
	}
	oldest := slices.MinFunc(nodes, func(a, b *node) int { return a.flaky.Flaky.Since.Compare(b.flaky.Flaky.Since) })
	f := newFinding(kindFlaky, oldest.flaky.Flaky.Since, distinct(nodes)...)
	setFailedNodes(&f.Incident, nodes)
	f.outvoted = allAre(nodes, func(n *node) bool { return n.flaky.Flaky.Outvoted && !n.flaky.Flaky.Avoided })
	f.describe = func(x *control.Incident) { describeFlakyNodes(s, x, nodes, oldest) }
	return []finding{f}
}
