package nodes

import (
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

// A node that fails repeatedly takes longer to be restored each time: with rise=1, it needs 1, 4
// and at most 16 successful probes. Other nodes are unaffected, and answers have a short TTL in the
// meantime.
func TestDamping(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11)
	bad, good := nodes[0], nodes[1]
	c.zone(records(nodes) + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=200ms; timeout=150ms; fall=` + either("2", "15") + `; rise=1"
www._steer TXT "v=steer2; check=web; ttl=5-60"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := w.until("names both", time.Now(), only(bad.addr, good.addr)).got
	before := len(w.path()) // a node that stalled at its first probe was missing at first

	var outages []outage
	for _, probes := range either([]int{1, 4, 16, 16}, []int{1, 4, 16}) {
		o := outage{node: bad.addr, from: bad.kill()}
		w.leaves(bad, o.from)
		o.to = time.Now()
		bad.boot()
		lives := time.Now()
		came := w.until("names it again", lives, func(s *sighting) bool { return s.has(bad.addr) }).got
		outages = append(outages, o)
		figure(t, fmt.Sprint("a return after ", probes, " good probes"), came.Sub(lives), time.Duration(probes)*every+timeout)
		// Probes are one interval apart, less up to 10% jitter. A stall can only delay the return,
		// except that a probe from before the boot may then count.
		if least := time.Duration(probes-either(1, 2)) * every * 9 / 10; came.Sub(o.to) < least {
			t.Errorf("a return took %v; %d good probes in a row take at least %v", came.Sub(o.to), probes, least)
		}
	}
	w.judge(outages, killed)
	if path := w.path(); len(path) != before+2*len(outages) {
		t.Errorf("the answers were %v, want two changes for each of %d deaths", path, len(outages))
	}
	w.always(begin, func(s *sighting) string {
		if !s.has(good.addr) {
			return "the other node is missing"
		}
		return ""
	})
	w.always(outages[0].to, func(s *sighting) string {
		if s.ttl != 5 {
			return "answers may be kept for long although a node is flapping"
		}
		return ""
	})
}

// Without damping, a flapping node would change the answers every time. With damping, it stays out
// after its third failure until it passes 16 consecutive probes.
func TestFlapping(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestDamping counts the probes of a flapping node
	t.Parallel()
	// The node passes 6 probes and fails 3. It counts probes, so a stall can't stretch that.
	const passed, beat = 6, 9
	c := newCluster(t)
	var probes atomic.Int64
	var cured atomic.Bool
	c.healthz(c.addr(10), func(w http.ResponseWriter) {
		if probes.Add(1)%beat >= passed && !cured.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	c.zone(`
www 30 A ADDR.10
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=200ms; timeout=150ms; fall=2; rise=1"
www._steer TXT "v=steer2; check=web; empty=none"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	c.eventually("it has failed three times", func() bool { return strings.Count(c.server.Log(), `"to":"down"`) >= 3 })
	out, end := w.until("has no data", time.Now(), only()).got, probes.Load()+2*beat
	c.eventually("it has flapped twice more", func() bool { return probes.Load() >= end })
	w.always(out, func(s *sighting) string {
		if len(s.addrs) > 0 {
			return "it is back before 16 good probes"
		}
		return ""
	})
	cured.Store(true)
	w.until("names the node again", out, only(c.addr(10)))
	w.judge(nil, 0)
}

// Cluster 4: heartbeat moves a failed node's address to another node at the site. If that happens
// before fall= probes have failed, the address stays in the answers.
func TestTakenOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11)
	c.zone(records(nodes) + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=400ms; timeout=150ms; fall=` + either("4", "15") + `; rise=1"
www._steer TXT "v=steer2; check=web"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := w.until("names both", time.Now(), only(addrs(nodes)...)).got
	for range 3 {
		nodes[0].kill()
		time.Sleep(420 * time.Millisecond) // let one or two probes fail
		nodes[0] = c.web(nodes[0].addr, nil)
		time.Sleep(500 * time.Millisecond) // the length of the recovery
	}
	w.judge(nil, 0)
	w.always(begin, func(s *sighting) string {
		if len(s.addrs) != 2 {
			return "a node is missing whose address was taken over at once"
		}
		return ""
	})
}

// All nodes fail at once but are marked down one by one. The server must keep returning the whole
// pool, not just the last one or two nodes.
func TestHoldOfAPool(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestTrioAllDown holds a pool, and TestHoldOfWhatFailedTogether in internal/steer varies the order
	t.Parallel()
	const nodes = 6
	c := newCluster(t)
	var ill atomic.Bool
	var pool []netip.Addr
	zone := ""
	for i := range nodes {
		a := c.addr(10 + i)
		c.healthz(a, func(w http.ResponseWriter) {
			if ill.Load() {
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
		pool = append(pool, a)
		zone += "www 30 A " + a.String() + "\n"
	}
	c.zone(zone + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; check=web; empty=hold"
`)
	c.probes = nodes
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	for range 2 {
		c.finds("up", pool...)
		w.until("names all", time.Now(), only(pool...))
		ill.Store(true)
		c.finds("down", pool...)
		// A verdict is logged before the answers follow it, so the last node may still be live in them.
		w.until("holds all", time.Now(), only(pool...))
		w.keeps("what is held is not the pool of before the failure", pool...)
		ill.Store(false)
	}
}
