package access

import (
	"crypto/sha1"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/zonegen"
)

const (
	outside  = "127.0.0.1"
	inside   = "127.9.0.1"
	balancer = "127.9.0.2" // inside too, so that only its PROXY header makes a client an outsider
	everyone = `query-allow: [0.0.0.0/0, "::/0"]`
	private  = "query-allow: [127.9.0.0/16]"
)

// unordered returns a response as text, without the order of its records and what each server's own keys change.
func unordered(r *dns.Msg) string {
	for _, section := range [][]dns.RR{r.Answer, r.Ns, r.Extra} {
		for _, rr := range section {
			blankKeys(rr)
		}
		slices.SortFunc(section, func(a, b dns.RR) int { return strings.Compare(a.String(), b.String()) })
	}
	return r.String()
}

// randomZones draws families of nested zones. Each zone has aliases and mail servers in the others.
func randomZones(src zonegen.Source) (files map[string]string, names []string) {
	var zones []*zonegen.Zone
	for i := range 12 {
		family := []*zonegen.Zone{src.Zone(fmt.Sprintf("f%d.example.", i), 25)}
		for range 2 {
			parent := zonegen.Pick(src, family...)
			apex := zonegen.Pick(src, append(zonegen.Only(parent.RRs, dns.TypeNS), parent.RRs[src(len(parent.RRs))])...).Header().Name
			if apex = strings.ToLower(apex); len(apex) < 60 && strings.Trim(apex, "abcdefghijklmnopqrstuvwxyz0123456789.") == "" &&
				!slices.ContainsFunc(family, func(z *zonegen.Zone) bool { return z.Apex == apex }) {
				family = append(family, src.Zone(apex, 12))
			}
		}
		zones = append(zones, family...)
	}
	files = map[string]string{}
	for _, z := range zones {
		other := zonegen.Pick(src, zones...).Apex
		files[z.Apex] = z.Text() + fmt.Sprintf("to-host.%s 60 CNAME the-host.%s\nto-mail.%[1]s 60 MX 1 the-host.%[2]s\nthe-host.%[1]s 60 A 192.0.2.7\n", z.Apex, other)
		names = append(names, slices.Concat(z.Names(), []string{z.Apex, "to-host." + z.Apex, "to-mail." + z.Apex, "_state." + z.Apex})...)
	}
	return files, names
}

func randomRequest(src zonegen.Source, names, apexes []string) *dns.Msg {
	m, apex := new(dns.Msg), zonegen.Pick(src, apexes...)
	switch src(12) {
	case 0:
		m.SetAxfr(zonegen.Pick(src, "", "_state.") + apex)
	case 1:
		m.SetIxfr(apex, 1, "ns.", "mail.")
	case 2:
		m.SetNotify(apex)
	case 3:
		m.SetUpdate(apex)
	case 4, 5:
		m.SetQuestion(apex, zonegen.Pick(src, dns.TypeSOA, dns.TypeDS, dns.TypeNS))
	default:
		m.SetQuestion(src.Qname(names), src.Qtype())
	}
	if src(2) == 0 {
		opt := m.SetEdns0(1232, src(2) == 0).IsEdns0()
		opt.Option = append(opt.Option, &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 32, Address: net.ParseIP(inside)})
	}
	return m
}

// An outsider's responses equal those of a server without the private zones, and an insider's those of
// a server on which they are public.
func TestOutsiderSeesNoPrivateZone(t *testing.T) {
	t.Parallel()
	seed := suite.Seed(t)
	src := zonegen.Source(rand.New(rand.NewPCG(seed, 48)).IntN)
	all, names := randomZones(src)
	compareClients(t, seed, src, all, names, nil)
}

