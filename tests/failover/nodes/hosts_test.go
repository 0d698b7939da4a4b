package nodes

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

// unbound starts a resolver that knows only the given records below cdn.example.
func (c *cluster) unbound(at netip.AddrPort, records ...string) *node {
	c.t.Helper()
	conf := "local-zone: . refuse\nlocal-zone: cdn.example. static\n"
	for _, rr := range records {
		conf += fmt.Sprintf(" local-data: %q\n", rr)
	}
	return c.startUnbound(at, conf)
}

// startUnbound starts a resolver that does not validate.
func (c *cluster) startUnbound(at netip.AddrPort, config string) *node {
	c.t.Helper()
	words := thirdparty.MustPrepare(c.t, thirdparty.Unbound{Dir: c.t.TempDir(), Listen: []string{at.String()}, Config: "module-config: iterator\n" + config})
	n := &node{t: c.t, addr: at.Addr(), port: int(at.Port()), cmd: command{words[0], words[1:]}}
	n.boot()
	return n
}

// cname waits until the answer for www is a CNAME to host.
func (c *cluster) cname(host string) {
	c.t.Helper()
	c.eventually("www leads to "+host, func() bool {
		r, err := dns.Exchange(new(dns.Msg).SetQuestion("www."+origin, dns.TypeCNAME), c.server.Addr())
		return err == nil && len(r.Answer) == 1 && dns.Field(r.Answer[0], 1) == host
	})
}

// Two CDNs are looked up, and probed under the steered name. One is lost in a drill, dies, moves and
// vanishes from the DNS.
func TestPoolOfHosts(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	cdn := func(last int) *node {
		return c.nginx(c.addr(last), nil, fmt.Sprintf("server { listen %s:%d; return 404; } server { listen %[1]s:%[2]d; server_name www.cluster.example; return 200; }", c.addr(last), c.port))
	}
	a := cdn(10)
	cdn(11)
	cdn(20)
	at, b := harness.FreePort(t), "b.cdn.example. A "+c.addr(20).String()
	resolver := c.unbound(at, b, "a.cdn.example. A "+c.addr(9).String(), "a.cdn.example. A "+c.addr(10).String())
	c.control, c.store, c.config = filepath.Join(c.dir, "control.sock"), "geodns.db", fmt.Sprintf("probe-resolver: %q\n", at)
	c.zone(`
www CNAME plain.cdn.example.
one._site  TXT "v=site1"
two._site  TXT "v=site1"
a._node    TXT "v=node2; target=a.cdn.example.; site=one"
b._node    TXT "v=node2; target=b.cdn.example.; site=two"
web._check TXT "v=check2; type=http; port=PORT; every=400ms; timeout=400ms; fall=6; rise=1"
www._steer TXT "v=steer2; policy=failover; order=one,two; pool=a,b; check=web"
`)
	c.serve()
	shows := func(text string, args ...string) {
		t.Helper()
		c.eventuallyPrints(fmt.Sprint(args, " shows ", text), func() bool { return strings.Contains(c.geodns(args...), text) })
	}
	shows(c.addr(10).String()+": 200 OK", "status")
	c.cname("a.cdn.example.")
	shows("one -> two", "drill", "plan", "--lose", "one")

	a.kill()
	c.cname("b.cdn.example.")
	shows("check web of a.cdn.example. is down", "explain", "www."+origin, "A", "--client", london)
	shows("one is down", "status")

	resolver.kill()
	shows("cannot look up the host", "status")
	if err := c.server.Stop(); err != nil {
		t.Fatal(err)
	}
	c.config += "start-wait: 0s\n"
	c.serve()
	shows("check web of a.cdn.example. is down", "explain", "www."+origin, "A", "--client", london)

	resolver = c.unbound(at, b, "a.cdn.example. A "+c.addr(11).String())
	c.cname("a.cdn.example.")
	resolver.kill()
	c.unbound(at, b)
	c.cname("b.cdn.example.")
	shows("the host does not exist", "status")
}
