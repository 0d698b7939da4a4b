package converge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
	"geodns/tests/harness/suite"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func apexOf(name string) wire.Domain {
	return wire.Domain(append(append([]byte{byte(len(name))}, name...), 0))
}

var zoneA = apexOf("a")

// server is a fake secondary. Its fields are guarded by house.mu.
type server struct {
	addr    netip.AddrPort
	serials map[string]uint32
	serial  uint32 // default for zones not in serials
	lost    bool   // answer SERVFAIL
	dead    bool
	after   time.Duration // response delay
	fault   error         // error to return instead of a serial
	asked   []time.Time
	keys    map[string]int
	now     int // queries in flight
	most    int
}

// house is the primary under test.
type house struct {
	*Watcher
	t       *testing.T
	mu      sync.Mutex
	servers map[netip.AddrPort]*server
	peers   func(apex wire.Domain) []Peer
	now     int // queries in flight
	most    int
	begin   time.Time
}

// run runs f in a synctest bubble with n secondaries, each a peer for all zones.
func run(t *testing.T, n int, o Options, f func(h *house, s []*server)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &house{t: t, servers: map[netip.AddrPort]*server{}, begin: time.Now()}
		var list []*server
		var peers []Peer
		for i := range n {
			s := &server{addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)}), 53), serials: map[string]uint32{}, keys: map[string]int{}, after: time.Millisecond}
			h.servers[s.addr] = s
			list = append(list, s)
			peers = append(peers, Peer{Addr: s.addr, Key: "xfer."})
		}
		h.peers = func(wire.Domain) []Peer { return peers }
		o.Peers = fakePeers{func(apex wire.Domain) []Peer { return h.peers(apex) }, h.answer}
		h.Watcher = New(o)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { h.Run(ctx); close(done) }()
		synctest.Wait()
		f(h, list)
		cancel()
		<-done
	})
}

// answer implements Peers.Poll.
func (h *house) answer(ctx context.Context, p Peer, apex wire.Domain) (uint32, error) {
	h.mu.Lock()
	s := h.servers[p.Addr]
	s.asked = append(s.asked, time.Now())
	s.keys[p.Key]++
	h.now, s.now = h.now+1, s.now+1
	h.most, s.most = max(h.most, h.now), max(s.most, s.now)
	wait := s.after
	if s.dead {
		wait = time.Hour
	}
	h.mu.Unlock()
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.now, s.now = h.now-1, s.now-1
	switch {
	case ctx.Err() != nil:
		return 0, &fetch.Error{Cause: fetch.Stalled, From: p.Addr, Apex: apex}
	case s.fault != nil:
		return 0, s.fault
	case s.lost:
		return 0, &fetch.Error{Cause: fetch.Denied, Rcode: wire.RcodeServFail, From: p.Addr, Apex: apex}
	}
	if serial, ok := s.serials[string(apex)]; ok {
		return serial, nil
	}
	return s.serial, nil
}

