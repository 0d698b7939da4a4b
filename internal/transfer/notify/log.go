package notify

import (
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/lasting"
	"geodns/internal/dns/wire"
)

// warning is what the log says about a peer.
type warning struct {
	fault lasting.Fault
	at    time.Time
	// refused is the zone that failed, because success in other zones does not end its fault.
	// It is empty if the peer did not respond.
	refused wire.Domain
}

// failure is a failed NOTIFY, or the first success after it, that has not been logged yet.
type failure struct {
	peer   netip.AddrPort
	apex   wire.Domain
	serial uint32
	cause  string // empty for a success
}

// fail abandons a NOTIFY, and queues a warning if the fault is new.
func (n *Notifier) fail(t *target, now time.Time, kind lasting.Kind, what, last string) {
	if last != "" {
		what += "; last error: " + last
	}
	t.err = what
	n.drop(t)
	w := n.warned[t.addr()]
	if w == nil {
		if len(n.warned) > 4096 {
			clear(n.warned) // bound memory under peer churn
		}
		w = new(warning)
		n.warned[t.addr()] = w
	}
	if w.refused != "" && !n.isNotified(w.refused, t.addr()) {
		w.fault = lasting.Fault{} // no success in that zone can end it
	}
	if now.Sub(w.at) < warnInterval || w.fault.Update(kind) != lasting.Began {
		return
	}
	w.at = now
	w.refused = t.zone.apex
	if kind == lasting.NoResponse {
		w.refused = ""
	}
	n.failures = append(n.failures, failure{t.addr(), t.zone.apex, t.zone.serial, what})
}

func (n *Notifier) isNotified(apex wire.Domain, peer netip.AddrPort) bool {
	z := n.zones[apex]
	return z != nil && slices.ContainsFunc(z.targets, func(t *target) bool { return t.addr() == peer })
}

// noteSuccess queues a line if an accepted NOTIFY ends the peer's fault.
func (n *Notifier) noteSuccess(t *target) {
	w := n.warned[t.addr()]
	if w == nil || (w.refused != "" && w.refused != t.zone.apex) {
		return
	}
	if w.fault.Update(lasting.None) == lasting.Ended {
		n.failures = append(n.failures, failure{peer: t.addr()})
	}
}

// logFailures logs the queued lines, outside the lock.
func (n *Notifier) logFailures() {
	n.mu.Lock()
	failures := n.failures
	n.failures = nil
	n.mu.Unlock()
	for _, f := range failures {
		if f.cause == "" {
			n.o.Log.Info("secondary can be notified again", "event", "notify-recovered", "peer", f.peer)
			continue
		}
		n.o.Log.Warn("cannot notify secondary; it will catch up at its next refresh", "event", "notify-failed",
			"peer", f.peer, "zone", f.apex.String(), "serial", f.serial, "cause", f.cause)
	}
}
