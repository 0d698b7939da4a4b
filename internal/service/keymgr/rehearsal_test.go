package keymgr

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/tests/harness/suite"
)

// provider is an internet whose resolver gets a signed zone from one name server.
type provider struct {
	*internet
	signed        *zone.Zone
	host, address string
}

func (p *provider) Exchange(ctx context.Context, c dnsclient.Client, to netip.AddrPort, q *dns.Msg) (*dns.Msg, error) {
	r, err := p.internet.Exchange(ctx, c, to, q)
	switch ask := q.Question[0]; {
	case err != nil, !r.RecursionAvailable, ask.Qtype == dns.TypeDS:
	case ask.Qtype == dns.TypeNS:
		r.Answer = []dns.RR{must(dns.NewRR(example + " NS " + p.host))}
	case ask.Name == example:
		r.Answer = records(p.signed, example, ask.Qtype)
	case ask.Name == p.host && p.address == "":
		r.Rcode = dns.RcodeServerFailure
	case ask.Name == p.host:
		r.Answer = []dns.RR{must(dns.NewRR(p.host + " A " + p.address))}
	}
	return r, err
}

// startWithoutKeys starts a new primary.
func (p *provider) startWithoutKeys() *machine {
	return p.launch(p.newMachine(on))
}

func (p *provider) launch(m *machine) *machine {
	m.open()
	m.observer.Network = p
	m.load()
	m.run()
	return m
}

const providerAddr, transferHost = "203.0.113.1", "203.0.113.9"

// newProvider returns a provider that signs the zone. The zone's new secondary has no copy.
func newProvider(n *internet) *provider {
	signed := signElsewhere(must(generate(example, dns.ECDSAP256SHA256, nil)))
	n.delegate(signed)
	return &provider{n, signed, "ns.provider.example.", providerAddr}
}

func (m *machine) requestTransfer(peer string) error {
	return m.MayTransfer(zonefile.Apex(example), netip.MustParseAddr(peer), "", false)
}

func (m *machine) expectServed(when string, signed bool) {
	m.n.t.Helper()
	status := m.status(example)
	if z := m.serving(example); z == nil || z.Signed() != signed {
		m.n.t.Fatalf("%s: got %+v, want the zone served with signed = %t", when, status, signed)
	}
	synctest.Wait()
}

func TestRehearsalEnds(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	for _, remedy := range []string{"remove the DS", "move the keys"} {
		simulate(t, func(t *testing.T, n *internet) {
			first := n.secure()
			exported := must(first.Export(example))
			first.stop()
			n.silent[secondaryAddr] = true // as behind NAT
			p := &provider{n, n.secondary, "ns.provider.example.", "203.0.113.1"}
			m := p.startWithoutKeys()
			p.host = "ns1.example.org."
			if s := m.status(example); s.State != control.KeysBlocked {
				t.Errorf("after a delegation that came too early: got %+v, want a blocked zone", s)
			}
			synctest.Wait()
			p.host = "ns.provider.example."
			for _, silent := range []bool{false, true, false} {
				n.locked(func() { n.silent[resolverAddr] = silent })
				contains(t, m.problems(), "before you change the delegation", remedy)
				if z := m.serving(example); z == nil || z.Signed() {
					t.Fatalf("resolver silent = %t: got %+v, want the zone served unsigned", silent, m.Brief())
				}
			}
			contains(t, m.requestTransfer(secondaryAddr), "withheld") // the NS records may name a provider
			time.Sleep(day)
			if remedy == "move the keys" {
				must(m.Import(control.ImportRequest{Files: exported}))
			} else {
				n.locked(func() { n.ds = nil })
			}
			time.Sleep(maxPause + time.Minute)
			if synctest.Wait(); !dnssec.Managed(m.serving(example)) {
				t.Errorf("after %q: got %+v, want a signed zone", remedy, m.Brief())
			}
		})
	}
}

// A provider may be a secondary, which transfers at an address that answers no queries.
func TestRehearsalIsNotTransferredToTheProvider(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.secure().stop()
		n.silent[secondaryAddr] = true
		n.silent[transferHost] = true
		p := &provider{n, n.secondary, "ns.provider.example.", "203.0.113.1"}
		m := p.startWithoutKeys()
		contains(t, m.problems(), "served unsigned")
		expectWithheld := func(when string) {
			for _, hasCopy := range []bool{false, true} {
				err := m.MayTransfer(zonefile.Apex(example), netip.MustParseAddr(transferHost), "", hasCopy)
				// Confirming would sign the zone with a key that the DS does not name.
				if err == nil || strings.Contains(err.Error(), "dnssec confirm") {
					t.Errorf("%s, MayTransfer with hasCopy = %t: got %v, want a refusal without advice to confirm", when, hasCopy, err)
				}
			}
		}
		expectWithheld("at first")
		synctest.Wait()
		p.host = "ns1.example.org."
		expectWithheld("after a delegation that came too early")
		n.locked(func() { n.silent[resolverAddr] = true })
		expectWithheld("without a resolver")
	})
}

