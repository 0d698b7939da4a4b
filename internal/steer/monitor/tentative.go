package monitor

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// Nobody has said that the name servers can reach a tentative target. A firewall and a dead node look the same, so its
// failures count only after a probe from this server has once passed, or got through to it. Both are called a pass here.
// Until then it has no verdict here: it counts as live, this server abstains, and the peers that reach it decide.
//
// A pass proves that no firewall is in the way, so it counts for all targets with the same address and port.
//
// So a tentative target has a verdict only after such a pass. Whatever carries verdicts, such as the store, an upgrade or
// the edit of a check, carries that fact too.

// passKeptFor is how long a pass is remembered after its last target is gone.
const passKeptFor = 24 * time.Hour

// endpoint is what a firewall blocks or lets through.
type endpoint struct {
	addr netip.Addr
	port uint16
	// check is the text of a check that makes no TCP connection. Its pass proves nothing for other checks.
	check string
}

func endpointOf(k Key, c *steertxt.Check) endpoint {
	if c.Connects() && k.Addr.IsValid() {
		return endpoint{addr: k.Addr, port: c.Port}
	}
	return endpoint{addr: k.Addr, check: k.Check}
}

// endpoint returns that of the check that decides.
func (t *target) endpoint() endpoint {
	if f := t.fallback; f != nil {
		return endpointOf(f.key, &f.check)
	}
	return endpointOf(t.key, &t.check)
}

// passes has the endpoints that have passed a probe, and when a verdict last showed that.
type passes map[endpoint]time.Time

// note records the pass that a tentative target's verdict stands for.
func (p passes) note(t *target, now time.Time) {
	if !t.key.Tentative {
		return
	}
	if undrilled := t.saved(); !isUnjudged(&undrilled) {
		p[t.endpoint()] = now
	}
}

// noteSaved records the passes of the saved verdicts whose targets have gone while the server was stopped.
func (p passes) noteSaved(saved map[Key]health.Target, targets *targetSet, now time.Time) {
	for k, verdict := range saved {
		if verdict.State == health.Unknown || targets.hasSaved(k) {
			continue
		}
		if check, ok := k.parseCheck(); ok {
			p[endpointOf(k, &check)] = now
		}
	}
}

// lend lets a target's failures count if its endpoint has passed.
func (p passes) lend(t *target) {
	if t.neverPassed() {
		_, t.endpointPassed = p[t.endpoint()]
	}
}

// noteReply lets a target's failures count once it replies. A refused connection is no reply, because firewalls refuse too.
// A balancer must really pass, because its check was written for the servers behind it.
func (t *target) noteReply(r *probe.Result) {
	if (r.Connected || r.Replied) && !t.balancer {
		t.endpointPassed = true
	}
}

func (p passes) expire(now time.Time) {
	maps.DeleteFunc(p, func(_ endpoint, at time.Time) bool { return now.Sub(at) > passKeptFor })
}

// neverPassed reports whether a target's failures do not count yet.
func (t *target) neverPassed() bool { return t.awaitsPass(&t.judged) }

// awaitsPass is neverPassed for one of the target's verdicts.
func (t *target) awaitsPass(j *health.Target) bool {
	return t.key.Tentative && !t.endpointPassed && isUnjudged(j)
}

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
		t.logger(j.log).Info("node has never passed a probe from here: its failures do not count until it replies", "event", "node-never-passed",
			"address", t.key.Node(), "check", t.name, "zone", t.zone, "reason", t.last.Reason)
		j.dirty.Wake()
	}
	if j.recorder.startup.endWait(t) {
		j.dirty.Wake()
	}
	j.abandonAsk(t)
}

// livesUnproven reports whether a target fails its probes, but counts as live because no server has seen it pass.
func (t *target) livesUnproven() bool { return t.failsExcused() && !t.leftToPeers() }

// NeverPassed returns the nodes that fail their probes, but count as live because no server has seen them pass.
func (m *Monitor) NeverPassed() (nodes []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.targets.all {
		if t.livesUnproven() {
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
