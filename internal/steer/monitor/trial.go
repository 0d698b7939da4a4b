package monitor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
)

// An edited check is on trial until one node passes it. Meanwhile a target that fails it is also probed
// with the previous check, and takes those results as its own. So votes, failovers and isolation work as
// usual, and a node that dies still leaves the answers.

// trialLasts is how long the previous check decides at most.
const trialLasts = 10 * time.Minute

// checkName identifies a check across edits.
type checkName struct{ zone, name string }

// trial is the state of one edited check. Monitor.mu guards it.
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
	task    *probe.Task // nil until the target fails the edited check
	failure string      // why it does
}

// edit pairs a new target with its previous check.
type edit struct {
	*target
	from fallback
	up   bool // the target passed that check
}

func (t *target) checkName() checkName { return checkName{t.zone, t.name} }

// beginTrials puts the edited checks on trial that some node passed before. An outdated check must never
// choose a database, so checks with a role are exempt.
func (m *Monitor) beginTrials(edits []edit) {
	edits = slices.DeleteFunc(edits, func(e edit) bool {
		return e.task == nil || e.from.key.Check == e.key.Check || e.check.Role != steertxt.RoleAny || e.from.check.Role != steertxt.RoleAny
	})
	for _, e := range edits {
		if e.up && m.trials[e.checkName()] == nil {
			m.trials[e.checkName()] = &trial{targets: map[*target]*fallback{}, texts: map[string]bool{}}
		}
	}
	for _, e := range edits {
		tr := m.trials[e.checkName()]
		if tr == nil || tr.expired() && !e.up {
			continue
		}
		tr.since, tr.failed = time.Now(), nil
		e.fallback, tr.targets[e.target], tr.texts[e.key.Check] = &e.from, &e.from, true
	}
}

func (tr *trial) expired() bool { return tr.failed != nil && tr.failed.Expired }

// excuse takes a result of a target's own check, and reports whether a trial keeps it from counting.
func (m *Monitor) excuse(t *target, r *probe.Result) bool {
	if r.OK && len(m.trials) > 0 {
		m.endTrials(t)
	}
	f := t.fallback
	if f == nil {
		return false
	}
	f.failure = r.Reason
	if f.task == nil {
		m.startFallback(t, f)
	}
	return true
}

// endTrials applies the edits that a target has passed, in all zones that share it.
func (m *Monitor) endTrials(passed *target) {
	for _, k := range passed.names {
		if tr := m.trials[checkName{k.zone, k.check}]; tr != nil && tr.texts[passed.key.Check] {
			for t := range tr.targets {
				m.leaveTrial(t)
			}
		}
	}
}

func (m *Monitor) startFallback(t *target, f *fallback) {
	t.rule = ruleOf(&f.check)
	f.task = &probe.Task{
		Every: f.check.Every, Timeout: f.check.Timeout, Zone: t.task.Zone, Addr: t.task.Addr,
		Probe: func(ctx context.Context) probe.Result { return m.o.Probe(ctx, f.key, &f.check) },
		Report: func(r probe.Result, began time.Time) {
			m.mu.Lock()
			defer m.mu.Unlock()
			if now := time.Now(); t.fallback == f && (r.OK || !m.o.Closed(t.addr, &f.check)) {
				m.stats.probed(f.check.Type, &r, now.Sub(began))
				r.Reason = "check before the edit: " + r.Reason
				m.apply(t, r, began, now)
				m.record(t, now)
			}
		},
	}
	if name := t.key.host(); name != "" {
		var host hostProbe
		f.task.Prepare = func(ctx context.Context) { host.resolve(ctx, m.o.Hosts, name) }
		f.task.Probe = func(ctx context.Context) probe.Result { return host.probe(ctx, m.o.Prober, f.key, &f.check) }
	}
	m.scheduleFor(&f.check).Add(f.task)
}

// stopFallback lets a target's own check decide.
func (m *Monitor) stopFallback(t *target) {
	f := t.fallback
	if f == nil {
		return
	}
	if f.task != nil {
		m.scheduleFor(&f.check).Remove(f.task)
	}
	m.markUnsaved(f.key)
	m.markUnsaved(t.key)
	t.fallback, t.rule = nil, ruleOf(&t.check)
}

// leaveTrial removes a target from its trial, if it has one. The trial ends with its last target.
func (m *Monitor) leaveTrial(t *target) {
	tr := m.trials[t.checkName()]
	if tr == nil {
		return
	}
	m.stopFallback(t)
	if delete(tr.targets, t); len(tr.targets) == 0 {
		delete(m.trials, t.checkName())
		if tr.failed != nil {
			m.o.Log.Info("check is no longer on trial", "event", "check-trial-ended", "check", t.name, "zone", t.zone)
		}
	}
}

// reviewTrials reports the edits that fail, and applies those whose time is up. Such an edit stays
// listed, because it explains why its nodes are down.
func (m *Monitor) reviewTrials(now time.Time) {
	for _, tr := range m.trials {
		switch over := now.Sub(tr.since) >= trialLasts; {
		case tr.failed == nil && over:
			for t := range tr.targets {
				m.leaveTrial(t)
			}
		case tr.failed == nil:
			if tr.failed = tr.failure(); tr.failed != nil {
				tr.failed.log(m.o.Log)
			}
		case over && !tr.failed.Expired:
			tr.failed.Expired = true
			tr.failed.log(m.o.Log)
			for t := range tr.targets {
				m.stopFallback(t)
			}
		}
	}
}

// failure describes the trial, or returns nil while the edit is not proved to be at fault.
func (tr *trial) failure() *Trial {
	var example *target
	for t, f := range tr.targets {
		if f.task == nil {
			return nil
		}
		if t.last.OK && (example == nil || t.slot < example.slot) {
			example = t
		}
	}
	if example == nil {
		return nil
	}
	f := tr.targets[example]
	return &Trial{
		Zone: example.zone, Check: example.name, Edit: describeEdit(&f.check, &example.check), Previous: f.check.String(),
		Node: example.key.Node(), Failure: f.failure, Until: tr.since.Add(trialLasts),
	}
}

// Trials returns the edited checks that no node passes, sorted by zone and name.
func (m *Monitor) Trials() (list []Trial) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, tr := range m.trials {
		if tr.failed != nil {
			list = append(list, *tr.failed)
		}
	}
	slices.SortFunc(list, func(a, b Trial) int { return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Check, b.Check)) })
	return list
}
