package differential

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// In a referral to many name servers, Knot leaves the wildcard that matches the last one unexpanded.
func TestUnexpandedWildcardBelowCut(t *testing.T) {
	needGeodns(t)
	for _, servers := range []int{manyServers - 1, manyServers} {
		t.Run(fmt.Sprint(servers), func(t *testing.T) { compareReferral(t, servers) })
	}
}

func compareReferral(t *testing.T, servers int) {
	var text strings.Builder
	text.WriteString("@ 60 SOA ns.test. h.test. 1 2 3 4 5\n@ NS ns.test.\nsub NS matched.sub\n*.sub A 192.0.2.1\n")
	for i := range servers - 1 {
		fmt.Fprintf(&text, "sub NS h%d.sub\nh%d.sub A 192.0.2.2\n", i, i)
	}
	z := parseZone(t, "cut.test.", text.String())
	referral := newSample(t, z, nil, query{name: "sub." + z.Apex, typ: dns.TypeA})
	visitAll(t, []*sample{referral}, func(x *exchange) {
		counts := map[string]int{}
		if found := x.findings(counts); len(found) > 0 {
			t.Errorf("got the differences %+v, want none", found)
		}
		if got := counts["occluded-wildcard knot"]; got != 1 {
			t.Errorf("the rule applied to Knot %d times, want 1", got)
		}
	})
}
