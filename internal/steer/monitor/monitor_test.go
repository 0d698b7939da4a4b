package monitor

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// bench is a Monitor with fake nodes whose behaviour is set by address.
type bench struct {
	t *testing.T
	m *Monitor

	mu        sync.Mutex
	dead      map[netip.Addr]bool
	drilled   atomic.Bool         // a drill covers every node
	silent    map[netip.Addr]bool // probes time out
	local     map[netip.Addr]bool // probes fail locally
	asked     map[Key]int
	published []publication
}

type publication struct {
	at time.Time
	v  *health.Verdicts
}

// run starts a Monitor that runs until the test ends.
func run(t *testing.T, allowed func(netip.Addr, bool) string, with ...func(*bench, *options)) *bench {
	b := &bench{t: t, dead: map[netip.Addr]bool{}, silent: map[netip.Addr]bool{}, local: map[netip.Addr]bool{}, asked: map[Key]int{}}
	o := options{Probe: b.probe, Allowed: allowed, Options: Options{Changed: b.publish, MaxInFlight: 4096, Log: slog.New(slog.DiscardHandler)}}
	for _, f := range with {
		f(b, &o)
	}
	b.m = o.monitor()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		b.m.Run(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-done
	})
	return b
}

func (b *bench) probe(ctx context.Context, k Key, _ *steertxt.Check) probe.Result {
	b.mu.Lock()
	b.asked[k]++
	dead, silent, local := b.dead[k.Addr], b.silent[k.Addr], b.local[k.Addr]
	b.mu.Unlock()
	switch {
	case b.drilled.Load():
		return probe.Result{Reason: "drill", Simulated: true}
	case silent:
		<-ctx.Done()
		return probe.Result{Reason: "timeout"}
	case local:
		return probe.Result{Reason: "no socket", Local: true, NoRoute: k.Addr.Is6()}
	case dead:
		return probe.Result{Reason: "refused"}
	}
	return probe.Result{OK: true, Reason: "fine"}
}

func (b *bench) publish() {
	b.checkTable()
	v := b.m.Verdicts()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.published = append(b.published, publication{time.Now(), v})
}

// set marks addresses as dead or alive. With no addresses, it applies to all.
func (b *bench) set(dead bool, addrs ...netip.Addr) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, a := range addrs {
		b.dead[a] = dead
	}
}

func (b *bench) count(k Key) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.asked[k]
}

func (b *bench) publications() []publication {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.published)
}

// addr returns the n-th test address.
func addr(n int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, byte(2 + n>>8), byte(n)}) }

const webCheck = "v=check2; type=tcp; port=80; every=1s; timeout=500ms; fall=3; rise=2"

// program returns a program that applies one check to the addresses.
func program(t *testing.T, check string, addrs ...netip.Addr) *steer.Program {
	t.Helper()
	c, problems := steertxt.ParseCheck([]byte(check), steertxt.Origin{Apex: []byte("\x07example\x00")})
	for _, p := range problems {
		if !p.Warning {
			t.Fatalf("parsing the check: %v", problems)
		}
	}
	p := &steer.Program{Checks: []steer.Check{{Name: "web", Zone: "example.", Check: c}}}
	for _, a := range addrs {
		p.Targets = append(p.Targets, steer.Target{Addr: a, Own: true})
	}
	return p
}

func (b *bench) serve() (late int) { return b.m.AwaitFirstResults(b.t.Context(), 3*time.Second) }

func (b *bench) want(slot uint32, want health.State, when string) {
	b.t.Helper()
	if got := b.m.Verdicts().State(slot); got != want {
		b.t.Errorf("%s: the verdict is %s, want %s", when, got, want)
	}
}