// change runs f under the lock that guards the servers.
func (h *house) change(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func (h *house) sleep(d time.Duration) {
	synctest.Sleep(d)
}

// status returns the status of one server.
func (h *house) status(s *server) control.Peer {
	h.t.Helper()
	for _, p := range h.Status(10).Peers {
		if p.Address == s.addr.String() {
			if n := p.InSync + p.Behind + p.Ahead + p.Unknown; n != p.Zones {
				h.t.Errorf("%d zones, but %d are in some state", p.Zones, n)
			}
			return p
		}
	}
	h.t.Fatalf("the status does not list the peer %s", s.addr)
	return control.Peer{}
}

// asked returns the times of the queries to s since the last call, in milliseconds relative to
// since.
func (h *house) asked(s *server, since time.Time) (ms []int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, at := range s.asked {
		ms = append(ms, at.Sub(since).Milliseconds())
	}
	s.asked = nil
	return ms
}

// The Watcher detects a version's arrival and measures the delay.
func TestConverges(t *testing.T) {
	run(t, 2, Options{}, func(h *house, s []*server) {
		s[0].serial, s[1].serial = 1, 1
		h.Served(zoneA, 1)
		h.sleep(time.Second)
		for _, one := range s {
			if p := h.status(one); p.InSync != 1 || duration(p.LagSeconds) != 0 || p.Convergence.Samples != 0 || len(p.List) != 0 {
				t.Errorf("peer at the start = %+v, want it in sync, without a measured delay", p)
			}
			h.asked(one, time.Now())
		}
		published := time.Now()
		h.Published(zoneA, 2)
		if p := h.status(s[0]); p.Behind != 1 || !p.List[0].Since.Equal(published) || *p.List[0].Serial != 1 || p.List[0].Ours != 2 || p.List[0].State != control.PeerBehind {
			t.Errorf("peer just after a new version = %+v, want serial 1, behind 2 since its publication", p)
		}
		h.sleep(50 * time.Millisecond)
		h.change(func() { s[0].serial = 2 })
		h.sleep(450 * time.Millisecond)
		h.change(func() { s[1].serial = 2 })
		h.sleep(10 * time.Second)
		if got, want := h.asked(s[0], published), []int64{100}; !slices.Equal(got, want) {
			t.Errorf("the quick one was asked at %v ms, want %v", got, want)
		}
		// Each response takes 1 ms, and the poll interval doubles.
		if got, want := h.asked(s[1], published), []int64{100, 301, 702}; !slices.Equal(got, want) {
			t.Errorf("the slow one was asked at %v ms, want %v", got, want)
		}
		quick, slow := h.status(s[0]), h.status(s[1])
		if duration(quick.Convergence.Seconds) != 101*time.Millisecond || quick.InSync != 1 || quick.Convergence.Samples != 1 || duration(quick.Convergence.P50) != duration(quick.Convergence.Seconds) {
			t.Errorf("fast peer = %+v, want it in sync after 101 ms", quick)
		}
		if duration(slow.Convergence.Seconds) != 703*time.Millisecond || duration(slow.Convergence.P99) != duration(slow.Convergence.Seconds) || !slow.Convergence.At.Equal(published.Add(duration(slow.Convergence.Seconds))) {
			t.Errorf("slow peer = %+v, want it in sync after 703 ms", slow)
		}
		if quick.Convergence.Counts[0] != 1 || slow.Convergence.Counts[3] != 1 || duration(slow.Convergence.Sum) != duration(slow.Convergence.Seconds) || s[0].keys["xfer."] == 0 {
			t.Errorf("histograms %v and %v, keys %v; want one sample in buckets 0 and 3, and polls signed with xfer.", quick.Convergence.Counts, slow.Convergence.Counts, s[0].keys)
		}
	})
}

// Versions published before Run do not count towards convergence. Run reloads their peers.
func TestStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var peers []Peer
		w := New(Options{Peers: fakePeers{
			func(wire.Domain) []Peer { return peers },
			func(context.Context, Peer, wire.Domain) (uint32, error) { return 7, nil },
		}})
		w.Published(zoneA, 7)
		peers = []Peer{{Addr: netip.MustParseAddrPort("[::ffff:192.0.2.1]:53")}}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { w.Run(ctx); close(done) }()
		synctest.Sleep(time.Second)
		if p := w.Status(1).Peers; len(p) != 1 || p[0].InSync != 1 || p[0].Convergence.Samples != 0 || p[0].Address != "192.0.2.1:53" {
			t.Errorf("peers after the start = %+v, want 192.0.2.1:53 in sync, without a measured delay", p)
		}
		cancel()
		<-done
	})
}

