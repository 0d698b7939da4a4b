package resolver_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/health"
	"geodns/internal/resolver"
	"geodns/internal/steer"
)

func TestReasons(t *testing.T) {
	text := `a._site TXT "v=site1; net=10.0.0.0/16; at=0,0"
b._site TXT "v=site1; net=10.1.0.0/16; at=0,10"
c._site TXT "v=site1; net=10.2.0.0/16; at=0,20"
d._site TXT "v=site1; net=10.3.0.0/16; at=0,30; drain=yes"
k._check TXT "v=check2; type=tcp; port=80"
m._map TXT "v=map1; order=d,b,a,c; net=11.0.0.0/24"
m._map TXT "v=map1; order=a+b,c; net=11.0.1.0/24"
near._steer TXT "v=steer2; policy=nearest; map=m; check=k"
far._steer TXT "v=steer2; policy=nearest; check=k; default=c"
floor._steer TXT "v=steer2; policy=nearest; map=m; check=k; floor=2"
first._steer TXT "v=steer2; policy=failover; order=10.0.0.1,b,c; check=k"
all._steer TXT "v=steer2; check=k; empty=203.0.113.1"
one A 10.0.0.1
one._steer TXT "v=steer2; pick=sticky; check=none"
cdn CNAME elsewhere.test.
cdn._steer TXT "v=steer2; policy=nearest; map=m; cname=a:a.test.; cname=b:b.test.; check=none"
https HTTPS 1 near ipv4hint=10.0.0.1
alias CNAME first
mail MX 10 all
mail._steer TXT "v=steer2; type=MX; check=k"
plain A 192.0.2.1
`
	for _, name := range []string{"near", "far", "floor", "first", "all"} {
		for _, address := range []string{"0.1", "0.2", "1.1", "1.2", "2.1", "3.1"} {
			text += name + " A 10." + address[:1] + ".0" + address[1:] + "\n"
		}
	}
	rankings := steeredSnapshot(t, 4)
	const subnet, source, unknown = "subnet", "11.0.0.9", "198.51.100.1"
	for _, c := range []struct{ name, client, down, want string }{
		{"plain", source, "", ""},
		{"near", source, "", "site=b policy=nearest map=m located=source skipped=d:drained"},
		{"https", source, "", "site=b policy=nearest map=m located=source skipped=d:drained"},
		{"near", subnet, "10.1.", "site=a policy=nearest map=m located=subnet skipped=d:drained,b:down"},
		{"near", "11.0.1.9", "", "site=a,b policy=nearest map=m located=source"},
		{"near", "11.0.1.9", "10.0. 10.1.", "site=c policy=nearest map=m located=source skipped=a:down,b:down"},
		{"far", unknown, "", "site=c policy=nearest located=no"},
		{"far", unknown, "10.2. 10.0.", "site=b policy=nearest located=no skipped=c:down"},
		{"near", source, "10.", "site=b policy=nearest map=m located=source skipped=d:drained stage=as-if-live"},
		{"floor", source, "10.1.0.1", "site=a policy=nearest map=m located=source skipped=d:drained,b:below-floor"},
		{"first", source, "", "site=a policy=failover"},
		{"alias", source, "10.0.0.1 10.1.", "site=c policy=failover skipped=10.0.0.1:down,b:down"},
		{"all", source, "10.1.", "site=a,c policy=all"},
		{"all", source, "10.", "policy=all stage=last-resort"},
		{"one", source, "", "site=a policy=all pick=sticky"},
		{"cdn", subnet, "", "site=b policy=nearest map=m located=subnet"},
		{"mail", source, "", "policy=all"},
	} {
		p := newSteeredPath(t, parsed(t, "example.", text), rankings)
		p.judge(func(addr string) health.State {
			if slices.ContainsFunc(strings.Fields(c.down), func(prefix string) bool { return strings.HasPrefix(addr, prefix) }) {
				return health.Down
			}
			return health.Up
		})
		m, from := ecs(c.name+".example.", dns.TypeA, 0, false), unknown
		if c.client != subnet {
			m.Extra, from = nil, c.client
		}
		if qtype, ok := map[string]uint16{"mail": dns.TypeMX, "https": dns.TypeHTTPS}[c.name]; ok {
			m.Question[0].Qtype = qtype
		}
		req, _ := m.Pack()
		in := resolver.Request{Source: steer.ClientOf(netip.MustParseAddr(from))}
		p.resolver.GivesReason = true
		allocations := testing.AllocsPerRun(2, func() {
			p.resolver.Reason = p.resolver.Reason[:0]
			p.answer(req, in)
		})
		if got := strings.TrimSpace(string(p.resolver.Reason)); got != c.want || allocations > 0 {
			t.Errorf("%s for %s, with %q down: %v allocations\ngot  %s\nwant %s", c.name, c.client, c.down, allocations, got, c.want)
		}
	}
}
