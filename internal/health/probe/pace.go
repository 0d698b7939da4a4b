package probe

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
)

// Limits on probes per second for an address, its network and the whole server. They are needed
// because a zone can list any number of third-party addresses.
const (
	perAddress = 200
	perNetwork = 2000 // an IPv4 /24 or IPv6 /64
	perServer  = 10000
)

// maxZones limits the zones tracked for a shared task. The oldest are dropped first.
const maxZones = 8

// pace rate-limits probes for a probe group, an address, a network or the whole server. Above the limit, zones are
// served round-robin, regardless of how many probes each has queued. A probe group serves its lanes instead.
type pace struct {
	at       paceKey
	tasks    int                // reference count
	overtime int                // see Task.overtimeCount
	gap      time.Duration      // interval between probes
	burst    time.Duration      // how much unused time a probe can make up for
	next     time.Time          // earliest start of the next probe
	waiting  map[string][]*Task // queued tasks, by zone or lane
	turns    []string           // zones or lanes with waiting tasks, in round-robin order
	gate     due.Item           // timer that releases the next waiting task

	// These are only for a probe group.
	reservation reservation
	refusedAt   time.Time // the last 429
}

// paceKey is what a pace limits. It is zero for the whole server.
type paceKey struct {
	prefix     netip.Prefix
	probeGroup string
}

// join attaches a task to its rate limiters. s.mu must be held.
func (s *Schedule) join(t *Task) {
	if t.ProbeGroup != "" {
		t.paces[0] = s.pace(paceKey{probeGroup: t.ProbeGroup}, health.Turns, t.Every)
	}
	if !t.Addr.IsValid() {
		return
	}
	bits := 24
	if t.Addr.Is6() {
		bits = 64
	}
	network, _ := t.Addr.Prefix(bits)
	t.paces[1] = s.pace(paceKey{prefix: netip.PrefixFrom(t.Addr, t.Addr.BitLen())}, perAddress, time.Second)
	t.paces[2] = s.pace(paceKey{prefix: network}, perNetwork, time.Second)
	t.paces[3] = s.pace(paceKey{}, perServer, time.Second)
}

// pace adds a reference to the rate limiter that allows so many probes in each interval.
func (s *Schedule) pace(at paceKey, probes int, interval time.Duration) *pace {
	p := s.paces[at]
	if p == nil {
		p = &pace{at: at, gap: interval / time.Duration(probes), burst: interval, waiting: map[string][]*Task{}}
		p.gate.Value = p
		s.paces[at] = p
	}
	p.tasks++
	return p
}

// leave detaches a task from its rate limiters and deletes those that are no longer used.
func (s *Schedule) leave(t *Task) {
	for _, p := range t.paces {
		if p == nil {
			continue
		}
		if p.tasks--; p.tasks == 0 {
			delete(s.paces, p.at)
			s.queue.Set(&p.gate, time.Time{})
		}
	}
}

// pass reports whether all rate limiters admit a due task. If not, it adds the task to its zone's queue.
func (s *Schedule) pass(t *Task, now time.Time) bool {
	for ; t.passed < len(t.paces); t.passed++ {
		p := t.paces[t.passed]
		switch {
		case p == nil:
		case p.at.probeGroup != "" && p.tasks <= health.Turns:
			p.next = now // each task has a turn in every interval, so none is saved up
		case len(p.turns) == 0 && !p.next.After(now):
			p.take(now)
		default:
			p.enqueue(t)
			if !p.gate.Scheduled() {
				s.queue.Set(&p.gate, p.next)
			}
			return false
		}
	}
	return true
}

// enqueue makes a task wait.
func (p *pace) enqueue(t *Task) {
	queue := t.lane()
	if p.at.probeGroup == "" {
		queue = t.lightest(func(a account) int { return len(p.waiting[a.zone]) }).zone
	}
	list := p.waiting[queue]
	if len(list) == 0 {
		p.turns = append(p.turns, queue)
	}
	place := len(list)
	// Names that are added together often break together. If their turns were adjacent, the machine would seem to fail.
	if p.at.probeGroup != "" && !t.started {
		place = rand.IntN(len(list) + 1)
	}
	p.waiting[queue] = slices.Insert(list, place, t)
	t.queued = queue
}

