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

// incidents lists everything that needs attention, worst first.
func incidents(s *survey) []control.Incident {
	broken := brokenNames(s)
	list := slices.Concat(writers(s), checkEdits(s, problem.CheckTrialExpired), deadNames(s, awaitsCommand), emptyNames(s),
		deadNames(s, noNode), deadNames(s, stuck), deadNames(s, lostFamily), deadNames(s, stranded), overload(s),
		unavailableZones(s), bogusZones(s), signingFaults(s), sitesDown(s), busyNodes(s), broken,
		noPrimary(s), unsteered(s), secondaries(s), unrefreshed(s),
		splitFailovers(s), spills(s), degraded(s), unchecked(s.names), unprobed(s), drill(s), drains(s), localDrains(s),
		nodesDown(s), flakyNodes(s), disputes(s), misaddressed(s), fleetProblems(s), stoppedServers(s), failbacks(s),
		removedNames(s), warnings(s))
	ofZones := unreachableZones(s)
	list = slices.Concat(isolation(s), failingNameServers(s), list, aliasTargets(s), cutOffServer(s), etcdDown(s), fromProblems(s),
		lostKeyFiles(s), ofZones, waitingKeys(s), checkEdits(s, problem.CheckOnTrial)) // last of its level, because it affects no user yet
	if len(list) == 0 {
		list = append(list, healthy(s))
	}
	for i := range list {
		x := &list[i]
		s.kinds[x.Kind].complete(s, x)
		x.Detail = strings.TrimSpace(s.since(x.Since) + x.Detail)
		fromProbes := slices.Contains([]string{kindWriter, kindNameDown, kindSplit, kindSiteDown, kindNodesDown}, x.Kind)
		if list[0].Kind == kindIsolated && fromProbes {
			x.Headline, x.Advice = fromHere+x.Headline, nil
		}
	}
	slices.SortStableFunc(list, worstFirst)
	list = truncateIncidents(list, maxIncidents+len(ofZones)+len(broken)) // the faults of customers must not displace the rest
	hideFailbacks(s, list)
	tidyHidden(list)
	link(s, list)
	calmStops(list)
	mentionTakeover(s, list)
	return addReported(s, list)
}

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
			addSteps(s, s.Status.Workflows.Config, todo("Add the addresses to probe-allow.", "It is a list in geodns.yaml.")),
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

