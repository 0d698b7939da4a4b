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

// An edited check is on trial until one node passes it, however long that takes. Meanwhile a target that fails it is
// also probed with the previous check, and takes those results as its own. So votes, failovers and isolation work as
// usual, and a node that dies still leaves the answers.
//
// A check that a policy has newly named is on trial in the same way: see switches.go.
//
// During a trial, a node with several check-port= values for the check is judged by only one of those ports.

// trials owns the edited checks that are on trial. edits.go finds the edits.
//
// Invariant: a target with a fallback belongs to the trial of its check, and each trial has a target.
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
	targets map[*target]*fallback
	texts   map[string]bool  // the edited check and its variants, as in Key.Check
	models  map[string]model // by target.variant
	failed  *Trial           // set once all targets have failed the edit while one passed the previous check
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
		if name := e.target.checkName(); (e.from.wasUp || e.resumes) && ts.byCheck[name] == nil {
			ts.byCheck[name] = &trial{targets: map[*target]*fallback{}, texts: map[string]bool{}, models: map[string]model{}}
		}
	}
	for _, e := range edits {
		tr := ts.byCheck[e.target.checkName()]
		if tr == nil {
			continue
		}
		tr.failed = nil
		tr.models[e.target.variant()] = model{previous: e.from.check, sentName: e.target.sentName}
		tr.add(e.target, &e.from)
	}
}

// admit puts a target on trial that is new to a check on trial. Otherwise the edit would be in force for each added
// node and name.
func (ts *trials) admit(t *target) {
	tr := ts.byCheck[t.checkName()]
	if tr == nil || t.task == nil || t.fallback != nil || t.judged.State != health.Unknown {
		return
	}
	if m, ok := tr.models[t.variant()]; ok {
		tr.add(t, m.fallbackFor(t))
	}
}

func (tr *trial) add(t *target, f *fallback) {
	tr.targets[t] = f
	tr.texts[t.key.Check] = true
	t.fallback = f
}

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

// review logs the edits that have just been proved to fail, and reports whether there are any. A report is renewed once
// its node or its check has left the trial, or the check has another name.
func (ts *trials) review(now time.Time) (found bool) {
	for _, tr := range ts.byCheck {
		if f := tr.failed; f != nil && f.example.fallback != nil && ts.newestCheckOf(f.example) == (checkName{f.Zone, f.Check}) {
			continue
		}
		if tr.failed = ts.failure(tr, now); tr.failed != nil {
			tr.failed.log(ts.log)
			found = true
		}
	}
	return found
}

// failure describes the trial, or returns nil while the edit is not proved to be at fault.
func (ts *trials) failure(tr *trial, now time.Time) *Trial {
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
	check := ts.newestCheckOf(example)
	return &Trial{
		Zone: check.zone, Check: check.name, Edit: describeEdit(&f.check, &example.check), Previous: f.check.String(),
		Node: example.subject(), Failure: f.failure, sentName: f.check.SentName(), example: example,
	}
}

// checksOf returns the checks that use a target on trial, and at least one. Equal checks share a target, and each may be
// undone alone. It returns nil for a target that has left its trial.
func (ts *trials) checksOf(t *target) (list []checkName) {
	if t.fallback == nil {
		return nil
	}
	for _, k := range t.names {
		if slot, ok := ts.targets.named[k]; ok && slot == t.slot && k.sent != anySent {
			list = append(list, checkName{k.zone, k.check})
		}
	}
	if list == nil { // a second edit is replacing the target
		return []checkName{t.checkName()}
	}
	return list
}

// newestCheckOf returns the last of checksOf, which is the current name of a renamed check.
func (ts *trials) newestCheckOf(t *target) checkName {
	list := ts.checksOf(t)
	return list[len(list)-1]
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
