package conditions

import (
	"fmt"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// BenchmarkVerdict measures one verdict change with 100,000 failovers, either in zones of 100 or
// all in one zone.
func BenchmarkVerdict(b *testing.B) {
	const rules = 100_000
	for _, each := range []int{100, rules} {
		b.Run(fmt.Sprintf("%d a zone", each), func(b *testing.B) {
			states := make([]health.State, 2*rules)
			up := healthtest.Verdicts(states, nil)
			states[0] = health.Down
			now, next := up, healthtest.Verdicts(states, nil)
			k := New(snapshot.NewCurrent(), Options{Health: fakeHealth{verdicts: func() *health.Verdicts { return now }}})
			var c snapshot.Change
			for i := range rules / each {
				s := snapshot.Steered(manyFailovers(b, i, each))
				for local := range s.Steering.Targets {
					s.Steering.Slots = append(s.Steering.Slots, uint32(2*i*each+local))
				}
				c.Put = append(c.Put, s)
			}
			k.Serve(c)
			b.ReportAllocs()
			for b.Loop() {
				now, next = next, now
				k.ApplyVerdicts()
			}
		})
	}
}

// manyFailovers compiles a zone with n failovers that share no nodes.
func manyFailovers(tb testing.TB, number, n int) *steer.Program {
	var text strings.Builder
	text.WriteString("db._check TXT \"v=check2; type=tcp; port=3306\"\n")
	for i := range n {
		at := 2 * (number*n + i)
		one, two := fmt.Sprintf("10.%d.%d.%d", at>>16, at>>8&255, at&255), fmt.Sprintf("10.%d.%d.%d", at>>16, at>>8&255, at&255+1)
		fmt.Fprintf(&text, "n%d A %s\nn%d A %s\nn%d._steer TXT \"v=steer2; policy=failover; order=%s,%s; check=db\"\n", i, one, i, two, i, one, two)
	}
	return programOf(tb, fmt.Sprintf("z%d.example.", number), text.String())
}

// programOf compiles a zone's steering.
func programOf(tb testing.TB, origin, text string) *steer.Program {
	p, found := steer.Compile(zoneOf(tb, origin, text), steer.Options{})
	if p == nil {
		tb.Fatal(found)
	}
	return p
}

// zoneOf builds a zone from the records below its SOA and NS.
func zoneOf(tb testing.TB, origin, text string) *zone.Zone {
	text = "$ORIGIN " + origin + "\n$TTL 300\n@ SOA ns1 hostmaster 1 2 3 4 60\n@ NS ns1\nns1 A 192.0.2.53\n" + text
	build := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{File: "zone"}, func(rr *wire.RR, _ zonefile.Pos) error {
		build.Add(rr)
		return nil
	}, func(f zonefile.Finding) { tb.Fatal(f) })
	if err != nil {
		tb.Fatal(err)
	}
	z, problems := build.Finish()
	if z == nil {
		tb.Fatalf("cannot build the zone: %v", problems)
	}
	return z
}
