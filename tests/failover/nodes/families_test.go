package nodes

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// six returns an IPv6 address for the scenario. It exists until the network namespace is removed.
func (c *cluster) six(last int) netip.Addr {
	c.t.Helper()
	second, third, _ := strings.Cut(strings.TrimPrefix(c.prefix, "127."), ".")
	a := netip.MustParseAddr(fmt.Sprintf("fd00:%s:%s::%d", second, third, last))
	run(c.t, "ip", "-6", "address", "add", a.String()+"/128", "dev", "lo", "nodad")
	return a
}

// IPv4 and IPv6 addresses linked by a _node record with need=2 are removed together, so no client
// is sent to a half-failed machine. A site that loses IPv6 fails over for both families, since a
// client should get both from one site.
func TestFamilies(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)
	c := newCluster(t)
	tied, near := c.machines(10, 20), c.machines(30, 40)
	c.zone(records46("tied", tied) + records46("near", near) + fmt.Sprintf(`
one._node TXT "v=node2; addr=%[1]s; addr=%[2]s; probe=%[1]s; probe=%[2]s; need=2"
two._node TXT "v=node2; addr=%[3]s; addr=%[4]s; probe=%[3]s; probe=%[4]s; need=2"
lon._site TXT "v=site1; net=%[5]s/32; net=%[6]s/128; at=51.51,-0.13"
nyc._site TXT "v=site1; net=%[7]s/32; net=%[8]s/128; at=40.71,-74.01"
web._check  TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
tied._steer TXT "v=steer2; check=web"
near._steer TXT "v=steer2; policy=nearest; check=web"
`, tied[0].four, tied[0].six, tied[1].four, tied[1].six, near[0].four, near[0].six, near[1].four, near[1].six))
	c.serve()
	tied4, tied6 := c.watch("tied", dns.TypeA, ""), c.watch("tied", dns.TypeAAAA, "")
	near4, near6 := c.watch("near", dns.TypeA, london), c.watch("near", dns.TypeAAAA, london)
	begin := time.Now()
	tied4.until("names both", begin, only(tied[0].four, tied[1].four))
	tied6.until("names both", begin, only(tied[0].six, tied[1].six))
	near4.until("names London's", begin, only(near[0].four))
	near6.until("names London's", begin, only(near[0].six))

	from := time.Now()
	left := []time.Duration{tied6.leaves(tied[0].node, tied[0].kill()), near6.leaves(near[0].node, near[0].kill())}
	tied4.until("names the other machine only", from, only(tied[1].four))
	tied6.until("names the other machine only", from, only(tied[1].six))
	near4.until("names New York's", from, only(near[1].four))
	near6.until("names New York's", from, only(near[1].six))
	to := time.Now()
	tied[0].boot()
	near[0].boot()
	tied4.until("names both again", to, only(tied[0].four, tied[1].four))
	tied6.until("names both again", to, only(tied[0].six, tied[1].six))
	near4.until("names London's again", to, only(near[0].four))
	near6.until("names London's again", to, only(near[0].six))

	distribution(t, "a killed IPv6 address in answers", left, killed)
	// The two failures are a few hundred milliseconds apart.
	within := 2 * killed
	tied4.judge([]outage{{tied[0].four, from, to}}, within)
	tied6.judge([]outage{{tied[0].six, from, to}}, within)
	near4.judge([]outage{{near[0].four, from, to}}, within)
	near6.judge([]outage{{near[0].six, from, to}}, within)
}

// A failover has one active step for both families. If that step has no IPv6 address,
// the answer is NODATA: the standby's address would send writes to the standby.
func TestStepWithOneFamily(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)
	c := newCluster(t)
	active, standby := c.web(c.addr(10), nil), c.machines(20)
	c.zone(records46("db", standby) + fmt.Sprintf(`
db 30 A ADDR.10
one._node  TXT "v=node2; addr=ADDR.10"
two._node  TXT "v=node2; addr=ADDR.20; addr=%s"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; %s"
db._steer  TXT "v=steer2; policy=failover; order=one,two; failback=manual; check=web"
`, standby[0].six, steadyTiming))
	c.serve()
	four, six := c.watch("db", dns.TypeA, ""), c.watch("db", dns.TypeAAAA, "")
	four.until("names the first step", time.Now(), only(active.addr))
	six.always(time.Time{}, func(s *sighting) string {
		if s.rcode != dns.RcodeSuccess || len(s.addrs) > 0 {
			return "want NODATA while the first step is active"
		}
		return ""
	})
	died := active.kill()
	four.until("names the second step", died, only(standby[0].four))
	six.until("names the second step", died, only(standby[0].six))
}

// machine is a dual-stack node. The tests kill the process behind its IPv6 address.
type machine struct {
	*node
	four, six netip.Addr
}

func (c *cluster) machines(lasts ...int) (list []machine) {
	c.t.Helper()
	for _, last := range lasts {
		m := machine{four: c.addr(last), six: c.six(last)}
		c.web(m.four, nil)
		m.node = c.web(m.six, nil)
		list = append(list, m)
	}
	return list
}

// records46 returns the A and AAAA records for a name.
func records46(name string, list []machine) string {
	var b strings.Builder
	for _, m := range list {
		fmt.Fprintf(&b, "%[1]s 30 A %[2]s\n%[1]s 30 AAAA %[3]s\n", name, m.four, m.six)
	}
	return b.String()
}