// failures summarises nodes that are down: when the last one failed, and why.
func failures(nodes []*node) (since time.Time, why string) {
	var reasons []string
	// The text has room for few nodes, and those that need a repair matter most.
	nodes = slices.Clone(nodes)
	slices.SortStableFunc(nodes, func(a, b *node) int { return trueFirst(!a.recovering(), !b.recovering()) })
	for _, n := range nodes {
		since, reasons = due.Later(since, n.Since), append(reasons, n.Reason+n.checkAside())
	}
	if len(nodes) > 0 {
		why = fmt.Sprintf("On %s: %s.", join(nodes), strings.Join(first(distinct(reasons), 3), "; "))
	}
	return since, why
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
func (s *survey) failedSites() []*site {
	return where(first(where(s.sites, (*site).down), maxIncidents), func(x *site) bool { return !s.drilled(x) })
}

// failedAtLiveSites returns the nodes that are down at sites that are not, unless a drill simulates that.
func (s *survey) failedAtLiveSites() []*node {
	return where(s.nodes, func(n *node) bool { return n.down() && !n.site.down() && !s.drilled(n.site) })
}

func sitesDown(s *survey) (list []control.Incident) {
	for _, at := range s.failedSites() {
		nodes := where(at.nodes, (*node).down)
		claim := at.Name + " is down."
		x := control.Incident{
			Kind: kindSiteDown, Subjects: []string{at.ID}, Failed: failedNodes(nodes), Headline: claim + dampingNote(nodes) + expiryNote(nodes),
		}
		x.Since, x.Detail = failures(nodes)
		x.Hides = hiddenByFailure(nodes, x.Since)
		m := s.impact(nodes, at)
		s.expect(&m, at.Name)
		did := done("Took it out of the answers.", "")
		if len(at.movedTo) > 0 {
			did = done("Moved its traffic to "+join(at.movedTo)+".", loads(at.movedTo))
		}
		if m.kept != "" {
			did = done(movedSome, sentences(m.kept, did.Long))
		}
		drain, on := drainCommand(s, at)
		fix := todo("Repair the site.", "Traffic returns once its checks pass. To keep it out until you are done, drain it"+on+":", drain)
		if slices.ContainsFunc(namesUsing(nodes), func(n *name) bool { return n.rule.Shared() }) {
			fix.Long = "Manual failovers stay where they are; other names return by themselves. To keep it out, drain it" + on + ":"
		}
		if !s.needsPromotion(at) { // promoteFirst has its own warning
			fix = s.checkOtherHalf(fix)
		}
		if !slices.ContainsFunc(nodes, func(n *node) bool { return !n.strained }) {
			fix = todo("Check the load.", "The site still gives right replies, late or now and then. "+
				"Do not drain it if the other sites lack the capacity.")
		}
		dead := namesOf(nodes, (*node).deadNames)
		switch cached := m.expires.After(s.Now); {
		case slices.ContainsFunc(dead, needsCommand):
			x.Level = control.LevelCritical
			did, fix = adviseOnSwitch(s, where(dead, needsCommand))
		case len(dead) > 0 && !slices.ContainsFunc(dead, func(n *name) bool { return !n.inputs.ActiveStep(n.rule).Unproven }):
			x.Level = control.LevelCritical
			did = done("It has not switched yet.", "A failover waits for new probes of both choices.")
		case len(dead) > 0 && len(where(dead, isStuck)) == len(dead):
			x.Level = control.LevelCritical
			did, fix = adviseOnStuck(s, dead)
			if !s.aboutToSwitch(dead) {
				did.Short = "It did not switch " + join(dead) + "."
			}
		case len(dead) > 0:
			x.Level = control.LevelCritical
			did.Short = "It cannot move names without other live nodes."
			fix = adviseOnDead(s, todo("Bring back a node.", ""), dead[0])
		case m.ongoing:
			x.Level, did.Short = control.LevelCritical, "Moved only the names with a health check."
			fix = todo("Repair or drain the site.", "Draining"+on+" also moves the traffic of names that have no health check:", drain)
		case m.reported:
			x.Level, x.Headline = control.LevelCritical, x.Headline+" Another name server still sends users there."
			fix = todo("Repair the site.", "Run geodns status on that name server to see why it has not moved them.")
		case m.elsewhere != "":
			x.Level, x.Headline = control.LevelCritical, x.Headline+" A secondary still sends users there."
			fix = todo("Repair the site.", "Or remove its addresses from the zone: a secondary that does not steer ignores drains.")
		case m.unserved != "":
			x.Level = control.LevelCritical
			x.Headline += " " + m.unserved
		case cached && m.over:
			x.Until = m.expires
			x.Headline += " Some users may get errors until " + s.deadline(m.expires) + "."
		case cached:
			x.Headline += " Some users may get errors."
		case len(at.movedTo) > 0 && m.over:
			x.Headline += " Users are served from " + join(at.movedTo) + "."
		}
		s.downgradeIfWaiting(&x, dead)
		if slices.Contains(fix.Commands, drain) && s.needsPromotion(at) {
			promoteFirst(s, &fix)
		}
		b := briefing{Users: m.Advice, Done: did, Todo: adviseOnResponding(fix, nodes)}
		list = append(list, qualify(s, x, b, claim, nodes))
	}
	return list
}

// expect notes when the old answers with a subject expire, if that is known.
func (s *survey) expect(m *impact, subject string) {
	if m.over && m.expires.After(s.Now) {
		s.expiries = append(s.expiries, control.Event{
			At: m.expires, When: s.timeOfDay(s.roundUp(m.expires)), Subject: "Old answers", Text: "with " + subject + " expire",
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

// nodesDown reports failed nodes at sites that are still up.
func nodesDown(s *survey) []control.Incident {
	nodes := s.failedAtLiveSites()
	if len(nodes) == 0 {
		return nil
	}
	since, why := failures(nodes)
	x := control.Incident{
		Kind: kindNodesDown, Subjects: distinct(nodes), Failed: failedNodes(nodes), Hides: hiddenByFailure(nodes, since),
		Since: since, Detail: sentences(why, describeMoves(nodes)), Headline: clause(nodes, "is", "are") + " down",
	}
	if len(nodes) > 2 {
		x.Headline = fmt.Sprintf("%d of %d nodes are down", len(nodes), len(where(s.nodes, func(n *node) bool { return n.probed })))
	}
	x.Headline += forNames(nodes) + "."
	claim := x.Headline
	x.Headline += dampingNote(nodes) + expiryNote(nodes)
	m := s.impact(nodes)
	s.expect(&m, join(nodes))
	did := done("Stopped sending users there.", "The remaining nodes take the traffic.")
	fix := todo("Repair "+join(nodes)+".", "A node is live again once it passes its health check.")
	if i := slices.IndexFunc(nodes, func(n *node) bool { return len(n.site.movedTo) > 0 }); i >= 0 {
		at := nodes[i].site
		x.Level = control.LevelWarning
		did.Long = fmt.Sprintf("Some traffic of %s now goes to %s. %s", at, join(at.movedTo), loads(at.movedTo))
	}
	if slices.ContainsFunc(s.Status.Nodes.Drains, func(d control.Drain) bool { return d.Active }) {
		x.Level = control.LevelWarning // fewer nodes are left, and the drain must not hide that
	}
	if slices.ContainsFunc(namesUsing(nodes), func(n *name) bool { return n.census.Spread }) {
		x.Level = control.LevelWarning // the remaining nodes are too busy
	}
	if m.ongoing || m.elsewhere != "" || m.needsIPv4 != "" {
		x.Level = control.LevelWarning
		did = done(movedSome, m.kept)
		fix.Short = "Bring the nodes back."
	} else if m.kept != "" {
		did = done(movedSome, m.kept)
	} else if m.over {
		x.Headline += " Other nodes serve the users."
	}
	if m.unserved != "" {
		x.Level = control.LevelCritical
		x.Headline += " " + m.unserved
	}
	b := briefing{Users: m.Advice, Done: did, Todo: adviseOnResponding(fix, nodes)}
	return []control.Incident{qualify(s, x, b, claim, nodes)}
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