// Lag is measured from the oldest missing version and shrinks as the peer catches up.
func TestLag(t *testing.T) {
	run(t, 1, Options{}, func(h *house, s []*server) {
		s[0].serial = 10
		h.Served(zoneA, 10)
		h.sleep(time.Second)
		first := time.Now()
		for serial := uint32(11); serial < 14; serial++ {
			h.Published(zoneA, serial)
			h.sleep(20 * time.Second)
		}
		if p := h.status(s[0]); duration(p.LagSeconds) != time.Minute || *p.List[0].Serial != 10 || p.List[0].Ours != 13 {
			t.Errorf("it lacks three versions: %+v", p)
		}
		h.change(func() { s[0].serial = 12 })
		h.sleep(30 * time.Second)
		if p := h.status(s[0]); !p.List[0].Since.Equal(first.Add(40*time.Second)) || p.Convergence.Samples != 1 {
			t.Errorf("peer that lacks one version = %+v, want it behind since that version, with one sample", p)
		}
		h.change(func() { s[0].serial = 14 }) // newer than ours
		h.sleep(2 * time.Minute)
		p := h.status(s[0])
		if duration(p.LagSeconds) != 0 || p.Ahead != 1 || p.Convergence.Samples != 2 || p.List[0].State != control.PeerAhead || p.List[0].Since.IsZero() {
			t.Errorf("peer with a newer serial = %+v, want it ahead, with two samples and no lag", p)
		}
		h.Published(zoneA, 14)
		if p := h.status(s[0]); p.InSync != 1 || p.Convergence.Samples != 2 {
			t.Errorf("it has it already: %+v", p)
		}
	})
}

// A responsive peer that stays behind is polled less and less often. A new version cuts the
// interval to one second.
func TestPauses(t *testing.T) {
	run(t, 1, Options{}, func(h *house, s []*server) {
		s[0].serial = 1
		h.Served(zoneA, 1)
		h.sleep(time.Second)
		begin := time.Now()
		h.asked(s[0], begin)
		h.Published(zoneA, 2)
		h.sleep(25 * time.Minute)
		got := h.asked(s[0], begin)
		if len(got) < 180 || len(got) > 200 || got[len(got)-1]-got[len(got)-2] != maxPause.Milliseconds()+1 {
			t.Errorf("polled at %v ms, want 180 to 200 polls that slow down to maxPause", got)
		}
		again := time.Now()
		h.Published(zoneA, 3)
		h.sleep(1100 * time.Millisecond)
		if got := h.asked(s[0], again); len(got) != 1 || got[0] > 1000 {
			t.Errorf("after a new version asked at %v ms", got)
		}
		// A burst of versions causes no extra queries.
		for i := range uint32(100) {
			h.Published(zoneA, 4+i)
			h.sleep(100 * time.Millisecond)
		}
		if got := h.asked(s[0], again); len(got) > 12 {
			t.Errorf("100 versions in 10 s caused %d polls, want at most 12", len(got))
		}
	})
}

// Serials wrap around, and one exactly half the range away is neither newer nor older (RFC 1982).
func TestSerials(t *testing.T) {
	run(t, 1, Options{}, func(h *house, s []*server) {
		s[0].serial = 1<<32 - 1
		h.Served(zoneA, 1<<32-1)
		h.sleep(time.Second)
		h.Published(zoneA, 3)
		h.sleep(time.Second)
		if p := h.status(s[0]); p.Behind != 1 {
			t.Errorf("peer with serial 2^32-1 against our 3 = %+v, want it behind", p)
		}
		h.change(func() { s[0].serial = 3 })
		h.sleep(time.Minute)
		if p := h.status(s[0]); p.InSync != 1 {
			t.Errorf("peer that caught up = %+v, want it in sync", p)
		}
		h.change(func() { s[0].serial = 3 + 1<<31 })
		h.sleep(6 * time.Minute)
		if p := h.status(s[0]); p.Behind != 1 || duration(p.LagSeconds) == 0 {
			t.Errorf("peer whose serial is neither older nor newer = %+v, want it behind", p)
		}
		// After a manual serial rollback, the peer is ahead.
		h.change(func() { s[0].serial = 3 })
		h.sleep(time.Minute)
		h.Published(zoneA, 1)
		if p := h.status(s[0]); p.Ahead != 1 || p.Behind != 0 {
			t.Errorf("peer after our serial went back = %+v, want it ahead", p)
		}
	})
}