// However many nodes change state, verdicts are published immediately and then at most every 20 ms.
func TestBurst(t *testing.T) {
	suite.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		const n = 1000
		var addrs []netip.Addr
		for i := range n {
			addrs = append(addrs, addr(i))
		}
		slots := b.m.Bind(program(t, webCheck, addrs...), nil)
		if late := b.serve(); late != 0 {
			t.Fatalf("%d targets have no first result", late)
		}
		synctest.Sleep(10 * time.Second)
		if v := b.m.Verdicts(); !v.Quiet() {
			t.Fatal("some targets are down although all respond")
		}
		before := len(b.publications())
		b.set(true, addrs...)
		synctest.Sleep(10 * time.Second)
		list := b.publications()[before:]
		if len(list) < 2 {
			t.Fatalf("%d publications, want some", len(list))
		}
		for i := 1; i < len(list); i++ {
			if gap := list[i].at.Sub(list[i-1].at); gap < quiet {
				t.Errorf("two publications %v apart, want %v or more", gap, quiet)
			}
		}
		for _, s := range slots {
			b.want(s, health.Down, "all are dead")
			if list[len(list)-1].v.State(s) != health.Down {
				t.Fatal("the last publication lacks a change to down")
			}
		}
		// All 1,000 nodes change state within fall × every, which limits the number of
		// publications.
		if most := int((4*time.Second)/quiet) + 10; len(list) > most {
			t.Errorf("%d publications, want %d at most", len(list), most)
		}
		if s := b.m.Stats(); s.Down != n || s.Up != n || s.Publications != uint64(before+len(list)) {
			t.Errorf("Stats = %+v, want %d changes each way, and every publication counted", s, n)
		}
	})
}

// A flapping node needs more successes for each recovery. A long stable period resets the damping.
func TestDamping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		a := addr(1)
		slot := b.m.Bind(program(t, webCheck, a), nil)[0]
		b.serve()
		back := func() int {
			b.set(true, a)
			synctest.Sleep(6 * time.Second)
			b.want(slot, health.Down, "dead")
			before := b.count(Key{Addr: a, Check: program(t, webCheck, a).Checks[0].Check.String()})
			b.set(false, a)
			for b.m.Verdicts().State(slot) != health.Up {
				synctest.Sleep(10 * time.Millisecond)
			}
			return b.count(Key{Addr: a, Check: program(t, webCheck, a).Checks[0].Check.String()}) - before
		}
		var took []int
		for range 5 {
			took = append(took, back())
		}
		// The first change is not damped. Each later one doubles the threshold, and a round has
		// two: down and up.
		if want := []int{2, 8, 32, 32, 32}; !slices.Equal(took, want) {
			t.Errorf("successes until it is up again: %v, want %v", took, want)
		}
		list, counts := b.m.Targets(0)
		if counts.Damped != 1 || list[0].SuccessesNeeded != 32 || !list[0].Troubled {
			t.Errorf("a flapping target gives %+v and %+v, want it damped, troubled and in need of 32 successes", counts, list[0])
		}
		synctest.Sleep(11 * time.Minute)
		if _, counts := b.m.Targets(0); counts.Damped != 0 {
			t.Error("the target is still damped after ten stable minutes")
		}
		// The end of the damping window triggers a publication.
		list2 := b.publications()
		if last := list2[len(list2)-1].v; last.Troubled(slot) {
			t.Error("the target is still troubled in the last publication")
		}
	})
}

// A target added to a served name is left out until its first verdict, for a limited time. This
// does not apply at startup.
func TestJoining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		live, silent, cut := addr(1), addr(2), addr(3)
		b.mu.Lock()
		b.silent[silent], b.local[cut] = true, true
		b.mu.Unlock()
		b.m.Bind(program(t, webCheck, live), nil)
		if late := b.serve(); late != 0 {
			t.Fatalf("%d targets had no first result at startup, want 0", late)
		}
		slots := b.m.Bind(program(t, webCheck, live, silent, cut), func() []steer.Arrival { return []steer.Arrival{steer.Served, steer.Joins, steer.Joins} })
		b.want(slots[0], health.Up, "it was there before")
		b.want(slots[1], health.Joining, "has no verdict")
		b.want(slots[2], health.Joining, "can't be asked")
		if _, c := b.m.Targets(0); c.Joining != 2 || c.Unknown != 0 {
			t.Errorf("%d joining, want 2; %d unknown, want 0", c.Joining, c.Unknown)
		}
		// After the timeout plus one second, a target that could not be probed counts as live.
		synctest.Sleep(1500*time.Millisecond + sweep)
		b.want(slots[1], health.Down, "its first result was bad")
		b.want(slots[2], health.Unknown, "nothing is known of it")
		if p := b.publications(); p[len(p)-1].v.State(slots[2]) != health.Unknown {
			t.Error("the target's change to unknown was not published")
		}
		if _, c := b.m.Targets(0); c.Joining != 0 {
			t.Errorf("%d joining, want 0", c.Joining)
		}
	})
}

