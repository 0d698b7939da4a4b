package refresh

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// Regression test: a responsive primary counted as reachable even if its transfers failed.
func TestHeard(t *testing.T) {
	suite.Slow(t)
	for name, test := range map[string]struct {
		zones   int
		happens func(h *house, a, b *server)
		lost    bool
	}{
		"quiet":                        {1, func(*house, *server, *server) {}, false},
		"older":                        {1, func(_ *house, a, b *server) { a.serial, b.serial = 4, 3 }, true},
		"one older, one the same":      {1, func(_ *house, a, _ *server) { a.serial = 4 }, false},
		"transfers fail":               {1, func(_ *house, a, b *server) { a.serial, b.serial, a.broken, b.broken = 6, 6, errRefused, errRefused }, true},
		"transfers of one fail":        {1, func(_ *house, a, b *server) { a.serial, b.serial, a.broken = 6, 6, errRefused }, false},
		"one can't be had, one is old": {1, func(_ *house, a, _ *server) { a.serial, a.broken = 6, errRefused }, false},
		"versions are refused": {1, func(h *house, a, b *server) {
			a.serial, b.serial = 6, 6
			h.refuse = func(wire.Domain, *fetch.Result) error { return errRefused }
		}, true},
		"the first dead":  {1, func(_ *house, a, _ *server) { a.dead = true }, false},
		"the second dead": {1, func(_ *house, _, b *server) { b.dead = true }, false},
		"both dead":       {1, func(_ *house, a, b *server) { a.dead, b.dead = true, true }, true},
		// Most zones just wait for the dead primaries and send no queries.
		"both dead, many zones": {100, func(_ *house, a, b *server) { a.dead, b.dead = true, true }, true},
		"many zones, one dead":  {100, func(_ *house, a, _ *server) { a.dead = true }, false},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				h := newHouse(t, Options{Copies: &hooks{monitored: func(wire.Domain) bool { return true }}})
				a, b := h.server(1, 5), h.server(2, 5)
				zones := many(test.zones, a, b)
				h.SetZones(zones)
				h.start()
				h.sleep(20 * time.Second)
				heard := func() (n int) {
					for _, z := range zones {
						if h.Heard(z.Apex) {
							n++
						}
					}
					return n
				}
				h.change(func() { test.happens(h, a, b) })
				h.sleep(LostAfter - pulse - time.Millisecond)
				if n := heard(); n != test.zones {
					t.Errorf("only %d of %d zones are still connected a moment later", n, test.zones)
				}
				h.sleep(pulse + time.Millisecond)
				for range 100 {
					if n := heard(); test.lost && n != 0 || !test.lost && n != test.zones {
						t.Fatalf("%d of %d zones are connected after %v, want the primary lost: %t", n, test.zones, time.Since(h.begin), test.lost)
					}
					h.sleep(time.Second)
				}
				if lost := h.state(zones[0].Apex).Lost; lost != test.lost {
					t.Errorf("State.Lost = %t, want %t", lost, test.lost)
				}
			})
		})
	}
}

// The primary counts as reachable as long as a transfer makes progress.
func TestHeardDuringTransfer(t *testing.T) {
	for _, stalls := range []bool{false, true} {
		run(t, func(t *testing.T) {
			h := newHouse(t, Options{Copies: &hooks{monitored: func(wire.Domain) bool { return true }}})
			s := h.server(1, 5)
			ask, comes := h.hooks.fetch, 0
			h.hooks.fetch = func(ctx context.Context, p fetch.Primary, apex wire.Domain, have *zone.Zone, came func()) (*fetch.Result, error) {
				for range comes {
					time.Sleep(time.Second) // on the fake clock
					came()
				}
				if stalls && comes > 0 {
					time.Sleep(time.Minute) // on the fake clock
				}
				return ask(ctx, p, apex, have, came)
			}
			h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(s)}})
			h.start()
			h.sleep(10 * time.Second)
			comes = 60
			h.change(func() { s.serial = 6 })
			for range 62 {
				if h.sleep(time.Second); !h.Heard(apex) {
					t.Fatal("the primary counts as lost while it sends the zone")
				}
			}
			h.sleep(LostAfter)
			if st := h.state(apex); h.Heard(apex) == stalls || st.Serial == 6 == stalls {
				t.Errorf("transfer stalls: %t; connected: %t, state %+v; want a connection and serial 6 unless it stalls", stalls, h.Heard(apex), st)
			}
			h.sleep(time.Minute)
			if !h.Heard(apex) {
				t.Error("the primary counts as lost after it sent the zone")
			}
		})
	}
}

// An on-demand check returns the current state promptly, however old the last query is.
func TestAsk(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		var log harness.Output
		h.o.Log = slog.New(slog.NewTextHandler(&log, nil))
		h.start()
		for _, test := range []struct {
			serial uint32
			dead   bool
			broken error
			heard  bool
			within time.Duration
		}{
			{5, false, nil, true, time.Second},
			{6, false, errRefused, false, time.Second},
			{6, false, nil, true, time.Second},
			{6, true, nil, false, pulseWait + time.Second},
			{7, false, nil, true, time.Second},
		} {
			h.sleep(2 * time.Minute)
			h.change(func() { s.serial, s.dead, s.broken = test.serial, test.dead, test.broken })
			begin := time.Now()
			heard := h.CheckPrimaries(apex)
			if took := time.Since(begin); heard != test.heard || took > test.within || h.Heard(apex) != heard {
				t.Errorf("want %+v, but the check returned %t after %v, and the link is connected: %t", test, heard, took, h.Heard(apex))
			}
			h.sleep(time.Millisecond)
			if test.heard && strings.Contains(log.String(), "primary lost") {
				t.Errorf("%+v: a primary that responds was logged as lost", test)
			}
			log.Reset()
		}
	})
}