// A peer that gets ahead after following us has changes from elsewhere. One that never followed us
// may just have a version that we lost.
func TestAheadAfterFollowing(t *testing.T) {
	var heard []string
	run(t, 1, Options{}, func(h *house, s []*server) {
		listen := func() {
			for _, l := range h.Leads(zoneA) {
				heard = append(heard, fmt.Sprint(l.Serial, !l.Jumped.IsZero()))
			}
		}
		s[0].serial = 5
		h.Served(zoneA, 3)
		h.sleep(time.Second)
		listen()
		h.change(func() { s[0].serial = 7 })
		h.Published(zoneA, 7)
		h.sleep(time.Minute)
		listen()
		h.change(func() { s[0].serial = 9 })
		h.sleep(6 * time.Minute)
		listen()
		if want := []string{"5 false", "9 true"}; !slices.Equal(heard, want) {
			t.Errorf("heard %q, want %q", heard, want)
		}
	})
}

// The sweep detects a zone that a peer has lost, and counts it as behind.
func TestLostZone(t *testing.T) {
	run(t, 1, Options{}, func(h *house, s []*server) {
		s[0].serial = 5
		h.Served(zoneA, 5)
		h.Served(apexOf("b"), 5)
		h.sleep(time.Second)
		h.change(func() { s[0].lost = true })
		h.sleep(5*time.Minute + time.Second)
		p := h.status(s[0])
		if p.Behind != 2 || duration(p.LagSeconds) == 0 || p.List[0].State != control.PeerMissing || p.List[0].Serial != nil || p.Errors == 0 || !p.Silent.IsZero() ||
			!strings.Contains(p.Error, "a. the secondary returned SERVFAIL") && !strings.Contains(p.Error, "b. the secondary returned SERVFAIL") {
			t.Errorf("peer that lost its zones = %+v, want them missing with SERVFAIL", p)
		}
		h.change(func() { s[0].lost = false })
		h.sleep(time.Minute)
		if p := h.status(s[0]); p.InSync != 2 || p.Error != "" || p.Convergence.Samples != 0 || p.LastError == "" {
			t.Errorf("peer that has its zones again = %+v, want both in sync, and only a past error", p)
		}
	})
}

// With 10,000 new versions, a dead peer gets one query at a time and does not delay the live peer.
func TestDeadPeer(t *testing.T) {
	suite.Slow(t)
	const zones = 10_000
	run(t, 2, Options{}, func(h *house, s []*server) {
		s[0].serial, s[1].serial = 1, 1
		for i := range zones {
			h.Served(apexOf(fmt.Sprint("z", i)), 1)
		}
		h.sleep(3 * time.Minute)
		if a, b := h.status(s[0]), h.status(s[1]); a.InSync != zones || b.InSync != zones {
			t.Fatalf("after the start: %d and %d in sync", a.InSync, b.InSync)
		}
		begin := time.Now()
		h.asked(s[0], begin)
		h.asked(s[1], begin)
		h.change(func() { s[0].dead, s[1].serial, h.most, s[0].most, s[1].most = true, 2, 0, 0, 0 })
		for i := range zones {
			h.Published(apexOf(fmt.Sprint("z", i)), 2)
		}
		h.sleep(12 * time.Second) // 10,000 queries at 1,000 per second
		alive, dead := h.status(s[1]), h.status(s[0])
		if alive.InSync != zones || duration(alive.Convergence.Seconds) > 12*time.Second || alive.Convergence.Samples != maxSamples || duration(alive.Convergence.P50) > duration(alive.Convergence.P99) || duration(alive.Convergence.P50) == 0 {
			t.Errorf("responding peer = %+v, want all zones in sync within 12 s", alive)
		}
		if dead.Behind != zones || duration(dead.LagSeconds) < 12*time.Second || dead.Silent.IsZero() || !strings.Contains(dead.Error, "no answer from 192.0.2.1:53") || len(dead.List) != 10 {
			t.Errorf("dead peer = %+v, want it silent, with all zones behind and 10 listed", dead)
		}
		if n := len(h.asked(s[1], begin)); n > zones+100 {
			t.Errorf("the responding peer was polled %d times, want about once for each zone", n)
		}
		h.sleep(10 * time.Minute)
		if n := len(h.asked(s[0], begin)); n > 120 || n < 70 {
			t.Errorf("the dead peer was polled %d times in ten minutes, want 70 to 120", n)
		}
		h.change(func() {
			if h.most > maxInFlight || s[0].most > maxPerPeer || s[1].most > maxPerPeer {
				t.Errorf("polls in flight: %d in all, %d to the dead peer, %d to the other; want at most %d, and %d for each", h.most, s[0].most, s[1].most, maxInFlight, maxPerPeer)
			}
			s[0].dead, s[0].serial = false, 2
		})
		h.sleep(maxBackoff + queryTimeout + 12*time.Second)
		if p := h.status(s[0]); p.InSync != zones || duration(p.LagSeconds) != 0 || p.Error != "" || !p.Silent.IsZero() || duration(p.Convergence.Seconds) < 10*time.Minute {
			t.Errorf("peer that returned = %+v, want all zones in sync, after a delay of over ten minutes", p)
		}
	})
}

