package overview

import (
	"slices"

	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/steer"
)

// This file has the shorter words for notifications: see control.Brief.

// maxJoined is how many items join names.
const maxJoined = 3

// briefLostSite says in the first line which users a lost site harms. What happened to the others can wait.
func briefLostSite(s *survey, x *control.Incident, at *site, m *impact) (b control.Brief) {
	toSite := "to " + at.Name
	notes := dampingNote(m.nodes) + expiryNote(m.nodes)
	count := describeReach("The site serves at least", namesUsing(m.nodes))
	moved := "Other traffic"
	switch {
	case len(m.dead) > 0:
		b = briefDeadNames(s, at.Name+" is down", m.dead)
		others := where(m.trailing, func(f follower) bool { return !f.awaitsPromotion })
		b.Headline = sentences(b.Headline+notes, describeFollowers(m.listAwaitingPromotion(), "there"))
		b.Detail = sentences(describeUnchecked(s, m, toSite), describeFollowers(others, toSite), describeSideEffects(m, toSite))
	case m.needsLongAnswer():
		if count == "" {
			return b
		}
	case m.byOthers(), len(m.trailing) > 0:
		b.Headline = sentences(at.Name+" is down."+notes, describeFollowers(m.trailing, "there"), m.elsewhere)
		b.Detail = describeSideEffects(m, toSite)
	case m.endsWithCaches(s.Now):
		b = control.Brief{Headline: x.Headline, Detail: describeAssumptions(m)}
		moved = "Traffic"
	case m.isOver() && len(at.movedTo) > 0: // the headline says where
		return control.Brief{Headline: x.Headline, Reach: count, Detail: describeAssumptions(m)}
	case len(m.plain) == 0:
		moved = "Traffic"
	}
	move := ""
	if len(at.movedTo) > 0 {
		move = moved + " has moved to " + join(at.movedTo) + "."
	}
	// Without a headline of its own, a message goes on with the whole answer about users, which has the caveats.
	if count != "" || b.Headline == "" {
		b.Reach = sentences(count, move)
	} else {
		b.Detail = sentences(move, b.Detail)
	}
	return b
}

// describeReach continues a clause with the number of domains that have the names, or returns "" if they are few.
// More domains may have a CNAME or MX to those names.
func describeReach(start string, names []*name) string {
	zones := len(setOf(lists.Map(names, func(n *name) string { return n.zone })))
	if zones <= fold.Few {
		return ""
	}
	return start + " " + humanize.Count(zones, "domain") + "."
}

// describeReachOfNodes says how many domains use failed nodes, if they are many.
func describeReachOfNodes(m *impact) string {
	count := describeReach(clause(m.nodes, "serves", "serve")+" at least", namesUsing(m.nodes))
	isInHeadline := m.isOver()
	staysThere := m.isOngoing() || m.byOthers() || m.frozen || len(m.withoutIPv6) > 0 || m.keepsHosts
	if count == "" || isInHeadline || staysThere {
		return count
	}
	return count + " Traffic has moved to the other nodes."
}

// needsLongAnswer reports whether a message has the whole answer about users, in place of a first line of its own.
func (m *impact) needsLongAnswer() bool {
	return len(m.dead) == 0 && (m.isOngoing() || m.lacksHosts() || m.keepsHosts)
}

func (m *impact) listAwaitingPromotion() []follower {
	return where(m.trailing, func(f follower) bool { return f.awaitsPromotion })
}

// describeUnchecked is like uncheckedText, but leaves out the names that stay at the nodes for lack of live ones.
func describeUnchecked(s *survey, m *impact, place string) string {
	checked := setOf(distinct(where(s.names, func(n *name) bool { return n.probed })))
	rest := exposure{unchecked: where(m.unchecked, func(name string) bool { return !checked[name] })}
	return rest.uncheckedText(place)
}

// briefDeadNames continues a clause about a fault, such as "London is down", with the names that it leaves without a live node.
func briefDeadNames(s *survey, fault string, names []*name) control.Brief {
	if failUntilSwitch(s, names) {
		return control.Brief{Headline: fault + ", and the users of " + join(names) + " get errors until you switch."}
	}
	failing := failingFirst(names)
	affected, _ := fallbackOfFirst(failing)
	if failing[0].census.Stage == steer.AsIfLive && slices.ContainsFunc(names, s.moves.staysStuck) {
		affected.Long = "" // the conditions of the switch need the room
	}
	return control.Brief{Headline: fault + ", and " + noneLive(names, "no live node"), Impact: affected.WithQuestion()}
}

// failUntilSwitch reports whether failovers leave all their users without a working node until a person moves them.
func failUntilSwitch(s *survey, names []*name) bool {
	return allAre(names, func(n *name) bool {
		needsPerson := needsCommand(n) || s.moves.staysStuck(n)
		hasNoFallback := n.census.Stage == steer.AsIfLive || n.census.Stage == steer.Nothing
		isDown := len(n.failed) > 0 && !staysOnWorkingNodes(n) && n.census.Narrowed != steer.Late && !n.onlyDeadFamily
		return needsPerson && hasNoFallback && isDown
	})
}

// briefFailedNodes returns the words for nodes whose failure only cached answers can bring to a user.
func briefFailedNodes(s *survey, x *control.Incident, m *impact) control.Brief {
	b := control.Brief{Headline: x.Headline}
	if m.endsWithCaches(s.Now) {
		b.Impact = "Cached answers may still cause errors until " + s.clock.deadline(m.expires) + "."
	}
	return b
}

func describeSilentPrimary(s *survey) string {
	return "The primary " + s.Status.Role.Primary + " is silent, so zones cannot change."
}

