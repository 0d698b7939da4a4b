package daemon

import (
	"context"
	"log/slog"
	"math"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/daemon/probing"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health/probe"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/monitor/monitortest"
	"geodns/internal/steer/snapshot"
)

// Regression: a server without IPv6 can't probe its nodes' IPv6 addresses. They counted as live, so
// a sticky failover waited for them forever.
func TestFailoverWithoutIPv6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var keeper *conditions.SnapshotKeeper
		var dead atomic.Pointer[netip.Addr]
		m := monitor.New(monitor.Options{
			Prober: monitortest.Prober(func(_ context.Context, k monitor.Key, _ *steertxt.Check) probe.Result {
				time.Sleep(10 * time.Millisecond)
				if k.Addr.Is6() {
					return probe.Result{Reason: "this machine has no IPv6", Local: true, Weight: -1}
				}
				return probe.Result{OK: dead.Load() == nil || k.Addr != *dead.Load(), Reason: "pretended", Weight: -1}
			}),
			Changed:     func() { keeper.ApplyVerdicts() },
			MaxInFlight: 10, Log: slog.New(slog.DiscardHandler),
		})
		keeper = conditions.New(snapshot.NewCurrent(), conditions.Options{
			Health: &probing.Probes{Monitor: m}, Probes: m.Results(3 * time.Second),
		})
		p := publish.New(keeper, publish.Options{Health: m})
		b := zone.NewBuilder()
		if _, err := zonefile.Parse(strings.NewReader(`$ORIGIN a.example.
$TTL 60
@ SOA ns1 hostmaster 1 2 3 4 60
@ NS ns1
ns1 A 192.0.2.53
db A 192.0.2.1
db AAAA 2001:db8::1
db A 192.0.2.2
db AAAA 2001:db8::2
one._node TXT "v=node2; addr=192.0.2.1; addr=2001:db8::1"
two._node TXT "v=node2; addr=192.0.2.2; addr=2001:db8::2"
db._check TXT "v=check2; type=tcp; port=3306; every=1s; timeout=500ms; rise=2"
db._steer TXT "v=steer2; policy=failover; order=one,two; check=db; failback=manual"
`), zonefile.Options{File: "zone"}, func(rr *wire.RR, _ zonefile.Pos) error { b.Add(rr); return nil }, func(f zonefile.Finding) { t.Fatalf("cannot parse the zone: %v", f) }); err != nil {
			t.Fatal(err)
		}
		z, _ := b.Finish()
		program, problems := p.Programs.Compile(z, nil)
		if program == nil {
			t.Fatalf("cannot compile the steering: %v", problems)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { m.Run(ctx) })
		defer running.Wait()
		defer cancel()
		p.Publish([]publish.Change{{Apex: z.Domain(), Zone: z, Steering: program}})
		m.AwaitFirstResults(ctx, 3*time.Second)
		serves := func(when, want string) {
			t.Helper()
			if got := activeSteps(keeper); len(got) != 1 || got[0].Step != want {
				t.Errorf("%s %+v serves, want %s", when, got, want)
			}
		}
		time.Sleep(time.Minute)
		serves("at first", "one")
		dead.Store(new(netip.MustParseAddr("192.0.2.1")))
		time.Sleep(time.Minute)
		serves("when that is dead", "two")
	})
}

func activeSteps(k interface {
	UrgentSteps(int) ([]conditions.ActiveStep, int)
},
) []conditions.ActiveStep {
	list, _ := k.UrgentSteps(math.MaxInt)
	return list
}
