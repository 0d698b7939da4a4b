package updates

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// update returns an empty update message for the zone.
func update() *dns.Msg { return new(dns.Msg).SetUpdate(apex) }

// sent sends an update, which must succeed.
func (s *server) sent(k key, network string, m *dns.Msg) {
	s.t.Helper()
	if r := s.signed(k, network, m); r.Rcode != dns.RcodeSuccess {
		s.t.Fatalf("got %s, want NOERROR, for the update\n%s", dns.RcodeToString[r.Rcode], m)
	}
}

// ExternalDNS (provider rfc2136) reads the zone with a signed AXFR, then sends one UDP message per
// name and type. It marks its records with a TXT record. To change a name, it deletes the old
// values in one message and adds the new ones in the next.
func TestExternalDNS(t *testing.T) {
	t.Parallel()
	s := start(t, refusing)
	zone := s.axfr(boss, apex)
	if !zone.records[fullOf("www 300 A 192.0.2.10")] || !zone.records[fullOf("www 300 A 198.51.100.10")] {
		t.Errorf("a steered name is not transferred as it is stored: %v", zone.records)
	}
	app := []string{"app 60 A 203.0.113.1", "app 60 A 203.0.113.2"}
	owner := []string{`a-app 60 TXT "heritage=external-dns,external-dns/owner=default,external-dns/resource=ingress/web/app"`}
	for _, lines := range [][]string{app, owner} {
		m := update()
		m.Insert(records(t, lines...))
		s.sent(boss, "udp", m)
		zone = s.expect(zone, zone.serial+1, nil, lines)
	}
	moved := []string{"app 120 A 203.0.113.3"}
	m := update()
	m.Remove(records(t, "app 0 A 203.0.113.1", "app 0 A 203.0.113.2")) // the TTL is ignored (RFC 2136 2.5.4)
	s.sent(boss, "udp", m)
	zone = s.expect(zone, zone.serial+1, app, nil)
	m = update()
	m.Insert(records(t, moved...))
	s.sent(boss, "udp", m)
	zone = s.expect(zone, zone.serial+1, nil, moved)
	for _, lines := range [][]string{moved, owner} {
		m := update()
		m.Remove(records(t, lines...))
		s.sent(boss, "udp", m)
		zone = s.expect(zone, zone.serial+1, lines, nil)
	}
}

// cert-manager (like lego, on which it is based) finds the zone by querying the SOA at each level
// until an answer contains one. Other names must get a refusal or negative response with no SOA in
// the answer. It then adds the token in one update and removes it in another.
func TestCertManager(t *testing.T) {
	t.Parallel()
	s := start(t, refusing)
	before := s.axfr(boss, apex)
	challenge := "_acme-challenge.shop.eu.zone.example."
	var found []string
	for labels := dns.CountLabel(challenge); labels >= 0; labels-- {
		at := "."
		if labels > 0 {
			at = challenge[dns.Split(challenge)[dns.CountLabel(challenge)-labels]:]
		}
		r := s.ask(at, dns.TypeSOA)
		if len(data(r, dns.TypeSOA)) > 0 {
			found = append(found, at)
		}
		inside := strings.HasSuffix(at, "."+apex)
		switch {
		case at == apex && (r.Rcode != dns.RcodeSuccess || !r.Authoritative):
			t.Errorf("the SOA query for %s got\n%v\nwant an authoritative NOERROR", at, r)
		case inside && (r.Rcode != dns.RcodeNameError || len(r.Ns) != 1 || r.Ns[0].Header().Name != apex):
			t.Errorf("the SOA query for %s got\n%v\nwant NXDOMAIN with the zone's SOA", at, r)
		case at != apex && !inside && r.Rcode != dns.RcodeRefused:
			t.Errorf("the SOA of %s, which is not served: %v", at, r)
		}
	}
	if !slices.Equal(found, []string{apex}) {
		t.Fatalf("the search for the zone of %s found %q, want only %s", challenge, found, apex)
	}
	for i, network := range []string{"udp", "tcp"} {
		token := fmt.Sprintf(`_acme-challenge.shop.eu 60 TXT "token%d"`, i)
		m := update()
		m.Insert(records(t, token))
		s.sent(certs, network, m)
		if r := s.ask(challenge, dns.TypeTXT); !slices.Equal(data(r, dns.TypeTXT), []string{fmt.Sprintf(`"token%d"`, i)}) {
			t.Errorf("the token is not there: %v", r)
		}
		m = update()
		m.Remove(records(t, token))
		s.sent(certs, network, m)
		if r := s.ask(challenge, dns.TypeTXT); r.Rcode != dns.RcodeNameError {
			t.Errorf("the token is still there: %v", r)
		}
	}
	s.expect(before, before.serial+4, nil, nil)
}

