package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// fromHere begins a headline that may be true only for this server.
const fromHere = "As seen from here: "

// movedSome says what geodns did about failed nodes that are still in some answers.
const movedSome = "Moved the traffic where it could."

// finding is an incident on its way through the three steps. Its finder sets the kind, the identity and the facts.
type finding struct {
	control.Incident
	facts
	// describe adds the words. It is nil if the incident came with them: see withoutFacts.
	describe func(*control.Incident)
}

func newFinding(kind string, since time.Time, subjects ...string) finding {
	return finding{Incident: control.Incident{Kind: kind, Since: since, Subjects: subjects}}
}

// withoutFacts converts incidents whose kind and age alone decide their level.
func withoutFacts(groups ...[]control.Incident) []finding {
	return lists.Map(slices.Concat(groups...), func(x control.Incident) finding { return finding{Incident: x} })
}

// incidents lists everything that needs attention, worst first.
func incidents(s *survey) []control.Incident {
	list, limit := findIncidents(s)
	setLevels(s, list)
	addWords(s, list)
	return addReported(s, arrangeIncidents(s, list, limit))
}

// findIncidents returns the findings in their order within a level, and how many of them may be shown.
func findIncidents(s *survey) (list []finding, limit int) {
	broken := findBrokenNames(s)
	unreachable := findUnreachableZones(s)
	list = slices.Concat(
		withoutFacts(isolation(s)), findFailingNameServers(s), withoutFacts(writers(s)),
		findCheckEdits(s, problem.CheckTrialExpired), findDeadNames(s, awaitsCommand), findEmptyNames(s),
		findDeadNames(s, noNode), findDeadNames(s, stuck), findDeadNames(s, lostFamily), findDeadNames(s, stranded),
		withoutFacts(overload(s), unavailableZones(s)), findBogusZones(s), findSigningFaults(s),
		findLostSites(s), findBusyNodes(s), broken,
		withoutFacts(noPrimary(s)), findUnsteered(s), withoutFacts(secondaries(s)), findUnrefreshed(s), findSplits(s),
		withoutFacts(spills(s), degraded(s), unchecked(s.names), unprobed(s), drill(s)),
		findDrains(s), withoutFacts(localDrains(s)), findFailedNodes(s), findFlakyNodes(s),
		withoutFacts(disputes(s), misaddressed(s), fleetProblems(s), stoppedServers(s), failbacks(s), removedNames(s), warnings(s)),
		findAliasFaults(s), withoutFacts(cutOffServer(s)), etcdDown(s), fromProblems(s),
		withoutFacts(lostKeyFiles(s)), unreachable, withoutFacts(waitingKeys(s)),
		findCheckEdits(s, problem.CheckOnTrial), // last of its level, because it affects no user yet
	)
	if len(list) == 0 {
		list = []finding{{Incident: healthy(s)}}
	}
	return list, maxIncidents + len(unreachable) + len(broken) // the faults of customers must not displace the rest
}

func addWords(s *survey, list []finding) {
	for i := range list {
		x := &list[i]
		if x.describe != nil {
			x.describe(&x.Incident)
		}
		x.Detail = strings.TrimSpace(s.clock.since(x.Since) + x.Detail)
		fromProbes := slices.Contains([]string{kindWriter, kindNameDown, kindSplit, kindSiteDown, kindNodesDown}, x.Kind)
		if list[0].Kind == kindIsolated && fromProbes {
			x.Headline, x.Advice = fromHere+x.Headline, nil
		}
	}
}

// arrangeIncidents sorts and limits the findings, and relates them to each other.
func arrangeIncidents(s *survey, list []finding, limit int) []control.Incident {
	for i := range list {
		s.kinds[list[i].Kind].complete(s, &list[i].Incident)
	}
	slices.SortStableFunc(list, finding.compare)
	list = truncateIncidents(list, limit)
	hideFailbacks(s, list)
	tidyHidden(list)
	link(s, list)
	calmStops(s, list)
	mentionTakeover(s, list)
	return lists.Map(list, func(f finding) control.Incident { return f.Incident })
}

