package overview

import (
	"slices"
	"strings"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/decision"
	"geodns/internal/steer/report"
)

// loss says why a name gives its clients no live node.
type loss int

const (
	noLoss loss = iota
	noNode
	stuck         // a failover has a live step, but has not switched to it
	awaitsCommand // likewise, and it has failover=manual
	lostFamily    // a failover's best step has lost one address family, and all clients must use that step
	stranded      // only=yes keeps some clients from the live nodes
)

func (n *name) loss() loss {
	switch {
	case !n.dead(), n.isBroken(): // see findBrokenNames
		return noLoss
	case n.census.Stranded != nil:
		return stranded
	case n.census.Up == 0 || !n.rule.FailsOver():
		return noNode
	case n.addresses() && n.atBestStep():
		return lostFamily
	case n.rule.Spec.ByHand:
		return awaitsCommand
	}
	return stuck
}

// atBestStep reports whether geodns failback would choose the step that is already active.
func (n *name) atBestStep() bool { return n.bestStep() == n.activeStep() }

// family returns the address family of a name's A or AAAA records.
func (n *name) family() string {
	if n.census.Type == wire.TypeA {
		return "IPv4"
	}
	return "IPv6"
}

// markOnlyDeadFamilies sets name.onlyDeadFamily. The other family may have its own policy, or none.
func markOnlyDeadFamilies(names []*name) {
	dead := where(names, func(n *name) bool { return n.addresses() && n.dead() })
	families := map[string]int{}
	for _, n := range dead {
		families[n.Name]++
	}
	for _, n := range where(dead, func(n *name) bool { return families[n.Name] == 1 }) {
		n.onlyDeadFamily = n.zoneSetOf(wire.TypeA).Records != nil && n.zoneSetOf(wire.TypeAAAA).Records != nil
	}
}

// overFamily returns the words that limit a claim about a dead name to one address family, or "".
func (n *name) overFamily() string {
	if !n.onlyDeadFamily {
		return ""
	}
	return " over " + n.family()
}

func hasLostFamily(n *name) bool { return n.loss() == lostFamily }

func isStuck(n *name) bool { return n.loss() == stuck }

func (n *node) deadNames() []*name {
	return where(n.names, func(of *name) bool {
		return of.dead() && !of.isBroken() && (of.census.Stranded == nil || slices.Contains(of.census.Stranded, n.site.key.label))
	})
}

// noneLive returns the sentences that dead names have what, such as "no live node", or point to a step that has failed.
func noneLive(names []*name, what string) string {
	var without, pointing string
	for _, limit := range []string{"", " over IPv4", " over IPv6"} {
		rest := where(names, func(n *name) bool {
			return !isStuck(n) && !needsCommand(n) && !hasLostFamily(n) && n.overFamily() == limit
		})
		if len(rest) == 0 {
			continue
		}
		if !slices.ContainsFunc(rest, func(n *name) bool { return n.loss() == noNode }) {
			limit += " for some clients"
		}
		without = sentences(without, clause(rest, "has", "have")+" "+what+limit+".")
	}
	if failovers := where(names, isStuck); len(failovers) > 0 {
		pointing = clause(failovers, "points", "point") + " to a choice that is down."
	}
	for _, family := range []string{"IPv4", "IPv6"} {
		if failovers := where(names, func(n *name) bool { return hasLostFamily(n) && n.family() == family }); len(failovers) > 0 {
			pointing = sentences(pointing, clause(failovers, "points", "point")+" to a choice that has lost "+family+".")
		}
	}
	return sentences(without, pointing, describeStays(where(names, needsCommand)))
}

// asFailed returns the entry of a dead name in Incident.Failed.
func (n *name) asFailed() string {
	if n.loss() == stranded {
		return n.Name + " " + n.Type + " (some clients)"
	}
	return n.Name + " " + n.Type
}

// nodesNeeded says which nodes would bring the first names back.
func nodesNeeded(names []*name) string {
	var uses []string
	for i, n := range names {
		if i == 0 || n.Name != names[i-1].Name {
			uses = append(uses, n.Name+" uses "+join(n.failed))
		}
	}
	if len(uses) == 1 {
		return "One is enough: " + uses[0] + "."
	}
	return "Each name needs one: " + strings.Join(first(uses, maxNames), "; ") + "."
}

