package lab

import (
	"fmt"
	"testing"

	"github.com/miekg/dns"
)

// This file has the ways in which a resolver or a second address family can undo what a policy decides.

// pair is a website of two hosts with a policy of the scenario's own.
func pair(title, policy string) website {
	return website{title: title, name: "www", zones: []source{written("shop.example",
		"www A 203.0.113.1",
		"www A 198.51.100.1",
		`web._check TXT "v=check1; type=http"`,
		fmt.Sprintf(`www._steer TXT "v=steer1; check=web; %s"`, policy))}}
}

// A policy names a host by its IPv4 address, and clients prefer IPv6.
func TestOneNodeInBothFamilies(t *testing.T) {
	t.Parallel()
	for _, w := range []website{
		pair("weight by address", "pick=weighted; weight=95@203.0.113.1; weight=5@198.51.100.1; answers=1"),
		pair("order by address", "policy=failover; order=198.51.100.1,203.0.113.1"),
	} {
		s := w.shares()
		s.variants = twoFamilies
		compare(t, s)
	}
	compare(t, stickyAcrossFamilies())
}

// stickyAcrossFamilies has eight hosts and four places, so that the families cannot agree by chance.
func stickyAcrossFamilies() scenario {
	w := pair("sticky in both families", "pick=sticky; answers=1")
	for i := range 6 {
		w.zones[0] = w.zones[0].with(fmt.Sprintf("www A 192.0.2.%d", 1+i))
	}
	w.places = []place{london, newYork, tokyo, sydney}
	s := w.scenario("", func(r *run) {
		w.visitSettled(r, "healthy", 2)
		w.visitSettled(r, "after the TTL", 2)
	})
	s.resolvers = []*resolverKind{knot, unboundECS, powerDNSECS}
	s.variants = twoFamilies
	return s
}

// Resolvers shuffle an answer, so geodns explain must not promise what only its order would achieve.
func TestShuffledAnswers(t *testing.T) {
	t.Parallel()
	compare(t,
		pair("weights in a whole answer", "pick=weighted; weight=95@203.0.113.1; weight=5@198.51.100.1").shares(),
		pair("sticky in a whole answer", "pick=sticky").shares())
}

// Resolvers may cache the addresses in the additional section, above all if they are signed.
func additionalData() scenario {
	w := nearestSite.named("additional data, ")
	w.zones = []source{w.zones[0].with("@ MX 10 near", "_http._tcp SRV 0 0 80 near", "@ HTTPS 1 near")}
	return w.scenario("", func(r *run) {
		for _, question := range []dns.Question{
			{Name: "@", Qtype: dns.TypeMX},
			{Name: "_http._tcp", Qtype: dns.TypeSRV},
			{Name: "@", Qtype: dns.TypeHTTPS},
		} {
			phase := "after " + dns.TypeToString[question.Qtype]
			outcomes := map[*client][]string{}
			// One client at a time, so that its three steps fall within one TTL.
			for _, c := range r.clients {
				c.lookup(w.name, dns.TypeA)
				c.lookup(question.Name, question.Qtype)
				outcomes[c] = c.curl(r.url(w.name), faultRequests)
				r.countOutcomes(phase, c.name, outcomes[c])
			}
			r.checkDestinations(phase, w.name, outcomes)
		}
	})
}

func TestAdditionalData(t *testing.T) {
	t.Parallel()
	compare(t, additionalData())
}

// forwarder is an office's cache in London. It asks the scenario's first resolver.
var forwarder = bind.with("forwarder", fmt.Sprintf("forward only; forwarders { %s; };", london.address(0)))

// totalOutage kills and repairs all hosts of a website.
func totalOutage(w website) scenario {
	s := w.scenario("", func(r *run) {
		// Browsers ask this too. The denial puts the zone's SOA record into the caches.
		for _, c := range r.clients {
			c.lookup(w.name, dns.TypeHTTPS)
		}
		r.kill(w.servers(r)...)
		r.settle()
		w.visit(r, "kill all", 2)
		w.playRepair(r)
	})
	s.resolvers = append(allResolvers[:len(allResolvers):len(allResolvers)], forwarder)
	s.variants = faultVariants
	s.exceptions = w.exceptions
	return s
}

// confinedOutage kills the sites that EU clients are confined to. Other clients must not notice.
func confinedOutage(w website) scenario {
	s := w.scenario("", func(r *run) {
		hosts := w.servers(r)
		r.kill(append(atSite(hosts, "fra"), atSite(hosts, "dub")...)...)
		// In the second round, the caches have the answers for EU clients.
		for range 2 {
			w.visitSettled(r, "kill EU", 2)
		}
		w.playRepair(r)
	})
	s.variants = faultVariants
	s.exceptions = append([]exception{{phase: "kill EU", client: "/berlin", why: "only=yes forbids the site that is left"}}, w.exceptions...)
	return s
}

func TestOutageEndsWithRepair(t *testing.T) {
	t.Parallel()
	none := pair("all down, empty=none", "empty=none")
	none.exceptions = []exception{{phase: "repaired", warning: "steer-negative", why: "caches keep NODATA for the zone's negative TTL"}}

	confined := euOnly.named("EU down, ")
	confined.exceptions = nil
	refused := confined.named("empty=none, ").edited("map=world", "map=world; empty=none")
	refused.unexplained = true
	refused.exceptions = []exception{
		{phase: "kill EU", client: "/new-york", warning: "steer-only", why: "a resolver keeps SERVFAIL for all its clients"},
		{phase: "repaired", warning: "steer-only", why: "a resolver keeps SERVFAIL for longer than the TTL"},
	}
	compare(t, totalOutage(deadNodes.named("all down, ")), totalOutage(none), confinedOutage(confined), confinedOutage(refused))
}
