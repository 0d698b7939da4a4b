package steer_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

const draws = 1_000_000

// within reports whether got matches want within a relative tolerance.
func within(got int, want, share float64) bool { return math.Abs(float64(got)-want) <= share*want }

// spread queries repeatedly and counts how often each record comes first, and how often it appears
// at all. The random numbers are fixed, so borderline results do not flake.
func spread(t *testing.T, c *cluster, client netip.Addr) (first, all []int) {
	t.Helper()
	r := c.rule(t, "www", wire.TypeA)
	n := len(c.addrs(t, "www", steer.V4))
	first, all = make([]int, n), make([]int, n)
	random := rand.New(rand.NewPCG(1, 2))
	for range draws {
		c.ask(client, random.Uint64())
		res := c.chooser.Address(&c.moment, r, steer.V4, nil)
		if res.Pick == nil {
			first[res.First]++
			continue
		}
		first[res.Pick[0]]++
		for _, i := range res.Pick {
			all[i]++
		}
	}
	return first, all
}

// Each live node comes first equally often.
func TestRotationIsEven(t *testing.T) {
	for _, n := range []int{2, 3, 7, 16} {
		c := serve(t, top+pool("www", n)+"www._steer TXT \"v=steer2; check=none\"\n", noWorld(t))
		first, _ := spread(t, c, netip.MustParseAddr("192.0.2.1"))
		for i, got := range first {
			if !within(got, draws/float64(n), 0.01) {
				t.Errorf("of %d nodes, node %d came first %d times", n, i, got)
			}
		}
	}
}

// The share of a down node is spread evenly over the others, not given to its neighbour.
func TestRotationOfLive(t *testing.T) {
	suite.Slow(t)
	c := serve(t, top+pool("www", 8)+"c._check TXT \"v=check2; type=tcp; port=80\"\nwww._steer TXT \"v=steer2; check=c\"\n", noWorld(t))
	c.down("192.0.2.1", "192.0.2.2", "192.0.2.5")
	first, _ := spread(t, c, netip.MustParseAddr("192.0.2.1"))
	for i, got := range first {
		want := draws / 5.0
		if i == 0 || i == 1 || i == 4 {
			want = 0
		}
		if !within(got, want, 0.01) {
			t.Errorf("node %d came first %d times, not %.0f", i, got, want)
		}
	}
}

// With two of sixteen nodes per answer, all nodes are used.
func TestFewOfMany(t *testing.T) {
	for _, pick := range []string{"rotate", "weighted"} {
		c := serve(t, top+pool("www", 16)+"www._steer TXT \"v=steer2; answers=2; check=none; pick="+pick+"\"\n", noWorld(t))
		first, all := spread(t, c, netip.MustParseAddr("192.0.2.1"))
		for i := range first {
			if !within(first[i], draws/16.0, 0.01) || !within(all[i], draws/8.0, 0.01) {
				t.Errorf("%s: node %d came first %d times, and %d times at all", pick, i, first[i], all[i])
			}
		}
	}
}

// The load stays even if the number of nodes is not a multiple of answers=.
func TestFewOfAnyNumber(t *testing.T) {
	c := serve(t, top+pool("www", 7)+"www._steer TXT \"v=steer2; answers=3; check=none\"\n", noWorld(t))
	first, all := spread(t, c, netip.MustParseAddr("192.0.2.1"))
	for i := range first {
		if !within(first[i], draws/7.0, 0.01) || !within(all[i], draws*3/7.0, 0.01) {
			t.Errorf("node %d came first %d times, and %d times at all", i, first[i], all[i])
		}
	}
}

// Each node comes first in proportion to its weight.
func TestWeights(t *testing.T) {
	suite.Slow(t)
	weights := []int{1, 2, 3, 10, 4, 0}
	var b strings.Builder
	sum := 0.0
	for i, w := range weights {
		fmt.Fprintf(&b, "; weight=%d@192.0.2.%d", w, i+1)
		sum += float64(w)
	}
	for _, answers := range []int{0, 2, len(weights)} {
		text := fmt.Sprintf("www._steer TXT \"v=steer2; pick=weighted%s; check=none\"\n", b.String())
		if answers > 0 {
			text = strings.Replace(text, "pick=", fmt.Sprintf("answers=%d; pick=", answers), 1)
		}
		c := serve(t, top+pool("www", len(weights))+text, noWorld(t))
		first, _ := spread(t, c, netip.MustParseAddr("192.0.2.1"))
		for i, w := range weights {
			if !within(first[i], draws*float64(w)/sum, 0.01) {
				t.Errorf("answers=%d: the node of weight %d came first %d times", answers, w, first[i])
			}
		}
	}
}