// findDeadNames reports the names that have one kind of loss.
func findDeadNames(s *survey, why loss) []finding {
	names := where(s.names, func(n *name) bool { return n.loss() == why && n.inputs.ActiveStep(n.rule).Alarm.IsZero() })
	names = slices.DeleteFunc(names, s.isEmpty)
	names = slices.DeleteFunc(names, (*name).isDrilled)
	ids := s.ids.identifyLosses(names)
	groups := groupBy(names, func(n *name) string { return ids[n] })
	return lists.Map(groups, func(group []*name) finding {
		f := examineNames(s, group)
		f.ID = ids[group[0]]
		f.Hides = s.ids.hiddenByLoss(f.ID, group)
		var failed []*node
		for _, n := range first(group, maxNames) {
			failed = append(failed, n.failed...)
		}
		f.Since = lastFailure(failed)
		if allAre(group, staysOnWorkingNodes) {
			f.effect = keptOnDrained
		}
		f.describe = func(x *control.Incident) { describeLoss(s, x, why, group, failed) }
		return f
	})
}

func describeLoss(s *survey, x *control.Incident, why loss, names []*name, failed []*node) {
	x.Headline = noneLive(names, "no live node") + deadNote(names)
	x.Detail = describeFailures(failed)
	names = failingFirst(names)
	n := names[0]
	affected, did := fallbackOfFirst(names)
	// This incident hides those of the nodes, whose headlines may only count them.
	if others := s.recovery.brokenBesides(names); len(others) > 0 {
		x.Detail = sentences(x.Detail, "Also down: "+join(failedNodes(others))+".")
		if n.census.Stage == steer.Reached && n.recovering() {
			affected = users("Possibly.", "The nodes of "+n.Name+" pass their probes again, but "+clause(others, "is", "are")+" still down.")
		}
	}
	fix := todo("Bring back a node.", nodesNeeded(names))
	switch {
	case why == awaitsCommand:
		x.Runbook = switchRunbook
		did, fix = adviseOnSwitch(s, names)
		if allAre(names, staysOnWorkingNodes) {
			affected = usersOfDrainedChoice()
		}
	case why == stuck:
		x.Runbook = "runbooks/failback.md#the-active-step-is-down"
		did, fix = adviseOnStuck(s, names)
	case why == lostFamily && n.Records.Drained == 0:
		step := n.inputs.ActiveStep(n.rule).Step
		affected = users("Yes, some.", "Clients that have only "+n.family()+" cannot reach "+n.Name+".")
		did = done("It keeps "+n.Name+" at "+step+".", "No other choice is better, and all clients must use one choice.")
		fix = todo("Repair "+n.family()+" at "+step+".", "")
	case n.Records.Drained > 0:
		fix.Short, fix.Long = "Cancel a drain, or bring back a node.",
			clause(where(n.nodes, func(x *node) bool { return x.drained }), "is", "are")+" drained."
		for _, d := range s.drains.list {
			if d.Active && n.coveredBy(&d) &&
				slices.ContainsFunc(n.nodes, func(x *node) bool { return x.failure == nil && x.coveredBy(&d) }) {
				cli, at := s.adviser.cliFor(&d)
				fix = todo("Cancel a drain, if that is safe.", s.displayName(d.Name, d.Zone)+" is drained, but not down. Run this"+at+":",
					commandOn(cli, "undrain", &d, s.drains.zoneFlag(&d)))
				break
			}
		}
	case len(n.failed) == 0:
		fix.Short, fix.Long = "Check the policy and its probes.", ""
	default:
		fix = adviseOnDead(s, fix, n)
	}
	isLiveSibling := func(o *name) bool { return o.Name == n.Name && o.probed && !o.dead() && o.census.Stage.IsLive() }
	if i := slices.IndexFunc(s.names, isLiveSibling); i >= 0 {
		affected.Long += " " + n.Name + " still has live " + s.names[i].Type + " records."
	}
	b := briefing{Users: affected, Done: did, Todo: fix}
	qualify(s, x, b, x.Headline, failed)
}

// fallbackOfFirst is fallbackOf for the first name. It says which name that is, if the others fare differently.
func fallbackOfFirst(names []*name) (affected, did control.Advice) {
	n := names[0]
	affected, did = fallbackOf(n)
	others := where(first(names, maxNames), func(o *name) bool {
		_, other := fallbackOf(o)
		return other.Short != did.Short || other.Long != did.Long
	})
	if len(others) == 0 {
		return affected, did
	}
	subject := n.Name
	if slices.ContainsFunc(others, func(o *name) bool { return o.Name == n.Name }) {
		subject += " " + n.Type
	}
	about := func(text string) string { return "For " + subject + ": " + strings.ToLower(text[:1]) + text[1:] }
	affected.Short, did.Short = about(affected.Short), about(did.Short)
	return affected, did
}

