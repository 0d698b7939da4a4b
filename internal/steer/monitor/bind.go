package monitor

import (
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
)

// This file introduces each new target to the owners, and withdraws it from them.

// Bind starts probing a program's targets and returns their verdict slots. Probing continues until
// Unbind. arrivals reports whether each target was already being served; it is called only if there
// are new targets. If arrivals is nil, all targets get the zero Arrival.
func (m *Monitor) Bind(p *steer.Program, arrivals func() []steer.Arrival) []uint32 {
	return m.Extend(nil, p, arrivals)
}

// Extend starts probing the targets that a revision added to an already bound program; arrivals
// covers only those targets. Use the returned slots instead of bound from then on.
func (m *Monitor) Extend(bound []uint32, p *steer.Program, arrivals func() []steer.Arrival) []uint32 {
	if len(p.Targets) == len(bound) {
		return bound
	}
	var b binding
	m.mu.Lock()
	if len(bound) == 0 {
		b = m.bindings.open(p)
	} else {
		b = m.bindings.take(bound) // append may move the slots, which identify the binding
	}
	m.mu.Unlock()

	part := *p
	part.Targets = p.Targets[len(bound):]
	req := newBindRequest(&part, m.o.Prober, m.o.Unlisted(p))
	req.blameKeys(m.o.UnlistedWithoutKeys(p))
	req.whole = p
	slots := append(bound, m.acquire(req, &b, arrivals)...)

	m.mu.Lock()
	defer m.mu.Unlock()
	m.bindings.put(slots, b)
	return slots
}

// bindRequest is a program that is being bound. The slices are parallel to its Targets.
type bindRequest struct {
	program  *steer.Program
	zone     string // the apex in wire form, or "" if the program has no zone
	keys     []Key
	refusals []string // why each target may not be probed, or ""
	byKey    []bool   // whether an update key is the only cause of that

	whole    *steer.Program         // program, with the targets that a revision has bound already
	switches map[uint32]formerCheck // by the slot of an added target
}

// countBound returns how many targets are bound already. It is 0 unless the program is a revision.
func (req *bindRequest) countBound() int { return len(req.whole.Targets) - len(req.program.Targets) }

// newBindRequest works out the keys of a program's targets, except for Key.Near.
func newBindRequest(p *steer.Program, prober Prober, unlisted func(steer.Target) bool) *bindRequest {
	req := &bindRequest{program: p, keys: make([]Key, len(p.Targets)), refusals: make([]string, len(p.Targets))}
	if z := p.Zone(); z != nil {
		req.zone = string(z.Apex())
	}
	texts := make([]string, len(p.Checks))
	for i := range p.Checks {
		texts[i] = p.Checks[i].Check.String()
	}
	for i, t := range p.Targets {
		key := Key{Addr: t.Addr, Check: texts[t.Check]}
		switch {
		case t.Host != "": // a host's addresses are checked when they are probed
			key = hostKey(t.Host, key.Check)
		case unlisted(t):
			key.Unlisted = true
		default:
			req.refusals[i] = prober.Allowed(t.Addr, t.Own)
			key.Refused = req.refusals[i] != ""
		}
		key.Tentative = (key.Unlisted || t.Tentative) && !key.Refused
		req.keys[i] = key
	}
	return req
}

// blameKeys sets byKey.
func (req *bindRequest) blameKeys(unlistedWithoutKeys func(steer.Target) bool) {
	req.byKey = make([]bool, len(req.keys))
	for i, t := range req.program.Targets {
		req.byKey[i] = req.keys[i].Refused && unlistedWithoutKeys(t)
	}
}

// acquire adds a reference to each of a program's targets and returns their slots.
func (m *Monitor) acquire(req *bindRequest, b *binding, arrivals func() []steer.Arrival) []uint32 {
	p := req.program
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bindings.markNear(p, req.keys)
	slots, added := m.targets.acquire(req.keys)
	if len(added) > 0 {
		arrival := make([]steer.Arrival, len(slots))
		if arrivals != nil {
			arrival = arrivals()
		}
		req.switches = m.findSwitches(req, slots)
		m.beginAll(req, arrival, slots, added)
		edits := m.switchEdits(req, added)
		if req.countBound() == 0 { // a revision edits no check
			edits = append(edits, m.trials.editsOf(req, added, slots)...)
		}
		m.trials.begin(edits)
		for _, slot := range added {
			m.trials.admit(m.targets.bySlot[slot])
		}
	}
	for i, slot := range slots {
		t := m.targets.bySlot[slot]
		t.unbundle()
		t.refusedByKey = req.byKey[i]
		t.balancer = t.balancer || p.Targets[i].Tentative
		if t.task != nil {
			m.schedules.of(&t.check).Share(t.task, req.zone)
		}
	}
	b.noteWritten(p, slots, m.targets)
	m.machines.seatAll(p, slots, m.targets)
	// This comes last, because new targets find their predecessors under the same names.
	m.targets.name(p, slots)
	return slots
}

