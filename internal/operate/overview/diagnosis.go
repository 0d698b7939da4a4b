package overview

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/steer"
)

// This file tells apart the nodes that are down although they respond.

// allAre reports whether there are targets, and all of them meet a condition.
func allAre[T any](list []T, is func(T) bool) bool {
	return len(list) > 0 && len(where(list, is)) == len(list)
}

func isExpired(t *control.Target) bool { return t.Expired }

func isInferior(t *control.Target) bool { return t.Inferior }

// isRecovering reports whether a target that is down only waits for more good probes. A flaky one may never get them.
func isRecovering(t *control.Target) bool { return t.OK && t.Own == "" && t.Flaky == nil }

// rejectsHost reports whether a target replies as a web server does to a host name that it does not serve.
func rejectsHost(t *control.Target) bool {
	return !t.OK && (t.HTTPStatus == http.StatusNotFound || t.HTTPStatus == http.StatusMisdirectedRequest)
}

// failuresOf returns the failed probe targets of names.
func failuresOf(names []*name) (list []*control.Target) {
	for _, n := range names {
		list = append(list, n.failures...)
	}
	return list
}

// expiryNote returns a space and a sentence for the headline if nodes are down only for their certificates, or else "".
func expiryNote(nodes []*node) string {
	switch {
	case len(nodes) == 0, slices.ContainsFunc(nodes, func(n *node) bool { return !n.onlyExpired() }):
		return ""
	case len(nodes) == 1:
		return " Its certificate has expired."
	}
	return " The certificates have expired."
}

func (n *node) onlyExpired() bool { return n.failure != nil && !n.failsOtherwise }

// forNames returns a space and a phrase such as "for shop.example" if each node still serves other names, or else "".
func forNames(nodes []*node) string {
	var shared []string
	alike := true
	for i, n := range nodes {
		failed := distinct(n.failedFor)
		slices.Sort(failed)
		servesAnother := slices.ContainsFunc(n.serving, func(of *name) bool { return of.probed && !slices.Contains(failed, of.Name) })
		if !servesAnother {
			return ""
		}
		if i == 0 {
			shared = failed
		}
		alike = alike && slices.Equal(failed, shared)
	}
	if !alike {
		return " for some names"
	}
	return " for " + join(shared)
}

// deadNote returns a space and a sentence for the headline if all nodes of dead names still respond, or else "".
func deadNote(names []*name) string {
	switch failures := failuresOf(names); {
	case slices.ContainsFunc(names, func(n *name) bool { return n.Records.Live > 0 || n.Records.Drained > 0 }):
		return "" // other nodes are not down
	case allAre(failures, isExpired):
		return " All certificates have expired."
	case allAre(failures, isRecovering):
		return " The probes pass again."
	}
	return ""
}

// renew returns the remedy for nodes whose certificates have expired.
func renew(nodes []*node) control.Advice {
	return todo("Renew the certificate on "+join(nodes)+".",
		"Then reload the service. A node is live again once it passes its health check.")
}

func (n *node) recovering() bool { return n.failure != nil && isRecovering(n.failure) }

// recovering reports whether the clients of a dead name get only nodes that pass their probes again.
func (n *name) recovering() bool { return allAre(n.awaited(), isRecovering) }

// awaited returns the failed targets of the nodes that the clients of a dead name get.
func (n *name) awaited() []*control.Target {
	if n.census.Stage == steer.Reached && !allAre(n.failures, isRecovering) {
		return n.reached
	}
	return n.failures
}

// broken returns the nodes that are down and will not return by themselves, unless a drill simulates that.
func (rc *recovery) broken() []*node {
	return where(rc.nodes, func(n *node) bool { return n.down() && !n.recovering() && !rc.drilled(n.site) })
}

// brokenBesides is like broken, but leaves out the failed nodes of names.
func (rc *recovery) brokenBesides(names []*name) []*node {
	failed := map[*node]bool{}
	for _, of := range names {
		for _, n := range of.failed {
			failed[n] = true
		}
	}
	return where(rc.broken(), func(n *node) bool { return !failed[n] })
}

