package steer_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// quickest returns the fastest of many answer times for each cluster. They take turns, so that noise
// from other processes affects both alike.
func quickest(t *testing.T, a, b *cluster) (time.Duration, time.Duration) {
	t.Helper()
	least := [2]time.Duration{time.Hour, time.Hour}
	for i := range uint64(400) {
		c := [2]*cluster{a, b}[i%2]
		r := c.rule(t, "www", wire.TypeA)
		c.ask(netip.MustParseAddr("11.0.0.1"), i/2)
		start := time.Now()
		c.chooser.Address(&c.moment, r, steer.V4, nil)
		least[i%2] = min(least[i%2], time.Since(start))
	}
	return least[0], least[1]
}

// Regression test: with 200 sites of 500 tags each, a query took thousands of comparisons, so a few
// queries could starve the server.
func TestCostOfWords(t *testing.T) {
	suite.Slow(t)
	k := rankings(tableOf(t, t.TempDir(), "prefix,country,subdivision,lat,lon\n11.0.0.0/24,US,CA,37,-122\n"))
	serving := func(words string) *cluster {
		var b strings.Builder
		b.WriteString(top + "c._check TXT \"v=check2; type=tcp; port=80\"\nwww._steer TXT \"v=steer2; policy=nearest; check=c\"\n")
		for i := range 200 {
			fmt.Fprintf(&b, "s%d._site TXT ( \"v=site1; net=10.%d.0.0/16; at=%d,0\" %s )\nwww A 10.%d.0.1\n", i, i, i%90, words, i)
		}
		c := serve(t, b.String(), k)
		c.judge(func(netip.Addr, string) health.State { return health.Down })
		return c
	}
	var words strings.Builder
	for i := range 500 {
		fmt.Fprintf(&words, " \"; subdivision=US-%c%c%d\"", 'D'+i/100, 'A'+i/10%10, i%10)
	}
	if without, with := quickest(t, serving(""), serving(words.String())); with > 4*without {
		t.Errorf("an answer takes %v, and %v if the sites have many tags; want at most 4 times as long", without, with)
	}
}

// Regression test: picking from 1000 records took quadratic time.
func TestCostOfMany(t *testing.T) {
	k := rankings(tableOf(t, t.TempDir(), randomWorld(10)))
	for _, pick := range []string{"sticky", "weighted"} {
		few := workload{policy: "pick=" + pick, sites: 50, each: 4}
		many := workload{policy: "pick=" + pick, sites: 200, each: 5}
		if x, y := quickest(t, few.serve(t, k), many.serve(t, k)); y > 12*x {
			t.Errorf("pick=%s takes %v with 200 records, and %v with 1000", pick, x, y)
		}
	}
}
