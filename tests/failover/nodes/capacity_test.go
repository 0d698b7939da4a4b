package nodes

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

// crowd simulates clients from many London networks, in rotation.
type crowd struct {
	t    *testing.T
	conn *dns.Conn
	next int
}

// crowdSize is the number of networks in a crowd.
const crowdSize = 250

func (c *cluster) crowd() *crowd {
	c.t.Helper()
	conn, err := dns.Dial("udp", c.server.Addr())
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = conn.Close() })
	return &crowd{t: c.t, conn: conn}
}

// ask queries www once and returns the address and TTL.
func (k *crowd) ask() (at netip.Addr, ttl uint32) {
	k.t.Helper()
	k.send()
	return k.receive()
}

func (k *crowd) send() {
	k.t.Helper()
	m := new(dns.Msg)
	m.SetQuestion("www."+origin, dns.TypeA)
	o := &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT}}
	o.Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IPv4(127, 44, byte(k.next%crowdSize), 0)}}
	m.Extra = []dns.RR{o}
	k.next++
	_ = k.conn.SetDeadline(time.Now().Add(patience))
	if err := k.conn.WriteMsg(m); err != nil {
		k.t.Fatal(err)
	}
}

func (k *crowd) receive() (at netip.Addr, ttl uint32) {
	k.t.Helper()
	r, err := k.conn.ReadMsg()
	if err != nil {
		k.t.Fatal(err)
	}
	if len(r.Answer) != 1 {
		k.t.Fatalf("want exactly one address for each client, got %v", r)
	}
	if s, ok := r.IsEdns0().Option[0].(*dns.EDNS0_SUBNET); !ok || s.SourceScope != 24 {
		k.t.Fatalf("the scope is not that of the networks that are passed over: %v", r)
	}
	a := r.Answer[0].(*dns.A)
	at, _ = netip.AddrFromSlice(a.A.To4())
	return at, a.Hdr.Ttl
}

// all sends one query per network, and returns how many networks are sent to the given nodes.
func (k *crowd) all(nodes ...*node) (n int) {
	k.t.Helper()
	for range crowdSize {
		at, _ := k.ask()
		for _, x := range nodes {
			if x.addr == at {
				n++
			}
		}
	}
	return n
}

// during sends rate queries per second for d.
func (k *crowd) during(d time.Duration, rate int) {
	k.t.Helper()
	end := time.Now().Add(d)
	for begin, n := time.Now(), 0; time.Now().Before(end); n++ {
		time.Sleep(time.Until(begin.Add(time.Duration(n) * time.Second / time.Duration(rate)))) // paces the queries
		k.ask()
	}
}

// Cluster 12: a site that is over capacity passes only its excess clients to the next site.
func TestSpill(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestTrioOverload spills on real servers, and TestLoadStep in internal/steer/spill has the shares
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11, 130)
	c.zone(oneAnswer(nodes) + `
lon._site  TXT "v=site1; net=ADDR.0/25; at=51.51,-0.13; capacity=40"
nyc._site  TXT "v=site1; net=ADDR.128/25; at=40.71,-74.01; capacity=1000"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; policy=nearest; check=web; answers=1"
`)
	c.serve()
	k := c.crowd()
	c.eventually("all are sent to London", func() bool { return k.all(nodes[:2]...) == crowdSize })
	const rate = 120
	k.during(21*time.Second, rate)
	// The site takes 36 to 40 of 120 queries per second. All networks query at the same rate, so it
	// keeps that share of them.
	if n := k.all(nodes[:2]...); n < crowdSize/6 || n > crowdSize/2 {
		t.Errorf("London is full and gets %d of %d networks, want about a third", n, crowdSize)
	}
	c.eventually("the log reports that clients are diverted", func() bool {
		return strings.Contains(c.server.Log(), "diverting some clients elsewhere")
	})
	// A full site does not pass clients to a site that is down.
	nodes[2].kill()
	c.eventually("no client is sent to the dead site", func() bool { return k.all(nodes[2]) == 0 })
}

// Cluster 12: a recovered site gets its clients back gradually.
func TestRamp(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11, 130)
	c.zone(oneAnswer(nodes) + `
lon._site  TXT "v=site1; net=ADDR.0/25; at=51.51,-0.13"
nyc._site  TXT "v=site1; net=ADDR.128/25; at=40.71,-74.01"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; policy=nearest; check=web; answers=1; ramp=10s"
`)
	c.serve()
	k := c.crowd()
	c.eventually("all are sent to London", func() bool { return k.all(nodes[:2]...) == crowdSize })
	for _, x := range nodes[:2] {
		x.kill()
	}
	c.eventually("no client is sent to London", func() bool { return k.all(nodes[:2]...) == 0 })
	for _, x := range nodes[:2] {
		x.boot()
	}
	// The share starts low, never shrinks and ends at 100%. No TTL extends past the end of the
	// ramp.
	begin, last, low := time.Now(), 0, crowdSize
	for last < crowdSize {
		if time.Since(begin) > 2*patience {
			t.Fatalf("the ramp has not finished after %v: London gets %d of %d networks", time.Since(begin), last, crowdSize)
		}
		_, ttl := k.ask()
		n := k.all(nodes[:2]...)
		if n < last-crowdSize/50 { // a network may be queried just before the share increases
			t.Fatalf("during the ramp, London's share fell to %d of %d networks, from %d", n, crowdSize, last)
		}
		if n > 0 {
			low = min(low, n)
		}
		if last > 0 && n < crowdSize && ttl > 11 {
			t.Fatalf("during a ramp of 10 s, an answer has the TTL %d, want at most 11", ttl)
		}
		last = n
		time.Sleep(either(0, 3*every)) // paces the queries
	}
	if low > crowdSize/2 {
		t.Errorf("at the start of the ramp, London got %d of %d networks, want at most half", low, crowdSize)
	}
}

// oneAnswer returns the nodes' records, with a TTL long enough for a ramp to shorten it.
func oneAnswer(nodes []*node) string {
	var b strings.Builder
	for _, n := range nodes {
		fmt.Fprintf(&b, "www 300 A %s\n", n.addr)
	}
	return b.String()
}
