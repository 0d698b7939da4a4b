package primarybyetcd

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	// backWithin is the limit of the measuring run for a pause in changes.
	backWithin = 20 * time.Second
	// pastLease is long enough for a lease to end, and for a takeover to follow.
	pastLease = 14 * time.Second
	// clustersAtOnce is the number of clusters that run together in the measuring run. They share a layout's faults.
	clustersAtOnce = 4
)

type kind string

// Each kind hits a server together with its etcd member. wipe and restore kill both, and replace geodns's store and keys.
const (
	kill    kind = "kill"
	freeze  kind = "freeze"
	cut     kind = "cut"
	oneLink kind = "link"
	wipe    kind = "wipe"
	restore kind = "restore"
	// unlink deletes the store and the keys under the running server, and ends with a restart.
	unlink kind = "unlink"
)

var kinds = []kind{kill, freeze, cut, oneLink, wipe, restore, unlink}

var ranks = []string{"primary", "standby", "third"}

type fault struct {
	kind kind
	// victim is an index of ranks, and so is peer, the other end of oneLink.
	victim, peer int
	// hold is the least duration. The fault also lasts until changes are back, unless it is brief.
	hold  time.Duration
	brief bool
}

// randomFaults returns n faults in random order. The kinds are equally frequent, and half hit the primary.
func randomFaults(r *rand.Rand, n int) (list []fault) {
	victims := []int{0, 1, 0, 2, 0, 1}
	deck := max(n, len(kinds)*len(victims)) // so that a short plan can have any victim
	for _, i := range r.Perm(deck)[:n] {
		victim := victims[i/len(kinds)%len(victims)]
		list = append(list, fault{
			kind: kinds[i%len(kinds)], victim: victim, peer: (victim + 1 + r.IntN(2)) % len(ranks),
			hold: time.Duration(r.Int64N(int64(pastLease))), brief: r.IntN(3) == 0,
		})
	}
	return list
}

// No acknowledged update is lost, no query fails, and changes come back without a command.
func TestFaults(t *testing.T) {
	t.Parallel()
	for _, layout := range []struct {
		name    string
		servers int
		short   []fault
	}{
		{"three-sites", threeSites, []fault{{kind: wipe}, {kind: freeze, victim: 1}}},
		{"witness", withWitness, []fault{{kind: restore, brief: true}, {kind: cut}}},
		{"built-in", builtIn, nil}, // in make test, TestNewFleet and TestWipedVoter stand for it
	} {
		t.Run(layout.name, func(t *testing.T) {
			suite.Random.Case(t, layout.short != nil || measuring)
			t.Parallel()
			plans, all := [][]fault{layout.short}, &pauses{}
			if playsRandomly {
				plans = randomPlans(t, layout.servers)
			}
			t.Cleanup(func() { all.print(t) })
			for i, plan := range plans {
				t.Run(strconv.Itoa(i), func(t *testing.T) {
					t.Parallel()
					newCluster(t, layout.servers).play(plan, all)
				})
			}
		})
	}
}

// randomPlans divides a layout's faults among its clusters.
func randomPlans(t *testing.T, layout int) [][]fault {
	return divide(randomFaults(suite.Rand(t, uint64(layout)), suite.Size(t, len(kinds))))
}

// divide shares steps among at most clustersAtOnce clusters. A few steps are not worth a cluster of their own.
func divide[T fault | round](steps []T) [][]T {
	each := max(len(kinds), (len(steps)+clustersAtOnce-1)/clustersAtOnce)
	return slices.Collect(slices.Chunk(steps, each))
}

func (c *cluster) play(plan []fault, all *pauses) {
	c.begin()
	for _, s := range c.servers {
		s.backUp()
	}
	load := c.startClients()
	for _, f := range plan {
		c.await("a fault meets a protected fleet", func() error { return c.endure(f, load, all) })
	}
	load.finish()
}

// backUp copies the store of a running server, as a snapshot of its disk would.
func (m *machine) backUp() {
	m.signal(syscall.SIGSTOP)
	m.copyDir(storeDir, backupDir)
	m.signal(syscall.SIGCONT)
	m.awaitAnswers()
}

func (m *machine) copyDir(from, to string) {
	m.Remove(to)
	harness.MustRun(m.c, "cp", "-a", m.Path(from), m.Path(to))
}

