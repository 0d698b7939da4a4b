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

// isFlaky reports whether the target is flaky, here or by the vote.
func (t *target) isFlaky() bool { return !t.flaky.since.IsZero() }

func (t *target) flakyRule() health.FlakyRule { return health.FlakyRule(t.check.Flaky.Thresholds()) }

// judgeFlaky counts a result.
func (t *target) judgeFlaky(responded bool, reason string) {
	if !t.canBeFlaky() {
		return
	}
	t.flaky.own = health.JudgeFlaky(t.flaky.own, responded, t.flakyRule(), t.rule.Fall)
	if !responded {
		t.flaky.reason = reason
	}
}

// snapshotFlaky returns nil unless the target is flaky.
func (t *target) snapshotFlaky() *Flaky {
	f := &t.flaky
	if !t.isFlaky() {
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
