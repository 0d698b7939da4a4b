package monitor

import (
	"cmp"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// restartLasts is how long a target that has stopped working has the mark health.JustStopped.
const restartLasts = 30 * time.Second

// evidence is what the monitor knows of a target besides its verdict.
type evidence struct {
	// failedAt is the start of the last failed probe, and passingSince that of the first probe that passed
	// after a failed one, or when the peers reported that first. Both are zero if there was none.
	failedAt, passingSince time.Time
	// passedAt is the start of the last probe that passed, here or for the peers that overrule this server.
	passedAt time.Time
	// expiredAt is the start of the last probe that failed only for an expired certificate, or as inferior.
	expiredAt time.Time
	// awaitsRenewal is set while the target is down, and its last failure was due to its certificate.
	awaitsRenewal bool
	// upSince is since when the target has been down in answers, but up for some server. Otherwise it is zero.
	upSince time.Time
	// downSince is since when the target has been down in answers, or zero.
	downSince time.Time
	// workedAt is when the target was last up in answers, or reached.
	workedAt time.Time
	// reached is the value of health.Verdicts.Reached.
	reached bool
}

// note records one of this server's results.
func (e *evidence) note(outcome health.Outcome, began time.Time) {
	if outcome == health.Passed {
		e.passedAt = began
	}
	if outcome == health.Failed {
		e.failedAt = began
	} else if !e.failedAt.IsZero() && !e.passingSince.After(e.failedAt) {
		e.passingSince = began
	}
}

// weighEvidence updates the evidence with the outcome of the vote, and reports whether the target is down
// although some server reaches it. serving is false during startup.
func (t *target) weighEvidence(voted health.State, serving bool, now time.Time) (reached bool) {
	e := &t.evidence
	passesOnlyForPeers := voted == health.Up && t.poll.overruled && (t.outcome != health.Passed || t.leftToPeers())
	if passesOnlyForPeers {
		e.passedAt = now.Add(-t.ballotAge())
	}
	dissent := voted == health.Down && t.upForSome()
	switch {
	case !dissent:
		e.upSince = time.Time{}
	case !e.upSince.IsZero(): // the dissent goes on
	case serving:
		e.upSince = now
	default:
		e.upSince = now.Add(-t.ballotAge()) // a restart must not change answers
	}
	// Servers find the same failure at different times, so a dissent must last longer than that takes.
	// A target that is reached already has not just failed: its damping has ended on some servers.
	lastingDissent := dissent && (e.reached || now.Sub(e.upSince) >= t.ballotAge())
	if voted != health.Down {
		e.downSince = time.Time{}
		return false
	}
	e.downSince = cmp.Or(e.downSince, now)
	return lastingDissent || t.onlyDamped() || t.worksInPart() || t.onlyExpired()
}

// noteExpiry is called before a result is judged. A node whose certificate is renewed was never unreliable, so it
// returns after a few good probes. Otherwise it would rank with the expired nodes while it waits for rise=.
func (t *target) noteExpiry(r *probe.Result, began, now time.Time) {
	e, j := &t.evidence, &t.judged
	switch {
	case r.Expired, r.Inferior:
		e.expiredAt = began
		e.awaitsRenewal = r.Expired || r.Status == 0 // a node that gave a 5xx was unreliable
	case !r.OK || !j.Dead():
		e.awaitsRenewal = false
	case e.awaitsRenewal && j.Successes+1 >= t.check.Comeback:
		j.Successes = max(j.Successes, j.SuccessesNeeded(t.rule, now))
	}
}

// successesNeeded returns the number of good probes in a row that bring the target back. See noteExpiry.
func (t *target) successesNeeded(now time.Time) int {
	usual := t.judged.SuccessesNeeded(t.rule, now)
	if t.evidence.awaitsRenewal {
		return min(usual, t.check.Comeback)
	}
	return usual
}

// onlyExpired reports whether the target works, apart from its certificate. One lost probe does not change that.
func (t *target) onlyExpired() bool {
	at := t.evidence.expiredAt
	return !at.IsZero() && t.lastAt.Sub(at) <= t.rule.FailureSpan() && !t.judged.Stale
}

// onlyDamped reports whether the target would be up here by now, were it not for flap damping or a long rise=.
func (t *target) onlyDamped() bool {
	j := &t.judged
	wouldRise := j.Successes >= min(t.rule.Rise, cmp.Or(t.check.Comeback, t.rule.Rise))
	wouldStay := t.evidence.reached && j.Fails < t.rule.Fall
	return j.Dead() && !j.Stale && (wouldRise || wouldStay)
}

// worksInPart reports whether a target that is down in answers is flaky, and still passes some probes. It may
// never pass enough in a row to come up. A name does not go to such a writer: see upForSome.
func (t *target) worksInPart() bool {
	stillPasses := t.evidence.passedAt.After(t.evidence.downSince) && t.judged.Fails < health.FlakyPatience && !t.judged.Stale
	return t.flaky.own.Flaky() && stillPasses && !t.rule.Writer
}

// ballotAge returns how long after a change a peer's report can still be that of its previous probe.
func (t *target) ballotAge() time.Duration {
	sharers := 1
	if mc := t.seat.machine; mc.takesTurns() {
		sharers = mc.sharers
	}
	return t.rule.NextResult(sharers) + health.ReportAge
}

// upForSome reports whether this server or a peer finds the target up. A writer that most sites cannot
// reach does not count, because it may have been fenced off on purpose.
func (t *target) upForSome() bool {
	return !t.rule.Writer && (t.judged.State == health.Up || t.poll.tally.Servers.Up > 0)
}

// LastPassed returns the start of the last probe that a slot's target passed, or zero. A target that is not
// watched always passes.
func (m *Monitor) LastPassed(slot uint32) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.targets.bySlot[slot]
	if !t.watched() {
		return time.Now()
	}
	t.refresh()
	return t.evidence.passedAt
}

// Results returns the monitor's probe results for steering. wait is steer.ProbeResults.Wait.
func (m *Monitor) Results(wait time.Duration) *steer.ProbeResults {
	return &steer.ProbeResults{
		Last: m.LastProbe, PassingSince: m.PassingSince, LastPassed: m.LastPassed, Wait: wait,
		Isolated: func() bool { return !m.Isolation().Since.IsZero() },
	}
}

// PassingSince returns the start of the first probe that a slot's target passed after its last failures.
// The time is zero unless a node that failed together with the target could still be recovering.
func (m *Monitor) PassingSince(slot uint32) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.targets.bySlot[slot]
	if t == nil || time.Since(t.evidence.passingSince) > 2*t.rule.LongestRecovery() {
		return time.Time{}
	}
	return t.evidence.passingSince
}
