package monitor

import (
	"cmp"
	"hash/fnv"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// A page is costly, so a machine gets one request for it in each interval from the whole fleet. The servers take turns,
// and each spends its turns on the machine's names and addresses in rotation. This file has those routine turns, and
// followup.go the probes that a failure adds.

// suspectsTurn gives every so many turns at a machine with many names to the names that have failed.
const suspectsTurn = 4

// machines owns the turns at each machine.
//
// Invariant: a target's task is parked only while its machine is in the queue.
type machines struct {
	schedule    *probe.Schedule
	probeGroups *probeGroups

	byKey map[machineKey]*machine
	queue due.Queue // of machines, by their next turn
	loop  due.Loop
}

// machineKey identifies a machine. Its addresses with many names have turns of their own, because only those names
// borrow results, and so can wait for minutes.
type machineKey struct {
	node      string // an address or host, and the check
	manyNames bool
}

// machine is the targets of one node whose checks differ only in the name that they send.
type machine struct {
	machineKey
	targets map[*target]bool
	next    due.Item

	// arrange sets these. ring is the order of the turns, or nil if the targets have changed.
	ring                      []*target
	probeGroups               []*probeGroup
	names, addresses, sharers int
	rank                      int // this server's place among the sharers

	turns, cursor int // the turns taken, and the last place in ring
	// parks is takesTurns at the last review. hasNewTallies is set if a vote has changed since arrange.
	parks, hasNewTallies bool
	followUp
}

// seat is a target's part in its machine.
type seat struct {
	node      string // see machineKey; "" if the check takes no turns
	name      uint64 // a hash of the check, with the name that it sends
	machine   *machine
	place     int       // in the ring
	startedAt time.Time // its last turn or probe
	passedAt  time.Time // the start of the last probe of its own that passed
	failingAt time.Time // the start of the first one that has failed since
	countedTo time.Time // its successes cover the time until then
}

// seatAll puts a program's targets at their machines. An edit of a _node moves targets that exist already.
func (ms *machines) seatAll(p *steer.Program, slots []uint32, targets *targetSet) {
	first := map[netip.Addr]netip.Addr{} // the lowest address of each address's node
	for i := range p.Nodes {
		for _, a := range p.Nodes[i].Addrs {
			first[a] = slices.MinFunc(p.Nodes[i].Addrs, netip.Addr.Compare)
		}
	}
	for _, slot := range slots {
		t := targets.bySlot[slot]
		if t.turn.probeGroup == nil || !t.check.AsksForPage() {
			continue
		}
		t.seat.node = t.task.ProbeGroup
		if a, ok := first[t.key.Addr]; ok {
			t.seat.node = a.String() + t.task.ProbeGroup[len(t.key.Node()):]
		}
		ms.reseat(t)
	}
}

// reseat moves a target to the machine that it belongs to now, if any.
func (ms *machines) reseat(t *target) {
	if t.seat.node == "" {
		return
	}
	ownRate := t.written.every > 0
	// An outdated shortcut fails one probe, which must not be enough for a verdict.
	t.task.SkipsRedirects.Store(!ownRate && t.check.Fall > 1)
	key := machineKey{node: t.seat.node, manyNames: t.turn.probeGroup.isLarge()}
	switch mc := t.seat.machine; {
	case ownRate:
		ms.leave(t)
	case mc == nil || mc.machineKey != key:
		ms.leave(t)
		ms.join(t, key)
	}
}

func (ms *machines) join(t *target, key machineKey) {
	mc := ms.byKey[key]
	if mc == nil {
		mc = &machine{machineKey: key, sharers: 1, targets: map[*target]bool{}}
		mc.next.Value = mc
		// After an edit of the check, the targets' inherited signs hold until probes refute them.
		mc.anyReply.note(true, time.Now())
		mc.anyConnection = mc.anyReply
		ms.byKey[key] = mc
	}
	t.seat.name = scramble(t.key.Check)
	mc.targets[t] = true
	mc.ring = nil
	t.seat.machine = mc
	if len(mc.targets) == 2 && !mc.takesTurns() { // without waiting for review, so that no first probe is repeated
		ms.queue.Set(&mc.next, time.Now().Add(t.check.Every))
		ms.loop.Wake()
	}
}

// leave gives a target its own probes again.
func (ms *machines) leave(t *target) {
	mc := t.seat.machine
	if mc == nil {
		return
	}
	t.unbundle()
	t.seat.machine = nil
	ms.schedule.Park(t.task, false)
	delete(mc.targets, t)
	mc.ring = nil
	if mc.examined == t {
		mc.examined = nil
	}
	if len(mc.targets) == 0 {
		delete(ms.byKey, mc.machineKey)
		ms.queue.Set(&mc.next, time.Time{})
	}
}

// takesTurns reports whether the machine's targets wait for their turns. mc may be nil.
func (mc *machine) takesTurns() bool { return mc != nil && mc.next.Scheduled() }

// review follows changes of the targets and of the fleet. It is called once per sweep.
func (ms *machines) review(now time.Time) {
	for _, mc := range ms.byKey {
		mc.arrange()
		// The schedule keeps the rate by itself for a lone server's only target, or its many names at one address.
		needsTurns := mc.sharers > 1 || mc.addresses > 1 || (mc.names > 1 && !mc.manyNames)
		if !needsTurns {
			ms.queue.Set(&mc.next, time.Time{})
		} else if !mc.takesTurns() {
			ms.queue.Set(&mc.next, mc.nextTurn(now))
			ms.loop.Wake()
		}
		if mc.parks != mc.takesTurns() {
			mc.parks = mc.takesTurns()
			for _, t := range mc.ring {
				t.unbundle()
			}
		}
		for t := range mc.singles {
			ms.schedule.Park(t.task, mc.takesTurns() && !t.needsQuickProbes())
			if waits := mc.takesTurns() && !t.last.Local && ms.schedule.Rests(t.task); waits && !t.lastBegan.IsZero() {
				t.judged.Seen = now // no result is missing, so the verdict must not expire
			}
		}
	}
}

// arrange updates the ring, and this server's share of the turns. The servers that vote on a target are those that probe it.
func (mc *machine) arrange() {
	if mc.ring == nil {
		mc.buildRing()
	} else if !mc.hasNewTallies {
		return
	}
	mc.hasNewTallies = false
	mostVoters := slices.MaxFunc(mc.ring, func(a, b *target) int { return a.poll.tally.Servers.Total() - b.poll.tally.Servers.Total() })
	tally := mostVoters.poll.tally
	mc.sharers = min(1+tally.Servers.Total(), health.MaxSharers)
	mc.rank = int(tally.Before) % mc.sharers
}

func (mc *machine) arrangeIfChanged() {
	if mc.ring == nil {
		mc.arrange()
	}
}

// buildRing orders the targets so that the addresses alternate, and each name comes once before any comes again.
func (mc *machine) buildRing() {
	byName := map[uint64][]*target{}
	probeGroups := map[*probeGroup]bool{}
	for t := range mc.targets {
		byName[t.seat.name] = append(byName[t.seat.name], t)
		probeGroups[t.turn.probeGroup] = true
	}
	for _, same := range byName {
		slices.SortFunc(same, func(a, b *target) int { return a.key.Addr.Compare(b.key.Addr) })
	}
	// Similar names often break together. If their turns were adjacent, the machine would seem to fail.
	names := slices.Sorted(maps.Keys(byName))
	mc.probeGroups = slices.Collect(maps.Keys(probeGroups))
	mc.addresses = len(probeGroups)
	mc.names = len(names)
	for round := 0; len(mc.ring) < len(mc.targets); round++ {
		for i, name := range names {
			if same := byName[name]; round < len(same) {
				t := same[(i+round)%len(same)]
				t.seat.place = len(mc.ring)
				mc.ring = append(mc.ring, t)
			}
		}
	}
}

// singles yields the machine's targets that are in no bundle. The ring must be up to date.
func (mc *machine) singles(yield func(*target) bool) {
	for _, ro := range mc.probeGroups {
		for _, t := range ro.single.targets {
			if t.seat.machine == mc && !yield(t) {
				return
			}
		}
	}
}

// scramble hashes a text, with the same result on every server.
func scramble(text string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(text))
	return h.Sum64()
}