// Each live peer keeps its share of the workers, however many others fail at once.
func TestManyDead(t *testing.T) {
	run(t, 20, Options{}, func(h *house, s []*server) {
		for _, one := range s {
			one.serial, one.dead = 2, one != s[7]
		}
		begin := time.Now()
		for i := range 200 {
			h.Published(apexOf(fmt.Sprint("z", i)), 2)
		}
		h.sleep(queryTimeout - time.Second) // no query to a dead peer has timed out yet
		if p := h.status(s[7]); p.InSync != 200 {
			t.Errorf("responding peer after %v = %+v, want 200 zones in sync", time.Since(begin), p)
		}
	})
}

// The sweep polls every pair once per period. The period grows as needed to respect the rate limit.
func TestSweep(t *testing.T) {
	suite.Slow(t)
	for _, tt := range []struct {
		zones, rate int
		sweep       time.Duration
	}{{10, 0, 5 * time.Minute}, {1000, 0, 5 * time.Minute}, {1000, 5, 400 * time.Second}, {40_000, 0, 400 * time.Second}} {
		t.Run(fmt.Sprintf("%d zones in %v", tt.zones, tt.sweep), func(t *testing.T) {
			suite.Extra.Case(t, tt.zones <= 1000)
			run(t, 2, Options{SweepRate: tt.rate}, func(h *house, s []*server) {
				for i := range tt.zones {
					h.Served(apexOf(fmt.Sprint("z", i)), 0)
				}
				pairs := 2 * tt.zones
				h.sleep(time.Duration(pairs)*time.Second/time.Duration(cmp.Or(tt.rate, DefaultSweepRate)) + time.Second)
				st := h.Status(0)
				if st.Peers[0].InSync != tt.zones || st.Pairs != pairs || duration(st.SweepSeconds).Round(time.Second) != tt.sweep {
					t.Errorf("status of %d zones = %+v, want all in sync, and a sweep of %v", tt.zones, st, tt.sweep)
				}
				h.asked(s[0], time.Now())
				h.asked(s[1], time.Now())
				h.sleep(tt.sweep)
				if n := len(h.asked(s[0], time.Now())) + len(h.asked(s[1], time.Now())); n < pairs-pairs/50-1 || n > pairs+pairs/50+1 {
					t.Errorf("%d pairs got %d polls in %v, want about one each", pairs, n, tt.sweep)
				}
				if s[0].most > 5 {
					t.Errorf("the sweep had %d polls in flight, want at most 5", s[0].most)
				}
			})
		})
	}
}