// compareClients makes some zones private, and sends random requests. geodns signs the zones in signed.
func compareClients(t *testing.T, seed uint64, src zonegen.Source, all map[string]string, names, signed []string) {
	apexes, public := slices.Sorted(maps.Keys(all)), maps.Clone(all)
	entries, plain, hidden := "zone:\n", "zone:\n", []string(nil)
	for _, apex := range apexes {
		entry := fmt.Sprintf("  %q: {dnssec: %s", apex, map[bool]string{true: "on", false: "off"}[slices.Contains(signed, apex)])
		if plain += entry + "}\n"; src(2) == 0 {
			delete(public, apex)
			entry, hidden = entry+", "+private, append(hidden, apex)
		} else {
			entry += ", " + everyone // it may lie below a private zone
		}
		entries += entry + "}\n"
	}
	secure, geography := map[*server]string{}, harness.TinyGeography(t)
	serve := func(entries string, zones map[string]string) *server {
		at := harness.FreePort(t).String()
		s := start(t, fmt.Sprintf("tls: {listen: [%q], certificate: cert.pem, key: key.pem}\nproxy-allow: [%s]\nrrl: {mode: off}\n%s", at, balancer, geography+entries), zones, apexes...)
		secure[s] = at
		for _, apex := range signed {
			s.eventually(apex+" is signed", func() bool {
				return zones[apex] == "" || strings.Contains(s.ask(client{network: "tcp", from: inside}, apex, dns.TypeDNSKEY), "257 3 13")
			})
		}
		return s
	}
	guarded, without, open := serve(entries, all), serve(plain, public), serve(plain, all)
	requests, differ := suite.Count(t, 250, 1000), 0
	for range requests {
		m := randomRequest(src, names, apexes)
		network, key, proxied := zonegen.Pick(src, "udp", "tcp", "tls"), zonegen.Pick(src, "", "", "red."), src(3) == 0
		ask := func(s *server, from string) string {
			c, to := client{network: network, from: from, key: key}, s.Addr()
			if proxied {
				c.from, c.proxied = balancer, from
			}
			if network == "tls" {
				to = secure[s]
			}
			return unordered(c.exchange(t, to, m))
		}
		outsider, insider := ask(guarded, outside), ask(guarded, inside)
		if want := ask(without, outside); outsider != want {
			t.Fatalf("GEODNS_TEST_SEED=%d, %s, private %v: an outsider gets\n%s\nwant\n%s", seed, network, hidden, outsider, want)
		}
		if want := ask(open, inside); insider != want {
			t.Fatalf("GEODNS_TEST_SEED=%d, %s: an insider gets\n%s\nwant\n%s", seed, network, insider, want)
		}
		if outsider != insider {
			differ++
		}
	}
	if t.Logf("%d of %d requests concerned a private zone", differ, requests); differ < requests/10 {
		t.Error("fewer than a tenth of the requests concerned a private zone, too few for a comparison")
	}
}

const steered = head + "www A 192.0.2.1\nwww A 192.0.2.2\nwww._steer TXT \"v=steer2; check=none; answers=1\"\n"

func TestPrivateZone(t *testing.T) {
	t.Parallel()
	zones := map[string]string{"db.example.": steered, "plain.example.": head, "broken.example.": "nonsense", "shop.example.": head}
	const config = `catalog: {produce: catalog.example}
zone:
  "*": {` + private + `, updates: [{key: red.}], transfer: {allow: [127.7.0.1, {peer: "key:all.", strip: true}]}}
  shop.example: {query-allow: [0.0.0.0/0, "::/0"]}
`
	s := start(t, config, zones, "db.example.", "plain.example.", "broken.example.")
	outsider, insider := client{network: "tcp", from: outside}, client{network: "tcp", from: inside}
	shows(t, "an insider", s.ask(insider, "www.db.example.", dns.TypeA), "192.0.2.")
	shows(t, "a broken zone", s.ask(outsider, "broken.example.", dns.TypeSOA), "REFUSED")
	shows(t, "a public zone", s.ask(outsider, "shop.example.", dns.TypeSOA), "NOERROR")
	for _, peer := range []client{{network: "udp", from: "127.7.0.1"}, {network: "udp", from: outside, key: "all."}, {network: "udp", from: outside, key: "red."}} {
		shows(t, "a peer", s.ask(peer, "db.example.", dns.TypeSOA), "hostmaster.db.example.")
		shows(t, "a peer", s.ask(peer, "www.db.example.", dns.TypeA), "REFUSED")
		if peer.key != "red." { // see TestUpdaterFindsPrivateZone
			shows(t, "a peer", s.ask(peer, "www.db.example.", dns.TypeSOA), "REFUSED")
		}
	}
	shows(t, "a transfer", s.ask(client{network: "tcp", from: "127.7.0.1"}, "db.example.", dns.TypeAXFR), "192.0.2.2")
	shows(t, "an insider's transfer", s.ask(insider, "db.example.", dns.TypeAXFR), "REFUSED")
	shows(t, "an update", client{network: "udp", from: outside, key: "red."}.exchange(t, s.Addr(), new(dns.Msg).SetUpdate("db.example.")).String(), "NOERROR")
	shows(t, "explain", s.geodns("explain", "www.db.example", "A", "--client", outside), "query-allow", "db.example is hidden from this client")

	entry := func(label string) string {
		return fmt.Sprintf("%x.zones.catalog.example.", sha1.Sum(fmt.Appendf(nil, "%c%s\x07example\x00", len(label), label)))
	}
	s.eventually("the catalog is served", func() bool { return strings.Contains(s.ask(insider, entry("db"), dns.TypePTR), "db.example.") })
	shows(t, "the catalog", s.ask(outsider, entry("db"), dns.TypePTR), "NXDOMAIN", "!db.example.")
	shows(t, "the catalog", s.ask(outsider, entry("shop"), dns.TypePTR), "shop.example.")

	for _, tt := range []struct{ config, outsider, insider string }{
		{"", "NOERROR", "NOERROR"},
		{"zone: {\"*\": {query-allow: }}", "REFUSED", "REFUSED"},
		{config, "REFUSED", "NOERROR"},
	} {
		s.write("zones/broken.example.zone", head)
		s.configure(tt.config)
		s.geodns("reload", "--force")
		for _, name := range []string{"db.example.", "plain.example.", "broken.example."} {
			shows(t, tt.config, s.ask(outsider, name, dns.TypeNS), tt.outsider)
			shows(t, tt.config, s.ask(insider, name, dns.TypeNS), tt.insider)
		}
	}
}

