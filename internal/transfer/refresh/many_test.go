package refresh

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
	"geodns/tests/harness/suite"
)

// 10,000 zones are fetched with limited concurrency. Their refreshes are spread out, including
// after a restart.
func TestManyZones(t *testing.T) {
	suite.Slow(t)
	const n = 10_000
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{MaxConcurrent: 16})
		var zones []Zone
		var servers []*server
		for i := range 10 {
			s := h.server(i, 5)
			s.after = 10 * time.Millisecond
			servers = append(servers, s)
			zones = append(zones, many(n/10, s)...)
		}
		h.SetZones(zones)
		before := runtime.NumGoroutine()
		h.start()
		if now := runtime.NumGoroutine(); now > before+40 {
			t.Errorf("the zones added %d goroutines, want at most 40", now-before)
		}
		h.sleep(n / 16 * 10 * time.Millisecond * 2)
		if got := len(h.happened()); got != n {
			t.Fatalf("%d zones were installed, want %d", got, n)
		}
		if h.most > 16 || h.most < 10 {
			t.Errorf("up to %d attempts at once", h.most)
		}
		for _, s := range servers {
			if s.most > 4 {
				t.Errorf("up to %d attempts at once at one primary", s.most)
			}
			h.questions(s)
		}
		h.sleep(refreshTime * time.Second)
		most := 0
		seconds := map[int64]int{}
		for _, s := range servers {
			for _, q := range s.asked {
				seconds[q.when.Unix()]++
				most = max(most, seconds[q.when.Unix()])
			}
		}
		if most > 10*n/(refreshTime/10) || len(seconds) < refreshTime/20 {
			t.Errorf("up to %d queries a second within %d seconds, want the refreshes spread out", most, len(seconds))
		}
	})
}

// The first refreshes of unexpired copies are spread out at startup.
func TestStartSpreads(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{MaxConcurrent: 100})
		s := h.server(1, 5)
		zones := many(1000, s)
		for _, z := range zones {
			h.copies[z.Apex] = version(z.Apex, 5)
		}
		h.SetZones(zones)
		h.start()
		h.sleep(time.Second)
		first, _, _ := h.questions(s)
		h.sleep(10 * time.Second)
		rest, _, _ := h.questions(s)
		if first+rest != 1000 || first > 200 {
			t.Errorf("%d queries in the first second and %d later, want at most 200 of 1000 at first", first, rest)
		}
		h.wantEvents()
	})
}

// Regression: a restart or upgrade forgot a NOTIFY that had been acknowledged. The zone then waited
// for its first refresh, up to 20 minutes among 120,000 zones.
func TestNotifySurvivesRestart(t *testing.T) {
	run(t, func(t *testing.T) {
		zones := many(1000, newHouse(t, Options{}).server(1, 5))
		start := func(timers map[wire.Domain]Timers) (*house, *server) {
			h := newHouse(t, Options{MaxConcurrent: 100})
			s := h.server(1, 5)
			for _, z := range zones {
				h.copies[z.Apex] = version(z.Apex, 5)
			}
			maps.Copy(h.timers, timers)
			h.SetZones(zones)
			return h, s
		}
		old, s := start(nil)
		for _, z := range zones[:3] {
			old.Notified(z.Apex, s.addr.Addr(), new(uint32(6)))
		}
		h, _ := start(old.timers)
		h.start()
		h.sleep(time.Millisecond)
		for _, z := range zones[:3] {
			if h.state(z.Apex).LastTry.IsZero() {
				t.Errorf("%q was not refreshed at once", []byte(z.Apex))
			}
		}
		h.sleep(time.Minute)
		h, s = start(h.timers)
		h.start()
		h.sleep(time.Microsecond)
		h.wantQuestions(s, 0, 0, 0)
	})
}

