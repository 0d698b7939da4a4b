package refresh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/failoversync"
	"geodns/internal/transfer/fetch"
)

// SOA timers of the test zones, in seconds.
const (
	refreshTime = 3600
	retryTime   = 600
	expireTime  = 86400
)

func apexOf(name string) wire.Domain {
	return wire.Domain(append(append([]byte{byte(len(name))}, name...), 0))
}

// version returns a zone with the given serial.
func version(apex wire.Domain, serial uint32) *zone.Zone {
	return versionWith(apex, serial, refreshTime, retryTime, expireTime)
}

func versionWith(apex wire.Domain, numbers ...uint32) *zone.Zone {
	soa := []byte{0, 0}
	for _, n := range append(numbers, 60) {
		soa = append(soa, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
	}
	b := builders.Get().(*zone.Builder)
	defer builders.Put(b)
	b.Reset(0)
	b.Add(&wire.RR{Owner: []byte(apex), Type: wire.TypeSOA, TTL: 60, Data: soa})
	b.Add(&wire.RR{Owner: []byte(apex), Type: wire.TypeNS, TTL: 60, Data: []byte{0}})
	z, problems := b.Finish()
	if z == nil {
		panic(problems)
	}
	return z
}

// server is a fake primary. Its fields are guarded by house.mu.
type server struct {
	addr   netip.AddrPort
	serial uint32 // shared by all its zones
	has    map[wire.Domain]*zone.Zone
	dead   bool
	after  time.Duration // response delay
	broken error         // error returned by Fetch
	expire *uint32       // value of the EXPIRE option
	asked  []question
	now    int // queries in flight
	most   int // peak queries in flight
}

type question struct {
	when time.Time
	apex wire.Domain
	full bool // AXFR
	soa  bool
}

// house is the secondary under test. It records the served zones and all events.
type house struct {
	t *testing.T
	*Refresher
	hooks      *hooks
	mu         sync.Mutex
	copies     map[wire.Domain]*zone.Zone
	silent     map[wire.Domain]bool // expired
	events     []event
	servers    map[netip.AddrPort]*server
	timers     map[wire.Domain]Timers
	refuse     func(apex wire.Domain, got *fetch.Result) error
	installing func() // called before a version is served
	now        int
	most       int // peak concurrent attempts
	begin      time.Time
}

type event struct {
	at   time.Duration
	what string // install or expire, and the apex
}

func newHouse(t *testing.T, o Options) *house {
	h := &house{
		t: t, copies: map[wire.Domain]*zone.Zone{}, silent: map[wire.Domain]bool{}, begin: time.Now(),
		servers: map[netip.AddrPort]*server{}, timers: map[wire.Domain]Timers{},
	}
	k, _ := o.Copies.(*hooks)
	k = cmp.Or(k, &hooks{})
	h.hooks, o.Copies = k, k
	k.serial, k.fetch, k.have, k.accept, k.install, k.expire = h.serial, h.fetch, h.have, h.accept, h.install, h.expired
	o.Timers = h
	o.Log = slog.New(slog.NewTextHandler(io.Discard, nil))
	h.Refresher = New(o)
	return h
}

// run runs f in a synctest bubble.
func run(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}

// start runs the Refresher until the test ends.
func (h *house) start() { h.t.Cleanup(h.begun()) }

// begun runs the Refresher until stop is called.
func (h *house) begun() (stop func()) {
	ctx, cancel := context.WithCancel(h.t.Context())
	done := make(chan struct{})
	r := h.Refresher
	go func() {
		defer close(done)
		r.Run(ctx)
	}()
	synctest.Wait()
	return func() {
		cancel()
		<-done
	}
}

func (h *house) server(i int, serial uint32) *server {
	s := &server{addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, byte(i >> 8), byte(i)}), 53), serial: serial}
	h.servers[s.addr] = s
	return s
}

func primariesOf(servers ...*server) (list []fetch.Primary) {
	for _, s := range servers {
		list = append(list, fetch.Primary{Addr: s.addr})
	}
	return list
}

func (h *house) event(what string, apex wire.Domain) {
	h.events = append(h.events, event{time.Since(h.begin), what + " " + apex.String()})
}

// ask holds the logic shared by SOA queries and transfers.
func (h *house) ask(ctx context.Context, p fetch.Primary, q question) (*server, error) {
	h.mu.Lock()
	s := h.servers[p.Addr]
	q.when = time.Now()
	s.asked = append(s.asked, q)
	s.now, h.now = s.now+1, h.now+1
	s.most, h.most = max(s.most, s.now), max(h.most, h.now)
	wait, dead := s.after, s.dead
	h.mu.Unlock()
	defer func() {
		h.mu.Lock()
		s.now, h.now = s.now-1, h.now-1
		h.mu.Unlock()
	}()
	if dead {
		wait = 8 * time.Second
	}
	select {
	case <-time.After(wait):
	case <-ctx.Done():
		return nil, &fetch.Error{Cause: fetch.Cancelled, From: p.Addr, Apex: apexOf("x"), Problem: "given up"}
	}
	if dead {
		return nil, &fetch.Error{Cause: fetch.Unreachable, From: p.Addr, Apex: q.apex, Problem: "no answer"}
	}
	return s, nil
}