// A site's weight is divided among its nodes, except those with an explicit weight. A site's
// default weight is its number of nodes.
func TestWeightsOfSites(t *testing.T) {
	c := serve(t, top+`www A 192.0.2.1
www A 192.0.2.2
www A 198.51.100.1
www A 198.51.100.2
lon._site TXT "v=site1; net=192.0.2.0/24"
nyc._site TXT "v=site1; net=198.51.100.0/24"
big._node TXT "v=node2; addr=198.51.100.2; weight=7"
www._steer TXT "v=steer2; pick=weighted; weight=3@lon; weight=1@198.51.100.1; check=none"
`, noWorld(t))
	first, _ := spread(t, c, netip.MustParseAddr("192.0.2.1"))
	for i, share := range []float64{1.5, 1.5, 1, 1} {
		if !within(first[i], draws*share/5, 0.01) {
			t.Errorf("node %d came first %d times, not %.0f", i, first[i], draws*share/5)
		}
	}
}

// A 5% canary gets 5%, however many other nodes there are and even if some are down.
func TestCanary(t *testing.T) {
	suite.Slow(t)
	const n = 100_000
	for _, nodes := range []int{1, 2, 7, 40} {
		for i, answers := range []int{nodes + 1, 0, 2} {
			t.Run(fmt.Sprintf("%d nodes, answers=%d", nodes, answers), func(t *testing.T) {
				suite.Extra.Case(t, nodes == 2 || i == nodes%3)
				text := "www._steer TXT \"v=steer2; pick=weighted; weight=95@ams; weight=5@203.0.113.10; check=web"
				if answers > 0 {
					text += fmt.Sprintf("; answers=%d", answers)
				}
				c := serve(t, top+pool("www", nodes)+"www A 203.0.113.10\nams._site TXT \"v=site1; net=192.0.2.0/24\"\nweb._check TXT \"v=check2; type=tcp; port=80\"\n"+text+"\"\n", noWorld(t))
				r := c.rule(t, "www", wire.TypeA)
				for _, down := range []string{"", "192.0.2.1"} {
					if c.down(down); nodes == 1 && down != "" {
						continue
					}
					random, canary := rand.New(rand.NewPCG(1, 2)), 0
					client := netip.MustParseAddr("192.0.2.1")
					for range n {
						c.ask(client, random.Uint64())
						if res := c.chooser.Address(&c.moment, r, steer.V4, nil); int(res.Pick[0]) == nodes {
							canary++
						}
					}
					if got := 100 * float64(canary) / n; math.Abs(got-5) > 0.3 {
						t.Errorf("beside %d nodes, answers=%d, %q down: the canary has %.2f %%", nodes, answers, down, got)
					}
				}
			})
		}
	}
}

// If one node outweighs the rest, they are all equally likely to come second. Reusing rejected
// random numbers once gave the last node 24% too few answers.
func TestHeavyAmongMany(t *testing.T) {
	c := serve(t, top+pool("www", 8)+"www._steer TXT \"v=steer2; pick=weighted; weight=70@192.0.2.1; answers=2; check=none\"\n", noWorld(t))
	first, all := spread(t, c, netip.MustParseAddr("192.0.2.1"))
	for i := 1; i < 8; i++ {
		// A light node comes second after either the heavy node or another light one.
		second := 70.0/77/7 + 6*1.0/77/76
		if !within(first[i], draws/77.0, 0.03) || !within(all[i]-first[i], draws*second, 0.015) {
			t.Errorf("node %d was first %d times, and second %d times, not %.0f", i, first[i], all[i]-first[i], draws*second)
		}
	}
}

// The second record is drawn by weight from the remaining ones.
func TestSecondIsWeighted(t *testing.T) {
	c := serve(t, top+pool("www", 3)+"www._steer TXT \"v=steer2; pick=weighted; answers=2; weight=1@192.0.2.1; weight=2@192.0.2.2; weight=3@192.0.2.3; check=none\"\n", noWorld(t))
	r := c.rule(t, "www", wire.TypeA)
	random := rand.New(rand.NewPCG(1, 2))
	pairs := map[[2]uint16]int{}
	for range draws {
		c.ask(netip.MustParseAddr("192.0.2.1"), random.Uint64())
		res := c.chooser.Address(&c.moment, r, steer.V4, nil)
		pairs[[2]uint16{res.Pick[0], res.Pick[1]}]++
	}
	for a := range uint16(3) {
		for b := range uint16(3) {
			want := 0.0
			if a != b {
				want = draws * float64(a+1) / 6 * float64(b+1) / float64(6-(a+1))
			}
			if got := pairs[[2]uint16{a, b}]; !within(got, want, 0.015) {
				t.Errorf("%d then %d: %d times, not %.0f", a, b, got, want)
			}
		}
	}
}