// Startup waits a limited time for the first results.
func TestLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.mu.Lock()
		b.silent[addr(1)] = true
		b.mu.Unlock()
		slots := b.m.Bind(program(t, "v=check2; type=tcp; port=80; every=30s; timeout=20s", addr(1), addr(2)), nil)
		began := time.Now()
		if late := b.serve(); late != 1 || time.Since(began) != 3*time.Second {
			t.Errorf("%d late after %v, want 1 after 3s", late, time.Since(began))
		}
		b.want(slots[0], health.Unknown, "nothing is known of it, and it joins nobody")
		b.want(slots[1], health.Up, "its first result came in time")
	})
}

// An up verdict expires if no results arrive.
func TestExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		up, down := addr(1), addr(2)
		b.set(true, down)
		slots := b.m.Bind(program(t, webCheck, up, down), nil)
		b.serve()
		synctest.Sleep(5 * time.Second)
		b.want(slots[0], health.Up, "it answers")
		b.mu.Lock()
		b.local[up], b.local[down] = true, true
		b.mu.Unlock()
		synctest.Sleep(3 * time.Second)
		b.want(slots[0], health.Up, "not heard of for a moment")
		synctest.Sleep(3 * time.Second)
		b.want(slots[0], health.Unknown, "not heard of for long")
		b.want(slots[1], health.Down, "was down, and not heard of for long")
		list, c := b.m.Targets(0)
		if c.Stale != 1 || !list[0].Judged.Stale || list[0].Addr != down || !list[0].Last.Local {
			t.Errorf("Targets = %+v %+v, want the dead target first, stale after local failures", c, list)
		}
		if p := b.publications(); p[len(p)-1].v.State(slots[0]) != health.Unknown {
			t.Error("the target's change to unknown was not published")
		}
		s := b.m.Stats()
		if s.Unknown != 1 || len(s.Types) != 1 || s.Types[0].Type != "tcp" || s.Types[0].Local == 0 || s.Types[0].OK == 0 || s.Types[0].Failed == 0 {
			t.Errorf("Stats = %+v, want passed, failed and local results, all of type tcp", s)
		}
		sum := uint64(0)
		for _, n := range s.Types[0].Durations {
			sum += n
		}
		if x := s.Types[0]; sum != x.OK+x.Failed+x.Local || len(x.Durations) != len(DurationBounds())+1 {
			t.Errorf("%d durations of %+v", sum, x)
		}
	})
}

// Zones share one probe per target, whatever they call the check, until the last zone is removed.
func TestShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		a := addr(1)
		one, two := program(t, webCheck, a), program(t, "v=check2;port=80;type=tcp;timeout=500ms;every=1s;rise=2;fall=3", a)
		two.Checks[0].Name = "other"
		first, second := b.m.Bind(one, nil), b.m.Bind(two, nil)
		if !slices.Equal(first, second) {
			t.Fatalf("slots %v and %v, want the same", first, second)
		}
		b.serve()
		k := Key{Addr: a, Check: one.Checks[0].Check.String()}
		synctest.Sleep(20 * time.Second)
		if n := b.count(k); n < 20 || n > 24 {
			t.Errorf("probed %d times in 20 s, want some 21", n)
		}
		b.m.Unbind(first)
		before := b.count(k)
		synctest.Sleep(10 * time.Second)
		if b.count(k) < before+9 {
			t.Error("probing stopped, although a zone still uses the target")
		}
		b.m.Unbind(second)
		before = b.count(k)
		synctest.Sleep(10 * time.Second)
		if n := b.count(k); n != before {
			t.Errorf("%d probes of a target that no zone uses, want 0", n-before)
		}
		if list, c := b.m.Targets(0); len(list) != 0 || c != (Counts{}) {
			t.Errorf("with no zone bound, Targets = %v %+v, want none", list, c)
		}
		// The slot is reused for a new target, whose state is unknown.
		b.mu.Lock()
		b.silent[addr(2)] = true
		b.mu.Unlock()
		next := b.m.Bind(program(t, webCheck, addr(2)), nil)
		if next[0] != first[0] {
			t.Fatalf("slot %d, want %d again", next[0], first[0])
		}
		b.want(next[0], health.Unknown, "nothing is known of it")
	})
}

