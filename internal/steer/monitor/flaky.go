package monitor

import (
	"time"

	"geodns/internal/health"
)

// Flaky describes a target that fails many of its probes, here or by the fleet's vote.
type Flaky struct {
	// Failed of this server's last Probes failed, the last one for this Reason. They are zero if only the
	// other name servers find the target flaky.
	Failed, Probes int
	Reason         string
	Since          time.Time
	// Avoided is set if answers leave the target out where they can. Outvoted is set if they would, but
	// the other name servers find it steady.
	Avoided, Outvoted bool
}

// flakiness is the monitor's record of one target's scattered failures.
type flakiness struct {
	own    health.Flakiness
	reason string // of the last failure
	// id identifies the question whether the target is flaky in the fleet's vote, or is zero. It is a vote
	// of its own, so that no server takes a flaky node for a dead one.
	id      health.TargetID
	ballot  health.State
	avoided bool
	since   time.Time // when it became flaky, here or by the vote; or zero
}

// flakyQuestion follows the check in the text from which flakiness.id is derived. It must not change.
const flakyQuestion = " flaky?"

// canBeFlaky reports whether a target's probes are samples of its service. An agent or a file reports a state instead.
func (t *target) canBeFlaky() bool { return !t.check.Type.ReportsState() && t.refused == "" }

// judgeFlaky counts a result, unless this server's isolation explains it.
func (m *Monitor) judgeFlaky(t *target, responded bool, reason string) {
	isolatedSince, _ := m.isolation.Since()
	excused := !responded && !t.key.Near && !isolatedSince.IsZero()
	if excused || !t.canBeFlaky() {
		return
	}
	t.flaky.own = health.JudgeFlaky(t.flaky.own, responded, health.FlakyRule(t.check.Flaky.Thresholds()), t.rule.Fall)
	if !responded {
		t.flaky.reason = reason
	}
}

// recordFlaky votes on whether a target is flaky, and copies the result to m.verdicts. m.mu must be held.
func (m *Monitor) recordFlaky(t *target, now time.Time) {
	f := &t.flaky
	if !t.canBeFlaky() {
		f.own = health.Flakiness{} // it may be inherited, and no result would clear it
	}
	avoided := t.check.Flaky.Out && t.canBeFlaky() && health.VoteFlaky(f.own.State, m.flakyTally(t))
	if avoided != f.avoided {
		f.avoided = avoided
		m.verdicts.SetFlaky(t.slot, avoided)
		m.change()
	}
	switch flaky := avoided || f.own.Flaky(); {
	case flaky && f.since.IsZero():
		f.since = now
		m.o.Log.Warn("node is flaky: it fails many of its probes", "event", "node-flaky",
			"address", t.key.Node(), "check", t.name, "zone", t.zone, "failed", f.own.Failed, "probes", f.own.Probes, "reason", f.reason)
		m.change()
	case !flaky && !f.since.IsZero():
		f.since = time.Time{}
		m.o.Log.Info("node is no longer flaky", "event", "node-flaky-ended", "address", t.key.Node(), "check", t.name, "zone", t.zone)
		m.change()
	}
}

// flakyTally updates this server's ballot, and returns what the peers report. Whenever the server abstains
// on the target's health, it abstains here too.
func (m *Monitor) flakyTally(t *target) health.Tally {
	f := &t.flaky
	if f.id == 0 {
		return health.Tally{}
	}
	ballot := f.own.State
	if t.ballot == health.Unknown {
		ballot = health.Unknown
	}
	if ballot != f.ballot {
		f.ballot = ballot
		m.election.changed.Wake()
	}
	return m.election.tallies[f.id]
}

// snapshotFlaky returns nil unless the target is flaky.
func (t *target) snapshotFlaky() *Flaky {
	f := &t.flaky
	if f.since.IsZero() {
		return nil
	}
	out := &Flaky{Since: f.since, Avoided: f.avoided, Outvoted: t.check.Flaky.Out && !f.avoided}
	if f.own.Flaky() {
		out.Failed = f.own.Failed
		out.Probes = f.own.Probes
		out.Reason = f.reason
	}
	return out
}