// A team's key and secondary get the team's zones, and no others.
func TestPeersOfOneZone(t *testing.T) {
	t.Parallel()
	zones := map[string]string{"red.example.": steered + "n1._node TXT \"v=node2; addr=192.0.2.1\"\n", "blue.example.": steered, "green.example.": head}
	config := `catalog: {produce: catalog.example}
transfer: {allow: ["key:all."]}
zone:
  catalog.example: {transfer: {allow: ["key:red."]}}
  blue.example: {transfer: {allow: ["key:blue.", 127.7.0.1]}, updates: [{key: blue.}]}
`
	const reds = `  %s: {transfer: {allow: ["key:red."], notify: [%s]}, ` + private + "}\n"
	s := start(t, config+fmt.Sprintf(reds, "red.example", ""), zones, "red.example.")
	red, blue, all := client{network: "tcp", from: inside, key: "red."}, client{network: "tcp", from: inside, key: "blue."}, client{network: "tcp", from: inside, key: "all."}
	for c, want := range map[client]string{red: "red", blue: "blue", all: "red blue", {network: "tcp", from: "127.7.0.1"}: "blue"} {
		for _, team := range []string{"red", "blue"} {
			if got := s.ask(c, team+".example.", dns.TypeAXFR); strings.Contains(got, "192.0.2.1") != strings.Contains(want, team) {
				t.Errorf("%+v transfers %s:\n%s", c, team, got)
			}
		}
	}
	shows(t, "its own zone", s.ask(red, "www._steer.red.example.", dns.TypeTXT), "v=steer2")
	shows(t, "another zone", s.ask(red, "www._steer.blue.example.", dns.TypeTXT), "NXDOMAIN")
	shows(t, "another zone", s.ask(red, "www.blue.example.", dns.TypeA), "ANSWER: 1,")
	shows(t, "a key that updates is shown what it may change", s.ask(blue, "blue.example.", dns.TypeAXFR), "!_steer")
	s.eventually("the catalog is served", func() bool { return strings.Contains(s.ask(all, "catalog.example.", dns.TypeAXFR), "blue.example.") })
	shows(t, "the catalog", s.ask(red, "catalog.example.", dns.TypeAXFR), "red.example.", "!blue", "!green")
	shows(t, "the catalog", s.ask(blue, "catalog.example.", dns.TypeAXFR), "REFUSED")

	second := start(t, fmt.Sprintf("catalog: {consume: [{zone: catalog.example, primaries: [%q], key: red.}]}\nzone: {red.example: {%s}}\n", s.Addr(), private), map[string]string{"own.example.": head})
	insider := client{network: "udp", from: inside}
	second.eventually("the zone arrives", func() bool { return strings.Contains(second.ask(insider, "www.red.example.", dns.TypeA), "192.0.2.") })
	shows(t, "a private copy", second.ask(client{network: "udp", from: outside}, "www.red.example.", dns.TypeA), "REFUSED")
	shows(t, "the secondary", second.geodns("zone", "status"), "red.example", "!blue", "!green")

	notify := fmt.Sprintf("{to: %q, key: red.}", second.Addr())
	config = strings.Replace(config, `["key:red."]}`, `["key:red."], notify: [`+notify+"]}", 1)
	s.configure(config + fmt.Sprintf(reds, "red.example", notify) + fmt.Sprintf(reds, "green.example", notify))
	s.geodns("reload", "--force")
	second.eventually("a zone that it is granted arrives", func() bool { return strings.Contains(second.ask(insider, "green.example.", dns.TypeSOA), "NOERROR") })
	s.geodns("drain", "n1")
	second.eventually("the drain arrives", func() bool { return strings.Contains(second.geodns("status"), "n1 is drained") })
	s.eventually("the secondary is watched for its three zones", func() bool {
		return strings.Contains(strings.Join(strings.Fields(s.geodns("status", "--peers", "-o", "json")), ""), `"zones":3,"in-sync":3,`)
	})
}