// checkAside returns a space and the check that a node fails, in brackets, if its policy has several. Otherwise it is "".
func (n *node) checkAside() string {
	switch check := n.failedCheck; {
	case check == nil:
		return ""
	case check.Port == 0:
		return plain.Aside("check " + check.Name)
	default:
		return plain.Aside(fmt.Sprintf("check %s, port %d", check.Name, check.Port))
	}
}

// adviseOnDead replaces the general remedy for a dead name, if the replies of its nodes suggest a better one.
// That remedy may be the only one shown, so it covers the nodes of other names too.
func adviseOnDead(s *survey, fix control.Advice, n *name) control.Advice {
	switch {
	case allAre(n.failures, isExpired):
		return renew(where(s.nodes, func(x *node) bool { return slices.Contains(n.failed, x) || (x.down() && x.onlyExpired()) }))
	case n.recovering():
		broken := s.recovery.broken()
		if len(broken) == 0 {
			return waitFor(n.awaited())
		}
		return todo("Repair "+join(failedNodes(broken))+".", describeFailures(broken)+" The other nodes return by themselves.")
	case allAre(n.failures, s.recovery.returns) && !slices.ContainsFunc(s.recovery.broken(), s.recovery.staysDown):
		return waitForPeers()
	case allAre(n.failures, rejectsHost) && n.Records.Live == 0:
		codes := join(lists.Map(n.failures, func(t *control.Target) string { return strconv.Itoa(t.HTTPStatus) }))
		return todo("Check the host name and the path that the probes ask for.",
			"All nodes of "+n.Name+" reply "+codes+". "+n.hostRemedy())
	}
	return fix
}

// hostRemedy says how to change the host name that the failed check sends.
func (n *name) hostRemedy() string {
	const otherName = "If they serve another name, as behind a CDN or a CNAME, "
	check := n.failedCheck
	_, err := netip.ParseAddr(n.failures[0].Address)
	sendsAddress := check.Host == "" && err == nil
	switch {
	case sendsAddress:
		return "The probe sends the address as its Host. Set host= to a name that they serve in the check " + check.Name + "."
	case n.isBuiltIn(check):
		return otherName + fmt.Sprintf(`declare %s._check TXT "v=check2; type=%s; host=NAME".`, check.Name, check.Type)
	}
	return otherName + "set host= to that name in the check " + check.Name + "."
}

// isBuiltIn reports whether a check of the name's policy has no record.
func (n *name) isBuiltIn(check *steer.Check) bool {
	owner := slices.Concat([]byte{byte(len(check.Name))}, []byte(check.Name), []byte("\x06_check"), n.served.Apex())
	_, declared := n.served.Zone.Find(owner)
	return check.Zone == n.zone && !declared
}

// reachedAdvice describes what users get from a name at the stage steer.Reached, and what the server does.
func reachedAdvice(n *name) (affected, did control.Advice) {
	const uses = "It uses what still works."
	switch {
	case allAre(n.reached, isExpired):
		return users("Yes, if they verify certificates.", "Browsers refuse an expired certificate."),
			done(uses, "It returns the nodes whose only fault is an expired certificate.")
	case allAre(n.reached, isRecovering):
		return users("Probably not.", "The nodes that they get pass their probes again."),
			done(uses, "It returns those nodes, although they need more good probes to count as up.")
	case slices.ContainsFunc(n.reached, isExpired), slices.ContainsFunc(n.reached, isRecovering), slices.ContainsFunc(n.reached, isInferior):
		return users("Possibly.", "The nodes that they get are down, but still respond."),
			done(uses, "It returns the nodes that still respond.")
	}
	return users("Probably.", "Most probes of the nodes that they get have failed."),
		done(uses, "It returns the nodes that some name server reaches.")
}