// octoDNS (octodns-bind) reads the zone by AXFR and sends all changes in one TCP message:
// individual deletions first, then additions.
func TestOctoDNS(t *testing.T) {
	t.Parallel()
	s := start(t)
	before := s.axfr(boss, apex)
	const many = 400
	var old, young []string
	for i := range many {
		old = append(old, fmt.Sprintf("h%d 300 A 192.0.2.%d", i, 1+i%250))
		young = append(young, fmt.Sprintf("h%d 600 A 203.0.113.%d", i+many/2, 1+i%250)) // half of the names are new
	}
	m := update()
	m.Insert(records(t, old...))
	s.sent(boss, "tcp", m)
	zone := s.expect(before, before.serial+1, nil, old)
	m = update()
	m.Remove(records(t, old...))
	m.Insert(records(t, young...))
	s.sent(boss, "tcp", m)
	zone = s.expect(zone, zone.serial+1, old, young)
	m = update()
	m.Remove(records(t, young...))
	s.sent(boss, "tcp", m)
	s.expect(before, zone.serial+1, nil, nil)
}

// dnscontrol (axfrddns) reads the zone with a signed AXFR and sends one TCP message, deleting a
// name before adding a CNAME there. To change NS records it adds a temporary dummy, so that it
// never deletes the last one (RFC 2136 3.4.2.4). The test also covers the prerequisites that other
// clients use to detect concurrent changes.
func TestDNSControl(t *testing.T) {
	t.Parallel()
	s := start(t, refusing)
	zone := s.axfr(boss, apex)
	m := update()
	m.Insert(records(t, "@ 3600 NS dnscontrol.invalid."))
	m.Remove(records(t, "@ 300 NS ns1.zone.example.", "@ 300 NS ns2.zone.example."))
	m.Insert(records(t, "@ 600 NS ns1.zone.example.", "@ 600 NS ns3.zone.example.", "ns3 600 A 127.0.0.1"))
	m.RemoveName(records(t, "old 0 CNAME www.zone.example."))
	m.Insert(records(t, "old 600 CNAME www.zone.example."))
	m.Remove(records(t, "@ 3600 NS dnscontrol.invalid."))
	s.sent(boss, "tcp", m)
	less := []string{
		"@ 300 NS ns1.zone.example.", "@ 300 NS ns2.zone.example.",
		"old 300 A 192.0.2.1", "old 300 A 192.0.2.2", `old 300 TXT "to be deleted"`,
	}
	more := []string{"@ 600 NS ns1.zone.example.", "@ 600 NS ns3.zone.example.", "ns3 600 A 127.0.0.1", "old 600 CNAME www.zone.example."}
	zone = s.expect(zone, zone.serial+1, less, more)

	// RFC 2136 2.4.2: require the whole RRset to be unchanged. Repeating the update in a new
	// message therefore fails.
	m = update()
	m.Used(records(t, "mail 0 A 192.0.2.25"))
	m.RRsetNotUsed(records(t, "mail 0 AAAA ::"))
	m.RemoveRRset(records(t, "mail 0 A 192.0.2.25"))
	m.Insert(records(t, "mail 300 A 192.0.2.26"))
	s.sent(boss, "tcp", m.Copy())
	zone = s.expect(zone, zone.serial+1, []string{"mail 300 A 192.0.2.25"}, []string{"mail 300 A 192.0.2.26"})
	m.Id = dns.Id()
	if r := s.signed(boss, "tcp", m); r.Rcode != dns.RcodeNXRrset {
		t.Errorf("an update whose prerequisites do not hold any more: %s", dns.RcodeToString[r.Rcode])
	}
	s.expect(zone, zone.serial, nil, nil)
}