func (t *Task) lane() string { return strconv.Itoa(int(t.Lane.Load())) }

// changeLane moves a waiting task, if its Lane has changed. p is nil if the task was never added.
func (p *pace) changeLane(t *Task) {
	if p == nil || t.queued == t.lane() {
		return
	}
	p.waiting[t.queued] = slices.DeleteFunc(p.waiting[t.queued], func(other *Task) bool { return other == t })
	if len(p.waiting[t.queued]) == 0 {
		p.turns = slices.DeleteFunc(p.turns, func(lane string) bool { return lane == t.queued })
	}
	p.enqueue(t)
}

// open releases the next task waiting for rate limiter p.
func (s *Schedule) open(p *pace, now time.Time) {
	if t := p.turn(); t != nil {
		p.take(now)
		t.passed++
		s.queue.Set(&t.next, now)
	}
	if len(p.turns) > 0 {
		s.queue.Set(&p.gate, p.next)
	}
}

// take charges one probe against the rate limit.
func (p *pace) take(now time.Time) {
	p.next = due.Later(p.next, now.Add(-p.burst)).Add(p.gap)
}

// turn dequeues the next task in round-robin zone order. It returns nil if all waiting tasks were
// removed.
func (p *pace) turn() *Task {
	for len(p.turns) > 0 {
		zone := p.turns[0]
		p.turns = p.turns[1:]
		list := p.waiting[zone]
		for len(list) > 0 && list[0].gone {
			list = list[1:]
		}
		if len(list) > 1 {
			p.waiting[zone] = list[1:]
			p.turns = append(p.turns, zone)
		} else {
			delete(p.waiting, zone)
		}
		if len(list) > 0 {
			return list[0]
		}
	}
	return nil
}

// Share records that another zone uses a task. Each probe is charged to the least busy of its
// zones, so one zone can't delay another's probe by listing the same target.
func (s *Schedule) Share(t *Task, zone string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.accountOf(zone)
	if slices.Contains(t.zones, a) {
		return
	}
	if len(t.zones) == maxZones {
		t.zones = slices.Delete(t.zones, 0, 1)
	}
	t.zones = append(t.zones, a)
}

// Serves reports whether a zone is among those that share a task.
func (s *Schedule) Serves(t *Task, zone string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(t.zones, func(a account) bool { return a.zone == zone })
}

// lightest returns the least busy of the zones that share the task, as measured by the probes
// function.
func (t *Task) lightest(probes func(account) int) account {
	return slices.MinFunc(t.zones, func(a, b account) int { return cmp.Compare(probes(a), probes(b)) })
}

// account is a key for counting probes in flight: one zone, all zones from one primary (zone is
// empty), or only that primary's slow probes. Local zones have no primary.
type account struct {
	primary netip.AddrPort
	zone    string
	slow    bool
}

// slowAfter is the timeout above which a probe counts as slow.
const slowAfter = 5 * time.Second

func (s *Schedule) accountOf(zone string) account {
	if s.Primary == nil {
		return account{zone: zone}
	}
	return account{primary: s.Primary(zone), zone: zone}
}

// count adds n to the in-flight count of each account that t is charged to.
func (s *Schedule) count(t *Task, n int) {
	list := []account{t.charged, {primary: t.charged.primary}, {primary: t.charged.primary, slow: true}}
	if t.Timeout <= slowAfter {
		list = list[:2]
	}
	for _, a := range list {
		if s.inFlight[a] += n; s.inFlight[a] == 0 {
			delete(s.inFlight, a)
		}
	}
}

// crowded reports whether a task must wait because its zone or primary has too many probes in
// flight. This stops hung targets from using up every slot. A zone must leave as many slots free as
// it occupies, and so must a primary's slow probes. Each primary must also leave one slot free for
// every three it occupies.
func (s *Schedule) crowded(t *Task) bool {
	reserve := func(a account) int {
		n := s.inFlight[a]
		if t.Timeout > slowAfter {
			n = max(n, s.inFlight[account{primary: a.primary, slow: true}])
		}
		if a.primary.IsValid() {
			n += s.inFlight[account{primary: a.primary}] / 3
		}
		return n
	}
	t.charged = t.lightest(reserve)
	return t.charged.zone != "" && reserve(t.charged) >= max(1, cap(s.slots)-len(s.slots))
}
