package overview

import (
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/steer"
)

// This file has the shorter words for notifications: see control.Brief.

// maxJoined is how many items join names.
const maxJoined = 3

// briefLostSite says in one sentence which names a lost site takes with it. What happened to the others can wait.
func briefLostSite(s *survey, x *control.Incident, at *site, m *impact) (b control.Brief) {
	moved := ""
	if len(at.movedTo) > 0 {
		moved = "Traffic has moved to " + join(at.movedTo) + "."
	}
	switch {
	case len(m.dead) > 0:
		b = briefDeadNames(at.Name+" is down", m.dead)
		b.Headline += dampingNote(m.nodes) + expiryNote(m.nodes)
		if moved != "" {
			moved = "Other traffic has moved to " + join(at.movedTo) + "."
		}
		b.Detail = sentences(moved, m.uncheckedText("to "+at.Name), describeSideEffects(m, "to "+at.Name, ""))
	case m.isOver() && (m.endsWithCaches(s.Now) || moved != ""):
		b = control.Brief{Headline: x.Headline, Detail: describeAssumptions(m)}
		if m.endsWithCaches(s.Now) { // otherwise the headline says where the users are
			b.Detail = sentences(moved, b.Detail)
		}
	case !m.isOngoing() && !m.keepsHosts:
		b.Detail = moved
	}
	return b
}

// briefDeadNames continues a clause about a fault, such as "London is down", with the names that it leaves without a live node.
func briefDeadNames(fault string, names []*name) control.Brief {
	if allAre(names, failsUntilSwitch) {
		return control.Brief{Headline: fault + ", and the users of " + join(names) + " get errors until you switch."}
	}
	affected, _ := fallbackOfFirst(failingFirst(names))
	return control.Brief{Headline: fault + ", and " + noneLive(names, "no live node"), Impact: affected.WithQuestion()}
}

// failsUntilSwitch reports whether a name with failover=manual sends all its users to nodes that do not respond.
func failsUntilSwitch(n *name) bool {
	isPlainlyDown := n.census.Stage != steer.Reached && !n.onlyDeadFamily && len(n.failed) > 0
	return needsCommand(n) && !staysOnWorkingNodes(n) && isPlainlyDown
}

// briefFailedNodes returns the words for nodes whose failure only cached answers can bring to a user.
func briefFailedNodes(s *survey, x *control.Incident, m *impact) control.Brief {
	b := control.Brief{Headline: x.Headline}
	if m.endsWithCaches(s.Now) {
		b.Impact = "Cached answers may still cause errors until " + s.clock.deadline(m.expires) + "."
	}
	return b
}

func briefLostPrimary(s *survey, affected control.Advice) control.Brief {
	b := control.Brief{Headline: "The primary " + s.Status.Role.Primary + " is silent, so zones cannot be changed."}
	b.Impact = "Queries are still answered."
	if affected.Short != notByItself {
		b.Impact = affected.WithQuestion()
	}
	return b
}

// shortenOutages decides what the message about each cause says of its consequences.
func shortenOutages(list []finding) {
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
			x.Brief.RestatesCause = restates(root, x, effects)
		}
		root.Brief.NamesAllParts = namesAllParts(root) && !slices.ContainsFunc(effects, func(x *finding) bool {
			return len(x.Failed) > 0 && !namesAllParts(x)
		})
		absorbEffects(root, effects)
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
func restates(root, x *finding, effects []*finding) bool {
	switch x.Kind {
	case kindSecondary, kindRefresh, kindEtcdMember, kindDispute, kindDNSSECWaiting, kindDelegationSilent, kindDegraded, kindWarnings:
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

// absorbEffects moves into the first line of a message what its restating consequences say better.
func absorbEffects(root *finding, effects []*finding) {
	var sites []*site
	for _, x := range effects {
		if isOnlySilentServer(x, root) {
			primary := x.Summarise()
			root.Brief.Headline, root.Brief.Impact = primary.Headline, primary.Impact
		} else if x.Kind == kindSiteDown && x.Brief.RestatesCause && !root.Recovering {
			sites = lists.AppendNew(sites, x.impact.nodes[0].site)
		}
	}
	if sites != nil {
		b := root.Summarise()
		root.Brief.Headline, root.Brief.Impact = b.Headline+" "+clause(sites, "is", "are")+" down.", b.Impact
	}
}

// briefDetail returns an incident's Detail for a message. That omits the duration, because it is read later.
func briefDetail(s *survey, x *control.Incident) string {
	since := ""
	if !x.Since.IsZero() {
		since = "Since " + s.clock.format(x.Since) + "."
	}
	return sentences(x.Brief.Detail, since, strings.TrimSpace(x.Detail))
}