// keepWorst limits the findings of many zones. The newest of a level come first, because the others have had their messages.
func keepWorst(s *survey, list []finding) []finding {
	setLevels(s, list)
	slices.SortStableFunc(list, func(a, b finding) int { return cmp.Or(a.compare(b), b.Since.Compare(a.Since)) })
	return truncateIncidents(list, maxIncidents)
}

func (f finding) compare(other finding) int { return worstFirst(f.Incident, other.Incident) }

// worstFirst orders incidents by level. Isolation comes first, because it puts every probe result in doubt.
func worstFirst(a, b control.Incident) int {
	return cmp.Or(trueFirst(a.Kind == kindIsolated, b.Kind == kindIsolated), control.WorstFirst(a.Level, b.Level))
}

func healthy(s *survey) control.Incident {
	x := control.Incident{Kind: kindNone, Headline: "All sites are up.", Detail: "Nothing to do."}
	count := map[control.Health]int{}
	for _, n := range s.nodes {
		count[n.Health]++
	}
	switch up := count[control.HealthUp]; {
	case len(s.names) == 0:
		x.Headline, x.Detail = "Serving "+plain.Count(zoneCount(s.Input), "zone")+".", "No name is steered."
	case count[control.HealthUnknown] > 0:
		x.Headline, x.Detail = "No node is known to be down.", "Waiting for probe results."
	case up == 0:
		x.Headline, x.Detail = "No node is probed.", "geodns cannot notice a failure."
	case count[control.HealthDrained] > 0:
		x.Headline = "All probed nodes in service are up."
	case up < len(s.nodes), slices.ContainsFunc(s.sites, func(x *site) bool { return len(x.aliases) > 0 && len(x.nodes) == 0 }):
		x.Headline = "All probed nodes are up."
	case s.byKey[siteKey{}] != nil:
		x.Headline = "All nodes are up."
	}
	var parts []string
	for _, h := range []control.Health{control.HealthUp, control.HealthUnknown, control.HealthDrained, control.HealthUnprobed} {
		if count[h] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", count[h], h))
		}
	}
	if len(parts) > 0 {
		x.Detail += " Nodes: " + strings.Join(parts, ", ") + "."
	}
	return x
}

// unprobed reports a forgotten probe-allow: checks that don't run at all, or run for only some of a
// name's nodes.
func unprobed(s *survey) []control.Incident {
	anyProbed := slices.ContainsFunc(s.nodes, func(n *node) bool { return n.probed })
	var nodes, others []*node // others belong only to names without a probed node, and make no incident by themselves
	for _, n := range where(s.nodes, func(n *node) bool { return n.refused }) {
		if !anyProbed || slices.ContainsFunc(n.names, func(of *name) bool { return of.probed }) {
			nodes = append(nodes, n)
		} else {
			others = append(others, n)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	detail := ""
	if len(others) > 0 {
		detail = clause(others, "is", "are") + " not being probed either."
	}
	return []control.Incident{{
		Kind: kindUnprobed, Failed: failedNodes(nodes), Headline: clause(nodes, "is", "are") + " not being probed.", Detail: detail,
		Advice: []control.Advice{
			users("Unknown.", "A failure there would go unnoticed."),
			done("It treats unprobed nodes as up.", "Private and local addresses are probed only with permission."),
			s.adviser.addSteps(s.Status.Workflows.Config, todo("Add the addresses to probe-allow.", "It is a list in geodns.yaml.")),
		},
	}}
}

// unchecked reports probes that fail on this machine, so that their nodes' health is not known.
func unchecked(all []*name) []control.Incident {
	names := where(all, func(n *name) bool { return len(n.unchecked) > 0 })
	if len(names) == 0 {
		return nil
	}
	return []control.Incident{{
		Kind: kindUnchecked, Failed: distinct(names), Headline: "This server cannot check all nodes of " + join(names) + ".",
		Advice: []control.Advice{
			users("Unknown.", "This server would notice neither a failure nor a recovery."),
			done("It treats those nodes as up.", "Those that were down stay down."),
			todo("Fix the cause on this server.", "For "+join(names[0].unchecked)+": "+names[0].uncheckedWhy+"."),
		},
	}}
}

// lastFailure returns when the last of some nodes went down.
func lastFailure(nodes []*node) (since time.Time) {
	for _, n := range nodes {
		since = due.Later(since, n.Since)
	}
	return since
}

// describeFailures says why nodes are down.
func describeFailures(nodes []*node) string {
	if len(nodes) == 0 {
		return ""
	}
	nodes = failingFirst(nodes)
	reasons := lists.Map(nodes, func(n *node) string { return n.Reason + n.checkAside() })
	return fmt.Sprintf("On %s: %s.", join(nodes), strings.Join(first(distinct(reasons), 3), "; "))
}

// failedNodes returns the entries of nodes in Incident.Failed. They include an address, because zones can share a label.
func failedNodes(nodes []*node) []string {
	return lists.Map(nodes, func(n *node) string {
		if address := slices.Min(n.Addresses); address != n.Name {
			return n.Name + plain.Aside(address)
		}
		return n.Name
	})
}

// namesOf returns the names that match for any of the nodes, sorted.
func namesOf(nodes []*node, match func(*node) []*name) (list []*name) {
	for _, n := range nodes {
		list = append(list, match(n)...)
	}
	slices.SortFunc(list, func(a, b *name) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type)) })
	return slices.Compact(list)
}

