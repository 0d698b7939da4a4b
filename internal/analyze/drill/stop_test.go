package drill

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/steer/snapshot"
)

// mesh is one member's view of a fleet. No order reaches or leaves the member in cut.
type mesh struct {
	self  string
	fleet map[string]*theatre
	cut   *atomic.Pointer[string]
}

func (m mesh) ListMembers() (self string, others []string, err error) {
	return m.self, slices.DeleteFunc(slices.Sorted(maps.Keys(m.fleet)), func(name string) bool { return name == m.self }), nil
}

func (m mesh) SendDrill(ctx context.Context, member string, order []byte) ([]byte, error) {
	if cut := *m.cut.Load(); cut == member || cut == m.self {
		return nil, errors.New("it cannot be reached")
	}
	return m.fleet[member].runner.ServeMember(ctx, m.self, order)
}

func TestStopReachesAllMembers(t *testing.T) {
	// A node that stays down keeps each member's report back for a minute.
	const zone = stageZone + `slow A 192.0.2.10
slow A 198.51.100.10
slow._steer TXT "v=steer2; check=smtp"
`
	for name, c := range map[string]struct {
		cutAtStart, cutAtStop, goesOn string
		local                         bool
	}{
		"whole fleet":                {},
		"starting member is lost":    {cutAtStop: "ns1", goesOn: "ns1"},
		"member takes no part":       {cutAtStart: "ns2"},
		"another server's own drill": {local: true, goesOn: "ns1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			fleet := map[string]*theatre{"ns1": open(t, zone), "ns2": open(t, zone), "ns3": open(t, zone)}
			var cut atomic.Pointer[string]
			cut.Store(&c.cutAtStart)
			for self, th := range fleet {
				th.rises = time.Hour
				th.runner.Members = mesh{self, fleet, &cut}
			}
			done := make(chan []Event)
			go func() {
				events, _ := fleet["ns1"].play(t.Context(), Order{For: 20 * time.Second, Fleet: !c.local})
				done <- events
			}()
			time.Sleep(2 * time.Second)
			cut.Store(&c.cutAtStop)
			if _, err := fleet["ns2"].runner.StopEverywhere(t.Context(), "it was stopped"); (err != nil) != c.local {
				t.Errorf("%s: the stop returned %v, want an error: %t", name, err, c.local)
			}
			time.Sleep(5 * time.Second)
			for member, th := range fleet {
				if got := th.loss.Lost("192.0.2.10"); got != (member == c.goesOn) {
					t.Errorf("%s: the outage goes on at %s: %t, want %t", name, member, got, !got)
				}
			}
			const want = "on ns2, it was stopped"
			if got := reportOf(t, <-done).End; c.goesOn == "" && got != want {
				t.Errorf("%s: the report's reason is %q, want %q", name, got, want)
			}
		})
	}
}

func TestStopCancelsDrillThatIsBeingPlanned(t *testing.T) {
	for _, c := range []struct {
		stopper          string
		fleet, cancelled bool
	}{{"ns1", false, true}, {"ns1", true, true}, {"ns2", true, true}, {"ns2", false, false}} {
		synctest.Test(t, func(t *testing.T) {
			fleet := map[string]*theatre{"ns1": open(t, stageZone), "ns2": open(t, stageZone)}
			var cut atomic.Pointer[string]
			cut.Store(new(""))
			for self, th := range fleet {
				th.runner.Members = mesh{self, fleet, &cut}
			}
			starter := fleet["ns1"]
			stop := sync.OnceFunc(func() {
				if s, err := fleet[c.stopper].runner.StopEverywhere(t.Context(), "it was stopped"); (s.Site == "lon") != c.cancelled {
					t.Errorf("%+v: the stop returned %+v and %v", c, s, err)
				}
			})
			starter.runner.server.Snapshot = func() *snapshot.Snapshot { // the plan is the first to ask
				stop()
				return starter.snapshot()
			}
			order := Order{For: time.Second, Fleet: c.fleet}
			if events, err := starter.play(t.Context(), order); (err != nil && len(events) == 0) != c.cancelled {
				t.Errorf("%+v: the drill returned %d events and %v", c, len(events), err)
			}
			if _, err := starter.play(t.Context(), order); err != nil {
				t.Errorf("%+v: the next drill failed with %v, want it to run", c, err)
			}
		})
	}
}
