package failoversync

import (
	"slices"
	"time"
)

// This file models one server. It runs Memory.Decide, and keeps flags in place of its times so that
// the states are finite.

// view is what a server knows about the steps. No other server can see it.
type view struct {
	healths [1 + maxSteps]StepHealth
	open    bool // the active step is not marked up
	stale   bool // that verdict is older than the decision, or the step passes probes again
	gone    bool // all steps were down when the server last decided

	waited, returning bool // as in Inputs

	claim claim // only for the invariants
}

// situation is the part of the world that one server's reaction depends on.
type situation struct {
	decided packed
	link    Link
	dead    bool
	steps   [1 + maxSteps]condition // as seen by this server's probes
}

// input is what a server reacts to.
type input struct {
	kind kind
	step uint8
}

func (w *world) situation(i uint8) situation {
	x := &w.servers[i]
	s := situation{decided: x.decided, link: x.link, dead: x.dead}
	switch {
	case x.dead:
	case x.site > 0:
		s.steps[x.site] = w.steps[x.site]
	default:
		s.steps = w.steps
	}
	if x.unpublished {
		s.link = Unpublished
	}
	return s
}

// local returns the probes and timeouts that would change a view. If there are none, the server is
// idle.
func (m *model) local(s situation, v view) (list []input) {
	if s.dead {
		return nil
	}
	overdue := false
	for j := uint8(1); j <= m.steps; j++ {
		overdue = overdue || s.steps[j] == slow && v.healths[j] == Unprobed
		for _, in := range [...]input{{probes, j}, {probesOnce, j}} {
			if m.probed(s, v, in) != v {
				list = append(list, in)
			}
		}
	}
	if overdue && v.open && !v.waited {
		list = append(list, input{kind: waitEnds})
	}
	if v.returning {
		list = append(list, input{kind: graceEnds})
	}
	return list
}

// probed returns a view after a probe. With probesOnce, fall or rise is not reached yet.
func (m *model) probed(s situation, v view, in input) view {
	health, active := &v.healths[in.step], in.step == s.decided.step
	switch c := s.steps[in.step]; {
	case c == slow:
	case in.kind == probes:
		*health = [...]StepHealth{down: Down, up: Up, readOnly: Idle}[c]
		v.stale = v.stale && !active
	case c == down && live(*health) && v.open && s.decided.step > 0:
		*health = Failing
	case c == up && failed(*health):
		if v.stale = v.stale || active; m.policy == writable {
			*health = Idle
		}
	}
	return v
}

// live and failed report the verdict that a health view implies.
func live(s StepHealth) bool   { return s == Up || s == Stale || s == Failing }
func failed(s StepHealth) bool { return s == Down || s == Idle }

// react returns a server's decision and view after an input.
func (m *model) react(s situation, v view, in input) (packed, view, symptoms) {
	if s.dead {
		return s.decided, view{}, 0
	}
	var found symptoms
	switch in.kind {
	case probes, probesOnce:
		v = m.probed(s, v, in)
	case waitEnds:
		v.waited, v.claim = true, noClaim
	case graceEnds:
		if v.returning = false; v.claim == blackout {
			v.claim = noClaim
		}
	case adopts:
		v.setOpen(false)
		v.stale, v.claim = failed(v.healths[s.decided.step]), adopted
	case command:
		found = m.command(&s, &v, in.step)
	}
	if in.kind != nothing {
		next, open := m.decide(s, &v)
		found |= m.checkMove(s, v, next)
		if next.step != s.decided.step {
			v.setOpen(open)
			v.stale, v.claim = false, noClaim
		}
		s.decided = next
	}
	v.waited = v.waited && v.awaits(m.steps)
	v.claim = m.claim(s, v)
	return s.decided, v, found
}

// awaits reports whether one of the first n steps has no probe result yet.
func (v *view) awaits(n uint8) bool {
	return slices.Contains(v.healths[1:1+n], Unprobed)
}

// setOpen records whether the active step is in doubt. Once it is, earlier probe results count as
// stale.
func (v *view) setOpen(open bool) {
	if open == v.open {
		return
	}
	v.open, v.waited = open, false
	for j, health := range v.healths {
		if live(health) {
			if v.healths[j] = Up; open {
				v.healths[j] = Stale
			}
		}
	}
}

// The model's clock stands still. A timer ends when its start is moved into the past.
const firstResults = time.Second

var now = time.Unix(1_800_000_000, 0)

// decide returns the next decision, and whether its step is in doubt.
func (m *model) decide(s situation, v *view) (next packed, open bool) {
	memory := Memory{AllDown: v.gone}
	if v.open {
		memory.DownSince = now
	}
	if v.returning {
		memory.RecoveredAt = now
	}
	memory.Observe(live(v.healths[s.decided.step]), now)
	v.setOpen(!memory.DownSince.IsZero())
	if v.waited && v.open {
		memory.DownSince = now.Add(-firstResults)
	}
	o := &m.inputs
	*o = Inputs{Steps: m.healths[:m.steps], Link: s.link, LeadSelf: m.policy == leadSelf, Writer: m.policy == writable}
	for j := range o.Steps {
		o.Steps[j] = Step{stepNames[1+j], v.healths[1+j]}
	}
	e := Evaluation{At: now, Wait: firstResults, Recovering: v.stale, Default: stepNames[1]}
	out := memory.Decide(s.decided.unpack(), o, e, m.rules.next)
	v.gone, v.returning = memory.AllDown, !memory.RecoveredAt.IsZero()
	return pack(out.Decision), !memory.DownSince.IsZero()
}

// command is geodns failback --force, as in steer.LiveProgram.Failback and steer.Rule.AfterCommand.
func (m *model) command(s *situation, v *view, step uint8) symptoms {
	obeys := m.rules.obeys(s.link)
	found := wrongRefusal.when(obeys == (s.link == Connected || s.link == Connecting))
	writers := count(v.healths, Up) + count(v.healths, Stale) + count(v.healths, Failing)
	if !obeys || m.policy == writable && writers == 1 && !live(v.healths[step]) {
		return found
	}
	was, forced := s.decided, m.policy != writable && failed(v.healths[step])
	s.decided = pack(m.rules.command(was.unpack(), stepNames[step], forced, s.link))
	v.setOpen(false)
	*v = view{healths: v.healths}
	next, _ := m.decide(*s, v)
	return found | checkCommand(*s, was, next, step)
}