// namesUsing returns the names that use any of the nodes, followed by those with a CNAME for any of the sites.
func namesUsing(nodes []*node, sites ...*site) []*name {
	names := namesOf(nodes, func(n *node) []*name { return n.names })
	for _, x := range sites {
		names = append(names, x.aliases...)
	}
	return names
}

// failedSites returns the first sites that are down, unless a drill simulates that.
func (tp *topology) failedSites() []*site {
	return where(first(where(tp.sites, (*site).down), maxIncidents), func(x *site) bool { return !tp.drilled(x) })
}

// failedAtLiveSites returns the nodes that are down at sites that are not, unless a drill simulates that.
func (tp *topology) failedAtLiveSites() []*node {
	return where(tp.nodes, func(n *node) bool { return n.down() && !n.site.down() && !tp.drilled(n.site) })
}

func findLostSites(s *survey) []finding {
	return lists.Map(s.failedSites(), func(at *site) finding {
		m := s.impact(where(at.nodes, (*node).down), at)
		f := examineNodes(s, kindSiteDown, m.nodes, at.ID)
		switch {
		case len(m.dead) > 0, m.lacksHosts():
			f.effect = unserved
		case m.isOngoing(), m.byOthers():
			f.effect = sentToLostSite
		}
		s.recovery.noteWaiting(&f, m.dead)
		f.describe = func(x *control.Incident) { describeLostSite(s, x, at, &m) }
		return f
	})
}

// examineNodes begins the finding for nodes that are down.
func examineNodes(s *survey, kind string, nodes []*node, subjects ...string) finding {
	f := newFinding(kind, lastFailure(nodes), subjects...)
	f.Failed = failedNodes(nodes)
	f.Hides = hiddenByFailure(nodes, f.Since)
	s.recovery.noteReturning(&f, nodes)
	return f
}