// endure applies and heals one fault. It returns an error if the fleet lost its protection just before.
func (c *cluster) endure(f fault, load *clients, all *pauses) error {
	before := c.awaitProtected()
	ranked := c.ranked(before)
	victim, peer := ranked[f.victim], ranked[f.peer]
	what, spared := fmt.Sprintf("%s of %s (%s)", f.kind, victim.Name, ranks[f.victim]), without(c.servers, victim)
	if f.kind == oneLink {
		what += " to " + peer.Name
		spared = nil // either end may be unable to relay
	}
	if err := load.update(ranked[0]); err != nil { // the last update before a fault is the most likely to be lost
		return err
	}
	heal := victim.inject(f.kind, peer)
	began := time.Now()
	c.Logf("%s %s in term %d", clock(began), what, before.Term)
	if f.kind != oneLink && f.kind != unlink && victim.wasAlone() { // after those two, it can still change the set
		heal()
		c.Logf("that was a second fault, because a stall had removed the standby")
		return fmt.Errorf("%s was alone", victim.Name)
	}
	time.Sleep(f.hold - time.Since(began)) // the fault may end in any phase of a takeover
	if !f.brief {
		load.awaitChanges(began, spared)
		load.awaitAny(began, c.servers...)
	}
	victim.replaceStore(f.kind)
	heal()
	healed := time.Now()
	for _, s := range c.servers {
		s.awaitAnswers()
	}
	c.awaitEtcd()
	load.awaitChanges(time.Now(), c.servers)
	after := c.awaitProtected()
	repaired := time.Since(healed)
	load.verify()
	c.awaitSilence(healed)

	pause := max(load.awaitChanges(began, spared), load.longestPause(began))
	all.add(f.victim, pause)
	all.addKind(f.kind, pause, repaired)
	c.limitRepair(what, repaired)
	c.Logf("%s for %.1f s: changes paused for %.1f s; protected %.1f s after its end, under %s in term %d",
		what, healed.Sub(began).Seconds(), pause.Seconds(), repaired.Seconds(), after.Primary, after.Term)
	if measuring && pause > backWithin {
		c.Errorf("%s %s: changes paused for %v, want at most %v", clock(began), what, pause, backWithin)
	}
	return nil
}

// inject causes a fault. One that silences the server goes on the pager's record.
func (m *machine) inject(k kind, peer *machine) (heal func()) {
	heal = m.causeFault(k, peer)
	if m.c.pager == nil || k == oneLink || k == unlink {
		return heal
	}
	return m.c.pager.record(m.Name, heal)
}

func (m *machine) causeFault(k kind, peer *machine) (heal func()) {
	switch k {
	case freeze:
		m.signal(syscall.SIGSTOP)
		return func() { m.signal(syscall.SIGCONT) }
	case cut:
		return m.disconnect(without(m.c.machines, m)...)
	case oneLink:
		return m.disconnect(peer)
	case unlink:
		_ = os.RemoveAll(m.Path(storeDir)) // the server may be adding a file
		return func() {
			m.kill()
			m.start()
		}
	default:
		m.kill()
		return m.start
	}
}

// disconnect drops the packets to and from other machines. Clients still reach all of them.
func (m *machine) disconnect(others ...*machine) (heal func()) {
	set := func(up bool) {
		for _, other := range others {
			harness.SetLink(m.c, m.Addr, other.Addr, up)
		}
	}
	set(false)
	return func() { set(true) }
}

func (m *machine) replaceStore(k kind) {
	switch {
	case !slices.Contains(m.c.servers, m):
	case k == wipe:
		m.Remove(storeDir)
	case k == restore:
		m.copyDir(backupDir, storeDir)
	case k == kill:
		m.copyDir(storeDir, backupDir) // so that restores are of different ages
	}
}

// wasAlone reports whether a machine that has just been lost is the whole in-sync set.
func (m *machine) wasAlone() bool {
	if m.c.builtIn {
		return m.loggedBeingAlone()
	}
	set := without(m.c.machines, m)[0].awaitRecord().Set
	return len(set) == 1 && set[0].Name == m.Name
}

// pauses collects how long changes stood still, by the rank of the victim.
type pauses struct {
	mu     sync.Mutex
	byRank [3][]time.Duration
	byKind map[kind]kindTimes
}

// kindTimes has the number of faults of one kind, their longest pause, and their longest time from repair to protection.
type kindTimes struct {
	count           int
	pause, repaired time.Duration
}

func (p *pauses) addKind(k kind, pause, repaired time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byKind == nil {
		p.byKind = map[kind]kindTimes{}
	}
	old := p.byKind[k]
	p.byKind[k] = kindTimes{old.count + 1, max(old.pause, pause), max(old.repaired, repaired)}
}

func (p *pauses) add(rank int, pause time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.byRank[rank] = append(p.byRank[rank], pause)
}

func (p *pauses) print(t *testing.T) {
	for rank, list := range p.byRank {
		if len(list) > 0 {
			t.Logf("%d faults of the %s: median pause %.1f s, longest %.1f s", len(list), ranks[rank], median(list).Seconds(), slices.Max(list).Seconds())
		}
	}
	for _, k := range slices.Sorted(maps.Keys(p.byKind)) {
		times := p.byKind[k]
		t.Logf("%3d of %-12s longest pause %4.1f s, protected at most %4.1f s after the repair", times.count, k, times.pause.Seconds(), times.repaired.Seconds())
	}
}

func median(list []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(list))[len(list)/2]
}
