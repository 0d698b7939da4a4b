package monitor

import (
	"log/slog"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
)

// recorder owns the verdicts that answers use: it puts this server's own verdicts to the vote, and writes
// the outcome into the table.
//
// Invariant: whenever Monitor.mu is free, table agrees with the targets. So every change to a target
// must be followed by record.
type recorder struct {
	log      *slog.Logger
	dirty    due.Signal
	stats    *stats
	startup  *startup
	unsaved  *unsavedKeys
	election *election

	table health.Table
}

// settle stores a target's new verdict, and has it published if answers can change.
func (r *recorder) settle(t *target, next health.Target, changed bool, now time.Time) {
	was := t.judged.Verdict()
	wasTroubled := t.judged.Troubled(now)
	t.judged = next
	if changed {
		r.logTurn(t, was, t.last.Reason)
	}
	// A target that has failed, but not often enough to be down, has no first verdict yet.
	decided := next.Fails == 0 || next.Dead()
	joined := decided && r.startup.endWait(t)
	if joined || changed || wasTroubled != next.Troubled(now) {
		r.dirty.Wake()
	}
}

// logger returns log with the name that tells the target from the node's others, if it has one.
func (t *target) logger(log *slog.Logger) *slog.Logger {
	if t.sentName == "" {
		return log
	}
	return log.With("host", t.sentName)
}

// logTurn counts and logs a verdict change.
func (r *recorder) logTurn(t *target, was, reason string) {
	if !t.judged.Demoted {
		r.stats.turns[t.judged.State]++
	}
	t.logger(r.log).Info("node health changed", "event", "node-health-changed", "address", t.key.Node(), "check", t.name, "zone", t.zone,
		"from", was, "to", t.judged.Verdict(), "reason", reason)
}

// record copies a target's state, after the fleet's vote, to the table.
func (r *recorder) record(t *target, now time.Time) {
	t.unbundle()
	r.unsaved.note(t, t.judged)
	own := t.judged.State
	if t.joining.After(now) {
		own = health.Joining
	}
	voted := r.election.vote(t, own, now)
	if t.leftToPeers() {
		r.startup.endWait(t)
	}
	r.recordFlaky(t, now)
	recentlyVotedDown := !t.poll.calmAt.IsZero()
	troubled := t.judged.Troubled(now) || recentlyVotedDown || t.isFlaky()
	r.table.Set(voted, troubled, health.AgentRequest{
		Slot: t.slot, Drain: t.request.drain, Share: health.WholeShare - t.request.reduction,
	})
	r.recordReached(t, voted, now)
	r.recordJustStopped(t, voted, now)
	r.recordSigns(t, voted == health.Down || t.flaky.avoided, now)
}

// recordFlaky votes on whether a target is flaky, and copies the result to the table.
func (r *recorder) recordFlaky(t *target, now time.Time) {
	f := &t.flaky
	if !t.canBeFlaky() {
		f.own = health.Flakiness{} // it may be inherited, and no result would clear it
	}
	mayAvoid := t.check.Flaky.Out && (t.canBeFlaky() || t.leftToPeers())
	avoided := mayAvoid && health.VoteFlaky(f.own.State, r.election.flakyTally(t))
	if avoided != f.avoided {
		f.avoided = avoided
		r.table.SetMark(health.Flaky, t.slot, avoided)
		r.dirty.Wake()
	}
	wasFlaky := t.isFlaky()
	flaky := avoided || f.own.Flaky()
	switch {
	case flaky && !wasFlaky:
		f.since = now
		t.logger(r.log).Warn("node is flaky: it fails many of its probes", "event", "node-flaky",
			"address", t.key.Node(), "check", t.name, "zone", t.zone, "failed", f.own.Failed, "probes", f.own.Probes, "reason", f.reason)
		r.dirty.Wake()
	case wasFlaky && !flaky:
		f.since = time.Time{}
		t.logger(r.log).Info("node is no longer flaky", "event", "node-flaky-ended", "address", t.key.Node(), "check", t.name, "zone", t.zone)
		r.dirty.Wake()
	}
}

// recordReached updates the marks of a target that is down, although some server reaches it. voted is the outcome of the vote.
func (r *recorder) recordReached(t *target, voted health.State, now time.Time) {
	if r.table.SetMark(health.Contested, t.slot, voted == health.Down && t.poll.tally.Tied(health.Down)) {
		r.dirty.Wake()
	}
	reached := t.weighEvidence(voted, r.startup.serving, now)
	if reached != t.evidence.reached {
		t.evidence.reached = reached
		r.table.SetMark(health.Reached, t.slot, reached)
		r.dirty.Wake()
	}
}

// recordJustStopped updates that mark, after recordReached.
func (r *recorder) recordJustStopped(t *target, voted health.State, now time.Time) {
	e := &t.evidence
	works := voted == health.Up || e.reached
	if works {
		e.workedAt = now
	}
	has := !works && voted == health.Down && t.feelsLoad() && now.Sub(e.workedAt) < restartLasts
	if r.table.SetMark(health.JustStopped, t.slot, has) {
		r.dirty.Wake()
	}
}

// clear resets a free slot, which another target may get.
func (r *recorder) clear(slot uint32) {
	r.table.Set(health.Unknown, false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
	for mark := range health.Marks {
		r.table.SetMark(mark, slot, false)
	}
}

// Verdicts returns the current verdicts.
func (m *Monitor) Verdicts() *health.Verdicts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.recorder.table.Verdicts()
}
