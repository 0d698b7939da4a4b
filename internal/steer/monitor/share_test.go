package monitor

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/place"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// Regression: a check shared with a zone that had thousands of checks on the same node was charged
// to that zone and starved.
func TestSameCheckOfCrowdedZone(t *testing.T) {
	suite.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, func(_ *bench, o *options) { o.rateLimited = true })
		many := program(t, webCheck, addr(1))
		for i := range 4000 {
			c, _ := steertxt.ParseCheck(fmt.Appendf(nil, "v=check2; type=tcp; port=%d; every=1s; timeout=500ms", 1000+i), steertxt.Origin{Apex: []byte("\x07example\x00")})
			many.Checks = append(many.Checks, steer.Check{Name: "many", Zone: "example.", Check: c})
			many.Targets = append(many.Targets, steer.Target{Addr: addr(1), Check: i + 1})
		}
		b.m.Bind(many, nil)
		p := checked(t, "other.example.", webCheck, addr(1))
		b.m.Bind(p, nil)
		synctest.Sleep(20 * time.Second)
		if n := b.count(Key{Addr: addr(1), Check: p.Checks[0].Check.String()}); n < 19 {
			t.Errorf("probed %d times in 20 s, want each second", n)
		}
	})
}

// Regression: one zone's commands used up an entry's process limit, so all probes from other zones
// failed.
func TestZonesShareCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const exec = "v=check2; type=exec; use=x; every=1s; timeout=500ms"
		var under, most atomic.Int32
		b := run(t, nil, func(b *bench, o *options) {
			o.Probe = func(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
				defer under.Add(-1)
				most.Store(max(most.Load(), under.Add(1)))
				return b.probe(ctx, k, c)
			}
		})
		var addrs []netip.Addr
		for i := range 1000 {
			addrs = append(addrs, addr(2+i))
		}
		b.silence(true, addrs...)
		b.m.Bind(checked(t, "hostile.example.", exec, addrs...), nil)
		p := checked(t, "other.example.", exec, addr(1))
		b.m.Bind(p, nil)
		synctest.Sleep(20 * time.Second)
		if n := b.count(Key{Addr: addr(1), Check: p.Checks[0].Check.String()}); n < 19 || most.Load() > probe.MaxRunning {
			t.Errorf("probed %d times in 20 s, with %d programs at once; want each second, and %d at most", n, most.Load(), probe.MaxRunning)
		}
	})
}

// checked compiles a zone with one name that has the given check and addresses.
func checked(t *testing.T, apex, check string, addrs ...netip.Addr) *steer.Program {
	t.Helper()
	text := "$ORIGIN " + apex + "\n$TTL 60\n@ SOA ns1 hostmaster 1 2 3 4 60\n@ NS ns1\nns1 A 192.0.2.53\n" +
		"www._steer TXT \"v=steer2; check=web\"\nweb._check TXT \"" + check + "\"\n"
	for _, a := range addrs {
		text += "www A " + a.String() + "\n"
	}
	p, problems := steer.Compile(parseZone(t, text), steer.Options{Rankings: steer.NewRankings(func() *place.Table { return nil })})
	if p == nil {
		t.Fatalf("compiling the steering: %v", problems)
	}
	return p
}

func parseZone(t *testing.T, text string) *zone.Zone {
	t.Helper()
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{File: "zone"}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil {
			return p
		}
		return nil
	}, func(f zonefile.Finding) { t.Errorf("parsing the zone: %v", f) })
	if err != nil {
		t.Fatal(err)
	}
	z, _ := b.Finish()
	return z
}