// Peers and zones can be added and removed while their queries are in flight.
func TestPeersChange(t *testing.T) {
	run(t, 3, Options{}, func(h *house, s []*server) {
		all := h.peers("")
		h.peers = func(wire.Domain) []Peer { return []Peer{all[0], all[1], all[0]} }
		h.change(func() { s[1].dead = true })
		h.Published(zoneA, 1)
		h.Published(apexOf("b"), 1)
		h.sleep(200 * time.Millisecond)
		if st := h.Status(5); st.Pairs != 4 || len(st.Peers) != 2 {
			t.Fatalf("status of two zones = %+v, want 4 pairs and 2 peers", st)
		}
		h.peers = func(wire.Domain) []Peer { return []Peer{all[2], {Addr: all[0].Addr, Key: "other."}} }
		h.ReloadPeers()
		h.change(func() { s[0].serial, s[2].serial = 1, 1 })
		h.sleep(time.Minute)
		st := h.Status(5)
		if st.Pairs != 4 || len(st.Peers) != 2 || st.Peers[1].Address != s[2].addr.String() || st.Peers[0].InSync+st.Peers[1].InSync != 4 {
			t.Errorf("status after replacing a peer = %+v, want 4 pairs in sync, on 2 peers including the new one", st)
		}
		if st.Peers[1].Convergence.Samples != 0 || st.Peers[0].Convergence.Samples != 2 {
			t.Errorf("peers = %+v, want two samples for the old peer and none for the new one", st.Peers)
		}
		if s[0].keys["other."] == 0 {
			t.Errorf("polls were signed with %v, want the new key other.", slices.Collect(maps.Keys(s[0].keys)))
		}
		h.Published(zoneA, 2)
		h.sleep(time.Millisecond)
		h.Forget(zoneA)
		h.Forget(apexOf("b"))
		h.Forget(apexOf("c"))
		h.sleep(time.Minute)
		h.mu.Lock()
		n := len(h.Watcher.peers) + len(h.Watcher.ring) + h.Watcher.agenda.Len() + len(h.Watcher.zones)
		h.mu.Unlock()
		if n != 0 {
			t.Errorf("%d entries remain after all zones were forgotten, want none", n)
		}
	})
}

// Local errors and malformed responses are reported and do not cause rapid retries.
func TestFaults(t *testing.T) {
	for _, tt := range []struct {
		fault error
		want  string
	}{
		{errors.New("the key xfer. is not known"), "cannot send the query: the key xfer. is not known"},
		{&fetch.Error{Cause: fetch.Signature, Problem: "BADKEY"}, "invalid response signature: BADKEY"},
		{&fetch.Error{Cause: fetch.Broken, Problem: "the message ends early"}, "malformed response: the message ends early"},
		{&fetch.Error{Cause: fetch.Local, Problem: "no key"}, "cannot send the query: no key"},
		{&fetch.Error{Cause: fetch.Denied, Rcode: wire.RcodeRefused}, "REFUSED"},
		{&fetch.Error{Cause: fetch.Denied, Rcode: wire.RcodeNotAuth}, "NOTAUTH"},
		{&fetch.Error{Cause: fetch.Denied, Rcode: wire.RcodeNXDomain}, "NXDOMAIN"},
		{&fetch.Error{Cause: fetch.Denied}, "non-authoritative"},
		{&fetch.Error{Cause: fetch.Denied, Rcode: 22}, "error code 22"},
	} {
		run(t, 1, Options{}, func(h *house, s []*server) {
			s[0].serial, s[0].fault = 3, tt.fault
			h.Published(zoneA, 3)
			h.sleep(5 * time.Minute)
			p := h.status(s[0])
			if !strings.Contains(p.Error, "a. ") || !strings.Contains(p.Error, tt.want) || p.Behind != 1 || duration(p.LagSeconds) != 5*time.Minute || !p.Silent.IsZero() {
				t.Errorf("after 5 minutes of %v, status = %+v, want one zone behind since then, with the error %q", tt.fault, p, tt.want)
			}
			if n := len(h.asked(s[0], time.Now())); n < 10 || n > 25 || p.Errors != uint64(n) {
				t.Errorf("%v: %d polls and %d errors, want 10 to 25 of each", tt.fault, n, p.Errors)
			}
			h.change(func() { s[0].fault = nil })
			h.sleep(maxPause + time.Second)
			if p := h.status(s[0]); p.InSync != 1 || p.Error != "" {
				t.Errorf("peer after the fault ended = %+v, want it in sync, without an error", p)
			}
		})
	}
}

