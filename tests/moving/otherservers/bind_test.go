package otherservers

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

func TestBINDViews(t *testing.T) {
	t.Parallel()
	theirs := harness.FreePort(t)
	dir := unpack(t, "views", "@PORT@", fmt.Sprint(theirs.Port()))
	writeDatabase(t, filepath.Join(dir, "geoip", "GeoLite2-City.mmdb"))
	startBIND(t, filepath.Join(dir, "named.conf"), theirs.String(), "example.org")
	ours := serve(t, importInto(t, "bind", filepath.Join(dir, "named.conf")), theirs.String()).Addr()
	sameRecords(t, filepath.Join(dir, "records"), theirs.String(), ours)
	list := clients(t, false, "10.0.0.0/8", "10.1.0.0/16", "10.1.2.0/24", "20.3.64.0/18", "20.3.65.0/24")
	eventually(t, func() string {
		return sameSteering(t, filepath.Join(dir, "steered"), list, 15, func(q string, from netip.Addr) (string, string) {
			return ask(theirs.String(), question(q), from, true), ask(ours, question(q), from, true)
		})
	})
}

const secret = "bXVzdCBiZSAzMiByYW5kb20gb2N0ZXRzLCByZWFsbHk="

// accepts reports whether a server transfers the zone, or applies the update, for a client.
func accepts(t *testing.T, server string, m *dns.Msg, from, key string) bool {
	t.Helper()
	c := &dns.Client{Net: "tcp", Timeout: harness.Patience, Dialer: &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}}
	if m = m.Copy(); key != "" {
		c.TsigSecret = map[string]string{key: secret}
		m.SetTsig(key, dns.HmacSHA256, 300, time.Now().Unix())
	}
	r, _, err := c.Exchange(m, server)
	if r == nil {
		t.Fatal(err)
	}
	return r.Rcode == dns.RcodeSuccess
}

// TestBINDInternalView checks that the two servers together answer as BIND does, and that each has only its own view.
func TestBINDInternalView(t *testing.T) {
	t.Parallel()
	theirs := harness.FreePort(t)
	dir := unpack(t, "internal", "@PORT@", fmt.Sprint(theirs.Port()), "@SECRET@", secret)
	config, out := filepath.Join(dir, "named.conf"), filepath.Join(t.TempDir(), "out")
	report, err := exec.Command(target.Binary, "import", "bind", config, "--out", out).CombinedOutput()
	if err == nil || !strings.Contains(string(report), "set listen in views/office/geodns.yaml") || strings.Contains(string(report), "rejects") {
		t.Fatalf("the import gave %v, want a difference that names the second server:\n%s", err, report)
	}
	startBIND(t, config, theirs.String(), "example.org")
	public := serve(t, out, theirs.String()).Addr()
	internal := serve(t, filepath.Join(out, "views", "office"), "127.0.0.1:5302", "example.org.", "corp.example.").Addr()
	eventually(t, func() string {
		if got := ask(internal, question("corp.example SOA"), netip.MustParseAddr("10.0.0.7"), true); !strings.HasPrefix(got, "NOERROR") {
			return "the internal server: " + got
		}
		return ""
	})

	for from, inOffice := range map[string]bool{"10.0.0.7": true, "10.9.0.7": false, "198.51.100.7": false} {
		client := netip.MustParseAddr(from)
		for _, name := range []string{"www.example.org A", "www.corp.example A"} {
			q := fromSubnet(question(name), netip.MustParseAddr("10.0.0.7"))
			want, outer, inner := ask(theirs.String(), q, client, true), ask(public, q, client, true), ask(internal, q, client, true)
			if strings.Contains(outer, "10.1.1.10") || (inOffice && inner != want) || (!inOffice && (outer != want || inner != "REFUSED ")) {
				t.Errorf("%s from %s:\n BIND     %s\n public   %s\n internal %s", name, from, want, outer, inner)
			}
		}
	}
	for _, c := range []struct {
		from, key        string
		public, internal bool
	}{
		{from: "198.51.100.7"},
		{from: "10.0.0.7"},
		{from: "127.0.54.2", public: true},
		{from: "198.51.100.7", key: "outside.", public: true},
		{from: "10.0.0.53", internal: true},
		{from: "198.51.100.7", key: "inside.", internal: true},
	} {
		m := new(dns.Msg).SetAxfr("example.org.")
		if outer, inner := accepts(t, public, m, c.from, c.key), accepts(t, internal, m, c.from, c.key); outer != c.public || inner != c.internal {
			t.Errorf("a transfer to %s with key %q: public %v and internal %v, want %v and %v", c.from, c.key, outer, inner, c.public, c.internal)
		}
	}
}

