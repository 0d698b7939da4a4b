package monitor

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// An edited check is on trial until one node passes it. Meanwhile a target that fails it is also probed
// with the previous check, and takes those results as its own. So votes, failovers and isolation work as
// usual, and a node that dies still leaves the answers.
//
// During a trial, a node with several check-port= values for the check is judged by only one of those ports.

// trialLasts is how long the previous check decides at most.
const trialLasts = 10 * time.Minute

// trials owns the edited checks that are on trial. edits.go finds the edits.
//
// Invariant: a target with a fallback belongs to the trial of its check, and each trial has a target. An
// expired trial keeps its targets, but they have no fallback any more.
type trials struct {
	log       *slog.Logger
	schedules schedules
	targets   *targetSet
	unsaved   *unsavedKeys
	newTask   func(*target, *fallback) *probe.Task // returns the task that runs the previous check

	byCheck map[checkName]*trial
}

// checkName identifies a check across edits.
type checkName struct{ zone, name string }

func (t *target) checkName() checkName { return checkName{t.zone, t.name} }

// trial is the state of one edited check.
type trial struct {
	since   time.Time
	targets map[*target]*fallback
	texts   map[string]bool // the edited check and its variants, as in Key.Check
	failed  *Trial          // set once all targets have failed the edit while one passed the previous check
}

// fallback is a target's check before the edit.
type fallback struct {
	key     Key
	check   steertxt.Check
	wasUp   bool        // the target passed that check, or was only busy or on its way back
	task    *probe.Task // nil until the target fails the edited check, and while it borrows the results
	failure string      // why it fails, or ""
}

// members yields the targets of all trials.
func (ts *trials) members(yield func(*target) bool) {
	for _, tr := range ts.byCheck {
		for t := range tr.targets {
			if !yield(t) {
				return
			}
		}
	}
}

// begin puts the edited checks on trial that some node passed before.
func (ts *trials) begin(edits []edit) {
	edits = slices.DeleteFunc(edits, edit.exempt)
	for _, e := range edits {
		if name := e.target.checkName(); e.from.wasUp && ts.byCheck[name] == nil {
			ts.byCheck[name] = &trial{targets: map[*target]*fallback{}, texts: map[string]bool{}}
		}
	}
	for _, e := range edits {
		tr := ts.byCheck[e.target.checkName()]
		if tr == nil {
			continue
		}
		if tr.expired() && !e.from.wasUp {
			continue // the previous check is the edit that failed, so it is no use as a fallback
		}
		tr.since = time.Now()
		tr.failed = nil
		tr.targets[e.target] = &e.from
		tr.texts[e.target.key.Check] = true
		e.target.fallback = &e.from
	}
}

func (tr *trial) expired() bool { return tr.failed != nil && tr.failed.Expired }

// excuse takes a result of a target's own check, and reports whether a trial keeps it from counting.
func (ts *trials) excuse(t *target, r *probe.Result) bool {
	if r.OK && len(ts.byCheck) > 0 {
		ts.acceptEdits(t)
	}
	f := t.fallback
	if f == nil {
		return false
	}
	f.failure = r.Reason
	t.rule = steer.HealthRule(&f.check)
	if f.task == nil && t.mayRunFallback() {
		ts.startFallback(t, f)
	}
	return true
}

// acceptEdits applies the edits that a target has passed, in all zones that share it. If the check sends the
// steered name, each name must pass it.
func (ts *trials) acceptEdits(passed *target) {
	for _, k := range passed.names {
		tr := ts.byCheck[checkName{k.zone, k.check}]
		if tr == nil || !tr.texts[passed.key.Check] {
			continue
		}
		for t := range tr.targets {
			if t.sentName == passed.sentName || t.sentName == "" || passed.sentName == "" {
				ts.leave(t)
			}
		}
	}
}

// end lets the edited check decide for all targets of a trial.
func (ts *trials) end(tr *trial) {
	for t := range tr.targets {
		ts.leave(t)
	}
}

// startFallback starts probing a target with its previous check.
func (ts *trials) startFallback(t *target, f *fallback) {
	t.turn.countFallback(1)
	f.task = ts.newTask(t, f)
	ts.schedules.of(&f.check).Add(f.task)
}

// stopFallback lets a target's own check decide.
func (ts *trials) stopFallback(t *target) {
	f := t.fallback
	if f == nil {
		return
	}
	if f.task != nil {
		ts.schedules.of(&f.check).Remove(f.task)
		t.turn.countFallback(-1)
	}
	// The saved verdict moves from one key to the other; see savedKey.
	ts.unsaved.mark(f.key)
	ts.unsaved.mark(t.key)
	t.fallback = nil
	t.rule = steer.HealthRule(&t.check)
}

// leave removes a target from its trial, if it has one. The trial ends with its last target.
func (ts *trials) leave(t *target) {
	tr := ts.byCheck[t.checkName()]
	if tr == nil {
		return
	}
	ts.stopFallback(t)
	delete(tr.targets, t)
	if len(tr.targets) > 0 {
		return
	}
	delete(ts.byCheck, t.checkName())
	if tr.failed != nil {
		ts.log.Info("check is no longer on trial", "event", "check-trial-ended", "check", t.name, "zone", t.zone)
	}
}

// review reports the edits that fail, and applies those whose time is up. Such an edit stays
// listed, because it explains why its nodes are down.
func (ts *trials) review(now time.Time) {
	for _, tr := range ts.byCheck {
		timeIsUp := now.Sub(tr.since) >= trialLasts
		switch {
		case tr.failed == nil && timeIsUp:
			ts.end(tr)
		case tr.failed == nil:
			tr.failed = tr.failure(now)
			if tr.failed != nil {
				tr.failed.log(ts.log)
			}
		case timeIsUp && !tr.failed.Expired:
			tr.failed.Expired = true
			tr.failed.log(ts.log)
			for t := range tr.targets {
				ts.stopFallback(t)
			}
		}
	}
}

// failure describes the trial, or returns nil while the edit is not proved to be at fault.
func (tr *trial) failure(now time.Time) *Trial {
	var example *target // the lowest slot that passes the previous check, even if late
	for t, f := range tr.targets {
		if f.failure == "" {
			return nil // this target has not failed the edited check yet
		}
		if (t.last.OK || t.busyBallot(now) == health.Up) && (example == nil || t.slot < example.slot) {
			example = t
		}
	}
	if example == nil {
		return nil
	}
	f := tr.targets[example]
	return &Trial{
		Zone: example.zone, Check: example.name, Edit: describeEdit(&f.check, &example.check), Previous: f.check.String(),
		Node: example.subject(), Failure: f.failure, Until: tr.since.Add(trialLasts), sentName: f.check.SentName(),
	}
}

// failing returns the edited checks that no node passes, sorted by zone and name.
func (ts *trials) failing() (list []Trial) {
	for _, tr := range ts.byCheck {
		if tr.failed != nil {
			list = append(list, *tr.failed)
		}
	}
	slices.SortFunc(list, func(a, b Trial) int { return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Check, b.Check)) })
	return list
}

// Trials returns the edited checks that no node passes, sorted by zone and name.
func (m *Monitor) Trials() []Trial {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.trials.failing()
}