// The inside view of a signed domain looks like a rehearsal that never ends, and its secondary must not expire.
func TestRehearsalReachesItsOwnSecondary(t *testing.T) {
	t.Parallel()
	for copyThere, want := range map[string]bool{"none": true, "expired": true, "unsigned": true, "signed": false} {
		simulate(t, func(t *testing.T, n *internet) {
			p := newProvider(n)
			m := p.startWithoutKeys()
			m.expectServed("at first", false)
			n.locked(func() {
				n.secondary = map[string]*zone.Zone{"unsigned": m.serving(example), "signed": p.signed}[copyThere]
				n.expired = copyThere == "expired"
			})
			if err := m.requestTransfer(secondaryAddr); (err == nil) != want {
				t.Errorf("a listed name server whose copy is %s: got %v, want transfer = %t", copyThere, err, want)
			}
			contains(t, m.requestTransfer(transferHost), "withheld")
		})
	}
}

// A zone can also be unsigned because its first key waits for another signer.
func TestTransfersOfUnsignedZone(t *testing.T) {
	t.Parallel()
	const allow = "transfer: {allow: [" + transferHost + "]}\n"
	for _, c := range []struct {
		name, settings          string
		silentAtFirst, withheld bool
	}{
		{"unknown parent", on, true, true},
		{"no DS", on, false, false},
		{"private zone", "zone: {example.org: {dnssec: on, query-allow: [10.0.0.0/8]}}\n", true, false},
		{"dnssec: off", off, true, false},
	} {
		simulate(t, func(t *testing.T, n *internet) {
			n.silent[resolverAddr] = c.silentAtFirst
			m := n.newMachine(c.settings + allow)
			m.open()
			m.Signers = &absentSigner{successor: true}
			m.load()
			m.run()
			m.expectServed(c.name, false)
			n.locked(func() { n.silent[resolverAddr] = true })
			err := m.requestTransfer(transferHost)
			if (err != nil) != c.withheld || strings.Contains(m.problems(), "withheld") != c.withheld {
				t.Errorf("%s: got %v and the problems %q, want withheld = %t in both", c.name, err, m.problems(), c.withheld)
			}
		})
	}
}

func TestRestartWithoutResolverMakesNoKey(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"resolver", "confirm"} {
		simulate(t, func(t *testing.T, n *internet) {
			p := newProvider(n)
			m := p.startWithoutKeys()
			m.stop()
			n.silent[resolverAddr] = true
			p.launch(m).expectServed("after a restart", false)
			contains(t, m.requestTransfer(transferHost), "withheld")
			contains(t, m.problems(), "dnssec.resolver", "dnssec confirm")
			if remedy == "confirm" {
				must(m.Confirm(example))
			} else {
				n.locked(func() { n.ds, n.silent[resolverAddr] = nil, false })
			}
			m.expectServed("after the remedy "+remedy, true)
		})
	}
}

// Some servers never have a resolver.
func TestReloadWithoutResolverSigns(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.silent[resolverAddr] = true
		m := n.newMachine(off)
		m.start()
		m.reload(on)
		m.expectServed("after the reload", true)
	})
}

func TestRestartWithoutResolverSignsLater(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.silent[resolverAddr] = true
		m := n.newMachine(off)
		m.start()
		m.stop()
		n.silent[secondaryAddr] = true // its unsigned copy would be an answer
		m.text = on
		m.start()
		synctest.Sleep(10 * time.Minute)
		if !m.serving(example).Signed() {
			t.Fatalf("ten minutes after the restart: got %+v, want a signed zone", m.Brief())
		}
		n.locked(func() { n.silent[secondaryAddr] = false })
		if err := m.requestTransfer(secondaryAddr); err != nil {
			t.Errorf("got %v, want a transfer", err)
		}
	})
}

