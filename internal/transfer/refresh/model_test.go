package refresh

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
	"geodns/tests/harness/suite"
)

// TestOutages plays random outages against a Refresher on a simulated clock, and checks the rules
// in rules_test.go. The seed fixes the acts and the jitter. The rules hold for any
// order of goroutines.
func TestOutages(t *testing.T) {
	suite.Slow(t)
	seed := suite.Seed(t)
	for i := range uint64(suite.Count(t, 60, 120)) {
		synctest.Test(t, func(t *testing.T) {
			if m := play(rand.New(rand.NewPCG(seed, i))); m.broken != "" {
				t.Errorf("GEODNS_TEST_SEED=%d, sequence %d: %s\n%s", seed, i, m.broken, strings.Join(m.history, "\n"))
			}
		})
		if t.Failed() {
			return
		}
	}
}

// condition is how a simulated primary treats requests.
type condition string

const (
	up         condition = "is up"
	down       condition = "rejects connections"
	hung       condition = "hangs"
	refusing   condition = "refuses everything"
	noTransfer condition = "refuses transfers"
)

func (c condition) silent() bool { return c == down || c == hung }

type simPrimary struct {
	addr  netip.AddrPort
	delay time.Duration
	is    condition
	since time.Time
	dead  time.Time // when the Refresher logged it as dead, or zero
	last  *simZone  // the zone that last queried it while it was dead
	tries allowance // requests while it is dead
}

type simZone struct {
	name      string
	apex      wire.Domain
	monitored bool
	primaries []*simPrimary // nil while the zone is removed
	serials   map[*simPrimary]uint32
	newest    uint32
	copy      *zone.Zone
	timers    *Timers
	facts
}

// model is a secondary with its primaries. It sees only what passes through Options and the
// Refresher's exported methods.
type model struct {
	slog.Handler
	random         *rand.Rand
	refresh, retry time.Duration
	slots          int
	faults         []condition // what primaries may become
	r              *Refresher
	stop           func()

	mu        sync.Mutex
	primaries []*simPrimary
	zones     []*simZone
	began     time.Time
	started   time.Time // when the Refresher last started
	acted     time.Time // time of the last act
	history   []string
	broken    string // the first broken rule
}

const simExpire = 3000 * time.Second

func oneOf[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func play(r *rand.Rand) *model {
	m := &model{Handler: slog.DiscardHandler, random: r, began: time.Now(), refresh: 900 * time.Second, retry: 300 * time.Second, slots: oneOf(r, 4, 16)}
	if r.IntN(3) == 0 {
		m.refresh, m.retry = m.retry, m.refresh
	}
	m.faults = oneOf(r, []condition{up, hung}, []condition{up, hung, hung, refusing}, []condition{up, up, down, hung, refusing, noTransfer})
	for i := range oneOf(r, 1, 2, 2, 3) {
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), 53)
		m.primaries = append(m.primaries, &simPrimary{addr: addr, delay: oneOf(r, time.Millisecond, 80*time.Millisecond), is: up, since: m.began})
	}
	monitored, first := oneOf(r, 0, 0, 0, 0, 0, 0, 1, 4), oneOf[uint32](r, 1, 1<<32-2)
	if monitored > 0 {
		m.slots = 16 // a poll can't reach a second primary while it waits for a slot at the first
	}
	for i := range oneOf(r, 1, 4, 4, 10) {
		z := &simZone{name: fmt.Sprint("z", i), monitored: i < monitored, serials: map[*simPrimary]uint32{}, newest: first}
		z.apex = apexOf(z.name)
		for _, p := range m.primaries {
			z.serials[p] = first
		}
		z.configure(oneOf(r, m.primaries, m.primaries, m.somePrimaries()))
		m.zones = append(m.zones, z)
	}
	m.note("%d zones, %d monitored, %d slots, refresh %v, retry %v", len(m.zones), monitored, m.slots, m.refresh, m.retry)
	m.start()
	synctest.Wait()
	for i := 0; i < 30 && !m.check(); i++ {
		m.act()
		m.wait(oneOf(r, 0, 0, 0, 40*time.Millisecond, time.Second, 3*time.Second, 20*time.Second, 100*time.Second, 100*time.Second, 450*time.Second))
	}
	m.wait(oneOf(r, 0, 0, 0, simExpire))
	for _, p := range m.primaries {
		m.locked(func() { m.become(p, up) })
	}
	m.wait(m.refresh + m.retry)
	m.stop()
	return m
}

