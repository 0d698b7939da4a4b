package nodes

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

// records returns one www A record per node.
func records(nodes []*node) string {
	var b strings.Builder
	for _, n := range nodes {
		fmt.Fprintf(&b, "www 30 A %s\n", n.addr)
	}
	return b.String()
}

func addrs(nodes []*node) (list []netip.Addr) {
	for _, n := range nodes {
		list = append(list, n.addr)
	}
	return list
}

// A killed node is removed within half a second and restored soon after it restarts. Each node is
// killed only once, because a second failure within ten minutes triggers damping.
func TestKills(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	n := suite.Size(t, either(5, 2))
	var lasts []int
	for i := range n + 1 {
		lasts = append(lasts, 10+i)
	}
	nodes := c.webs(lasts...)
	c.zone(records(nodes) + `
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; check=web"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := w.until("names all nodes", time.Now(), only(addrs(nodes)...)).got
	var left, came []time.Duration
	var outages []outage
	for _, x := range nodes[:n] {
		o := outage{node: x.addr, from: x.kill()}
		left = append(left, w.leaves(x, o.from))
		o.to = time.Now()
		x.boot()
		came = append(came, w.returns(x, time.Now()))
		outages = append(outages, o)
	}
	distribution(t, "a killed node in answers", left, killed)
	distribution(t, "a node that has returned in no answer", came, back)
	w.judge(outages, killed)
	w.always(begin, func(s *sighting) string {
		if len(s.addrs) < n {
			return "nodes are missing that live"
		}
		return ""
	})
}

// A persistent connection detects a failure immediately, regardless of the probe interval. The
// interval is longer than patience, so no scheduled probe can detect it instead.
func TestHeld(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	n := suite.Size(t, either(5, 2))
	var lasts []int
	for i := range n + 1 {
		lasts = append(lasts, 10+i)
	}
	nodes := c.webs(lasts...)
	c.zone(records(nodes) + `
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; every=1m; timeout=5s; fall=3; rise=1; hold=yes"
www._steer TXT "v=steer2; check=web"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	w.until("names all nodes", time.Now(), func(s *sighting) bool { return len(s.addrs) == n+1 })
	var left []time.Duration
	for _, x := range nodes[:n] {
		left = append(left, w.leaves(x, x.kill()))
	}
	distribution(t, "a killed node whose connection was held, in answers", left, held)
}

// A hung node still accepts connections, so only the missing response reveals the failure.
func TestFrozen(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11, 12)
	c.zone(records(nodes) + `
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; check=web"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	var left, came []time.Duration
	var outages []outage
	for _, x := range nodes[:2] {
		o := outage{node: x.addr, from: x.freeze()}
		left = append(left, w.leaves(x, o.from))
		o.to = x.thaw()
		came = append(came, w.returns(x, o.to))
		outages = append(outages, o)
	}
	distribution(t, "a frozen node in answers", left, promise)
	distribution(t, "a node that has thawed in no answer", came, back)
	w.judge(outages, promise)
}
