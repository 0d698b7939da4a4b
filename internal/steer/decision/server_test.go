package decision

import "slices"

// This file models one server. It mirrors steer.Rule.decide, with flags in place of times.

// view is what a server knows about the steps. No other server can see it.
type view struct {
	sights [1 + maxSteps]StepHealth
	open   bool // the active step is not marked up
	stale  bool // that verdict is older than the decision, or the step passes probes again
	gone   bool // all steps were down when the server last decided

	waited, returning bool // as in Outlook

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
		overdue = overdue || s.steps[j] == slow && v.sights[j] == Unprobed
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
	sight, active := &v.sights[in.step], in.step == s.decided.step
	switch c := s.steps[in.step]; {
	case c == slow:
	case in.kind == probes:
		*sight = [...]StepHealth{down: Down, up: Up, readOnly: Idle}[c]
		v.stale = v.stale && !active
	case c == down && live(*sight) && v.open && s.decided.step > 0:
		*sight = Failing
	case c == up && failed(*sight):
		if v.stale = v.stale || active; m.policy == writable {
			*sight = Idle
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
		v.stale, v.claim = failed(v.sights[s.decided.step]), adopted
	case command:
		found = m.command(&s, &v, in.step)
	}
	if in.kind != nothing {
		next := m.decide(s, &v)
		found |= m.checkMove(s, v, next)
		if next.step != s.decided.step {
			v.setOpen(v.gone)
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
	return slices.Contains(v.sights[1:1+n], Unprobed)
}

// setOpen records whether the active step is in doubt. Once it is, earlier probe results count as
// stale.
func (v *view) setOpen(open bool) {
	if open == v.open {
		return
	}
	v.open, v.waited = open, false
	for j, sight := range v.sights {
		if live(sight) {
			if v.sights[j] = Up; open {
				v.sights[j] = Stale
			}
		}
	}
}

func (m *model) decide(s situation, v *view) packed {
	active := s.decided.step
	v.setOpen(!live(v.sights[active]))
	o := &m.outlook
	*o = Inputs{Steps: m.sights[:m.steps], Link: s.link, LeadSelf: m.policy == leadSelf, Writer: m.policy == writable, Waited: v.waited}
	for j := range o.Steps {
		o.Steps[j] = Step{stepNames[1+j], v.sights[1+j]}
	}
	if v.stale && o.Leads() {
		o.Steps[active-1].Sight = Stale
	}
	gone := o.Gone()
	v.gone, v.returning = gone, !gone && (v.gone || v.returning)
	o.Returning = v.returning
	next := m.rules.next(s.decided.unpack(), o)
	if next.Step == "" && !o.Writer && o.Leads() && gone {
		next = next.Move(stepNames[1], s.link)
	}
	return pack(next)
}

// command is geodns failback --force, as in steer.LiveProgram.Failback and steer.Rule.Commanded.
func (m *model) command(s *situation, v *view, step uint8) symptoms {
	obeys := m.rules.obeys(s.link)
	found := wrongRefusal.when(obeys == (s.link == Connected || s.link == Connecting))
	writers := count(v.sights, Up) + count(v.sights, Stale) + count(v.sights, Failing)
	if !obeys || m.policy == writable && writers == 1 && !live(v.sights[step]) {
		return found
	}
	was, forced := s.decided, m.policy != writable && failed(v.sights[step])
	s.decided = pack(m.rules.command(was.unpack(), stepNames[step], forced, s.link))
	v.setOpen(false)
	*v = view{sights: v.sights}
	return found | checkCommand(*s, was, m.decide(*s, v), step)
}