// beginAll starts probing a program's new targets. m.mu must be held.
func (m *Monitor) beginAll(req *bindRequest, arrival []steer.Arrival, slots, added []uint32) {
	indexOf := make(map[uint32]int, len(slots)) // in the program's Targets, by slot
	for i, slot := range slots {
		if same, ok := indexOf[slot]; ok { // an identical check with a different name
			arrival[i] = max(arrival[i], arrival[same])
		}
		indexOf[slot] = i
	}
	p := req.program
	refused := 0
	lastReason := ""
	for _, slot := range added {
		i := indexOf[slot]
		t := newTarget(slot, req.keys[i], &p.Checks[p.Targets[i].Check], req.refusals[i])
		m.begin(t, req, arrival[i])
		if req.refusals[i] != "" {
			refused++
			lastReason = req.refusals[i]
		}
	}
	if refused > 0 {
		m.o.Log.Warn("some targets are not probed and are assumed to be up: run geodns status to list them", "event", "targets-not-probed",
			"targets", refused, "last", lastReason)
	}
}

// begin starts probing a new target of a program. m.mu must be held.
func (m *Monitor) begin(t *target, req *bindRequest, arrival steer.Arrival) {
	m.targets.put(t)
	m.bindings.vicinity.countTarget(t.key, 1)
	m.Subjects.Count(t.key.Addr, &t.check, 1)
	now := time.Now()
	if t.refused != "" {
		m.beginListening(t, arrival, now)
		return
	}
	m.election.enrol(t)

	// The first verdict is a kept one, or else that of the check before an edit.
	recalled, fresh := m.kept.recall(t, now)
	t.poll.carried = fresh && m.kept.fromUpgrade()
	inherited := !recalled && t.inherit(m.verdictSource(t, req))
	// The server's own port opens only after startup, so startup must not wait for it.
	t.waitOver = fresh || inherited || m.portClosed(t)
	if !t.waitOver {
		m.startup.beginWait(t, recalled, arrival, now)
	}
	m.recorder.record(t, now)

	m.setTask(t, req.zone)
	m.probeGroups.join(t)
	m.schedules.of(&t.check).Add(t.task)
}

// Unbind releases the slots returned by Bind and stops probing targets that are no longer used.
func (m *Monitor) Unbind(slots []uint32) {
	if len(slots) == 0 {
		return
	}
	m.mu.Lock()
	b := m.bindings.close(slots)
	m.mu.Unlock()
	m.release(b.unretired(slots))
}

// Retire releases slots[i] for each i in locals, leaving the rest of the program bound.
func (m *Monitor) Retire(slots, locals []uint32) {
	m.mu.Lock()
	m.bindings.retire(slots, locals)
	m.mu.Unlock()
	for _, local := range locals {
		m.release(slots[local : local+1])
	}
}

// release drops a reference to each slot, and stops probing the targets that have none left.
func (m *Monitor) release(slots []uint32) {
	m.mu.Lock()
	for _, slot := range slots {
		m.targets.bySlot[slot].unbundle() // the sweep must see what the program has changed, such as its every=
	}
	gone := m.targets.release(slots)
	for _, t := range gone {
		m.recorder.clear(t.slot)
		m.bindings.vicinity.countTarget(t.key, -1)
		m.Subjects.Count(t.key.Addr, &t.check, -1)
		m.election.withdraw(t)
		m.unsaved.note(t, health.Target{})
		m.kept.keep(t) // before it leaves its trial, which changes savedKey
		m.trials.leave(t)
		m.machines.leave(t)
		m.probeGroups.leave(t)
		m.isolation.clearPending(t)
		m.startup.cancelWait(t)
	}
	m.mu.Unlock()
	// Remove the tasks without holding m.mu, which a pending Report callback may need.
	for _, t := range gone {
		if t.task != nil {
			m.schedules.of(&t.check).Remove(t.task)
			m.closeHeld(t)
		}
	}
}