func TestOneAnswerKeepsRehearsal(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		p := newProvider(n)
		m := p.startWithoutKeys()
		m.stop()
		n.silent[resolverAddr] = true
		p.launch(m)
		time.Sleep(4 * time.Minute)
		m.expectServed("four minutes after the restart", false)
		n.locked(func() { n.silent[resolverAddr] = false })
		m.expectServed("with the resolver", false)
		n.locked(func() { n.silent[resolverAddr] = true })
		time.Sleep(day)
		m.expectServed("after a day without the resolver", false)
		contains(t, m.requestTransfer(transferHost), "withheld")
	})
}

// The domain has moved here without its DS, but the resolver still has that DS and the provider's key.
func TestCacheWithdrawsNothing(t *testing.T) {
	t.Parallel()
	for _, before := range []string{"unsigned", "signed", "signed without answers"} {
		t.Run(before, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				p := newProvider(n)
				cached := n.ds
				if before == "signed" {
					n.ds = nil
				}
				n.silent[resolverAddr] = before == "signed without answers"
				m := p.startWithoutKeys()
				p.host = "ns1.example.org."
				n.locked(func() { n.ds, n.silent[resolverAddr] = cached, false })
				m.expectServed("after the move", before != "unsigned")
				m.stop()
				p.launch(m).expectServed("after a restart", before != "unsigned")
				if before != "signed" {
					contains(t, m.requestTransfer(transferHost), "withheld")
				}
			})
		})
	}
}

func TestNotifiedProviderIsNotOurs(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		p := newProvider(n)
		m := n.newMachine(on + `transfer: {notify: ["` + providerAddr + `:53"]}` + "\n")
		m.open()
		m.observer.Network = fixedServers{p, map[string]*zone.Zone{providerAddr: p.signed}}
		m.load()
		m.run()
		m.expectServed("before the move", false)
		contains(t, m.problems(), "before you change the delegation")
		contains(t, m.requestTransfer(providerAddr), "withheld")
		synctest.Wait()
		p.host = "ns1.example.org."
		m.expectServed("after the move, with a cached DS", false)
	})
}

// A primary that has lost its keys must not serve the zone unsigned.
func TestLostKeysAreNoRehearsal(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.secure().stop()
		for _, c := range []struct {
			why, host, address string
			secondaryAnswers   bool
		}{
			{"the zone's own NS record", "NS2.example.net.", "203.0.113.1", false},
			{"another name of this server", "ns.provider.example.", "192.0.2.1", false},
			{"another name of the secondary", "ns.provider.example.", secondaryAddr, false},
			{"an unknown address", "ns.provider.example.", "", false},
			{"a signed copy on the secondary", "ns.provider.example.", "203.0.113.1", true},
		} {
			n.silent[secondaryAddr] = !c.secondaryAnswers
			p := &provider{n, n.secondary, c.host, c.address}
			m := p.startWithoutKeys()
			n.locked(func() { n.silent[secondaryAddr] = true })
			if s := m.status(example); s.State != control.KeysBlocked || m.serving(example) != nil {
				t.Errorf("with %s: got %+v, want a blocked zone that is not served", c.why, s)
			}
			m.stop()
		}
	})
}

// The zone got a key while the resolver was away, and the parent has since shown the provider's DS.
func TestDisputedKeyIsNotTransferred(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"silent resolver", "restart"} {
		t.Run(fault, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				p := newProvider(n)
				n.silent[resolverAddr] = true
				m := p.startWithoutKeys()
				n.locked(func() { n.silent[resolverAddr] = false })
				m.expectServed("with the DS", true)
				contains(t, m.requestTransfer(transferHost), "names another key")
				if fault == "restart" {
					m.stop()
					m.open()
					m.observer.Network = slowResolver{p, time.Now().Add(time.Second)}
					m.load()
					m.run()
				} else {
					n.locked(func() { n.silent[resolverAddr] = true })
					m.expectServed("without a resolver", true)
				}
				contains(t, m.requestTransfer(transferHost), "names another key")

				time.Sleep(time.Minute)
				n.locked(func() { n.ds, n.silent[resolverAddr] = nil, false })
				m.expectServed("without the DS", true)
				if err := m.requestTransfer(transferHost); err != nil {
					t.Errorf("without the DS: got %v, want a transfer", err)
				}
			})
		})
	}
}

// slowResolver returns no DS before it is ready, so a notified server asks for its transfer first.
type slowResolver struct {
	*provider
	ready time.Time
}

func (s slowResolver) Exchange(ctx context.Context, c dnsclient.Client, to netip.AddrPort, q *dns.Msg) (*dns.Msg, error) {
	if q.Question[0].Qtype == dns.TypeDS {
		time.Sleep(time.Until(s.ready))
	}
	return s.provider.Exchange(ctx, c, to, q)
}