func (m *model) somePrimaries() (list []*simPrimary) {
	for _, i := range m.random.Perm(len(m.primaries))[:1+m.random.IntN(len(m.primaries))] {
		list = append(list, m.primaries[i])
	}
	return list
}

// locked runs f under m.mu. The Refresher's callbacks take it too, so f must not call the Refresher.
func (m *model) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *model) note(format string, args ...any) {
	m.history = append(m.history, fmt.Sprintf("%9.3f ", time.Since(m.began).Seconds())+fmt.Sprintf(format, args...))
}

// wait lets time pass, and checks the rules at growing intervals.
func (m *model) wait(d time.Duration) {
	if m.zones[0].monitored {
		d = min(d, oneOf(m.random, soon, 3*soon, late+soon)) // polls are expensive to simulate
	}
	for passed := time.Duration(0); ; {
		if synctest.Wait(); m.check() || passed == d {
			return
		}
		step := min(d-passed, max(time.Second, passed/3))
		time.Sleep(step)
		passed += step
	}
}

// act makes one random change.
func (m *model) act() {
	r := m.random
	p, z := oneOf(r, m.primaries...), oneOf(r, m.zones...)
	zones, how := oneOf(r, []*simZone{z}, m.zones), oneOf(r, "lost", "sent", "sent", "duplicated", "without serial")
	m.locked(m.disturb)
	switch n := r.IntN(20); {
	case n < 8:
		m.locked(func() { m.become(p, oneOf(r, m.faults...)) })
		if p.is == up { // a primary announces its zones when it starts
			for _, z := range zones {
				m.notify(z, p, how)
			}
		}
	case n < 13:
		at := m.somePrimaries()
		for _, z := range zones {
			m.locked(func() { m.edit(z, at) })
			m.notify(z, at[0], how)
		}
	case n < 15:
		serial := z.newest + oneOf[uint32](r, 0, 1, 1000, 1<<32-1)
		m.locked(func() { m.note("forged NOTIFY from %v for %s, serial %d", p.addr, z.name, serial) })
		m.r.Notified(z.apex, p.addr.Addr(), oneOf(r, &serial, &serial, nil))
	case n < 16:
		full := r.IntN(2) == 0
		m.locked(func() { m.note("retransfer %s, full %t", z.name, full); z.full = z.full || full && z.copy != nil })
		_ = m.r.Retransfer(z.apex, full) // fails for a removed zone
	case n < 17:
		m.locked(func() { m.note("reload") })
		m.r.RetryFailed()
	case n < 18:
		m.stop()
		time.Sleep(oneOf(r, 0, time.Minute, simExpire-time.Minute))
		m.note("restart")
		m.start()
	default:
		list := oneOf(r, nil, m.somePrimaries(), m.somePrimaries())
		m.locked(func() { m.note("%s gets primaries %v", z.name, addrsOf(list)); z.configure(list) })
		m.setZones()
	}
}

func addrsOf(list []*simPrimary) (addrs []netip.AddrPort) {
	for _, p := range list {
		addrs = append(addrs, p.addr)
	}
	return addrs
}

func (m *model) become(p *simPrimary, c condition) {
	if p.is != c {
		m.note("%v %s", p.addr, c)
		m.disturb()
		p.is, p.since = c, time.Now()
		m.changed(p)
	}
}

// edit publishes a new version at some primaries. The others lag.
func (m *model) edit(z *simZone, at []*simPrimary) {
	z.newest++
	z.steady = time.Now()
	for _, p := range at {
		z.serials[p] = z.newest
	}
	m.note("%s has serial %d at %v", z.name, z.newest, addrsOf(at))
}

func (m *model) notify(z *simZone, from *simPrimary, how string) {
	if how == "lost" || !slices.Contains(z.primaries, from) {
		return
	}
	serial := z.serials[from]
	m.locked(func() {
		if m.note("NOTIFY from %v for %s, serial %d, %s", from.addr, z.name, serial, how); z.lacks(serial) {
			z.notices = append(z.notices, notice{from: from, serial: serial, at: time.Now(), vague: how == "without serial"})
		}
	})
	for _, serial := range map[string][]*uint32{"sent": {&serial}, "duplicated": {&serial, &serial}, "without serial": {nil}}[how] {
		m.r.Notified(z.apex, from.addr.Addr(), serial)
	}
}