// gap returns the time between this server's turns.
func (mc *machine) gap() time.Duration {
	every := mc.ring[0].check.Every
	if mc.manyNames {
		// Each address needs enough results of its own to lend.
		return every * time.Duration(mc.sharers) / time.Duration(max(health.Turns, 2*mc.addresses))
	}
	return health.TurnGap(every, mc.sharers)
}

// clock returns the wall clock, shifted so that this server's turns fall on multiples of gap. The servers' turns
// then alternate without any message. If their clocks differ, the turns are less even, but no more frequent.
func (mc *machine) clock(now time.Time) time.Duration {
	ofMachine := time.Duration(scramble(mc.node) % uint64(time.Minute))
	ofServer := mc.gap() * time.Duration(mc.rank) / time.Duration(mc.sharers)
	return time.Duration(now.UnixNano()).Abs() + ofMachine + ofServer
}

func (mc *machine) nextTurn(now time.Time) time.Time {
	return now.Add(mc.gap() - mc.clock(now)%mc.gap())
}

// turnOf returns when a target's next routine turn comes.
func (mc *machine) turnOf(t *target) time.Time {
	mc.arrangeIfChanged()
	n := len(mc.ring)
	ahead := (t.seat.place + n - (mc.cursor+1)%n) % n
	return mc.next.At.Add(time.Duration(ahead) * mc.gap())
}

