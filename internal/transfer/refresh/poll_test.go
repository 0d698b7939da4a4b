package refresh

import (
	"sync"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/tests/harness/suite"
)

// crowd is a secondary with too many monitored zones to poll each of them every pulse.
type crowd struct {
	*house
	zones     []Zone
	unsettled sync.Map // by apex
}

func newCrowd(t *testing.T, zones, primaries int) (c *crowd, s []*server) {
	c = &crowd{}
	c.house = newHouse(t, Options{Copies: &hooks{monitored: func(wire.Domain) bool { return true }, unsettled: func(apex wire.Domain) bool {
		_, is := c.unsettled.Load(string(apex))
		return is
	}}})
	for i := range primaries {
		s = append(s, c.server(i, 5))
		s[i].after, s[i].has = time.Millisecond, map[wire.Domain]*zone.Zone{}
	}
	c.zones = many(zones, s...)
	c.SetZones(c.zones)
	c.start()
	c.sleep(5 * time.Second)
	return c, s
}

func (c *crowd) wantHeard(want int) {
	c.t.Helper()
	heard := 0
	for _, z := range c.zones {
		if c.Heard(z.Apex) {
			heard++
		}
	}
	if heard != want {
		c.t.Fatalf("%d zones heard after %v, want %d", heard, time.Since(c.begin), want)
	}
}

func TestPollsAreBounded(t *testing.T) {
	suite.Slow(t)
	for _, zones := range []int{200, 2000} {
		run(t, func(t *testing.T) {
			c, s := newCrowd(t, zones, 1)
			c.questions(s[0])
			c.sleep(10 * time.Second)
			if n, _, _ := c.questions(s[0]); n < 500 || n > 600 {
				t.Errorf("%d zones: %d polls in 10 s", zones, n)
			}
			c.wantHeard(zones)
		})
	}
}

// All zones notice the loss and the return of their primaries without waiting for their turn.
func TestCrowdLosesPrimaries(t *testing.T) {
	suite.Slow(t)
	for _, test := range []struct{ primaries, returns int }{{1, 0}, {2, 0}, {2, 1}} {
		run(t, func(t *testing.T) {
			c, s := newCrowd(t, 1500, test.primaries)
			for _, p := range s {
				c.change(func() { p.dead = true })
			}
			c.sleep(pulseWait - time.Second)
			c.wantHeard(len(c.zones))
			c.sleep(time.Second + pulse + time.Duration(test.primaries-1)*pulseWait)
			c.wantHeard(0)
			c.change(func() { s[test.returns].dead = false })
			c.sleep(2 * LostAfter) // the fake never answers the queries in flight
			c.wantHeard(len(c.zones))
		})
	}
}

// A primary that responds but can't be followed is also noticed without a full turn.
func TestCrowdSeesOlderSerials(t *testing.T) {
	suite.Slow(t)
	run(t, func(t *testing.T) {
		c, s := newCrowd(t, 1500, 1)
		c.change(func() { s[0].serial = 4 })
		c.sleep(2 * LostAfter)
		c.wantHeard(0)
		c.change(func() { s[0].serial = 5 })
		c.sleep(pulse)
		c.wantHeard(len(c.zones))
	})
}

// An unsettled zone in a crowd has the same link, within the same time, as a zone on its own.
func TestUnsettledZoneInCrowd(t *testing.T) {
	suite.Slow(t)
	run(t, func(t *testing.T) {
		alone, a := newCrowd(t, 5, 1)
		crowded, b := newCrowd(t, 1500, 1)
		random := suite.Rand(t, 2)
		for step := range 16 {
			apex := alone.zones[random.IntN(5)].Apex
			z, broken, settles := version(apex, uint32(step*random.IntN(2)+4)), []error{nil, nil, errRefused}[random.IntN(3)], random.IntN(2) == 0
			for c, s := range map[*crowd]*server{alone: a[0], crowded: b[0]} {
				c.change(func() { s.has[apex], s.broken = z, broken })
				if _, was := c.unsettled.Swap(string(apex), nil); !was {
					c.Verify(apex)
				}
			}
			alone.sleep(LostAfter)
			if got, want := crowded.Link(apex), alone.Link(apex); got != want {
				t.Fatalf("step %d: link %v, want %v", step, got, want)
			}
			if settles {
				crowded.unsettled.Delete(string(apex))
			}
		}
	})
}

// Transfers continue while earlier zones wait for the disk, up to a limit.
func TestInstallsOverlap(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{MaxConcurrent: 4})
		s, disk := h.server(1, 5), make(chan struct{})
		h.installing = func() { <-disk }
		h.SetZones(many(1000, s))
		h.start()
		h.wantQuestions(s, 0, 0, maxInstalling+1)
		close(disk)
		h.sleep(time.Second)
		if n := len(h.happened()); n != 1000 || s.most != 1 {
			t.Errorf("%d zones installed, %d transfers at once", n, s.most)
		}
	})
}