func (m *model) start() {
	jitter := rand.New(rand.NewPCG(m.random.Uint64(), 0))
	m.r = New(Options{Random: jitter, Timers: m, MaxConcurrent: m.slots, Log: slog.New(m), Copies: &hooks{
		serial: m.serial, fetch: m.fetch,
		accept:    func(wire.Domain, *fetch.Result) error { return nil },
		monitored: func(apex wire.Domain) bool { return m.zone(apex).monitored },
		have: func(apex wire.Domain) (z *zone.Zone) {
			m.locked(func() { z = m.zone(apex).copy })
			return z
		},
		install: func(apex wire.Domain, got *fetch.Result) { m.locked(func() { m.installed(m.zone(apex), got) }) },
		expire:  func(apex wire.Domain) { m.locked(func() { m.expired(m.zone(apex)) }) },
	}})
	m.restarted()
	m.setZones()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { m.r.Run(ctx) })
	m.stop = func() { cancel(); running.Wait() }
}

func (m *model) setZones() {
	var list []Zone
	for _, z := range m.zones {
		var primaries []fetch.Primary
		for _, p := range z.primaries {
			primaries = append(primaries, fetch.Primary{Addr: p.addr})
		}
		if primaries != nil {
			list = append(list, Zone{Apex: z.apex, Primaries: primaries})
		}
	}
	m.r.SetZones(list)
}

func (m *model) zone(apex wire.Domain) *simZone { return m.zones[apex[2]-'0'] }

func (m *model) primary(addr netip.AddrPort) *simPrimary { return m.primaries[addr.Addr().As4()[3]] }

// request simulates a query or transfer. The response shows the primary as it was when the request
// arrived, so a NOTIFY can overtake it.
func (m *model) request(ctx context.Context, to fetch.Primary, apex wire.Domain, transfer bool) (serial uint32, err error) {
	p, z := m.primary(to.Addr), m.zone(apex)
	var is condition
	m.locked(func() {
		is, serial = p.is, z.serials[p]
		m.requested(z, p, is)
	})
	delay, failure := p.delay, &fetch.Error{Cause: fetch.Denied, From: p.addr, Apex: apex, Problem: string(is)}
	if is == hung {
		delay = 8 * time.Second
	}
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
	switch {
	case ctx.Err() != nil:
		failure.Cause = fetch.Cancelled
	case is.silent():
		failure.Cause = fetch.Unreachable
	case is == up, is == noTransfer && !transfer:
		return serial, nil
	}
	return 0, failure
}

func (m *model) serial(ctx context.Context, p fetch.Primary, apex wire.Domain) (fetch.SOAResult, error) {
	serial, err := m.request(ctx, p, apex, false)
	if err == nil {
		m.locked(func() { m.zone(apex).responded(m.primary(p.Addr), serial) })
	}
	return fetch.SOAResult{Serial: serial}, err
}

func (m *model) fetch(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, progress func()) (*fetch.Result, error) {
	serial, err := m.request(ctx, p, apex, true)
	if err != nil {
		return nil, err
	}
	progress()
	got := &fetch.Result{Serial: serial, Kind: fetch.KindAXFR}
	got.Zone = versionWith(apex, serial, uint32(m.refresh.Seconds()), uint32(m.retry.Seconds()), uint32(simExpire.Seconds()))
	if have != nil {
		got.Kind, got.UpToDate = fetch.KindIXFR, !wire.NewerSerial(serial, have.Serial())
	}
	return got, nil
}

func (m *model) Load(apex wire.Domain) (t Timers, ok bool) {
	m.locked(func() {
		if stored := m.zone(apex).timers; stored != nil {
			t, ok = *stored, true
		}
	})
	return t, ok
}

func (m *model) Save(apex wire.Domain, t Timers) { m.locked(func() { m.zone(apex).timers = &t }) }

func (m *model) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

// Handle learns from the log which primaries the Refresher takes for dead.
func (m *model) Handle(_ context.Context, record slog.Record) error {
	var event string
	for a := range record.Attrs {
		if a.Key == "event" {
			event = a.Value.String()
		}
		if addr, ok := a.Value.Any().(netip.AddrPort); ok && a.Key == "primary" {
			m.locked(func() {
				m.note("log: %s %v", event, addr)
				if p := m.primary(addr); event == "primary-unreachable" {
					p.dead, p.last, p.tries = time.Now(), nil, allowance{time.Now(), m.slots}
				} else {
					p.dead = time.Time{}
				}
			})
		}
	}
	if event == "refresh-panicked" {
		m.locked(func() { m.fail(nil, "panic", "%v", record) })
	}
	return nil
}
