package nodes

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

// moody is a node that sends a configurable greeting after a delay, so that tests control exactly
// when it is healthy.
type moody struct {
	word atomic.Pointer[string]
}

func (g *moody) say(word string) { g.word.Store(&word) }

func newMoody(t *testing.T, at netip.AddrPort, after time.Duration) *moody {
	t.Helper()
	g := &moody{}
	g.say("ready")
	l, err := net.Listen("tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				time.Sleep(after) // a slow node
				_, _ = io.WriteString(conn, *g.word.Load()+"\r\n")
				_ = conn.Close()
			}()
		}
	}()
	return g
}

// A new failover starts with its first target even if the second passes its initial probes slightly
// earlier. Otherwise failback=manual would keep it on the second.
func TestFirstStepIsSlower(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	const names = 8
	var text strings.Builder
	for i := range names {
		one, two := c.addr(10+i), c.addr(110+i)
		newMoody(t, netip.AddrPortFrom(one, uint16(c.port)), 60*time.Millisecond)
		newMoody(t, netip.AddrPortFrom(two, uint16(c.port)), 0)
		fmt.Fprintf(&text, "db%d 30 A %s\ndb%d 30 A %s\ndb%d._steer TXT \"v=steer2; policy=failover; order=%s,%s; failback=manual; check=up\"\n", i, one, i, two, i, one, two)
	}
	c.probes = 2 * names
	c.zone("")
	c.serve()
	c.zone(`up._check TXT "v=check2; type=tcp; port=PORT; expect=ready; every=3s; timeout=3s; fall=2; rise=1"` + "\n" + text.String())
	for i := range names {
		w := c.watch(fmt.Sprint("db", i), dns.TypeA, "")
		w.until("is served", time.Now(), func(s *sighting) bool { return len(s.addrs) > 0 })
		c.finds("up", c.addr(10+i), c.addr(110+i))
		w.watchFor(100 * time.Millisecond)
		w.until("names the first step", time.Now(), func(s *sighting) bool { return s.has(c.addr(10 + i)) })
		w.stop()
	}
}

// All nodes of a failover fail briefly at once, as when a shared dependency is down. The answer
// must not change during or after the outage.
func TestAllFailForAMoment(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestTrioAllDown has such an outage
	t.Parallel()
	c := newCluster(t)
	var nodes []*moody
	all := []netip.Addr{c.addr(10), c.addr(11), c.addr(12)}
	for _, a := range all {
		nodes = append(nodes, newMoody(t, netip.AddrPortFrom(a, uint16(c.port)), 0))
	}
	c.zone(`
db 30 A ADDR.10
db 30 A ADDR.11
db 30 A ADDR.12
up._check TXT "v=check2; type=tcp; port=PORT; expect=ready; ` + stallProof + `"
db._steer TXT "v=steer2; policy=failover; order=ADDR.10,ADDR.11,ADDR.12; failback=manual; check=up"
`)
	c.serve()
	w := c.watch("db", dns.TypeA, "")
	begin := time.Now()
	w.until("names the first step", begin, only(c.addr(10)))
	// By the last round, damping makes recovery take over ten seconds.
	for range 3 {
		for _, n := range nodes {
			n.say("error")
		}
		c.finds("down", all...)
		for _, n := range nodes {
			n.say("ready")
		}
		c.finds("up", all...)
	}
	w.watchFor(moment)
	w.always(begin, func(s *sighting) string {
		if !sameAddrs(s.addrs, []netip.Addr{c.addr(10)}) {
			return "it moved, though no step was better"
		}
		return ""
	})
	// Now cause a real failure.
	nodes[0].say("error")
	w.until("names the second step", time.Now(), only(c.addr(11)))
}

// Both databases lose power and come back writable, one after the other. The previous writer stays
// in the answer, because it has a ten-second grace period.
func TestBothWritersReturn(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestTrioWriters has the same outage
	t.Parallel()
	c := newCluster(t)
	files := emptyDatabase(t)
	one, two := c.database(c.addr(10), files), c.database(c.addr(20), files)
	two.readOnly(true)
	c.zone(`
db 30 A ADDR.10
db 30 A ADDR.20
one._node TXT "v=node2; addr=ADDR.10"
two._node TXT "v=node2; addr=ADDR.20"
db._check TXT "v=check2; type=mysql; port=PORT; use=db; role=writable; SLOWER"
db._steer TXT "v=steer2; policy=failover; order=two,one; failback=manual; check=db"
`)
	c.config = "checks: {db: {user: geodns, password: secret, networks: [127.0.0.0/8]}}\n"
	c.serve()
	w := c.watch("db", dns.TypeA, "")
	begin := time.Now()
	w.until("names the one that takes writes", begin, only(one.addr))
	two.kill()
	c.logs(noWriter, func() { one.kill() })
	grace := time.Now().Add(10 * time.Second) // a slow machine may take longer to start both
	two.boot()
	c.finds("up", two.addr)
	w.watchFor(moment)
	c.logs(manyWriters, one.boot)
	w.watchFor(moment)
	w.always(begin, func(s *sighting) string {
		if s.got.Before(grace) && !only(one.addr)(s) {
			return "another writer was answered"
		}
		return ""
	})
	one.readOnly(true)
	w.until("names the other one, which alone takes writes", time.Now(), only(two.addr))
}