// takeTurns starts the probes whose turn has come, and returns the time until the next turn.
func (m *Monitor) takeTurns() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	ms := m.machines
	now := time.Now()
	for it := ms.queue.Take(now); it != nil; it = ms.queue.Take(now) {
		mc := it.Value.(*machine)
		mc.arrangeIfChanged()
		if mc.manyNames {
			ms.start(mc.nextOfMany(now), now)
		} else {
			ms.startOfFew(mc, now)
		}
		// The wall clock can be a moment behind the timer, which must not repeat this turn.
		ms.queue.Set(it, mc.nextTurn(now.Add(time.Millisecond)))
	}
	return ms.queue.Wait(now)
}

// start probes a target, unless a probe is in flight. t may be nil.
func (ms *machines) start(t *target, now time.Time) {
	if t != nil {
		t.seat.startedAt = now
		ms.schedule.Rouse(t.task, now)
	}
}

func (mc *machine) advance() *target {
	mc.cursor = (mc.cursor + 1) % len(mc.ring)
	return mc.ring[mc.cursor]
}

// startOfFew takes a turn at a machine with few names. If only some targets are out, the turn has a second probe, so
// that they delay neither the verdict on the others nor their own return.
func (ms *machines) startOfFew(mc *machine, now time.Time) {
	t := mc.advance()
	ms.start(t, now)
	if t.last.NoRoute { // that sends nothing
		t = cmp.Or(mc.longestWaiting(func(t *target) bool { return !t.last.NoRoute }), t)
		ms.start(t, now)
	}
	if t.isSound() {
		ms.start(mc.longestWaiting((*target).isReturning), now)
	} else {
		ms.start(mc.longestWaiting((*target).isSound), now)
	}
}

// nextOfMany returns the target whose turn it is at a machine with many names. The servers are at different places of
// the ring, so together they visit all names as soon as a lone server does.
func (mc *machine) nextOfMany(now time.Time) *target {
	mc.turns++
	isSuspect := func(t *target) bool { return t.turn.blamed || t.turn.probation > 0 }
	suspect := findLongestWaiting(mc.singles, isSuspect)
	switch {
	case suspect == nil:
		turn := mc.clock(now).Round(mc.gap()) / mc.gap()
		mc.cursor = int(turn%time.Duration(len(mc.ring))) + mc.rank*mc.names/mc.sharers
	case mc.turns%suspectsTurn == 0:
		return suspect
	}
	return mc.advance()
}

// longestWaiting returns the matching target whose last probe is oldest, or nil.
func (mc *machine) longestWaiting(matches func(*target) bool) *target {
	return findLongestWaiting(slices.Values(mc.ring), matches)
}

func findLongestWaiting(targets iter.Seq[*target], matches func(*target) bool) (found *target) {
	for t := range targets {
		if !matches(t) {
			continue
		}
		if found == nil || cmp.Or(t.seat.startedAt.Compare(found.seat.startedAt), t.seat.place-found.seat.place) < 0 {
			found = t
		}
	}
	return found
}

func (t *target) isSound() bool { return !t.outHere() && !t.last.Local }

func (t *target) isReturning() bool { return t.outHere() && t.turn.own.OK && !t.last.Inferior }