// Polling is rate-limited when a live peer is missing thousands of zones.
func TestManyLost(t *testing.T) {
	suite.Slow(t)
	for _, tt := range []struct{ zones, seconds int }{{3000, 180}, {10_000, 600}} {
		t.Run(fmt.Sprint(tt.zones, " zones"), func(t *testing.T) {
			suite.Extra.Case(t, tt.zones < 10_000)
			run(t, 1, Options{}, func(h *house, s []*server) {
				s[0].lost = true
				for i := range tt.zones {
					h.Served(apexOf(fmt.Sprint("z", i)), 1)
				}
				period := time.Duration(tt.seconds) * time.Second
				h.sleep(2 * period)
				h.asked(s[0], time.Now())
				h.sleep(period)
				if n := len(h.asked(s[0], time.Now())); n > tt.seconds*slowRate*11/10 || n < tt.seconds*slowRate/2 {
					t.Errorf("%d polls for missing zones in %v, want about %d a second", n, period, slowRate)
				}
			})
		})
	}
}

// Versions are merged once there are too many to track, but lag is never understated.
func TestVersions(t *testing.T) {
	z := &zoneState{}
	begin := time.Unix(1_800_000_000, 0)
	for serial := range uint32(1000) {
		now := begin.Add(time.Duration(serial) * time.Second)
		z.append(serial, now)
		if len(z.versions) > maxVersions || z.serial() != serial {
			t.Fatalf("%d versions, the last one %d", len(z.versions), z.serial())
		}
		for has := range serial {
			truth := begin.Add(time.Duration(has+1) * time.Second)
			if got := z.since(has); got.IsZero() || got.After(truth) {
				t.Fatalf("at serial %d, since(%d) = %v, want no later than %v", serial, has, got, truth)
			}
		}
		if !z.since(serial).IsZero() {
			t.Fatalf("since(%d) is not zero, although that is the current serial", serial)
		}
	}
}

func TestPercentile(t *testing.T) {
	var s []time.Duration
	if percentile(s, 99) != 0 {
		t.Error("the percentile of no samples is not 0")
	}
	for i := range 100 {
		s = append(s, time.Duration(i+1))
	}
	for percent, want := range map[int]time.Duration{50: 50, 99: 99, 100: 100} {
		if got := percentile(s, percent); got != want.Seconds() {
			t.Errorf("p%v is %v, want %v", percent, got, want)
		}
	}
	if duration(percentile(s[:1], 50)) != 1 || duration(percentile(s[:2], 99)) != 2 {
		t.Error("want the median of one sample to be that sample, and P99 of two to be the larger")
	}
}

// fakePeers implements Peers with functions.
type fakePeers struct {
	list func(wire.Domain) []Peer
	poll func(context.Context, Peer, wire.Domain) (uint32, error)
}

func (f fakePeers) Watched(apex wire.Domain) []Peer { return f.list(apex) }

func (f fakePeers) Poll(ctx context.Context, p Peer, apex wire.Domain) (fetch.SOAResult, error) {
	serial, err := f.poll(ctx, p, apex)
	return fetch.SOAResult{Serial: serial}, err
}

func duration(seconds float64) time.Duration { return time.Duration(math.Round(seconds * 1e9)) }
