package monitor

import (
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/problem"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// KeptFaults lists the nodes that are up, although clients meet a fault there. A comparison removes no node if all have
// the fault, and a certificate moves no manual failover. A mail server that defers mail is never removed.
func (m *Monitor) KeptFaults() (list []problem.Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.targets.all {
		if t.voted() != health.Up || !t.last.OK {
			continue
		}
		faults := []string{t.describeDeferring()}
		for c, i := range t.standing.cohorts {
			faults = append(faults, m.comparisons.describeKeptFault(c, i))
		}
		for _, text := range faults {
			if text != "" {
				list = append(list, problem.Problem{
					Code: problem.NodeFaultKept, Zone: t.zone, Node: t.key.Node(), Remedy: "repair the service on the node",
					Text: fmt.Sprintf("%s (check %s in %s) counts as up, but %s", t.key.Node(), t.name, t.zone, text),
				})
			}
		}
	}
	slices.SortFunc(list, func(a, b problem.Problem) int { return strings.Compare(a.Text, b.Text) })
	return slices.Compact(list)
}

// describeKeptFault returns the fault of target i that its cohort will not act on, or "".
func (cs *comparisons) describeKeptFault(c *cohort, i int) string {
	hasWorkingWWW := func(t *target) bool { return t.servesPages() && t.standing.www.mayWork() }
	if www := c.targets[i].standing.www; www.keepsFailing() && !slices.ContainsFunc(c.targets, hasWorkingWWW) {
		return fmt.Sprintf("it replies with status %d for %s, and no other node does better", www.status, www.host)
	}
	if !c.certificates {
		return ""
	}
	grade := cs.gradeTarget(c, i)
	switch {
	case grade.Fault() == "", grade == probe.Unmatched: // TLSAProblems reports the latter
	case grade == probe.NoTLS && !cs.expectsValid(c), c.staysPut && cs.expectsValid(c):
		return grade.Fault()
	}
	return ""
}

// keepsFailing reports whether the visit's 5xx is confirmed. v may be nil.
func (v *visit) keepsFailing() bool { return v != nil && v.outcome == serverError && v.repeats == 0 }

// mayWork reports whether the visit is neither unanswered nor a confirmed 5xx. v may be nil.
func (v *visit) mayWork() bool { return v == nil || (v.outcome != noReply && !v.keepsFailing()) }
