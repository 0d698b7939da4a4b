package delegation

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

func nameZones(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("z%d.org.", i))
	}
	return names
}

func fail(r *dns.Msg)    { r.Rcode = dns.RcodeServerFailure }
func refuse(r *dns.Msg)  { r.Rcode = dns.RcodeRefused }
func timeOut(r *dns.Msg) { r.Response = false }
func deny(r *dns.Msg) {
	r.Authoritative = true
	r.Rcode = dns.RcodeNameError
	r.Ns = nil
}

// spoil adds an edit of one server's responses for the names with a prefix.
func (n *internet) spoil(server, prefix string, edit func(*dns.Msg)) {
	earlier := n.tamper
	n.tamper = func(to string, r *dns.Msg) {
		earlier(to, r)
		if to == server && strings.HasPrefix(r.Question[0].Name, prefix) {
			edit(r)
		}
	}
}

func (n *internet) repair() {
	n.tamper = func(string, *dns.Msg) {}
	n.dropped = nil
}

// listOutages returns the codes of the failures of resolvers that are old enough to page.
func (m *member) listOutages() (codes []problem.Code) {
	for _, p := range m.Problems() {
		if (fault{Code: p.Code}).stopsResolvers() && time.Since(p.Since) >= control.DelegationPatience {
			codes = append(codes, p.Code)
		}
	}
	return slices.Compact(codes)
}

// awaitOutages leaves one of the promised 15 minutes for the message.
func (m *member) awaitOutages(when string, want ...problem.Code) {
	m.n.t.Helper()
	began := time.Now()
	for !slices.Equal(m.listOutages(), want) {
		if time.Since(began) > 14*time.Minute {
			m.n.t.Fatalf("14 minutes after %s, %s reports %q, want %q", when, m.name, m.listOutages(), want)
		}
		time.Sleep(10 * time.Second)
	}
	m.n.t.Logf("%s: %v", when, time.Since(began))
}

func TestOutageOfAllZonesIsOneFault(t *testing.T) {
	for _, zones := range []int{1, 60, 10_000} {
		t.Run(fmt.Sprint(zones), func(t *testing.T) {
			suite.Extra.Case(t, zones <= 60)
			simulate(t, func(t *testing.T, n *internet) {
				n.serve(right, nameZones(zones)...)
				m := n.install("ns1")
				n.install("ns2")
				n.install("ns3")
				time.Sleep(5 * time.Minute)
				for _, edit := range []func(*dns.Msg){fail, timeOut} {
					n.locked(func() { n.spoil(resolverAddr, "z", edit) })
					m.awaitOutages("the failure", problem.NameServersFailing)
					n.locked(n.repair)
					m.awaitOutages("the repair")
				}
			})
		})
	}
}

func TestOwnFaultsStayApartFromThatOfTheNameServers(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.serve(right, nameZones(60)...)
		m := n.install("ns1")
		n.change(func() {})
		n.change(func() { n.spoil(registryAddr, "z1", deny) })
		n.locked(func() { n.spoil(resolverAddr, "z7.", timeOut) })
		m.awaitOutages("one zone's failure", problem.ZoneUnresolvable)
		n.locked(func() { n.spoil(resolverAddr, "z", timeOut) })
		m.awaitOutages("the failure of all", problem.NameServersFailing, problem.ZoneUnresolvable)
	})
}

func TestOutageThatBeginsWithAReboot(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.install("ns1")
		m.stop()
		n.spoil(resolverAddr, "example", fail)
		n.change(m.start)
		m.expect("after the reboot", "name-servers-failing")
		n.change(func() { n.spoil(resolverAddr, "", timeOut) })
		m.expect("without a resolver", "name-servers-failing")
	})
}

func TestResolverThatRefusesAllEndsNoOutage(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.install("ns1")
		n.change(func() { n.spoil(resolverAddr, "example", fail) })
		refuseUncached := func(r *dns.Msg) {
			if _, isCached := dns.TypeToString[r.Question[0].Qtype]; !isCached {
				refuse(r)
			}
		}
		n.change(func() { n.spoil(resolverAddr, "", refuseUncached) })
		m.expect("with a resolver that refuses all new questions", "name-servers-failing")
	})
}

func TestDomainOfTheNameServers(t *testing.T) {
	const hosted = "@ NS ns1.z0.org.\n"
	simulate(t, func(t *testing.T, n *internet) {
		n.serve(hosted, nameZones(3)...)
		n.entered = hosted + "ns1.z0.org. A 192.0.2.1\n"
		m := n.install("ns1")
		n.change(func() { n.spoil(registryAddr, "z1", deny) })
		m.expect("after a customer's expiry", "delegation-lost")
		n.change(func() { n.spoil(registryAddr, "z0", deny) })
		m.expect("after that of the name servers' domain", "delegation-lost", "delegation-lost", "name-servers-failing")
		n.change(n.repair)
		n.locked(func() {
			n.entered = hosted + "ns1.z0.org. A 203.0.113.3\n"
			n.spoil(resolverAddr, "z", func(r *dns.Msg) {
				r.Ns = parseRecords(r.Question[0].Name, "@ SOA parking.org. sales 7 1 1 1 1\n", dns.TypeSOA)
			})
		})
		m.awaitOutages("the parking", problem.NameServersFailing)
	})
}