func briefLostPrimary(s *survey, affected control.Advice) control.Brief {
	b := control.Brief{Headline: describeSilentPrimary(s), Impact: "Queries are still answered."}
	if affected.Short != notByItself {
		b.Impact = affected.WithQuestion()
	}
	return b
}

// shortenOutages decides what the message about each cause says of its consequences.
func shortenOutages(s *survey, list []finding) {
	for i := range list {
		root := &list[i]
		if root.Cause != "" {
			continue
		}
		var effects []*finding
		for j := range list {
			if list[j].Cause == root.ID {
				effects = append(effects, &list[j])
			}
		}
		for _, x := range effects {
			x.Brief.RestatesCause = restates(s, root, x, effects)
		}
		root.Brief.NamesAllParts = namesAllParts(root) && !slices.ContainsFunc(effects, func(x *finding) bool {
			return len(x.Failed) > 0 && !namesAllParts(x)
		})
		if root.deadNames != nil {
			root.Brief.Reach = describeReach("This concerns", root.deadNames)
		}
		absorbEffects(s, root, effects)
		offerPromotion(s, root, effects)
	}
}

// namesAllParts reports whether a finding is about so few nodes or names that its words list them all.
func namesAllParts(x *finding) bool {
	switch x.Kind {
	case kindSiteDown, kindNodesDown:
		return len(x.Failed) <= maxJoined
	case kindNameDown:
		return len(x.Subjects) <= maxJoined
	}
	return false
}

// restates reports whether a consequence adds nothing to the words about its cause and the other effects.
func restates(s *survey, root, x *finding, effects []*finding) bool {
	offersSwitch := root.Kind == kindCutOff && len(root.Answer(control.TodoQuestion).Commands) > 0 && !slices.Contains(root.Explains, problem.FleetWrongKey)
	if offersSwitch && (x.awaitsSwitch || x.Kind == kindPrimary) {
		return true // the next step names those failovers, and warns against a promotion
	}
	switch x.Kind {
	case kindRefresh: // its date matters once the fault lasts
		return s.isYoung(kindRefresh, x.Since) && !x.deadlineIsNear
	case kindSecondary, kindEtcdMember, kindDispute, kindDNSSECWaiting, kindDelegationSilent, kindDegraded, kindWarnings:
		return true
	case kindNameDown:
		return root.Kind == kindSiteDown && root.Brief.Headline != "" && len(root.impact.dead) > 0
	case kindSiteDown, kindNodesDown:
		return root.Kind == kindNameDown && !x.impact.lacksHosts()
	case kindSilent:
		isLostPrimary := func(other *finding) bool { return isOnlySilentServer(other, x) }
		return root.Kind == kindCutOff || root.Kind == kindIsolated || slices.ContainsFunc(effects, isLostPrimary)
	case kindAtRisk:
		return slices.ContainsFunc(effects, func(other *finding) bool { return other.Kind == kindPrimary || other.Kind == kindNoStandby })
	}
	return isOnlySilentServer(x, root)
}

// isOnlySilentServer reports whether one finding is about the lost primary, and the other about the silence of just that server.
func isOnlySilentServer(primary, silent *finding) bool {
	return primary.Kind == kindPrimary && silent.Kind == kindSilent && slices.Equal(primary.Subjects, silent.Subjects)
}

// absorbEffects moves into the first line of a message the consequences that a reader needs before the next step.
func absorbEffects(s *survey, root *finding, effects []*finding) {
	var sites []*site
	for _, x := range effects {
		leadsToPromotion := x.Kind == kindPrimary && root.Next == x.Answer(control.TodoQuestion) && x.Brief.Headline != ""
		switch {
		case isOnlySilentServer(x, root):
			root.Brief.Headline, root.Brief.Impact = describeSilentPrimary(s), x.Summarise().Impact
			if slices.Contains(root.Explains, problem.FleetWrongKey) {
				root.extendBrief(keysDiffer)
			}
		case leadsToPromotion && root.Kind == kindSiteDown && len(root.impact.trailing) > 0:
			root.extendBrief(describeSilentPrimary(s)) // the site's words name the followers
			x.Brief.RestatesCause = true
		case leadsToPromotion:
			root.extendBrief(x.Brief.Headline)
			root.namesWaitingFollowers = true
			x.Brief.RestatesCause = true
		case x.Kind == kindStopped && root.namesStoppedPrimary && len(x.Subjects) == 1:
			x.Brief.Effect = "Zones cannot change."
		case x.Kind == kindSiteDown && x.Brief.RestatesCause && !allAre(x.impact.nodes, (*node).recovering):
			sites = append(sites, x.impact.nodes[0].site)
		}
	}
	if sites != nil {
		root.extendBrief(clause(sites, "is", "are") + " down.")
	}
}

// extendHeadline adds a sentence to the finding's headline, both in the status and in its message.
func (f *finding) extendHeadline(sentence string) {
	if f.Brief.Headline != "" {
		f.extendBrief(sentence)
	}
	if f.Brief.Effect != "" {
		f.Brief.Effect += " " + sentence
	}
	f.Headline = sentences(f.Headline, sentence)
}

// extendBrief adds a sentence to the first line of the finding's message.
func (f *finding) extendBrief(sentence string) {
	b := f.Summarise()
	f.Brief.Headline, f.Brief.Impact = b.Headline+" "+sentence, b.Impact
}

// briefDetail returns an incident's Detail for a message. That omits the duration, because it is read later.
func briefDetail(s *survey, x *control.Incident) string {
	since := ""
	if !x.Since.IsZero() {
		since = "Since " + s.clock.format(x.Since) + "."
	}
	if x.Brief.OmitsDetail {
		return since
	}
	return sentences(x.Brief.Detail, since, x.Detail)
}
