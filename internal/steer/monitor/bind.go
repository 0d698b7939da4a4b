package monitor

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// Bind starts probing a program's targets and returns their verdict slots. Probing continues until
// Unbind. arrivals reports whether each target was already being served; it is called only if there
// are new targets. If arrivals is nil, all targets get the zero Arrival.
func (m *Monitor) Bind(p *steer.Program, arrivals func() []steer.Arrival) []uint32 {
	return m.Extend(nil, p, arrivals)
}

// binding records what Unbind needs to release a program, apart from its slots.
type binding struct {
	nets    []netip.Prefix // networks of this server's site
	retired []uint32       // local slots that have already been released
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
		b.nets = netsOf(p, m.site)
		m.vicinity.count(1, b.nets...)
	} else {
		b = m.bindings[&bound[0]]
		delete(m.bindings, &bound[0])
	}
	m.mu.Unlock()
	part := *p
	part.Targets = p.Targets[len(bound):]
	slots := append(bound, m.acquire(&part, len(bound) == 0, arrivals)...)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bindings[&slots[0]] = b
	return slots
}

// acquire adds a reference to each of a program's targets and returns their slots. whole is false for a
// revision, which edits no check.
func (m *Monitor) acquire(p *steer.Program, whole bool, arrivals func() []steer.Arrival) []uint32 {
	keys := make([]Key, len(p.Targets))
	texts := make([]string, len(p.Checks))
	for i := range p.Checks {
		texts[i] = p.Checks[i].Check.String()
	}
	why := make([]string, len(p.Targets))
	for i, t := range p.Targets {
		if t.Host == "" { // a host's addresses are checked when they are probed
			why[i] = m.o.Allowed(t.Addr, t.Own)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	near := neighbours(p, m.site)
	for i, t := range p.Targets {
		keys[i] = Key{Addr: t.Addr, Check: texts[t.Check]}
		if t.Host != "" {
			keys[i] = hostKey(t.Host, texts[t.Check])
		}
		keys[i].Refused, keys[i].Near = why[i] != "", near(t.Addr)
	}
	slots, added := m.registry.Acquire(keys)
	for len(m.targets) < m.registry.Len() {
		m.targets = append(m.targets, nil)
	}
	zone := ""
	if z := p.Zone(); z != nil {
		zone = string(z.Apex())
	}
	if len(added) > 0 {
		arrival := make([]steer.Arrival, len(keys))
		if arrivals != nil {
			arrival = arrivals()
		}
		m.beginAll(p, zone, keys, why, arrival, slots, added)
		if whole {
			m.beginTrials(m.edits(zone, added, slots))
		}
	}
	for _, slot := range slots {
		if t := m.targets[slot]; t.task != nil {
			m.scheduleOf(t).Share(t.task, zone)
		}
	}
	m.name(p, slots)
	return slots
}

// beginAll starts probing a program's new targets.
func (m *Monitor) beginAll(p *steer.Program, zone string, keys []Key, why []string, arrival []steer.Arrival, slots, added []uint32) {
	local := make(map[uint32]int, len(slots))
	for i, s := range slots {
		if same, ok := local[s]; ok { // an identical check with a different name
			arrival[i] = max(arrival[i], arrival[same])
		}
		local[s] = i
	}
	refused, reason := 0, ""
	for _, s := range added {
		at := local[s]
		m.begin(s, zone, keys[at], &p.Checks[p.Targets[at].Check], arrival[at], why[at])
		if why[at] != "" {
			refused, reason = refused+1, why[at]
		}
	}
	if refused > 0 {
		m.o.Log.Warn("some targets are not probed and are assumed to be up: run geodns status to list them", "event", "targets-not-probed",
			"targets", refused, "last", reason)
	}
}

// begin starts probing a new target for a zone.
func (m *Monitor) begin(slot uint32, zone string, key Key, check *steer.Check, arrival steer.Arrival, refused string) {
	t := &target{
		key: key, addr: key.Addr, slot: slot, check: check.Check, name: check.Name, zone: check.Zone, refused: refused,
		rule: ruleOf(&check.Check),
	}
	m.targets[slot] = t
	m.vicinity.countTarget(key, 1)
	m.Subjects.Count(key.Addr, &t.check, 1)
	if refused != "" {
		return
	}
	now := time.Now()
	m.election.enrol(t)
	known, met := m.recall(t, now)
	t.carried = met && m.keptAgents != nil
	if t.met = met || !known && m.inherit(t) || m.closed(t); !t.met {
		m.unseen++
	}
	if !t.met && !known {
		t.judged.Served = arrival == steer.Served
		if m.serving && arrival == steer.Joins {
			t.joining = now.Add(t.rule.Timeout + joinGrace)
		}
	}
	m.record(t, now)
	t.task = &probe.Task{
		Every: t.rule.Every, Timeout: t.rule.Timeout,
		Probe: func(ctx context.Context) probe.Result {
			m.stats.inFlight.Add(1)
			defer m.stats.inFlight.Add(-1)
			m.prepare(t)
			return m.attempt(ctx, t)
		},
		Report: func(r probe.Result, began time.Time) { m.report(t, r, began) },
		Zone:   zone,
	}
	if host := key.host(); host != "" {
		t.host = &hostProbe{}
		t.task.Prepare = func(ctx context.Context) { t.host.resolve(ctx, m.o.Hosts, host) }
	}
	if !m.o.Allowlisted(key.Addr) {
		t.task.Addr = key.Addr
	}
	m.scheduleOf(t).Add(t.task)
}

// prepare is called when a probe begins.
func (m *Monitor) prepare(t *target) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t.closed = m.closed(t)
	m.probeAnchorsEarly(t)
}

func ruleOf(c *steertxt.Check) health.Rule {
	return health.Rule{Fall: c.Fall, Rise: c.Rise, Every: c.Every, Timeout: c.Timeout, Writer: c.Role == steertxt.RoleWritable}
}

// probeSoon runs the check that decides a target's verdict at once. m.mu must be held.
func (m *Monitor) probeSoon(t *target) {
	if f := t.fallback; f != nil && f.task != nil {
		m.scheduleFor(&f.check).Soon(f.task)
	} else {
		m.scheduleOf(t).Soon(t.task)
	}
}

func (m *Monitor) scheduleOf(t *target) *probe.Schedule { return m.scheduleFor(&t.check) }

func (m *Monitor) scheduleFor(c *steertxt.Check) *probe.Schedule {
	if c.Type == steertxt.CheckExec {
		return m.commands
	}
	return m.schedule
}

// Unbind releases the slots returned by Bind and stops probing targets that are no longer used.
func (m *Monitor) Unbind(slots []uint32) {
	if len(slots) == 0 {
		return
	}
	m.mu.Lock()
	b := m.bindings[&slots[0]]
	delete(m.bindings, &slots[0])
	m.vicinity.count(-1, b.nets...)
	m.mu.Unlock()
	slices.Sort(b.retired)
	used := make([]uint32, 0, len(slots))
	for local, slot := range slots {
		if _, retired := slices.BinarySearch(b.retired, uint32(local)); !retired {
			used = append(used, slot)
		}
	}
	m.release(used)
}

// Retire releases slots[i] for each i in locals, leaving the rest of the program bound.
func (m *Monitor) Retire(slots, locals []uint32) {
	m.mu.Lock()
	b := m.bindings[&slots[0]]
	b.retired = append(b.retired, locals...)
	m.bindings[&slots[0]] = b
	m.mu.Unlock()
	for _, local := range locals {
		m.release(slots[local : local+1])
	}
}

func (m *Monitor) release(slots []uint32) {
	m.mu.Lock()
	var gone []*target
	for _, s := range m.registry.Release(slots) {
		t := m.targets[s]
		m.targets[s] = nil
		m.verdicts.Set(health.Unknown, false, health.AgentRequest{Slot: s, Share: health.WholeShare})
		m.verdicts.SetReached(s, false)
		m.verdicts.SetFlaky(s, false)
		m.vicinity.countTarget(t.key, -1)
		m.Subjects.Count(t.key.Addr, &t.check, -1)
		m.election.withdraw(t)
		gone = append(gone, t)
		m.noteUnsaved(t, health.Target{})
		m.leave(t)
		m.leaveTrial(t)
		m.forget(t)
		if t.task != nil && !t.met {
			m.seen()
		}
	}
	m.mu.Unlock()
	// Remove the tasks without holding m.mu, which a pending Report callback may need.
	for _, t := range gone {
		if t.task != nil {
			m.scheduleOf(t).Remove(t.task)
			m.closeHeld(t)
		}
	}
}
