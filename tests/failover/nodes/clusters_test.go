package nodes

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"geodns/tests/harness/needs"

	"github.com/miekg/dns"
)

// Cluster 4: all nodes are active, and each answer has two. Traffic is spread evenly, including a
// failed node's share. A client that ignores the TTL still has a working address if one of the two
// fails.
func TestActive(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11, 12, 13)
	c.zone(records(nodes) + `
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; check=web; answers=2"
`)
	c.serve()
	w := c.watchEvery(gap, "www", dns.TypeA, "")
	c.finds("up", addrs(nodes)...)
	begin := time.Now()
	w.shares(begin, addrs(nodes))

	died := nodes[1].kill()
	calm := w.rests(nodes[1].addr)
	w.shares(calm, addrs([]*node{nodes[0], nodes[2], nodes[3]}))
	w.judge([]outage{{node: nodes[1].addr, from: either(died, calm)}}, killed)
	w.always(begin, func(s *sighting) string {
		if len(s.addrs) != 2 || s.addrs[0] == s.addrs[1] {
			return "there are not two addresses"
		}
		return ""
	})
}

// shares fails the test if the answers since the given time are spread unevenly over nodes, or
// include other addresses.
func (w *watcher) shares(since time.Time, nodes []netip.Addr) {
	w.t.Helper()
	seen := 0
	w.until("is answered 400 times", since, func(*sighting) bool { seen++; return seen == 400 })
	first, total := map[netip.Addr]int{}, 0
	for _, s := range w.sightings() {
		if s.asked.Before(since) || len(s.addrs) == 0 {
			continue
		}
		first[s.addrs[0]]++
		total++
	}
	even := float64(total) / float64(len(nodes))
	for a, n := range first {
		// Even a random pick would exceed these limits only once in a million runs.
		if share := float64(n) / even; !slices.Contains(nodes, a) || share < .4 || share > 1.8 {
			w.t.Errorf("%s is first in %d of %d answers, want an even share among the %d live nodes", a, n, total, len(nodes))
		}
	}
	if len(first) != len(nodes) {
		w.t.Errorf("%d nodes come first in some answer, want %d", len(first), len(nodes))
	}
}

// Cluster 5: the simple pool only removes a failed machine until it recovers. The location-aware
// pool sends clients to the next site while theirs is down.
func TestIntelligent(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11, 200, 201)
	lon, nyc := nodes[:2], nodes[2:]
	c.zone(`
www 30 A ADDR.10
www 30 A ADDR.11
www 30 A ADDR.200
www 30 A ADDR.201
dumb 30 A ADDR.10
dumb 30 A ADDR.11
dumb 30 A ADDR.200
dumb 30 A ADDR.201
lon._site  TXT "v=site1; net=ADDR.0/25; at=51.51,-0.13"
nyc._site  TXT "v=site1; net=ADDR.128/25; at=40.71,-74.01"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; policy=nearest; check=web"
dumb._steer TXT "v=steer2; check=web"
`)
	c.serve()
	dumb, fromLondon, fromNewYork := c.watch("dumb", dns.TypeA, ""), c.watch("www", dns.TypeA, london), c.watch("www", dns.TypeA, newYork)
	begin := time.Now()
	only := func(nodes []*node) func(*sighting) bool {
		return func(s *sighting) bool { return sameAddrs(s.addrs, addrs(nodes)) }
	}
	fromLondon.until("names London's nodes", begin, only(lon))
	fromNewYork.until("names New York's nodes", begin, only(nyc))
	dumb.until("names all", begin, only(nodes))
	begin = time.Now()

	// One of the two nodes fails, so the site stays up.
	outages := []outage{{node: lon[0].addr, from: lon[0].kill()}}
	dumb.until("names the others", begin, only(nodes[1:]))
	fromLondon.until("names the other one in London", begin, only(lon[1:]))
	// Now both are down.
	outages = append(outages, outage{node: lon[1].addr, from: lon[1].freeze()})
	fromLondon.until("names New York's", begin, only(nyc))
	dumb.until("names New York's", begin, only(nyc))
	// Both recover, the first after a longer outage.
	outages[1].to = lon[1].thaw()
	outages[0].to = time.Now()
	lon[0].boot()
	fromLondon.until("names London's again", outages[1].to, only(lon))
	dumb.until("names all again", outages[1].to, only(nodes))

	for _, w := range []*watcher{dumb, fromLondon, fromNewYork} {
		w.judge(outages, promise)
		w.always(begin, func(s *sighting) string {
			if len(s.addrs) == 0 {
				return "nobody is named"
			}
			return ""
		})
	}
	fromNewYork.always(begin, func(s *sighting) string {
		if !sameAddrs(s.addrs, addrs(nyc)) {
			return "a client in New York is sent elsewhere"
		}
		return ""
	})
	fromLondon.always(begin, func(s *sighting) string {
		if slices.ContainsFunc(s.addrs, lonNet(c).Contains) && slices.ContainsFunc(s.addrs, nycNet(c).Contains) {
			return "both sites are in one answer"
		}
		return ""
	})
}

func lonNet(c *cluster) netip.Prefix { return netip.PrefixFrom(c.addr(0), 25) }
func nycNet(c *cluster) netip.Prefix { return netip.PrefixFrom(c.addr(128), 25) }