// TestBINDPermissions compares who may transfer and update, and lets geodns follow a primary.
func TestBINDPermissions(t *testing.T) {
	t.Parallel()
	theirs, primary := harness.FreePort(t), harness.FreePort(t)
	dir := unpack(t, "permissions", "@PORT@", fmt.Sprint(theirs.Port()), "@PRIMARY@", fmt.Sprint(primary.Port()), "@SECRET@", secret)
	out := importInto(t, "bind", filepath.Join(dir, "named.conf"))
	startBIND(t, filepath.Join(dir, "primary.conf"), primary.String(), "partner.example")
	startBIND(t, filepath.Join(dir, "named.conf"), theirs.String(), "partner.example")
	ours := serve(t, out, theirs.String()).Addr()
	eventually(t, func() string {
		if got := ask(ours, question("partner.example SOA"), netip.Addr{}, true); !strings.HasPrefix(got, "NOERROR") {
			return "the secondary zone: " + got
		}
		return ""
	})
	sameRecords(t, filepath.Join(dir, "records"), theirs.String(), ours)

	accepted := 0
	same := func(m *dns.Msg, from, key string) {
		want, got := accepts(t, theirs.String(), m, from, key), accepts(t, ours, m, from, key)
		if got != want {
			t.Errorf("from %s with key %q: geodns %v, BIND %v:\n%s", from, key, got, want, m)
		} else if got {
			accepted++
		}
	}
	for _, key := range []string{"", "xfer.", "acme.", "all.", "one.hosts.example.org.", "two.hosts.example.org."} {
		for _, from := range []string{"127.0.0.1", "127.0.0.2", "10.0.0.1", "10.9.0.1", "11.0.0.1", "192.0.2.7", "192.0.2.8"} {
			for _, zone := range []string{"example.org.", "example.net.", "partner.example."} {
				same(new(dns.Msg).SetAxfr(zone), from, key)
			}
			same(new(dns.Msg).SetAxfr("private.example."), from, key)
			same(new(dns.Msg).SetQuestion("private.example.", dns.TypeNS), from, key)
		}
		for _, name := range []string{"example.org.", "_acme-challenge.example.org.", "x._acme-challenge.example.org.", "farm.example.org.", "a.b.farm.example.org.", "lab.example.org.", "a.lab.example.org.", "one.hosts.example.org.", "a.example.net."} {
			for _, data := range []string{"A 192.0.2.99", "TXT x", "MX 1 mail.example.com."} {
				rr, err := dns.NewRR(name + " 60 " + data)
				must(t, err)
				m := new(dns.Msg).SetUpdate(name[len(name)-len("example.org."):])
				m.Insert([]dns.RR{rr})
				same(m, "127.0.0.2", key)
			}
		}
	}
	if accepted < 50 {
		t.Errorf("only %d requests were accepted", accepted)
	}
	if text := read(t, filepath.Join(out, "geodns.yaml")) + read(t, filepath.Join(out, "report.txt")) + read(t, filepath.Join(out, "zones", "example.org.zone")); strings.Contains(text, secret) {
		t.Errorf("the secret is in a public file:\n%s", text)
	}
	if info, err := os.Stat(filepath.Join(out, "keys", "xfer.secret")); err != nil || info.Mode() != 0o600 {
		t.Errorf("the imported key's file is %v (%v), want mode 0600", info, err)
	}
}