func describeLostSite(s *survey, x *control.Incident, at *site, m *impact) {
	nodes := m.nodes
	claim := at.Name + " is down."
	x.Headline = claim + dampingNote(nodes) + expiryNote(nodes)
	x.Detail = describeFailures(nodes)
	expect(s, m, at.Name)
	did := done("Took it out of the answers.", "")
	if len(at.movedTo) > 0 {
		did = done("Moved its traffic to "+join(at.movedTo)+".", loads(at.movedTo))
	}
	if m.keepsHosts {
		did = done(movedSome, sentences(keptText(nodes), did.Long))
	}
	drain, on := s.adviser.drainCommand(at)
	fix := todo("Repair the site.", "Traffic returns once its checks pass. To keep it out until you are done, drain it"+on+":", drain)
	if usedBy(nodes, func(n *name) bool { return n.rule.Shared() }) {
		fix.Long = "Manual failovers stay where they are; other names return by themselves. To keep it out, drain it" + on + ":"
	}
	if !s.fleet.needsPromotion(at) { // promoteFirst has its own warning
		fix = s.adviser.checkOtherHalf(fix)
	}
	if !slices.ContainsFunc(nodes, func(n *node) bool { return !n.strained }) {
		fix = todo("Check the load.", "The site still gives right replies, late or now and then. "+
			"Do not drain it if the other sites lack the capacity.")
	}
	dead := m.dead
	switch cached := m.expires.After(s.Now); {
	case slices.ContainsFunc(dead, needsCommand):
		did, fix = adviseOnSwitch(s, where(dead, needsCommand))
	case len(dead) > 0 && !slices.ContainsFunc(dead, func(n *name) bool { return !n.inputs.ActiveStep(n.rule).Unproven }):
		did = done("It has not switched yet.", "A failover waits for new probes of both choices.")
	case len(dead) > 0 && len(where(dead, isStuck)) == len(dead):
		did, fix = adviseOnStuck(s, dead)
		if !s.moves.aboutToSwitch(dead) {
			did.Short = "It did not switch " + join(dead) + "."
		}
	case len(dead) > 0:
		did.Short = "It cannot move names without other live nodes."
		fix = adviseOnDead(s, todo("Bring back a node.", ""), dead[0])
	case m.isOngoing():
		did.Short = "Moved only the names with a health check."
		fix = todo("Repair or drain the site.", "Draining"+on+" also moves the traffic of names that have no health check:", drain)
	case m.byMember:
		x.Headline += " Another name server still sends users there."
		fix = todo("Repair the site.", "Run geodns status on that name server to see why it has not moved them.")
	case m.bySecondary:
		x.Headline += " A secondary still sends users there."
		fix = todo("Repair the site.", "Or remove its addresses from the zone: a secondary that does not steer ignores drains.")
	case m.lacksHosts():
		x.Headline += " " + describeLack(m)
	case cached && m.isOver():
		x.Until = m.expires
		x.Headline += " Some users may get errors until " + s.clock.deadline(m.expires) + "."
	case cached:
		x.Headline += " Some users may get errors."
	case len(at.movedTo) > 0 && m.isOver():
		x.Headline += " Users are served from " + join(at.movedTo) + "."
	}
	if slices.Contains(fix.Commands, drain) && s.fleet.needsPromotion(at) {
		promoteFirst(s, &fix)
	}
	b := briefing{Users: describeImpact(s, m), Done: did, Todo: adviseOnResponding(fix, nodes)}
	qualify(s, x, b, claim, nodes)
}

// expect notes when the old answers with a subject expire, if that is known.
func expect(s *survey, m *impact, subject string) {
	if m.isOver() && m.expires.After(s.Now) {
		s.expiries = append(s.expiries, control.Event{
			At: m.expires, When: s.clock.timeOfDay(s.clock.roundUp(m.expires)), Subject: "Old answers", Text: "with " + subject + " expire",
		})
	}
}

// loads describes how full sites are, if they have a capacity.
func loads(sites []*site) string {
	var text []string
	for _, x := range first(where(sites, func(x *site) bool { return x.Capacity > 0 }), 3) {
		percent := 100 * x.Rate / float64(x.Capacity)
		text = append(text, fmt.Sprintf("%s is at %.0f\u00a0%% of its capacity on this name server.", x, percent))
	}
	return strings.Join(text, " ")
}

// findFailedNodes reports failed nodes at sites that are still up.
func findFailedNodes(s *survey) []finding {
	nodes := s.failedAtLiveSites()
	if len(nodes) == 0 {
		return nil
	}
	m := s.impact(nodes)
	f := examineNodes(s, kindNodesDown, nodes, distinct(nodes)...)
	leaveTheirSite := slices.ContainsFunc(nodes, func(n *node) bool { return len(n.site.movedTo) > 0 })
	othersAreDrained := slices.ContainsFunc(s.Status.Nodes.Drains, func(d control.Drain) bool { return d.Active })
	othersAreBusy := usedBy(nodes, func(n *name) bool { return n.census.Spread })
	switch {
	case m.lacksHosts():
		f.effect = unserved
	case m.isOngoing(), m.byOthers():
		f.effect = sentToFailedNodes
	case leaveTheirSite, othersAreDrained, othersAreBusy:
		f.effect = shortOfNodes
	}
	f.describe = func(x *control.Incident) { describeFailedNodes(s, x, &m) }
	return []finding{f}
}