// fallbackOf describes what users get from a name without a live node, and what the server does.
func fallbackOf(n *name) (affected, did control.Advice) {
	affected = users("Yes.", "Unless the health check is wrong, users get errors.")
	did = done("It has nowhere to send them.", "It still returns nodes that are down, in case some of them work.")
	stage := n.census.Stage
	if sites := n.census.Stranded; sites != nil {
		did.Short = "It keeps those clients at " + join(sites) + " (only=yes)."
		if empty := n.rule.Spec.Empty; empty == steertxt.EmptyNone {
			stage = steer.Confined
		} else if !empty.KeepsRecords() {
			stage = steer.LastResort
		} else if !slices.ContainsFunc(n.failed, func(x *node) bool { return slices.Contains(sites, x.site.key.label) }) {
			stage = steer.AsIfUndrained
		}
	}
	switch n.census.Narrowed {
	case steer.Normal:
	case steer.Late:
		affected = users("Probably.", "The nodes that they get seem too busy: their right replies come late, or only now and then.")
		did = done("It uses what still works.", "It returns the nodes that still give right replies.")
	default:
		did.Long = "It returns the nodes that accept connections or worked a moment ago, in case some of them work."
	}
	switch stage {
	case steer.PartlyLive:
		affected = users("Possibly.", "The nodes that they get work in part, and may be overloaded.")
		did = done("It uses what still works.", "It ignores need=, and the other addresses of a node.")
	case steer.Reached:
		affected, did = reachedAdvice(n)
	case steer.LastResort:
		affected.Long = "They get the last resort instead of your nodes."
		did = done("Switched to the last resort.", "It is set by empty= in the policy.")
	case steer.Nothing, steer.NoWriter, steer.OtherFamily, steer.Blocked, steer.Confined:
		affected.Long = sentences("The name does not resolve.", afterRepair(n, stage))
		did = done("Stopped returning addresses.", "")
		if n.onlyDeadFamily {
			effect := n.Type + " queries get no address, so clients that have only " + n.family() + " cannot reach the name."
			affected = users("Yes, some.", sentences(effect, afterRepair(n, stage)))
			did = done("Stopped returning "+n.family()+" addresses.", "")
		}
	case steer.AsIfUndrained:
		affected = users("Yes, if the nodes are off.", "All nodes are drained.")
		did.Long = "It still returns the drained nodes."
		if sites := n.census.Stranded; sites != nil {
			affected.Long = "All nodes at " + join(sites) + " are drained."
		}
	}
	return affected, did
}

// afterRepair says how long caches can keep the failure of a name that does not resolve.
func afterRepair(n *name, stage steer.Stage) string {
	switch stage {
	case steer.Nothing, steer.OtherFamily:
		negative := time.Duration(n.served.Zone.NegativeTTL()) * time.Second
		return "Caches can keep that for " + plain.Span(negative) + " after the repair."
	case steer.Confined:
		return "Some resolvers give that failure to all their clients, until a minute after the repair."
	}
	return "Resolvers can keep that for a minute after the repair."
}

// switchingTime is how long a failover that switches by itself may need for that. After it, a person should look.
const switchingTime = time.Minute

// aboutToSwitch reports whether stuck failovers all wait only for probes, or for the primary's decision.
func (rm *recentMoves) aboutToSwitch(names []*name) bool {
	return !slices.ContainsFunc(names, func(n *name) bool {
		state := n.inputs.ActiveStep(n.rule)
		automatic := state.Unproven || (state.Link == decision.Connected && state.By != steer.ByForce)
		return !automatic || rm.Now.Sub(lastFailure(n.failed)) >= switchingTime
	})
}

// adviseOnStuck says why the first of some failovers has not switched to a live step, and how to switch it.
func adviseOnStuck(s *survey, names []*name) (did, fix control.Advice) {
	n := names[0]
	cli, at := s.adviser.failbackAt(n)
	condition := "Failover: " + report.SwitchCondition(n.rule, new(n.inputs.ActiveStep(n.rule))) + "."
	failback := cli.CommandOn("failback", n.Name)
	if s.moves.aboutToSwitch(names) {
		byHand := "geodns switches by itself. If it has not done so within a minute, switch by hand. " + at
		return done("It has not switched yet.", condition), todo("Wait a few seconds.", s.adviser.outsideWarning()+byHand, failback)
	}
	return done("It did not switch.", condition), s.adviser.checkBeforeSwitch(n, todo("Switch to a live choice.", at, failback))
}
