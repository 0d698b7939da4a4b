package converge

import (
	"context"
	"testing"
	"time"
)

func TestAwaitPeers(t *testing.T) {
	const limit = 3 * time.Second
	for _, c := range []struct {
		name        string
		peer        func(h *house, s *server)
		least, most time.Duration
	}{
		{"has the version", func(h *house, s *server) {
			h.change(func() { s.serial = 2 })
			h.sleep(time.Second)
		}, 0, 0},
		{"gets it in a second", func(h *house, s *server) {
			time.AfterFunc(time.Second, func() { h.change(func() { s.serial = 2 }) })
		}, time.Second, 2 * time.Second},
		{"never gets it", func(*house, *server) {}, limit, limit},
		{"is known to be dead", func(h *house, s *server) {
			h.change(func() { s.dead = true })
			h.sleep(time.Minute)
		}, 0, 0},
		{"has long lacked the zone", func(h *house, s *server) {
			h.change(func() { s.lost = true })
			h.sleep(time.Minute)
		}, 0, 0},
	} {
		run(t, 1, Options{}, func(h *house, s []*server) {
			h.change(func() { s[0].serial = 1 })
			h.Published(zoneA, 2)
			c.peer(h, s[0])
			ctx, cancel := context.WithTimeout(h.t.Context(), limit)
			defer cancel()
			began := time.Now() // on the test's clock
			h.AwaitPeers(ctx)
			if got := time.Since(began); got < c.least || got > c.most {
				t.Errorf("a peer that %s was awaited for %v, want %v to %v", c.name, got, c.least, c.most)
			}
		})
	}
}