func (h *house) serial(ctx context.Context, p fetch.Primary, apex wire.Domain) (fetch.SOAResult, error) {
	s, err := h.ask(ctx, p, question{apex: apex, soa: true})
	if err != nil {
		return fetch.SOAResult{}, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	seen := fetch.SOAResult{Serial: s.version(apex).Serial()}
	if s.expire != nil {
		seen.Expire, seen.HasExpire = *s.expire, true
	}
	return seen, nil
}

func (s *server) version(apex wire.Domain) *zone.Zone {
	if z := s.has[apex]; z != nil {
		return z
	}
	return version(apex, s.serial)
}

func (h *house) fetch(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, _ func()) (*fetch.Result, error) {
	s, err := h.ask(ctx, p, question{apex: apex, full: have == nil})
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.broken != nil {
		return nil, s.broken
	}
	z := s.version(apex)
	got := &fetch.Result{Serial: z.Serial(), Zone: z, Kind: fetch.KindAXFR}
	if have != nil {
		got.Kind = fetch.KindIXFR
		if !wire.NewerSerial(z.Serial(), have.Serial()) {
			got.UpToDate, got.Zone = true, have
		}
	}
	return got, nil
}

func (h *house) have(apex wire.Domain) *zone.Zone {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.copies[apex]
}

func (h *house) accept(apex wire.Domain, got *fetch.Result) error {
	if h.refuse != nil {
		return h.refuse(apex, got)
	}
	return nil
}

func (h *house) install(apex wire.Domain, got *fetch.Result) {
	if h.installing != nil {
		h.installing()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.event("install", apex)
	h.copies[apex] = got.Zone
	delete(h.silent, apex)
}

func (h *house) expired(apex wire.Domain) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.silent[apex] {
		h.t.Errorf("%s expires twice", apex.String())
	}
	h.silent[apex] = true
	delete(h.copies, apex)
	h.event("expire", apex)
}

func (h *house) Load(apex wire.Domain) (Timers, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t, ok := h.timers[apex]
	return t, ok
}

func (h *house) Save(apex wire.Domain, t Timers) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.timers[apex] = t
}

// change runs f under the lock that guards the servers.
func (h *house) change(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

// underWay returns the number of queries in flight.
func (h *house) underWay() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.now
}

// sleep advances the clock and waits for goroutines to settle.
func (h *house) sleep(d time.Duration) {
	synctest.Sleep(d)
}

// happened returns the events since the last call.
func (h *house) happened() (list []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range h.events {
		list = append(list, e.what)
	}
	h.events = nil
	return list
}

func (h *house) wantEvents(want ...string) {
	h.t.Helper()
	if got := h.happened(); !slices.Equal(got, want) {
		h.t.Errorf("happened: %q, want %q", got, want)
	}
}

// questions counts the queries to s since the last call.
func (h *house) questions(s *server) (soa, ixfr, axfr int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, q := range s.asked {
		switch {
		case q.soa:
			soa++
		case q.full:
			axfr++
		default:
			ixfr++
		}
	}
	s.asked = nil
	return soa, ixfr, axfr
}

func (h *house) wantQuestions(s *server, soa, ixfr, axfr int) {
	h.t.Helper()
	if a, b, c := h.questions(s); a != soa || b != ixfr || c != axfr {
		h.t.Errorf("%v was asked for SOA %d times, IXFR %d, AXFR %d; want %d, %d, %d", s.addr, a, b, c, soa, ixfr, axfr)
	}
}

// state returns the state of the named zone, or of the only zone.
func (h *house) state(apex wire.Domain) State {
	h.t.Helper()
	for _, s := range h.Status(anyState) {
		if s.Apex == apex {
			return s
		}
	}
	h.t.Fatalf("Status() does not list %s", apex.String())
	return State{}
}

var errRefused = errors.New("it breaks a rule")

func many(n int, p ...*server) (zones []Zone) {
	for i := range n {
		zones = append(zones, Zone{Apex: apexOf(fmt.Sprintf("z%d-%d", i, p[0].addr.Addr().As4()[3])), Primaries: primariesOf(p...)})
	}
	return zones
}

func (r *Refresher) Heard(apex wire.Domain) bool { return r.Link(apex) == failoversync.Connected }

func anyState(*State) bool { return true }