func describeFailedNodes(s *survey, x *control.Incident, m *impact) {
	nodes := m.nodes
	x.Headline = clause(nodes, "is", "are") + " down"
	x.Detail = sentences(describeFailures(nodes), describeMoves(nodes))
	if len(nodes) > 2 {
		x.Headline = fmt.Sprintf("%d of %d nodes are down", len(nodes), len(where(s.nodes, func(n *node) bool { return n.probed })))
	}
	x.Headline += forNames(nodes) + "."
	claim := x.Headline
	x.Headline += dampingNote(nodes) + expiryNote(nodes)
	expect(s, m, join(nodes))
	did := done("Stopped sending users there.", "The remaining nodes take the traffic.")
	fix := todo("Repair "+join(nodes)+".", "A node is live again once it passes its health check.")
	if i := slices.IndexFunc(nodes, func(n *node) bool { return len(n.site.movedTo) > 0 }); i >= 0 {
		at := nodes[i].site
		did.Long = fmt.Sprintf("Some traffic of %s now goes to %s. %s", at, join(at.movedTo), loads(at.movedTo))
	}
	if m.isOngoing() || m.byOthers() || len(m.withoutIPv6) > 0 {
		did = done(movedSome, keptText(nodes))
		fix.Short = "Bring the nodes back."
	} else if m.keepsHosts {
		did = done(movedSome, keptText(nodes))
	} else if m.isOver() {
		x.Headline += " Other nodes serve the users."
	}
	x.Headline = sentences(x.Headline, describeLack(m))
	b := briefing{Users: describeImpact(s, m), Done: did, Todo: adviseOnResponding(fix, nodes)}
	qualify(s, x, b, claim, nodes)
}

func writers(s *survey) (list []control.Incident) {
	for _, f := range s.Status.Nodes.Sides {
		if !f.Alarmed() {
			continue
		}
		if len(f.Writers) == 0 && s.drillsName(short(f.Name)) {
			continue
		}
		x := control.Incident{
			Kind: kindWriter, Subjects: []string{short(f.Name)}, Since: f.Alarm,
			Headline: short(f.Name) + " has no writable node that this server can reach.",
		}
		b := briefing{
			Users: users("Probably.", "Writes fail, unless only this server has lost the writer."),
			Done:  done("It did not switch.", "geodns reports the writer, but never elects one."),
			Todo: todo("Check the old writer first.",
				"Promote another node only when the old one is stopped and cannot return as writable."),
		}
		if len(f.Writers) > 1 {
			x.Headline, x.Detail = short(f.Name)+" has more than one writable node.", join(f.Writers)+" accept writes."
			b.Users = users("Their data is at risk.", "The databases can diverge.")
			b.Todo = todo("Make all but one read-only.", "")
		}
		x.Advice = b.list()
		list = append(list, x)
	}
	return list
}

func spills(s *survey) (list []control.Incident) {
	for _, l := range s.Status.Nodes.Loads {
		if l.Spill > 0 {
			tag := "capacity="
			detail := fmt.Sprintf("It gets %.0f answers per second from this name server, and has a capacity of %d for each server.",
				l.Rate, l.Capacity)
			if l.FleetIsFuller() {
				tag = "fleet-capacity="
				detail = fmt.Sprintf("It gets %.0f answers per second from %s, %.0f of them from this one, and has a capacity of %d.",
					l.FleetRate, plain.Count(l.Servers, "name server"), l.Rate, l.FleetCapacity)
			}
			list = append(list, control.Incident{
				Kind: kindOverCapacity, Subjects: []string{l.Name, short(l.Zone)},
				Headline: s.displayName(l.Name, l.Zone) + " is at its capacity.",
				Detail:   detail,
				Advice: []control.Advice{
					users("Some may see delays.", "They are served by their second choice."),
					done(fmt.Sprintf("It diverts %.0f\u00a0%% of the clients.", l.Spill), "They stay if there is no room elsewhere."),
					todo("Add capacity if this lasts.", redirect(s.Status.Workflows.Zones, "Then raise "+tag+" in "+short(l.Zone))),
				},
			})
		}
	}
	return list
}
