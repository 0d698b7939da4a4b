package resolver_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/health"
	"geodns/internal/resolver"
	"geodns/tests/harness/suite"
)

// subnet adds a client subnet to a query that has EDNS.
func subnet(m *dns.Msg, p netip.Prefix) *dns.Msg {
	o := &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: uint8(p.Bits()), Address: p.Addr().AsSlice()}
	if p.Addr().Is6() {
		o.Family = 2
	}
	m.IsEdns0().Option = append(m.IsEdns0().Option, o)
	return m
}

// addressesIn returns the distinct IPv4 addresses in the records, hints included, in order.
func addressesIn(records []dns.RR) (list []string) {
	for _, rr := range records {
		switch rr := rr.(type) {
		case *dns.A:
			list = append(list, rr.A.String())
		case *dns.HTTPS:
			for _, v := range rr.Value {
				if v.Key() == dns.SVCB_IPV4HINT {
					list = append(list, strings.Split(v.String(), ",")...)
				}
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// chainedHosts returns a zone in which the hosts h0.z to hN.z lead to later ones in random ways, and
// the last is a pool. Each is the target of the last resort lastN, the hints of svcN, and through
// those of apexN.
func chainedHosts(t fataler, random *rand.Rand, hosts int) *plainZone {
	var b strings.Builder
	b.WriteString(`a._site TXT "v=site1; net=10.0.0.0/16; at=50,0"
b._site TXT "v=site1; net=10.1.0.0/16; at=-30,140"
c._check TXT "v=check2; type=tcp; port=80"
off._node TXT "v=node2; addr=10.9.9.9; drain=yes"
moved DNAME z
`)
	for i := range hosts {
		later := func() string {
			return fmt.Sprintf("x.h%d.%s", i+1+random.IntN(hosts-i-1), []string{"z", "moved"}[random.IntN(2)])
		}
		owner, ttl := fmt.Sprintf("%s.h%d.z", []string{"x", "*"}[random.IntN(2)], i), 10+random.IntN(100)
		policy := []string{"", "policy=nearest", "policy=failover; order=b,a", "pick=sticky; answers=1", "ttl=7"}[random.IntN(5)]
		switch kind := random.IntN(5); {
		case i == hosts-1:
			policy += "; empty=" + []string{"all", "none", "192.0.2.1"}[random.IntN(3)]
		case kind == 0:
			fmt.Fprintf(&b, "%s %d CNAME %s\n", owner, ttl, later())
			policy = "-"
		case kind == 1:
			fmt.Fprintf(&b, "%s %d CNAME %s\n%[1]s._steer TXT \"v=steer2; policy=nearest; cname=a:%[4]s; cname=b:%[5]s; check=none\"\n", owner, ttl, later(), later(), later())
			policy = "-"
		default:
			policy += "; empty=" + later()
		}
		if policy != "-" {
			fmt.Fprintf(&b, "%s %d A 10.0.%d.1\n%[1]s %[2]d A 10.0.%[3]d.2\n%[1]s %[2]d A 10.1.%[3]d.1\n", owner, ttl, i)
			fmt.Fprintf(&b, "%s._steer TXT \"v=steer2; check=c; %s\"\n", owner, strings.TrimPrefix(policy, "; "))
		}
		fmt.Fprintf(&b, "last%d 500 A 10.9.9.9\nlast%[1]d._steer TXT \"v=steer2; empty=x.h%[1]d.z; check=none\"\n", i)
		fmt.Fprintf(&b, "svc%d 500 HTTPS 1 x.h%[1]d.z ipv4hint=10.9.9.9\napex%[1]d HTTPS 0 svc%[1]d\n", i)
	}
	return parsed(t, "example.", b.String())
}

// Last resorts and hints have the addresses, and at most the TTL, that a query for their host gets.
// Their scope holds only clients that get the same, and additional data is the same for all.
func TestEveryPathEqualsTheHost(t *testing.T) {
	suite.Slow(t)
	const hosts = 5
	k := steeredSnapshot(t, steeredPlaces)
	additional := 0
	for seed := range suite.Seeds(t, suite.Count(t, 20, 60)) {
		random := rand.New(rand.NewPCG(seed, 1))
		p := newSteeredPath(t, chainedHosts(t, random, hosts), k)
		p.judge(func(string) health.State { return []health.State{health.Up, health.Down, health.Down}[random.IntN(3)] })
		for i := range hosts * 4 {
			host, client := i%hosts, random.IntN(steeredPlaces)
			direct, _ := p.ask(t, question(fmt.Sprintf("x.h%d.z.example.", host), dns.TypeA, dns.ClassINET, 1232, false), resolver.Request{Source: source(client)})
			want := addressesIn(direct.Answer)
			for _, q := range []struct {
				name string
				typ  uint16
			}{{"last", dns.TypeA}, {"svc", dns.TypeHTTPS}, {"svc", dns.TypeANY}, {"apex", dns.TypeHTTPS}} {
				name := fmt.Sprintf("%s%d.example.", q.name, host)
				r, _ := p.ask(t, ecs(name, q.typ, client, false), resolver.Request{})
				got := r.Answer
				if q.name == "apex" {
					if got = slices.DeleteFunc(slices.Clone(r.Extra), func(rr dns.RR) bool { return rr.Header().Rrtype != dns.TypeHTTPS }); len(got) == 0 {
						continue
					}
					additional++
				}
				outlives := func(rr dns.RR) bool { return len(got) > 0 && got[0].Header().Ttl > rr.Header().Ttl }
				if !slices.Equal(addressesIn(got), want) || slices.ContainsFunc(direct.Answer, outlives) || q.name == "apex" && scopeOf(r) != 0 {
					t.Fatalf("seed %d: got\n%v\nbut the host gets\n%v", seed, r, direct)
				}
				// The farthest network in the scope must get the same.
				other := client ^ (1<<min(24-scopeOf(r), 10) - 1)
				if again, _ := p.ask(t, ecs(name, q.typ, other, false), resolver.Request{}); !slices.Equal(addressesIn(again.Answer), addressesIn(r.Answer)) {
					t.Fatalf("seed %d: in the scope of\n%v\nanother client gets\n%v", seed, r, again)
				}
			}
		}
	}
	if additional == 0 {
		t.Error("no hints were in an additional section")
	}
}

// A private subnet follows the resolver even beyond the precomputed sites, with the same scope.
func TestPrivateSubnetWithManySites(t *testing.T) {
	p := newSteeredPath(t, steeredHosts(t, 40), steeredSnapshot(t, steeredPlaces))
	p.judge(func(addr string) health.State {
		if strings.HasPrefix(addr, "10.38.") || strings.HasPrefix(addr, "10.39.") || strings.Contains(addr, ":") {
			return health.Up
		}
		return health.Down
	})
	seen := map[string]bool{}
	for i := range 100 {
		q := func() *dns.Msg { return question("near.example.", dns.TypeA, dns.ClassINET, 1232, false) }
		want, _ := p.ask(t, q(), resolver.Request{Source: source(i)})
		got, _ := p.ask(t, subnet(q(), netip.MustParsePrefix("172.20.1.0/24")), resolver.Request{Source: source(i)})
		if !slices.Equal(lines(got.Answer), lines(want.Answer)) || scopeOf(got) != 12 {
			t.Fatalf("got\n%v\nbut the resolver gets\n%v", got, want)
		}
		seen[got.Answer[0].String()] = true
	}
	if len(seen) != 2 {
		t.Errorf("the answers are %v, want both sites", seen)
	}
}
