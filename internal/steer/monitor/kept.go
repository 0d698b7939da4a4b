package monitor

import (
	"net/netip"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// keptFor is how many probe intervals a saved verdict stays fresh. Stale verdicts are restored too,
// but startup then waits for a new result.
const keptFor = 3

// keptVerdicts holds verdicts for targets that are bound later: those saved before a restart, and those
// of targets that were just removed.
//
// Invariant: once startup is over, it gives a target only a fresh verdict.
type keptVerdicts struct {
	startup *startup

	verdicts map[Key]health.Target
	expiry   map[Key]time.Time    // when the verdicts of removed targets are discarded
	agents   map[Key]agentRequest // nil except during the startup of an upgrade
	trials   []SavedTrial         // nil after startup
	stopped  time.Time            // the last result before the restart
}

func newKeptVerdicts(s *startup) *keptVerdicts {
	return &keptVerdicts{startup: s, verdicts: map[Key]health.Target{}, expiry: map[Key]time.Time{}}
}

// restore replaces the verdicts with saved ones.
func (k *keptVerdicts) restore(list []SavedVerdict) {
	k.verdicts = make(map[Key]health.Target, len(list))
	lastPass := map[netip.Addr]time.Time{}
	for _, v := range list {
		if isPassing(v.Target) {
			lastPass[v.Key.Addr] = due.Later(lastPass[v.Key.Addr], v.Target.Seen)
		}
	}
	for _, v := range list {
		if isPassing(v.Target) { // the successes that a bundle borrows are saved only at a clean stop
			v.Target.Seen = lastPass[v.Key.Addr]
		}
		if old, twice := k.verdicts[v.Key]; twice && old.State != v.Target.State {
			v.Target = health.Target{} // discard conflicting verdicts for the same key; see Key.Near
		}
		k.verdicts[v.Key] = v.Target
		if v.Target.Seen.After(k.stopped) {
			k.stopped = v.Target.Seen
		}
	}
}

func isPassing(t health.Target) bool { return t.State == health.Up && t.Fails == 0 }

func (k *keptVerdicts) restoreAgents(list []SavedAgent) {
	k.agents = map[Key]agentRequest{}
	for _, a := range list {
		k.agents[Key{Addr: a.Addr, Check: a.Check}] = agentRequest{a.Drain, a.Reduction}
	}
}

// fromUpgrade reports whether the verdicts come from a process that this one is replacing.
func (k *keptVerdicts) fromUpgrade() bool { return k.agents != nil }

// endUpgrade discards the agents' requests, which are only meant for the targets bound at startup.
func (k *keptVerdicts) endUpgrade() { k.agents = nil }

// recall applies a kept verdict to a new target and reports whether there was one. fresh is true if
// the verdict is recent enough to count as the first result.
func (k *keptVerdicts) recall(t *target, now time.Time) (recalled, fresh bool) {
	old, ok := k.verdicts[t.savedKey().stored()]
	if !ok || old.State == health.Unknown || old.Seen.After(now) {
		return false, false
	}
	// An agent's drain and weight only survive an upgrade. Otherwise, wait for its next reply.
	request, hasRequest := k.agents[t.key.stored()]
	t.request = request
	complete := hasRequest || t.check.Type != steertxt.CheckAgent
	gap := now.Sub(old.Seen)
	fresh = complete && gap <= keptFor*t.rule.Every
	if !fresh && k.startup.serving {
		return false, false // only startup uses stale verdicts
	}
	t.judged = t.restored(old)
	if !fresh {
		t.judged.Fails = 0
	}
	t.missed = int(gap / t.rule.Every)
	return true, fresh
}

// wasDown reports whether a target would begin with a kept verdict of down.
func (k *keptVerdicts) wasDown(key Key) bool {
	_, wasRemovedLately := k.expiry[key.stored()]
	return k.verdicts[key.stored()].State == health.Down && (wasRemovedLately || !k.startup.serving)
}

// keep caches a removed target's verdict for a few probe intervals, so that a dead node stays down
// if its zone is soon added again.
func (k *keptVerdicts) keep(t *target) {
	if k.startup.serving && t.judged.State != health.Unknown {
		key := t.savedKey().stored()
		k.verdicts[key] = t.saved()
		k.expiry[key] = t.judged.Seen.Add(keptFor * t.rule.Every)
	}
}

// expire discards old verdicts of removed targets.
func (k *keptVerdicts) expire(now time.Time) {
	for key, until := range k.expiry {
		if until.Before(now) {
			delete(k.verdicts, key)
			delete(k.expiry, key)
		}
	}
}

// catchUp uses the first result after a restart to make up for missed probes. If the node responds,
// the missed probes count as successes. Otherwise it is retried immediately, up to the check's fall
// count, so that a dead node is detected quickly but one lost packet does no harm.
func (t *target) catchUp(responded bool) {
	if t.missed == 0 {
		return
	}
	usedToRespond := t.judged.State == health.Up || t.judged.Demoted
	mayBeInferior := t.judged.Dead() && t.judged.Successes == 0 && (t.check.ComparesSites() || t.check.ComparesTLSA())
	switch {
	case responded && t.judged.Fails == 0 && mayBeInferior:
		// The comparisons are not saved, and need a few probes to find their fault again.
		needed := t.judged.SuccessesNeeded(t.rule, t.lastAt)
		most := needed - min(2*t.rule.Fall+1, (needed+1)/2)
		t.judged.Successes = min(t.missed, most)
	case responded && t.judged.Fails == 0:
		t.judged.Successes += t.missed
	case !responded && usedToRespond && !t.waitOver:
		t.retries.Store(int32(t.rule.Fall))
	}
	t.missed = 0
}

// Restore supplies saved verdicts for targets bound from now on.
func (m *Monitor) Restore(list []SavedVerdict) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pauses.resumed = time.Now()
	m.kept.restore(list)
}

// Stopped returns the time of the newest verdict given to Restore, or zero if there was none.
func (m *Monitor) Stopped() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.kept.stopped
}
