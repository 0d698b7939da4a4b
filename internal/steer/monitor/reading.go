package monitor

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/egress"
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
	// TurnedAt is when the probes began to fail, or to pass again.
	TurnedAt time.Time
	// Next is when the next probe starts. It is zero if one is in flight or the target is not
	// probed. For a target that waits for its turn, it is an estimate.
	Next time.Time
	// Joining is true if the target is new and awaiting its first verdict.
	Joining bool
	// Held is true if marking the target down is deferred because this server is, or may be,
	// isolated.
	Held bool
	// Drilled is true if the target fails only in a drill: it was not down before.
	Drilled bool
	// NeverPassed is true if the target fails, but that does not count, because it has never passed a probe from here.
	NeverPassed bool
	// Why is the reason the target is not probed, if any.
	Why string
	// ID identifies the target in the fleet. It is zero if the target is not voted on.
	ID health.TargetID
	// Ballot is what this server reports to its peers. It is Unknown while the server abstains.
	Ballot health.State
	// Voted is the state that answers use. It differs from Judged.State if the fleet overrules this server.
	Voted health.State
	// VotedSince is when the outcome of the vote last changed.
	VotedSince time.Time
	// FromPeers is true if this server cannot or may not probe the target, so that Voted is the peers' verdict.
	FromPeers bool
	// AwaitsPeers is true if this machine has no route to a target that is too new for the peers' verdict.
	AwaitsPeers bool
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
	// FurtherNames counts the probed targets that differ from another only in the name that steering has filled in.
	// Only Monitor.Counts sets it.
	FurtherNames int
}

// Targets returns up to limit targets, unhealthy ones first. A limit of 0 returns all.
func (m *Monitor) Targets(limit int) (list []Target, all Counts) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	order, all := m.byUrgency(now)
	if limit > 0 {
		order = order[:min(limit, len(order))]
	}
	list = make([]Target, len(order))
	for i, t := range order {
		list[i] = t.snapshot(m.schedules, now)
	}
	return list, all
}

// byUrgency returns all targets, unhealthy ones first, and their counts. m.mu must be held.
func (m *Monitor) byUrgency(now time.Time) (order []*target, all Counts) {
	order = make([]*target, 0, len(m.targets.bySlot))
	for t := range m.targets.all {
		order = append(order, t)
		all.add(t, now)
	}
	slices.SortFunc(order, func(a, b *target) int {
		return cmp.Or(cmp.Compare(a.rank(now), b.rank(now)), a.key.Addr.Compare(b.key.Addr), cmp.Compare(a.key.Check, b.key.Check))
	})
	return order, all
}

// Unprobed returns the node addresses that are not probed because they are private or belong to
// this machine. It omits those that the peers probe.
func (m *Monitor) Unprobed() (list []netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.targets.all {
		if t.refused != "" && !t.leftToPeers() && (t.last.Refused || egress.IsInternal(t.addr)) {
			list = append(list, t.addr)
		}
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

// UnprobedForKeys returns those of Unprobed that would be probed if no update key could change their records.
func (m *Monitor) UnprobedForKeys() (list []netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.targets.all {
		if t.refusedByKey && !t.leftToPeers() {
			list = append(list, t.key.Addr)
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
	named := map[nameKey]bool{}
	for t := range m.targets.all {
		all.add(t, now)
		if t.sentName == "" || t.refused != "" {
			continue
		}
		k := nameKey{addr: t.key.Addr, host: t.key.host(), check: t.name, zone: t.zone}
		if named[k] {
			all.FurtherNames++
		}
		named[k] = true
	}
	return all
}

func (c *Counts) add(t *target, now time.Time) {
	c.Targets++
	switch {
	case t.refused != "" && !t.leftToPeers():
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
	if t.successesNeeded(now) > t.rule.Rise {
		c.Damped++
	}
	if t.isFlaky() {
		c.Flaky++
	}
}

// rank orders targets by urgency, most urgent first.
func (t *target) rank(now time.Time) int {
	switch {
	case t.judged.Demoted:
		return 3
	case t.leftToPeers() && t.voted() == health.Up:
		return 4
	case t.judged.State == health.Down || t.poll.overruled:
		return 0
	case t.isFlaky():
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

// snapshot describes the target. It asks the schedules for the time of the next probe.
func (t *target) snapshot(s schedules, now time.Time) Target {
	t.refresh()
	out := Target{
		Key: t.key, Name: t.name, Zone: t.zone, Type: t.check.Type, Rule: t.rule,
		Judged: t.judged, Troubled: t.judged.Troubled(now), SuccessesNeeded: t.successesNeeded(now),
		Last: t.last, LastAt: t.lastAt, Joining: t.joining.After(now), Why: t.refused, NeverPassed: t.failsExcused(),
		Held: !t.deferredSince.IsZero(), ID: t.poll.id, Voted: t.voted(), Disputed: t.poll.disputed, Flaky: t.snapshotFlaky(),
		Ballot: t.poll.ballot, FromPeers: t.leftToPeers(), AwaitsPeers: t.awaitsPeers(now), VotedSince: t.poll.changedAt,
		TurnedAt: t.turnedAt, Drilled: t.isDrilled() && t.undrilled.judged.State != health.Down,
	}
	if t.task != nil {
		out.Next = s.of(&t.check).Next(t.task)
	}
	if mc := t.seat.machine; mc.takesTurns() && s.network.Rests(t.task) {
		out.Next = mc.turnOf(t)
	}
	return out
}

// Target returns the target in a verdict slot, or the zero Target if the slot is free.
func (m *Monitor) Target(slot uint32) Target {
	m.mu.Lock()
	defer m.mu.Unlock()
	if int(slot) >= len(m.targets.bySlot) || m.targets.bySlot[slot] == nil {
		return Target{}
	}
	return m.targets.bySlot[slot].snapshot(m.schedules, time.Now())
}

// Disputes returns up to limit targets on which the servers disagree, oldest dispute first, and their
// total number.
func (m *Monitor) Disputes(limit int) (list []Target, total int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []*target
	for t := range m.targets.all {
		if !t.poll.disputed.IsZero() {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b *target) int { return a.poll.disputed.Compare(b.poll.disputed) })
	for _, t := range all[:min(limit, len(all))] {
		list = append(list, t.snapshot(m.schedules, time.Now()))
	}
	return list, len(all)
}
