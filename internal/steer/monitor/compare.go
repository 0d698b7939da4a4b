package monitor

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// Some faults count only if another node of the name lacks them: a certificate that clients refuse, and a 5xx for the
// name of a CNAME. Such a node is inferior. Its good probes are judged as failures, so that the vote, the store and
// the status need no further state, and it ranks like a node whose certificate has expired.

// cohort is the targets that one check of a policy has in one address family. Equal cohorts are shared.
type cohort struct {
	targets []*target
	// mailHosts is parallel to targets, and holds the names whose TLSA records apply. It is nil for web servers.
	mailHosts []string
	// certificates is set if they are compared, and staysPut if that only leads to a warning.
	certificates, staysPut bool
	// triesMail is set if the policy would add an address for a mail server that defers mail.
	triesMail bool
	// cnamesOf is the steered name if its CNAMEs are probed, or "". apex is then its zone. Both are in wire form.
	cnamesOf, apex string

	key  string // in comparisons.byKey
	uses int
}

// standing is a target's part in the comparisons.
type standing struct {
	cohorts map[*cohort]int // the target's index in each
	probed  bool            // it has had a probe of its own
	// replied is set once such a probe has got a reply. grade and chain are from the last reply, so that the
	// failure of one node does not tip the balance among the others.
	replied bool
	grade   probe.Grade
	chain   *probe.Chain
	// tlsaHost is the name for which the last probe has tried STARTTLS, although the check does not ask for it.
	tlsaHost  string
	triesMail bool              // the last probe was to send MAIL, although the check does not ask for it
	mail      mailState         // unless the target has a probe group
	visits    map[string]*visit // by host name
	www       *visit            // that of the zone's own www, or nil
	tour      *tour             // nil without visits
}

// noteResult records the result of a target's own probe.
func (s *standing) noteResult(r *probe.Result) {
	s.probed = true
	// A rate limit can stop a probe before the redirect that leads to the certificate.
	if (r.OK && r.Status != http.StatusTooManyRequests) || r.Grade != probe.Ungraded {
		s.replied = true
		s.grade = r.Grade
		s.chain = r.Chain
	}
}

// fault is what makes a node inferior. It is zero if nothing does.
type fault struct {
	reason string
	status int // of a CNAME's probe; 0 for a certificate
}

// failIfInferior turns a good result into a failure if the target is inferior. The policies that use a target share
// its verdict, so all of them must find a fault.
func (cs *comparisons) failIfInferior(t *target, r *probe.Result) {
	if !r.OK {
		return
	}
	var worst fault
	for c, i := range t.standing.cohorts {
		f := cs.findFault(c, i)
		if f.reason == "" || !cs.hasSoundNode(c) {
			return
		}
		if f.reason > worst.reason { // the text must not depend on the order of the map
			worst = f
		}
	}
	if worst.reason != "" {
		r.OK = false
		r.Inferior = true
		r.Reason = worst.reason
		r.Status = worst.status
	}
}

// awaitsComparison reports whether a joining target has a suspect certificate that cannot be compared yet. Its first
// probe comes before its cohorts and visits. The wait ends with target.joining.
func (t *target) awaitsComparison(now time.Time) bool {
	s := &t.standing
	if !now.Before(t.joining) || s.grade.Fault() == "" || t.check.AcceptsAnyCertificate() {
		return false
	}
	return len(s.cohorts) == 0 || (s.www != nil && s.www.triedAt.IsZero())
}

// hurryVerdict gives an inferior target a probe in each interval until it is down, however rare its turns are.
func (cs *comparisons) hurryVerdict(t *target, now time.Time) {
	suspect := t.last.Inferior || (t.last.OK && t.standing.tour != nil)
	if !suspect || t.judged.Dead() || now.Sub(t.lastBegan) < t.rule.Every*7/8 {
		return
	}
	next := probe.Result{OK: true}
	if cs.failIfInferior(t, &next); next.Inferior {
		cs.tours.schedules.probeSoon(t)
	}
}

