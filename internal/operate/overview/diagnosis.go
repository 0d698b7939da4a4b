package overview

import (
	"net/http"
	"slices"
	"strconv"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/steer"
)

// This file tells apart the nodes that are down although they respond.

// allAre reports whether there are targets, and all of them meet a condition.
func allAre(targets []*control.Target, is func(*control.Target) bool) bool {
	return len(targets) > 0 && len(where(targets, is)) == len(targets)
}

func isExpired(t *control.Target) bool { return t.Expired }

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

// adviseOnDead replaces the general remedy for a dead name, if the replies of its nodes suggest a better one.
func adviseOnDead(fix control.Advice, n *name) control.Advice {
	switch {
	case allAre(n.failures, isExpired):
		return renew(n.failed)
	case allAre(n.failures, isRecovering):
		return waitFor(n.failures)
	case n.census.Stage == steer.Reached && allAre(n.reached, isRecovering):
		return waitFor(n.reached)
	case allAre(n.failures, rejectsHost) && n.Records.Live == 0:
		codes := join(lists.Map(n.failures, func(t *control.Target) string { return strconv.Itoa(t.HTTPStatus) }))
		return todo("Check the host name and the path that the probes ask for.",
			"All nodes of "+n.Name+" reply "+codes+". If they serve another name, as behind a CDN or a CNAME, "+
				"set host= to that name in the check "+n.failures[0].Check+".")
	}
	return fix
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
	case slices.ContainsFunc(n.reached, isExpired), slices.ContainsFunc(n.reached, isRecovering):
		return users("Possibly.", "The nodes that they get are down, but still respond."),
			done(uses, "It returns the nodes that still respond.")
	}
	return users("Probably.", "Most probes of the nodes that they get have failed."),
		done(uses, "It returns the nodes that some name server reaches.")
}