// Without a "zone" line, nsupdate sends its update to the zone that a signed SOA query names.
func TestUpdaterFindsPrivateZone(t *testing.T) {
	t.Parallel()
	const config = `transfer: {allow: ["key:all."]}
zone:
  example: {updates: [{key: red.}, {key: all.}]}
  corp.example: {updates: [{key: red.}], ` + private + "}\n"
	s := start(t, config, map[string]string{"example.": head, "corp.example.": head + "wiki CNAME vault\nns A 192.0.2.53\nns AAAA 2001:db8::53\n"}, "corp.example.")
	red := client{network: "tcp", from: outside, key: "red."}
	for _, name := range []string{"new.corp.example.", "wiki.corp.example."} {
		shows(t, "the updater's SOA query", s.ask(red, name, dns.TypeSOA), "NOERROR", "hostmaster.corp.example.", "!vault")
		shows(t, "the updater's other query", s.ask(red, name, dns.TypeCNAME), "NXDOMAIN", "hostmaster.example.")
		for _, key := range []string{"", "all."} {
			shows(t, "the SOA query with key "+key, s.ask(client{network: "tcp", from: outside, key: key}, name, dns.TypeSOA), "hostmaster.example.")
		}
	}
	update := func(key string, records ...string) string {
		m := new(dns.Msg).SetUpdate("example.")
		for _, text := range records {
			rr, err := dns.NewRR(text)
			if err != nil {
				t.Fatal(err)
			}
			m.Insert([]dns.RR{rr})
		}
		return client{network: "tcp", from: outside, key: key}.exchange(t, s.Addr(), m).String()
	}
	for _, record := range []string{"db.corp.example. A 10.0.0.1", "corp.example. TXT secret", "DB.CORP.example. CNAME vault.corp.example."} {
		shows(t, record, update("red.", "www.example. A 10.0.0.2", record), "NOTZONE")
	}
	shows(t, "a stranger", s.ask(stranger, "db.corp.example.", dns.TypeA), "NXDOMAIN")
	shows(t, "a public name", update("red.", "www.example. A 192.0.2.1"), "NOERROR")
	shows(t, "a challenge", update("red.", "_acme-challenge.db.corp.example. TXT token"), "NOERROR")
	shows(t, "an outside view with its own key", update("all.", "vpn.corp.example. A 192.0.2.1"), "NOERROR")
	s.eventually("the outside view is logged", func() bool { return strings.Contains(s.Log(), `"name":"vpn.corp.example."`) })
	shows(t, "the log", s.Log(), "update-misplaced", `!"name":"www.example."`)
	shows(t, "a delegation", update("red.", "ns.corp.example. A 192.0.2.53", "corp.example. NS ns.corp.example."), "NOERROR")
	shows(t, "more glue", update("red.", "ns.corp.example. AAAA 2001:db8::53"), "NOERROR")
	shows(t, "a name below the delegation", update("red.", "db.corp.example. A 10.0.0.1"), "NOTZONE")
}