// hasSoundNode reports whether some node can take over, so that no comparison leaves a name without a working node.
func (cs *comparisons) hasSoundNode(c *cohort) bool {
	for i, t := range c.targets {
		works := t.voted() == health.Up || (t.evidence.reached && t.last.OK)
		if works && cs.findFault(c, i).reason == "" {
			return true
		}
	}
	return false
}

// findFault compares target i with the rest of its cohort.
func (cs *comparisons) findFault(c *cohort, i int) fault {
	if c.certificates && !c.staysPut {
		if text := cs.gradeTarget(c, i).Fault(); text != "" && cs.expectsValid(c) {
			return fault{reason: text + ", unlike on another node"}
		}
	}
	if c.cnamesOf == "" {
		return fault{}
	}
	return c.compareVisits(&c.targets[i].standing)
}

// gradeTarget returns what clients make of the certificate of target i.
func (cs *comparisons) gradeTarget(c *cohort, i int) probe.Grade {
	t := c.targets[i]
	if c.mailHosts != nil {
		return t.gradeByTLSA(cs.hosts.served.Load(), c.mailHosts[i])
	}
	// Visitors may never ask for a name that has CNAMEs, and then its own certificate does not matter.
	s := &t.standing
	if s.www != nil {
		return s.www.grade
	}
	for _, v := range s.visits {
		if s.grade.Fault() != "" && (v.grade == probe.Valid || v.triedAt.IsZero()) {
			return probe.Unproven
		}
	}
	return s.grade
}

// expectsValid reports whether enough nodes have a valid certificate to show that the name's clients need one.
func (cs *comparisons) expectsValid(c *cohort) bool {
	var valid, counted int
	for i, t := range c.targets {
		// A dead node counts with its last certificate. One that has not replied since the start has shown none.
		if alwaysDead := t.standing.probed && !t.standing.replied; alwaysDead {
			continue
		}
		counted++
		if cs.gradeTarget(c, i) == probe.Valid {
			valid++
		}
	}
	// TLSA records leave no doubt about what senders need.
	return valid > 0 && (c.mailHosts != nil || 2*valid >= counted)
}

// compareVisits judges a node by its CNAMEs. They all share one answer, so a few must not take the node from the rest.
func (c *cohort) compareVisits(s *standing) fault {
	if s.www != nil && c.failsAlone(s.www) {
		return s.www.describeFault("")
	}
	var first *visit
	failed := 0
	for _, v := range s.visits {
		if !c.failsAlone(v) {
			continue
		}
		failed++
		if first == nil || v.host < first.host {
			first = v
		}
	}
	switch {
	case failed == 0, 2*failed < len(s.visits):
		return fault{}
	case failed > 1:
		return first.describeFault(fmt.Sprintf(" (%d of %d probed CNAMEs fail)", failed, len(s.visits)))
	case s.www != nil:
		return fault{} // beside www, a single staging site is half of the CNAMEs
	}
	return first.describeFault("")
}

// failsAlone reports whether a name gets a 5xx that another node does not give. The two observations must overlap in
// time, because a shared database fails on all nodes at once, but their probes notice that one by one.
func (c *cohort) failsAlone(v *visit) bool {
	if !v.keepsFailing() {
		return false
	}
	return slices.ContainsFunc(c.targets, func(t *target) bool {
		other := t.standing.visits[v.host]
		if worksThere := other != nil && other.outcome == otherReply && t.servesPages(); !worksThere {
			return false
		}
		return other.seenAt.After(v.since) && v.seenAt.After(other.since)
	})
}

func (v *visit) describeFault(others string) fault {
	return fault{
		reason: fmt.Sprintf("status %d %s for %s, but not on another node%s", v.status, http.StatusText(v.status), v.host, others),
		status: v.status,
	}
}

// servesPages reports whether the target's own check works, whatever the comparisons find.
func (t *target) servesPages() bool {
	return t.last.OK || t.last.Inferior || t.judged.State == health.Up
}