func TestOneOpinionIsNoOutage(t *testing.T) {
	failZone := func(n *internet) { n.spoil(resolverAddr, "example", fail) }
	nothing := func(*internet) {}
	for name, c := range map[string]struct{ before, after func(*internet) }{
		"a resolver behind the same NAT":  {failZone, nothing},
		"a resolver without a network":    {nothing, func(n *internet) { n.spoil(resolverAddr, "", fail) }},
		"a resolver that blocks the zone": {nothing, func(n *internet) { n.spoil(resolverAddr, "example", deny) }},
		"a resolver that refuses it":      {nothing, func(n *internet) { n.spoil(resolverAddr, "example", refuse) }},
		"a zone that was never ours":      {func(n *internet) { n.entered = provider }, failZone},
		"one stale server of the parent":  {addParentServer, func(n *internet) { n.spoil(registryAddr, "", deny) }},
		"another member that resolves it": {func(n *internet) {
			n.config = strings.Replace(commonConfig, resolverAddr, companyAddr, 1)
			n.install("ns2")
			n.config = commonConfig
		}, failZone},
	} {
		simulate(t, func(t *testing.T, n *internet) {
			c.before(n)
			m := n.install("ns1")
			n.locked(func() { c.after(n) })
			time.Sleep(checkEvery + recheckEvery)
			for i := 0; i < 100 && !t.Failed(); i++ {
				m.expect("with " + name)
				time.Sleep(tendEvery)
			}
		})
	}
}

func addParentServer(n *internet) {
	n.spoil(resolverAddr, "", func(r *dns.Msg) {
		q := r.Question[0]
		r.Answer = append(r.Answer, recordsOf(q.Name, parseRecords("org.", "@ NS tld2\ntld2 AAAA "+registryIPv6+"\n", q.Qtype))...)
	})
}

func TestBlindForADay(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.install("ns1")
		n.change(func() { n.dropped = []string{"udp " + registryAddr, "udp " + registryIPv6} })
		newcomer := n.install("ns2")
		time.Sleep(23 * time.Hour)
		m.expect("after 23 hours")
		m.stop()
		m.start()
		time.Sleep(2 * time.Hour)
		m.expect("after a day with a restart", "delegation-unknown")
		newcomer.expect("with a watch that never worked")
		n.change(n.repair)
		m.expect("after the repair")
	})
}

func TestRestartRevivesNoDisputedOutage(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.config = strings.Replace(commonConfig, resolverAddr, companyAddr, 1)
		n.install("ns2")
		n.config = commonConfig
		m := n.install("ns1")
		n.change(func() { n.spoil(resolverAddr, "example", fail) })
		m.stop()
		m.start()
		if got := m.listOutages(); got != nil {
			t.Errorf("before it hears ns2 again, ns1 reports %q, want no outage", got)
		}
		n.change(func() {})
		n.change(func() { n.spoil(companyAddr, "example", fail) })
		m.stop()
		m.start()
		if m.listOutages() == nil {
			t.Error("after a restart, ns1 reports no outage, want the one that ns2 sees too")
		}
	})
}

func TestHalfClosedPortsBlameNoNameServers(t *testing.T) {
	const two = "@ NS ns1\n@ NS ns3\nns1 A 192.0.2.1\nns3 A 192.0.2.3\n"
	simulate(t, func(t *testing.T, n *internet) {
		n.serve(two, nameZones(3)...)
		n.entered = two
		m := n.install("ns1")
		n.change(func() { n.dropped = []string{"tcp 192.0.2.3"} })
		n.change(func() { n.spoil(resolverAddr, "z1", fail) })
		m.expect("with TCP closed", "delegation-server-silent", "zone-unresolvable")
		n.change(func() { n.dropped = []string{"udp 192.0.2.3"} })
		n.change(func() { n.spoil(resolverAddr, "z2", fail) })
		m.expect("with UDP closed", "delegation-server-silent", "name-servers-failing", "zone-unresolvable")
	})
}

func TestProviderWithAnotherSerialIsNoOutage(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		serveSerial := func(serial string) {
			n.spoil(resolverAddr, "example", func(r *dns.Msg) {
				r.Ns = parseRecords("example.org.", "@ SOA ns.provider.org. hostmaster "+serial+" 1 1 1 1\n", dns.TypeSOA)
			})
		}
		n.config += "transfer: {allow: [203.0.113.9]}\n"
		n.serve(provider, "example.org.")
		n.entered = provider
		serveSerial("1")
		m := n.install("ns1")
		n.change(func() { serveSerial("2") })
		m.expect("with another serial")
		n.change(func() { n.spoil(resolverAddr, "example", fail) })
		m.expect("after a failure", "name-servers-failing")
	})
}
