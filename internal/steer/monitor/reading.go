package monitor

import (
	"cmp"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// This file provides the snapshots for status and metrics.

// Target is a snapshot of a monitored target.
type Target struct {
	Key
	// Name is the label of the first check that used the target. Zone declares that check.
	Name, Zone string
	Type       steertxt.CheckType
	Rule       health.Rule
	Judged     health.Target
	Troubled   bool
	// SuccessesNeeded is the number of consecutive successes needed to mark the target up.
	SuccessesNeeded int
	// Last is the latest result and LastAt is when it arrived. Both are zero until a probe
	// finishes.
	Last   probe.Result
	LastAt time.Time
	// Next is when the next probe starts. It is zero if one is in flight or the target is not
	// probed.
	Next time.Time
	// Joining is true if the target is new and awaiting its first verdict.
	Joining bool
	// Held is true if marking the target down is deferred because this server is, or may be,
	// isolated.
	Held bool
	// Why is the reason the target is not probed, if any.
	Why string
	// ID identifies the target in the fleet. It is zero if the target is not voted on.
	ID health.TargetID
	// Voted is the state that answers use. It differs from Judged.State if the fleet overrules this server.
	Voted health.State
	// Disputed is when the servers of the fleet began to disagree, or zero if they agree.
	Disputed time.Time
	// Flaky is nil unless the target fails many of its probes.
	Flaky *Flaky
}

// Counts holds the number of targets in each state.
type Counts struct {
	// Targets is the total, including unprobed targets.
	Targets, Up, Down, Unknown, Refused int
	// Ineligible targets are healthy but don't have the required role.
	Ineligible int
	// Joining targets await their first verdict and are not counted as unknown. Stale targets are
	// down and have no recent result.
	Joining, Stale int
	// Damped targets need more successes to recover than their check specifies.
	Damped int
	// Flaky targets fail many of their probes. They are also counted in their state.
	Flaky int
}

// Targets returns up to limit targets, unhealthy ones first. A limit of 0 returns all.
func (m *Monitor) Targets(limit int) (list []Target, all Counts) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	order := make([]*target, 0, len(m.targets))
	for _, t := range m.targets {
		if t != nil {
			order = append(order, t)
			all.add(t, now)
		}
	}
	slices.SortFunc(order, func(a, b *target) int {
		return cmp.Or(cmp.Compare(a.rank(now), b.rank(now)), a.key.Addr.Compare(b.key.Addr), cmp.Compare(a.key.Check, b.key.Check))
	})
	if limit > 0 {
		order = order[:min(limit, len(order))]
	}
	list = make([]Target, len(order))
	for i, t := range order {
		list[i] = m.snapshot(t, now)
	}
	return list, all
}

// Unprobed returns the node addresses that are not probed because they are private or belong to
// this machine.
func (m *Monitor) Unprobed() (list []netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.targets {
		if t != nil && t.refused != "" && (t.last.Refused || t.addr.Unmap().IsPrivate()) {
			list = append(list, t.addr)
		}
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// Counts returns the number of targets in each state.
func (m *Monitor) Counts() (all Counts) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.targets {
		if t != nil {
			all.add(t, now)
		}
	}
	return all
}

func (c *Counts) add(t *target, now time.Time) {
	c.Targets++
	switch {
	case t.refused != "":
		c.Refused++
	case t.voted() == health.Up:
		c.Up++
	case t.judged.Demoted:
		c.Ineligible++
	case t.voted() == health.Down:
		c.Down++
	case t.joining.After(now):
		c.Joining++
	default:
		c.Unknown++
	}
	if t.judged.Stale {
		c.Stale++
	}
	if t.judged.SuccessesNeeded(t.rule, now) > t.rule.Rise {
		c.Damped++
	}
	if !t.flaky.since.IsZero() {
		c.Flaky++
	}
}

// rank orders targets by urgency, most urgent first.
func (t *target) rank(now time.Time) int {
	switch {
	case t.judged.Demoted:
		return 3
	case t.judged.State == health.Down || t.overruled:
		return 0
	case !t.flaky.since.IsZero():
		return 1
	case t.refused != "":
		return 5 // these never change, and must not push probed targets off the list
	case t.judged.State == health.Unknown:
		return 2
	case t.judged.Troubled(now):
		return 3
	}
	return 4
}

func (m *Monitor) snapshot(t *target, now time.Time) Target {
	out := Target{
		Key: t.key, Name: t.name, Zone: t.zone, Type: t.check.Type, Rule: t.rule,
		Judged: t.judged, Troubled: t.judged.Troubled(now), SuccessesNeeded: t.judged.SuccessesNeeded(t.rule, now),
		Last: t.last, LastAt: t.lastAt, Joining: t.joining.After(now), Why: t.refused,
		Held: !t.deferredSince.IsZero(), ID: t.id, Voted: t.voted(), Disputed: t.disputed, Flaky: t.snapshotFlaky(),
	}
	if t.task != nil {
		out.Next = m.scheduleOf(t).Next(t.task)
	}
	return out
}

// Stats holds the probe and health change totals since startup.
type Stats struct {
	Types []TypeStats // only types that have been probed
	// Up, Down and Unknown count verdict changes by new state.
	Up, Down, Unknown uint64
	// Publications counts how often verdicts were published.
	Publications uint64
	InFlight     int
}

// TypeStats holds the counters for one check type.
type TypeStats struct {
	Type string
	// OK and Failed count results. Local counts failures caused by this machine.
	OK, Failed, Local uint64
	// Durations is a histogram of probe durations, with one bucket per entry of DurationBounds and
	// one for overflow. Sum is their total in seconds.
	Durations []uint64
	Sum       float64
}

// DurationBounds returns the upper bounds of TypeStats.Durations, in seconds.
func DurationBounds() []float64 {
	return []float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10}
}

// stats accumulates the values for Stats. Monitor.mu guards the non-atomic fields.
type stats struct {
	inFlight     atomic.Int64
	publications atomic.Uint64
	turns        [3]uint64 // by health.State
	types        map[steertxt.CheckType]*TypeStats
}

func (s *stats) probed(kind steertxt.CheckType, r *probe.Result, took time.Duration) {
	t, bounds := s.types[kind], DurationBounds()
	if t == nil {
		t = &TypeStats{Type: string(kind), Durations: make([]uint64, len(bounds)+1)}
		s.types[kind] = t
	}
	switch {
	case r.Local:
		t.Local++
	case r.OK:
		t.OK++
	default:
		t.Failed++
	}
	at, _ := slices.BinarySearch(bounds, took.Seconds())
	t.Durations[at]++
	t.Sum += took.Seconds()
}

// Stats returns the probe and health change totals since startup.
func (m *Monitor) Stats() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.stats
	out := Stats{
		Up: s.turns[health.Up], Down: s.turns[health.Down], Unknown: s.turns[health.Unknown],
		Publications: s.publications.Load(), InFlight: int(s.inFlight.Load()),
	}
	for _, t := range s.types {
		one := *t
		one.Durations = slices.Clone(t.Durations)
		out.Types = append(out.Types, one)
	}
	slices.SortFunc(out.Types, func(a, b TypeStats) int { return cmp.Compare(a.Type, b.Type) })
	return out
}

// Target returns the target in a verdict slot, or the zero Target if the slot is free.
func (m *Monitor) Target(slot uint32) Target {
	m.mu.Lock()
	defer m.mu.Unlock()
	if int(slot) >= len(m.targets) || m.targets[slot] == nil {
		return Target{}
	}
	return m.snapshot(m.targets[slot], time.Now())
}
