package keymgr

import (
	"context"
	"errors"
	"fmt"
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
	"geodns/internal/service/outboundquery"
)

// fixedServers adds name servers that keep one version, by address. Those with nil refuse all queries.
type fixedServers struct {
	outboundquery.Network
	zones map[string]*zone.Zone
}

func (f fixedServers) Exchange(ctx context.Context, d dnsclient.Client, to netip.AddrPort, q *dns.Msg) (*dns.Msg, error) {
	z, ok := f.zones[to.Addr().String()]
	if !ok {
		return f.Network.Exchange(ctx, d, to, q)
	} else if z == nil {
		return new(dns.Msg).SetRcode(q, dns.RcodeRefused), nil
	}
	r := new(dns.Msg).SetReply(q)
	r.Authoritative, r.Answer = true, records(z, q.Question[0].Name, q.Question[0].Qtype)
	return r, nil
}

// startBeside is like start, with fixedServers that are in transfer.notify.
func (m *machine) startBeside(zones map[string]*zone.Zone) {
	var list []string
	for addr := range zones {
		list = append(list, fmt.Sprintf("%q", addr+":53"))
	}
	m.text = on + "transfer: {notify: [" + strings.Join(list, ", ") + "]}\n"
	m.open()
	m.observer.Network = fixedServers{m.n, zones}
	m.load()
	m.Start()
	m.run()
}

// A promoted server does not know the keys of earlier roll-overs, which a forgotten secondary may still have.
func TestStaleServerWithdrawsNothing(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		must(m.Roll(example))
		n.reach(control.KeysRollDS)
		stale := n.secondary
		n.reach(control.KeysSecure)
		n.observe()
		m.stop()
		m.remove(m.keyFiles("*.json")...)
		m.startBeside(map[string]*zone.Zone{"192.0.2.3": stale})
		if n.pass(2 * time.Hour); m.serving(example) == nil {
			t.Fatalf("the zone was withdrawn: %s", m.problems())
		}
		contains(t, m.MayTransfer(zonefile.Apex(example), netip.MustParseAddr("192.0.2.3"), "", true), "withheld", "dnssec confirm")
	})
}

// Another server's copy may replace our ZSK, but caches still hold that key's signatures.
func TestZSKInServiceStaysPublished(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		entry, ours, theirs := must(generate(example, 13, nil)), must(generate(example, 13, nil)), must(generate(example, 13, nil))
		ours.Flags, theirs.Flags = dns.ZONE, dns.ZONE
		m := n.newMachine(on)
		m.restore(backupOf(entry.files(), ours.files()), "*")
		m.start()
		n.reach(control.KeysSecure)
		n.pass(2 * day)
		m.stop()
		stale, _, err := dnssec.Sign(context.Background(), dnssec.Request{
			Zone: parseZone(example, strings.Replace(exampleFile, " 1 3600", " 99 3600", 1)), Afresh: true, Now: time.Now(),
			Keys: &dnssec.Keys{
				DNSKEY: [][]byte{entry.rdata(), theirs.rdata()}, TTL: keyTTL,
				Entry: []dnssec.Key{{DNSKEY: entry.rdata(), Signer: entry.private}},
				Data:  dnssec.Key{DNSKEY: theirs.rdata(), Signer: theirs.private},
			},
		})
		m.startBeside(map[string]*zone.Zone{"192.0.2.3": must(stale, err)})
		n.pass(time.Hour)
		if got := keysOf(m.serving(example)); !sameSet(got, []public{entry.public, ours.public, theirs.public}) {
			t.Errorf("published %s: %+v", tagsText(got), m.status(example))
		}
	})
}

// The secondary of a private zone may refuse the primary's queries, which says nothing about its keys.
func TestRefusalConfirmsNoKey(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		n.silent[resolverAddr] = true
		m, peer := n.newMachine(on), netip.MustParseAddr(secondaryAddr)
		m.zoneFiles[example] = strings.Replace(exampleFile, "ns2.example.net.", "ns2\nns2 A "+secondaryAddr, 1)
		m.startBeside(map[string]*zone.Zone{secondaryAddr: nil, "192.0.2.3": nil})
		contains(t, m.MayTransfer(zonefile.Apex(example), peer, "", true), "withheld", "dnssec confirm")
		if err := m.MayTransfer(zonefile.Apex(example), netip.MustParseAddr("192.0.2.3"), "", false); err != nil {
			t.Errorf("a new secondary: %v", err)
		}
	})
}

func TestConfirmCoversAllServers(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		former := map[string]*zone.Zone{}
		for _, addr := range []string{"192.0.2.3", "192.0.2.4"} {
			former[addr] = signElsewhere(must(generate(example, dns.ECDSAP256SHA256, nil)))
		}
		m := n.newMachine(on)
		m.startBeside(former)
		must(m.Confirm(example))
		for _, z := range former {
			if s := m.state(example); s.contradictedBy(z) {
				t.Errorf("key %s would block the zone again after a restart", tagsText(keysOf(z)))
			}
		}
	})
}

// The resolver shows the public view of a private zone, whose keys change without notice.
func TestPrivateViewBesideThePublicOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newInternet(t)
		rollPublicView := func() {
			n.secondary, n.recursive, n.ds = signElsewhere(must(generate(example, dns.ECDSAP256SHA256, nil))), true, nil
			n.delegate(n.secondary)
		}
		rollPublicView()
		m := n.newMachine("zone: {example.org: {dnssec: on, query-allow: [10.0.0.0/8]}}\n")
		m.zoneFiles[example] = strings.Replace(exampleFile, "     NS  ns2.example.net.\n", "", 1)
		m.start()
		must(m.ConfirmKeys(example, true))
		m.stop()
		rollPublicView()
		if m.start(); m.serving(example) == nil {
			t.Errorf("the zone was withdrawn: %s", m.problems())
		}
	})
}

// noSigner is a server that may make no keys.
type noSigner struct{ absentSigner }

func (*noSigner) MayMakeKeys() error { return errors.New("this server is not a signer") }

func TestOnlyASignerBeginsAMove(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		theirs := must(generate(example, dns.ECDSAP256SHA256, nil))
		n.secondary = signElsewhere(theirs)
		n.delegate(n.secondary)
		m := n.newMachine(off)
		m.open()
		m.Signers = &noSigner{}
		m.load()
		m.run()
		files := []control.KeyFile{{Name: "dig", Text: theirs.record(example).String()}}
		contains(t, errorOf(m.Import(control.ImportRequest{OtherSigner: true, Files: files})), "not a signer")
		if got := m.keyFiles("*"); len(got) > 0 {
			t.Errorf("the refused import left the key files %q, want none", got)
		}
	})
}
