package steer_test

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// dualNodes returns four nodes with an address of each family. The AAAA records are in reverse order.
func dualNodes() string {
	var b strings.Builder
	for i := 1; i <= 4; i++ {
		fmt.Fprintf(&b, "www A 192.0.2.%d\nwww AAAA 2001:db8::%d\n", i, 5-i)
		fmt.Fprintf(&b, "n%d._node TXT \"v=node1; addr=192.0.2.%[1]d; addr=2001:db8::%[1]d\"\n", i)
	}
	return b.String()
}

// A sticky client gets the same node in both families, and the IPv4 address that it gets without _node records.
func TestStickyNodeInBothFamilies(t *testing.T) {
	const policy = "www._steer TXT \"v=steer1; pick=sticky; answers=1%s\"\n"
	alone := serve(t, top+pool("www", 4)+fmt.Sprintf(policy, ""), noWorld(t))
	for _, policies := range []string{fmt.Sprintf(policy, ""), fmt.Sprintf(policy, "; type=A") + fmt.Sprintf(policy, "; type=AAAA")} {
		tied := serve(t, top+dualNodes()+policies, noWorld(t))
		for n := range 200 {
			client := netip.AddrFrom4([4]byte{10, 0, byte(n), 1})
			get := func(c *cluster, f steer.Family) netip.Addr {
				c.ask(client, 0)
				return picked(c.addrs(t, "www", f), c.chooser.Address(&c.moment, c.rule(t, "www", typeOf(f)), f, nil))[0]
			}
			four, six := get(tied, steer.V4), get(tied, steer.V6)
			if want := get(alone, steer.V4); four != want || six.As16()[15] != want.As4()[3] {
				t.Fatalf("%s got %s and %s, want both addresses of the node %s\n%s", client, four, six, want, policies)
			}
		}
	}
}

// Shares gives what clients get behind a resolver that shuffles: an equal part of each answer.
func TestSharesAreThoseOfShuffledAnswers(t *testing.T) {
	const clients = 40_000
	for _, tags := range []string{"", "; answers=1", "; answers=2", "; answers=3", "; answers=3; weight=0@192.0.2.4"} {
		text := top + pool("www", 5) + `www._steer TXT "v=steer1; pick=weighted; weight=50@192.0.2.1; weight=9@192.0.2.2` + tags + `"`
		c := serve(t, text, noWorld(t))
		r := c.rule(t, "www", wire.TypeA)
		got := make([]float64, 5)
		for n := range clients {
			answer := c.answerOf(r, n)
			for _, i := range answer {
				got[i] += 1 / float64(clients*len(answer))
			}
		}
		want := c.moment.Shares(r, steer.V4, []uint16{0, 1, 2, 3, 4})
		if !slices.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) < 0.01 }) {
			t.Errorf("with %q, clients got the shares %.3f, want %.3f", tags, got, want)
		}
	}
}
