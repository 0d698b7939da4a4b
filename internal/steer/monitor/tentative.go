package monitor

import (
	"net/netip"
	"slices"

	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// Nobody has said that the name servers can reach a tentative target. A firewall and a dead node look the same, so its
// failures count only after it has once passed a probe from this server. Until then it has no verdict here: it counts as
// live, this server abstains, and the peers that reach it decide.
//
// So a tentative target has a verdict only if it has passed. Whatever carries verdicts, such as the store, an upgrade or
// the edit of a check, carries that fact too.

// neverPassed reports whether a target's failures do not count yet.
func (t *target) neverPassed() bool { return t.key.Tentative && isUnjudged(&t.judged) }

// isUnjudged is false for a verdict that has expired.
func isUnjudged(j *health.Target) bool { return j.State == health.Unknown && j.Since.IsZero() }

// failsExcused reports whether the last probe has failed, and did not count because the target has never passed.
func (t *target) failsExcused() bool {
	failed := !t.lastAt.IsZero() && !t.last.OK && !t.last.Inferior
	// The firewall may be on this machine, so only the local causes that geodns.yaml can mend are faults.
	return t.neverPassed() && failed && !t.last.Refused && !t.last.Unconfigured
}

// ignoresDrill reports whether a result is a simulated failure that no server would notice if it were real.
func (t *target) ignoresDrill(r *probe.Result) bool {
	return r.Simulated && t.neverPassed() && !t.isDrilled() && !t.leftToPeers()
}

// excuse ends all waiting for a target that has failed without ever passing, because no verdict will come.
func (j *judge) excuse(t *target) {
	if !t.excused {
		t.excused = true
		t.logger(j.log).Info("node has never passed a probe from here: its failures do not count until it does", "event", "node-never-passed",
			"address", t.key.Node(), "check", t.name, "zone", t.zone, "reason", t.last.Reason)
		j.dirty.Wake()
	}
	if j.recorder.startup.endWait(t) {
		j.dirty.Wake()
	}
	j.abandonAsk(t)
}

// NeverPassed returns the nodes that fail their probes, but count as live because no server has seen them pass.
func (m *Monitor) NeverPassed() (nodes []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.targets.all {
		if t.failsExcused() && !t.leftToPeers() {
			nodes = append(nodes, t.key.Node())
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// JudgedUnlisted returns the addresses outside the allowlist whose failure would be noticed.
func (m *Monitor) JudgedUnlisted() map[netip.Addr]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := map[netip.Addr]bool{}
	for t := range m.targets.all {
		if t.key.Unlisted && (!t.neverPassed() || t.leftToPeers()) {
			all[t.key.Addr] = true
		}
	}
	return all
}
