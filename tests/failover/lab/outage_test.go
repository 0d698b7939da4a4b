package lab

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"geodns/tests/harness"

	"github.com/miekg/dns"
)

// This file has the scenarios in which name servers fail, and resolvers serve stale answers.

var (
	// staleResolvers serve an expired answer only if the name servers do not respond (RFC 8767).
	staleResolvers = []*resolverKind{
		unbound.with("stale", "serve-expired: yes\nserve-expired-client-timeout: 1800"),
		bind.with("stale", "stale-cache-enable yes; stale-answer-enable yes; stale-answer-client-timeout 1800;"),
		powerDNS.with("stale", "serve-stale-extensions=1440"),
		knot.with("stale", "modules.load('serve_stale < cache')"),
	}
	// eagerUnbound serves an expired answer first, and refreshes it afterwards.
	eagerUnbound = unbound.with("eager", "serve-expired: yes\nserve-expired-client-timeout: 0")
)

// firewall is the server of a host that is one of geodns's own addresses.
type firewall struct {
	r    *run
	addr netip.Addr
}

func (f firewall) table() string { return fmt.Sprintf("ip host%x", f.addr.AsSlice()) }

func (f firewall) block(action string) {
	rules := "add table %[1]s; add chain %[1]s in { type filter hook input priority 0; }; add rule %[1]s in ip daddr %[2]s th dport 53 %[3]s"
	harness.MustRun(f.r, "nft", fmt.Sprintf(rules, f.table(), f.addr, action))
}

func (f firewall) kill()   { f.block("reject") }
func (f firewall) slow()   { f.block("drop") }
func (f firewall) repair() { harness.MustRun(f.r, "nft", "delete table "+f.table()) }

// nameServerHosts makes geodns's addresses hosts that can fail.
func (r *run) nameServerHosts() []*host {
	hosts := r.hostsOf("ns1", "ns2")
	for _, h := range hosts {
		h.server = firewall{r, h.addrs[0]}
	}
	return hosts
}

func TestServeStale(t *testing.T) {
	t.Parallel()
	w := nearestSite.named("serve-stale, ")
	w.places = w.places[:1]

	hostsFail := w.faults()
	hostsFail.resolvers = append([]*resolverKind{eagerUnbound}, staleResolvers...)
	for _, phase := range []string{"kill site", "slow site", "drain site"} {
		hostsFail.exceptions = append(hostsFail.exceptions, exception{
			phase: phase, client: eagerUnbound.name, atLeast: 0.25, why: "the first requests after the TTL get the expired answer",
		})
	}

	serversFail := w.scenario(", name servers lost", func(r *run) {
		w.visit(r, "healthy", 1)
		r.slow(r.nameServerHosts()...)
		time.Sleep(cacheLife) // the answers expire
		r.checkDestinations("name servers lost", w.name, w.visit(r, "name servers lost", 1))
	})
	serversFail.resolvers = hostsFail.resolvers
	serversFail.variants = oneFamily
	compare(t, hostsFail, serversFail)
}

// steeredNameServers gives both name servers a second address in London, and kills that site.
func steeredNameServers(title, policy string, exceptions ...exception) scenario {
	w := website{title: title, name: "www", zones: []source{written("shop.example",
		"www A 203.0.113.1",
		"ns1 A 198.18.55.1",
		"ns2 A 198.18.55.2",
		`lon._site TXT "v=site1; net=198.18.55.0/24; at=51.51,-0.13"`,
		`nyc._site TXT "v=site1; net=198.18.53.0/24; net=198.18.54.0/24; at=40.71,-74.01"`,
		`dns._check TXT "v=check1; type=dns"`,
		fmt.Sprintf(`ns1._steer TXT "v=steer1; %s"`, policy),
		fmt.Sprintf(`ns2._steer TXT "v=steer1; %s"`, policy))}}
	s := w.scenario("", func(r *run) {
		hosts := r.nameServerHosts()
		// A name server's own answers replace the parent's glue in the caches.
		for _, c := range r.clients {
			c.lookup("ns1", dns.TypeA)
			c.lookup("ns2", dns.TypeA)
		}
		r.kill(atSite(hosts, "lon")...)
		r.awaitVerdicts()
		w.visit(r, "kill site", 1)
		time.Sleep(cacheLife) // the website's TTL ends, unlike that of the name servers
		w.visit(r, "kill site", 1)
	})
	s.variants = oneFamily
	s.exceptions = exceptions
	return s
}

func TestSteeredNameServers(t *testing.T) {
	t.Parallel()
	compare(t,
		steeredNameServers("checked NS hosts", "check=dns"),
		steeredNameServers("nearest NS hosts", "check=dns; policy=nearest", exception{
			phase: "kill site", warning: "steer-ns", why: "resolvers know only the dead site's addresses until their TTL ends",
		}))
}