// stickyFirst returns a function that gives the first address in a client's answer.
func (c *cluster) stickyFirst(t fataler) func(client netip.Addr, draw uint64) netip.Addr {
	t.Helper()
	r, addrs := c.rule(t, "www", wire.TypeA), c.addrs(t, "www", steer.V4)
	return func(client netip.Addr, draw uint64) netip.Addr {
		c.ask(client, draw)
		return picked(addrs, c.chooser.Address(&c.moment, r, steer.V4, nil))[0]
	}
}

const stickyZone = "c._check TXT \"v=check2; type=tcp; port=80\"\nwww._steer TXT \"v=steer2; pick=sticky; check=c; answers=2\"\n"

// networks returns n IPv4 and then n IPv6 clients, each in a different network.
func networks(n int) (out []netip.Addr) {
	random := rand.New(rand.NewPCG(3, 4))
	seen := map[netip.Prefix]bool{}
	for len(out) < 2*n {
		var a netip.Addr
		bits := 24
		if len(out) < n {
			x := random.Uint32()
			a = netip.AddrFrom4([4]byte{byte(x >> 24), byte(x >> 16), byte(x >> 8), byte(x)})
		} else {
			x := random.Uint64()
			b := [16]byte{0x20}
			for i := range 8 {
				b[1+i] = byte(x >> (8 * i))
			}
			a, bits = netip.AddrFrom16(b), 56
		}
		if p, _ := a.Prefix(bits); !seen[p] {
			seen[p] = true
			out = append(out, a)
		}
	}
	return out
}

// Losing one of ten nodes moves only that node's clients, and spreads them over all remaining
// nodes.
func TestStickyMovesOnlyTheirs(t *testing.T) {
	suite.Slow(t)
	c := serve(t, top+pool("www", 10)+stickyZone, noWorld(t))
	clients, first := networks(20_000), c.stickyFirst(t)
	c.down()
	before := map[netip.Addr]netip.Addr{}
	share := map[netip.Addr]int{}
	for _, a := range clients {
		before[a] = first(a, 1)
		share[before[a]]++
	}
	for _, node := range c.addrs(t, "www", steer.V4) {
		if !within(share[node], float64(len(clients))/10, 0.05) {
			t.Errorf("%v has %d of %d clients", node, share[node], len(clients))
		}
	}
	for _, lost := range c.addrs(t, "www", steer.V4) {
		c.down(lost.String())
		to := map[netip.Addr]int{}
		for i, a := range clients {
			now := first(a, uint64(i))
			if before[a] != lost && now != before[a] {
				t.Fatalf("without %v, %v moved from %v to %v", lost, a, before[a], now)
			}
			if before[a] == lost {
				to[now]++
			}
		}
		for node, n := range to {
			if !within(n, float64(share[lost])/9, 0.25) {
				t.Errorf("of %d clients of %v, %v got %d", share[lost], lost, node, n)
			}
		}
		if len(to) != 9 || to[lost] != 0 {
			t.Errorf("the clients of %v went to %v", lost, to)
		}
	}
	c.down()
	for _, a := range clients {
		if now := first(a, 9); now != before[a] {
			t.Fatalf("%v did not come back to %v, but to %v", a, before[a], now)
		}
	}
}

// A sticky pick depends only on the client's network, not on the random number or record order. The
// scope is that network.
func TestStickyNetwork(t *testing.T) {
	c := serve(t, top+pool("www", 10)+stickyZone, noWorld(t))
	lines := strings.Split(strings.TrimSpace(pool("www", 10)), "\n")
	slices.Reverse(lines)
	other := serve(t, top+strings.Join(lines, "\n")+"\n"+stickyZone, noWorld(t))
	c.down()
	other.down()
	random, first, otherFirst := suite.Rand(t, 6), c.stickyFirst(t), other.stickyFirst(t)
	for _, a := range networks(2000) {
		want := first(a, random.Uint64())
		if got := otherFirst(a, random.Uint64()); got != want {
			t.Fatalf("%v gets %v, and %v where the records stand in another order", a, want, got)
		}
		res := c.chooser.Address(&c.moment, c.rule(t, "www", wire.TypeA), steer.V4, nil)
		p, err := a.Prefix(int(res.Scope))
		if err != nil || int(res.Scope) != map[bool]int{true: 24, false: 56}[a.Is4()] {
			t.Fatalf("%v has the scope %d", a, res.Scope)
		}
		for range 8 {
			if got := first(inside(random, p), random.Uint64()); got != want {
				t.Fatalf("%v of %v gets %v, %v gets %v", inside(random, p), p, got, a, want)
			}
		}
	}
}

// inside returns a random address in p.
func inside(random *rand.Rand, p netip.Prefix) netip.Addr {
	b := p.Addr().AsSlice()
	for i := p.Bits(); i < 8*len(b); i++ {
		b[i/8] ^= byte(random.Uint32()&1) << (7 - i%8)
	}
	a, _ := netip.AddrFromSlice(b)
	return a
}