// TestBINDSigned checks that geodns signs with the key that BIND made, and that a secondary that only
// the NS records name can transfer the zone, and sees a newer serial.
func TestBINDSigned(t *testing.T) {
	t.Parallel()
	theirs := harness.FreePort(t)
	dir := unpack(t, "signed", "@PORT@", fmt.Sprint(theirs.Port()))
	startBIND(t, filepath.Join(dir, "named.conf"), theirs.String(), "example.org")
	var key *dns.DNSKEY
	signed := func(server string) func() string {
		return func() string {
			m := question("ns1.example.org A")
			m.IsEdns0().SetDo()
			keys, err := dns.Exchange(question("example.org DNSKEY"), server)
			r, other := dns.Exchange(m, server)
			if err != nil || other != nil || len(keys.Answer) != 1 || len(r.Answer) != 2 {
				return fmt.Sprint(keys, r, err, other)
			}
			if key == nil {
				key = keys.Answer[0].(*dns.DNSKEY)
			}
			if err := r.Answer[1].(*dns.RRSIG).Verify(key, r.Answer[:1]); err != nil || !dns.IsDuplicate(key, keys.Answer[0]) {
				return fmt.Sprint(keys, r, err)
			}
			return ""
		}
	}
	eventually(t, signed(theirs.String()))
	serial := func(server string) uint32 {
		r, err := dns.Exchange(question("example.org SOA"), server)
		must(t, err)
		return r.Answer[0].(*dns.SOA).Serial
	}
	before := serial(theirs.String())
	ours := serve(t, importInto(t, "bind", filepath.Join(dir, "named.conf")), theirs.String()).Addr()
	eventually(t, signed(ours))
	if after := serial(ours); before <= 1 || after <= before {
		t.Errorf("the file has serial 1, BIND %d, and geodns %d", before, after)
	}
	for _, server := range []string{theirs.String(), ours} {
		if !accepts(t, server, new(dns.Msg).SetAxfr("example.org."), "192.0.2.54", "") {
			t.Errorf("%s refuses the transfer", server)
		}
	}
}

// TestBINDJournal checks that updates which only the journal has are a difference, whatever the files' times.
func TestBINDJournal(t *testing.T) {
	t.Parallel()
	theirs := harness.FreePort(t)
	dir := unpack(t, "signed", "@PORT@", fmt.Sprint(theirs.Port()),
		`dnssec-policy default; inline-signing yes;`, `allow-update { key k; };`,
		"controls { };", `controls { }; key k { algorithm hmac-sha256; secret "`+secret+`"; };`)
	config, zone := filepath.Join(dir, "named.conf"), filepath.Join(dir, "db.example.org")
	old := read(t, zone)
	startBIND(t, config, theirs.String(), "example.org")
	m := new(dns.Msg).SetUpdate("example.org.")
	m.Insert([]dns.RR{&dns.TXT{Hdr: dns.RR_Header{Name: "new.example.org.", Rrtype: dns.TypeTXT, Ttl: 60}, Txt: []string{"x"}}})
	if !accepts(t, theirs.String(), m, "127.0.0.1", "k.") {
		t.Fatal("BIND refuses the update")
	}
	write(t, zone, old) // as a copy would
	out, err := exec.Command(target.Binary, "import", "bind", config, "--out", filepath.Join(t.TempDir(), "out")).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "has updates up to serial 2, but the zone file has serial 1") {
		t.Errorf("importing a zone with a newer journal gave %v, want a refusal that names both serials:\n%s", err, out)
	}
	write(t, zone, strings.Replace(old, "hostmaster 1 ", "hostmaster 2 ", 1))
	importInto(t, "bind", config)
}