// A zone that may not probe an address gets no verdict for it. Zones that may probe it are
// unaffected.
func TestRefused(t *testing.T) {
	for _, order := range []string{"refused first", "allowed first"} {
		t.Run(order, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := run(t, func(_ netip.Addr, own bool) string {
					if own {
						return ""
					}
					return "not its own"
				})
				a := addr(1)
				b.set(true, a)
				own, other := program(t, webCheck, a), program(t, webCheck, a)
				other.Targets[0].Own = false
				var ownSlot, otherSlot uint32
				if order == "refused first" {
					otherSlot = b.m.Bind(other, nil)[0]
					ownSlot = b.m.Bind(own, nil)[0]
				} else {
					ownSlot = b.m.Bind(own, nil)[0]
					otherSlot = b.m.Bind(other, nil)[0]
				}
				if late := b.serve(); late != 0 {
					t.Errorf("startup waited for %d targets that are not probed", late)
				}
				b.want(ownSlot, health.Down, "its own, and dead")
				b.want(otherSlot, health.Unknown, "not probed")
				list, c := b.m.Targets(0)
				if c.Refused != 1 || c.Down != 1 || len(list) != 2 || list[1].Why != "not its own" || !list[1].Next.IsZero() {
					t.Errorf("Targets = %+v %+v, want one down, and one refused and not scheduled", c, list)
				}
			})
		})
	}
}

// Unhealthy targets come first, so a limit drops the healthy ones.
func TestTargets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		var addrs []netip.Addr
		for i := range 10 {
			addrs = append(addrs, addr(i))
		}
		b.set(true, addrs[7], addrs[3])
		b.m.Bind(program(t, webCheck, addrs...), nil)
		b.serve()
		synctest.Sleep(100 * time.Millisecond)
		b.set(true, addrs[5])
		synctest.Sleep(1100 * time.Millisecond) // one failure, not enough to change the state
		list, c := b.m.Targets(4)
		var got []string
		for i := range list {
			got = append(got, fmt.Sprint(list[i].Addr, " ", list[i].Judged.State, " ", list[i].Judged.Fails > 0))
		}
		want := []string{"192.0.2.3 down true", "192.0.2.7 down true", "192.0.2.5 up true", "192.0.2.0 up false"}
		if !slices.Equal(got, want) || c.Targets != 10 || c.Up != 8 || c.Down != 2 {
			t.Errorf("got %q %+v, want %q", got, c, want)
		}
		for i := range list {
			if next := time.Until(list[i].Next); list[i].Name != "web" || list[i].Zone != "example." || next <= 0 || next > time.Second || list[i].LastAt.IsZero() {
				t.Errorf("Targets has %+v, want check web of example., probed before and due within a second", list[i])
			}
		}
		if b.m.Counts() != c {
			t.Error("Counts differs from Targets")
		}
	})
}

func BenchmarkTargets(b *testing.B) {
	m := New(Options{Prober: fakeProber{&options{}}, MaxInFlight: 1, Log: slog.New(slog.DiscardHandler)})
	p := &steer.Program{Checks: []steer.Check{{Name: "web"}}}
	for i := range 20_000 {
		p.Targets = append(p.Targets, steer.Target{Addr: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), Own: true})
	}
	m.Bind(p, nil)
	for b.Loop() {
		m.Targets(50)
	}
}

// An address is not probed while it belongs to this machine. Verdicts and counts update without a
// restart when it is added or removed.
func TestOwnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := addr(1)
		var own atomic.Bool
		b := run(t, nil, func(b *bench, o *options) {
			probed := o.Probe
			o.Probe = func(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
				if own.Load() {
					return probe.Result{Refused: true, Local: true, Reason: "own"}
				}
				return probed(ctx, k, c)
			}
		})
		b.set(true, a)
		b.m.Bind(program(t, webCheck, a), nil)
		b.serve()
		state := func() (Target, Counts) {
			synctest.Sleep(10 * time.Second)
			list, counts := b.m.Targets(0)
			return list[0], counts
		}
		if x, _ := state(); x.Judged.State != health.Down {
			t.Fatalf("a dead node is %+v, want down", x)
		}
		own.Store(true)
		if x, c := state(); x.Judged.State != health.Unknown || x.Why != "own" || c.Refused != c.Targets || !slices.Contains(b.m.Unprobed(), a) {
			t.Fatalf("an address of this machine gives %+v, %+v; want it refused and unknown", x, c)
		}
		own.Store(false)
		if x, c := state(); x.Judged.State != health.Down || x.Why != "" || c.Refused != 0 || len(b.m.Unprobed()) > 0 {
			t.Fatalf("an address that has left this machine gives %+v, %+v; want it probed and down", x, c)
		}
	})
}