func sameAddrs(a, b []netip.Addr) bool {
	a, b = slices.Clone(a), slices.Clone(b)
	slices.SortFunc(a, netip.Addr.Compare)
	slices.SortFunc(b, netip.Addr.Compare)
	return slices.Equal(a, b)
}

// Cluster 6: planned downtime takes one line in the zone. The healthy node gets no new clients, and
// every query is still answered. Removing the line restores the node immediately, because probing
// never stopped.
func TestPlanned(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11)
	zone := func(serial int, drain string) string {
		return fmt.Sprintf(`; version %d
www 30 A ADDR.10
www 30 A ADDR.11
one._node  TXT "v=node2; addr=ADDR.10%s"
two._node  TXT "v=node2; addr=ADDR.11"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; check=web"
`, serial, drain)
	}
	c.zone(zone(1, ""))
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := time.Now()
	w.until("names both", begin, func(s *sighting) bool { return len(s.addrs) == 2 })

	c.zone(zone(2, "; drain=yes"))
	w.until("names the other one only", begin, func(s *sighting) bool { return sameAddrs(s.addrs, addrs(nodes[1:])) })
	// Rebooting the drained node does not affect the answers.
	drained := time.Now()
	nodes[0].kill()
	c.finds("down", nodes[0].addr)
	nodes[0].boot()
	c.finds("up", nodes[0].addr)
	w.keeps("the drained node has returned", nodes[1].addr)
	w.always(drained, func(s *sighting) string {
		if !sameAddrs(s.addrs, addrs(nodes[1:])) {
			return "something else than the other one is named while the first is drained"
		}
		return ""
	})
	// If the other node fails too, empty=all treats it as live. The drain still applies.
	nodes[1].kill()
	c.finds("down", nodes[1].addr)
	w.until("names a node", time.Now(), func(s *sighting) bool { return len(s.addrs) > 0 })
	nodes[1].boot()
	w.until("names the other one", time.Now(), func(s *sighting) bool { return s.has(nodes[1].addr) })

	c.zone(zone(3, ""))
	w.until("names both again", time.Now(), func(s *sighting) bool { return len(s.addrs) == 2 })
	w.judge(nil, 0)
	w.always(begin, func(s *sighting) string {
		if len(s.addrs) == 0 {
			return "nobody is named"
		}
		return ""
	})
}

// Cluster 7: the answer is a virtual address with no listener in this test. The real servers behind
// it are probed, and two of the three must be up.
func TestDirectServerReturn(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	real := c.webs(11, 12, 13, 21)
	c.zone(`
www 30 A ADDR.10
www 30 A ADDR.20
vip1._node TXT "v=node2; addr=ADDR.10; probe=ADDR.11; probe=ADDR.12; probe=ADDR.13; need=2; probe-addr=no"
vip2._node TXT "v=node2; addr=ADDR.20; probe=ADDR.21; probe-addr=no"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; policy=failover; order=vip1,vip2; check=web"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := time.Now()
	is := func(last int) func(*sighting) bool {
		return func(s *sighting) bool { return sameAddrs(s.addrs, []netip.Addr{c.addr(last)}) }
	}
	first, second := is(10), is(20)
	w.until("names the first address", begin, first)

	real[0].kill()
	c.finds("down", real[0].addr)
	w.keeps("two of three are enough", c.addr(10))
	died := real[1].kill()
	w.until("names the second address", died, second)
	lives := time.Now()
	real[1].boot()
	w.until("names the first address again", lives, first)
	w.judge([]outage{{node: c.addr(10), from: died, to: lives}}, killed)
	w.always(begin, func(s *sighting) string {
		if !first(s) && !second(s) {
			return "not one of the two addresses, alone"
		}
		return ""
	})
}

// Cluster 2: the first of two MX hosts hangs, so mail goes to the second. The first keeps its
// preference when it recovers.
func TestMail(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	c := newCluster(t)
	one, two := c.smtp(c.addr(25)), c.smtp(c.addr(26))
	c.zone(`
@   30 MX 10 mx1
@   30 MX 20 mx2
mx1 30 A ADDR.25
mx2 30 A ADDR.26
mail._check TXT "v=check2; type=smtp; port=PORT; every=200ms; timeout=200ms; fall=3; rise=2"
_steer TXT "v=steer2; type=MX; check=mail; backup=delivers"
`)
	c.serve()
	w := c.watch("", dns.TypeMX, "")
	begin := time.Now()
	names := func(list ...string) func(*sighting) bool {
		return func(s *sighting) bool {
			got := slices.Clone(s.names)
			slices.Sort(got)
			return slices.Equal(got, list)
		}
	}
	both, first, second := names("mx1."+origin, "mx2."+origin), names("mx1."+origin), names("mx2."+origin)
	w.until("names both", begin, both)
	one.freeze()
	w.until("names the second only", begin, second)
	w.until("names both again", one.thaw(), both)
	died := two.kill()
	w.until("names the first only", died, first)
	two.boot()
	w.until("names both again", died, both)
	w.judge(nil, 0)
	w.always(begin, func(s *sighting) string {
		if len(s.names) == 0 {
			return "there is nowhere to send mail to"
		}
		return ""
	})
}