// Terraform (provider dns) also signs ordinary queries. It reads an RRset, changes individual
// records over UDP, and expects to read the result back immediately, even for a steered name. It
// deletes RRsets with class ANY. To import a name it walks up the tree with SOA queries. It reads a
// delegation's NS records from the authority section.
func TestTerraform(t *testing.T) {
	t.Parallel()
	s := start(t, refusing)
	zone := s.axfr(boss, apex)
	read := func(name string, qtype uint16) *dns.Msg {
		t.Helper()
		m := new(dns.Msg).SetQuestion(name, qtype)
		m.RecursionDesired = false
		return s.signed(boss, "udp", m)
	}
	if r := read("tf.zone.example.", dns.TypeA); r.Rcode != dns.RcodeNameError {
		t.Errorf("what is not there: %v", r)
	}
	for at, rcode := range map[string]int{"new.tf.zone.example.": dns.RcodeNameError, "old.zone.example.": dns.RcodeSuccess} {
		if r := read(at, dns.TypeSOA); r.Rcode != rcode || len(r.Answer) > 0 {
			t.Errorf("the SOA query for %s got\n%v\nwant RCODE %d and no answer", at, r, rcode)
		}
	}
	if r := read(apex, dns.TypeSOA); len(data(r, dns.TypeSOA)) != 1 {
		t.Errorf("the SOA query for the apex got\n%v\nwant one SOA", r)
	}
	for _, name := range []string{"tf", "www"} { // www is steered and normally returns one address
		var had []string
		for line := range zone.records {
			if f := strings.Fields(line); f[0] == name+"."+apex {
				had = append(had, strings.Join(append([]string{name, f[1]}, f[3:]...), " "))
			}
		}
		wanted := []string{name + " 300 A 192.0.2.7", name + " 300 A 192.0.2.8", name + " 300 A 198.51.100.9"}
		m := update()
		m.Remove(records(t, had...))
		m.Insert(records(t, wanted...))
		s.sent(boss, "udp", m)
		r := read(name+"."+apex, dns.TypeA)
		if !slices.Equal(data(r, dns.TypeA), []string{"192.0.2.7", "192.0.2.8", "198.51.100.9"}) || r.Answer[0].Header().Ttl != 300 {
			t.Errorf("%s is read back as %v", name, r)
		}
		zone = s.expect(zone, zone.serial+1, had, wanted)
	}
	// A location-based policy needs a record at some site, so this update is rejected.
	lost := update()
	lost.RemoveRRset(records(t, "www 0 A 192.0.2.0"))
	lost.Insert(records(t, "www 300 A 203.0.113.7", "tf 300 A 192.0.2.77"))
	if r := s.signed(boss, "udp", lost); r.Rcode != dns.RcodeRefused {
		t.Errorf("an update that makes the steering invalid got %s, want REFUSED", dns.RcodeToString[r.Rcode])
	}
	s.expect(zone, zone.serial, nil, nil)
	delegation := []string{"sub 3600 NS ns.elsewhere.test.", "sub 3600 NS ns.other.test."}
	m := update()
	m.Insert(records(t, delegation...))
	s.sent(boss, "udp", m)
	if r := read("sub."+apex, dns.TypeNS); len(r.Ns) != 2 || len(r.Answer) > 0 || r.Ns[0].Header().Rrtype != dns.TypeNS {
		t.Errorf("the delegation is read back as %v", r)
	}
	m = update()
	m.RemoveRRset(records(t, "sub 0 NS ."))
	m.RemoveRRset(records(t, "tf 0 A 192.0.2.0"))
	s.sent(boss, "udp", m)
	s.expect(zone, zone.serial+2, []string{"tf 300 A 192.0.2.7", "tf 300 A 192.0.2.8", "tf 300 A 198.51.100.9"}, nil)
}

// Adding and removing an apex NS record and its address changes the NS answers. This requires an
// explicit grant for NS.
func TestApexNS(t *testing.T) {
	t.Parallel()
	s := start(t)
	before := s.axfr(boss, apex)
	more := []string{"@ 300 NS ns9.zone.example.", "ns9 300 A 127.0.0.1"}
	add, remove := update(), update()
	add.Insert(records(t, more...))
	remove.Remove(records(t, more...))
	names := func(want ...string) {
		t.Helper()
		if got := data(s.ask(apex, dns.TypeNS), dns.TypeNS); !slices.Equal(got, want) {
			t.Errorf("the name servers are %q, not %q", got, want)
		}
	}
	if r := s.signed(certs, "udp", add.Copy()); r.Rcode != dns.RcodeRefused {
		t.Errorf("adding NS with a key that may only change TXT got %s, want REFUSED", dns.RcodeToString[r.Rcode])
	}
	s.sent(boss, "udp", add)
	names("ns1.zone.example.", "ns2.zone.example.", "ns9.zone.example.")
	zone := s.expect(before, before.serial+1, nil, more)
	s.sent(boss, "udp", remove)
	names("ns1.zone.example.", "ns2.zone.example.")
	zone = s.expect(zone, zone.serial+1, more, nil)

	// RFC 2136 3.4.2.3: deleting the apex's NS RRset or SOA is ignored, but its other records are
	// deleted.
	m := update()
	m.RemoveRRset(records(t, "@ 0 NS ."))
	m.RemoveRRset(records(t, "@ 0 MX 0 ."))
	s.sent(boss, "udp", m)
	names("ns1.zone.example.", "ns2.zone.example.")
	s.expect(zone, zone.serial+1, []string{"@ 300 MX 10 mail.zone.example."}, nil)
}

// A replayed update gets the original reply and is not applied. Applying it again could
// restore a machine that had deregistered.
func TestReplayedUpdate(t *testing.T) {
	t.Parallel()
	s := start(t)
	add, remove := update(), update()
	add.Insert(records(t, "gone 60 A 203.0.113.1"))
	remove.RemoveName(records(t, "gone 60 A 203.0.113.1"))
	add.SetTsig(boss.name, boss.algorithm, 300, time.Now().Unix())
	wire, _, err := dns.TsigGenerate(add, boss.secret, "", false)
	if err != nil {
		t.Fatal(err)
	}
	send := func() {
		t.Helper()
		conn, err := dns.Dial("udp", fmt.Sprintf("127.0.0.1:%d", s.Port))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		if _, err := conn.Write(wire); err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, 1232)
		n, err := conn.Conn.Read(buf)
		if err != nil || n < 12 || buf[3]&15 != dns.RcodeSuccess {
			t.Errorf("the reply has the header % x (%v), want NOERROR", buf[:min(n, 12)], err)
		}
	}
	send()
	s.sent(boss, "udp", remove)
	send()
	if r := s.ask("gone."+apex, dns.TypeA); r.Rcode != dns.RcodeNameError {
		t.Errorf("the replayed update was applied:\n%s", r)
	}
}