// A dead primary's zones do not delay other zones, cause few queries, and are fetched soon after it
// recovers.
func TestDeadPrimary(t *testing.T) {
	suite.Slow(t)
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{MaxConcurrent: 8})
		dead, alive := h.server(1, 5), h.server(2, 5)
		dead.dead, alive.after = true, 10*time.Millisecond
		h.SetZones(append(many(5000, dead), many(500, alive)...))
		h.start()
		h.sleep(5 * time.Second)
		if got := len(h.happened()); got != 500 {
			t.Errorf("%d zones of the responding primary were installed, want 500", got)
		}
		h.sleep(time.Hour)
		if _, _, n := h.questions(dead); n > 400 || n < 300 {
			t.Errorf("the dead primary was asked %d times in an hour", n)
		}
		if st := h.state(many(5000, dead)[4999].Apex); !strings.Contains(st.LastError, "waiting to retry") || st.Next.IsZero() {
			t.Errorf("state of the dead primary's last zone = %+v, want it waiting for a scheduled retry", st)
		}
		h.change(func() { dead.dead, dead.after = false, 10*time.Millisecond })
		h.sleep(maxBackOff + 9*time.Second + 5000/2*10*time.Millisecond)
		soon := len(h.happened())
		h.sleep(maxRetry) // wait for the zones whose attempts failed
		if later := len(h.happened()); soon < 4980 || soon+later != 5000 {
			t.Errorf("%d of its zones were installed when it was back, %d later", soon, later)
		}
	})
}

// A NOTIFY marks a dead primary as alive.
func TestNotifyRevives(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		s := h.server(1, 5)
		s.dead = true
		zones := many(100, s)
		h.SetZones(zones)
		h.start()
		h.sleep(time.Hour)
		h.change(func() { s.dead = false })
		h.Notified(zones[7].Apex, s.addr.Addr(), nil)
		h.sleep(time.Second)
		soon := len(h.happened())
		h.sleep(10 * time.Second) // the zone whose query was in flight tries again when that times out
		if later := len(h.happened()); soon < 80 || soon+later != 100 {
			t.Errorf("%d zones were installed at once, %d later", soon, later)
		}
	})
}

// A zone that times out, is refused or causes a callback to panic does not affect the others.
func TestOneBadZone(t *testing.T) {
	bad := map[string]func(*house){
		"no answer": func(h *house) {
			ask := h.hooks.fetch
			h.hooks.fetch = func(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, came func()) (*fetch.Result, error) {
				if apex == badApex {
					return nil, &fetch.Error{Cause: fetch.Unreachable, From: p.Addr, Apex: apex, Problem: "no answer"}
				}
				return ask(ctx, p, apex, have, came)
			}
		},
		"refused": func(h *house) {
			h.refuse = func(apex wire.Domain, _ *fetch.Result) error {
				if apex == badApex {
					return errRefused
				}
				return nil
			}
		},
		"panic": func(h *house) {
			h.refuse = func(apex wire.Domain, _ *fetch.Result) error {
				if apex == badApex {
					panic("of one zone")
				}
				return nil
			}
		},
		"never ends": func(h *house) {
			ask := h.hooks.fetch
			h.hooks.fetch = func(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, came func()) (*fetch.Result, error) {
				if apex == badApex {
					<-ctx.Done()
					return nil, &fetch.Error{Cause: fetch.Cancelled, From: p.Addr, Apex: apex, Problem: "given up"}
				}
				return ask(ctx, p, apex, have, came)
			}
		},
	}
	for name, spoil := range bad {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				h := newHouse(t, Options{})
				s := h.server(1, 5)
				spoil(h)
				zones := append(many(50, s), Zone{Apex: badApex, Primaries: primariesOf(s)})
				h.SetZones(zones)
				h.start()
				h.sleep(time.Minute)
				if got := len(h.happened()); got != 50 {
					t.Errorf("%d good zones were installed", got)
				}
				if st := h.state(badApex); st.Held || st.LastError == "" && name != "never ends" {
					t.Errorf("state of the bad zone = %+v, want no copy, and an error unless the transfer still runs", st)
				}
				for i := range 5 {
					h.change(func() { s.serial++ })
					for _, z := range zones[:50] {
						h.Notified(z.Apex, s.addr.Addr(), nil)
					}
					h.sleep(10 * time.Second)
					if got := len(h.happened()); got != 50 {
						t.Errorf("round %d: %d good zones were installed", i, got)
					}
				}
			})
		})
	}
}

var badApex = apexOf("bad")

// Zones can be added, kept and removed. A removed zone's transfer is cancelled and not installed.
func TestSetZones(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a, b := h.server(1, 5), h.server(2, 6)
		zones := many(3, a)
		h.SetZones(zones[:2])
		h.start()
		h.sleep(time.Second)
		if n := len(h.happened()); n != 2 {
			t.Errorf("%d zones were installed, want 2", n)
		}
		h.questions(a)
		h.SetZones(zones)
		synctest.Wait()
		h.wantEvents("install z2-1.")
		h.wantQuestions(a, 0, 0, 1)

		// A new primary is queried immediately.
		moved := []Zone{zones[0], {Apex: zones[1].Apex, Primaries: primariesOf(b)}}
		h.SetZones(moved)
		h.sleep(time.Second)
		h.wantEvents("install z1-1.")
		h.wantQuestions(a, 0, 0, 0)
		if n := len(h.Status(anyState)); n != 2 {
			t.Errorf("Status() lists %d zones, want 2", n)
		}
		if h.Notified(zones[2].Apex, a.addr.Addr(), nil) || h.Notified(zones[1].Apex, a.addr.Addr(), nil) {
			t.Error("a NOTIFY for a removed zone, or from a removed primary, was accepted")
		}

		h.change(func() { a.serial, a.after = 7, time.Hour })
		h.Notified(zones[0].Apex, a.addr.Addr(), nil)
		h.sleep(time.Second)
		h.SetZones(moved[1:])
		h.sleep(time.Second)
		if h.underWay() != 0 {
			t.Error("the transfer of a removed zone was not cancelled")
		}
		h.sleep(3 * refreshTime * time.Second)
		h.wantEvents()
		h.SetZones(nil)
		h.sleep(refreshTime * time.Second)
		states := len(h.Status(anyState))
		h.Refresher.mu.Lock()
		defer h.Refresher.mu.Unlock()
		if len(h.peers) != 0 || h.agenda.Len() != 0 || states != 0 {
			t.Errorf("%d primaries, %d items, %d zones are left", len(h.peers), h.agenda.Len(), states)
		}
	})
}

// A zone without primaries reports an error and does not affect the others.
func TestNoPrimaries(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		h.SetZones([]Zone{{Apex: apex}})
		h.start()
		h.sleep(time.Hour)
		if st := h.state(apex); !strings.Contains(st.LastError, "no primaries") {
			t.Errorf("state of a zone without primaries = %+v, want an error that says so", st)
		}
	})
}

// Stopping Run cancels the attempts in flight.
func TestStop(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		s := h.server(1, 5)
		s.after = 24 * time.Hour
		h.SetZones(many(100, s))
		h.start()
		h.sleep(time.Second)
		if h.underWay() == 0 {
			t.Error("nothing is under way")
		}
		// Run stops when the test ends. A leaked goroutine would keep the synctest bubble from
		// exiting.
	})
}

// Status is sorted in canonical name order.
func TestStatusOrder(t *testing.T) {
	h := newHouse(t, Options{})
	s := h.server(1, 5)
	var zones []Zone
	for _, i := range []int{3, 1, 2} {
		zones = append(zones, Zone{Apex: apexOf(fmt.Sprint("z", i)), Primaries: primariesOf(s)})
	}
	h.SetZones(zones)
	var order strings.Builder
	for _, st := range h.Status(anyState) {
		order.Write([]byte(st.Apex)[1 : len(st.Apex)-1])
	}
	if order.String() != "z1z2z3" {
		t.Errorf("Status() has the order %s, want z1z2z3", &order)
	}
}
