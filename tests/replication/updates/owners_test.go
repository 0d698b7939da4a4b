package updates

import (
	"crypto/tls"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// startOwned starts a server on which boss may change everything, certs only the ordinary records, and
// stranger only the nodes. settings is added to the zone's entry, and more to its file.
func startOwned(t *testing.T, settings, more string) *server {
	t.Helper()
	return startWith(t, fmt.Sprintf(`listen: ["127.0.0.1:@PORT@"]
store: geodns.db
control: c.sock
http: ""
dnssec: {resolver: off}
keys: [%s, %s, %s]
transfer: {allow: ["key:boss.example.", "key:certs.example.", "key:stranger.example."]}
zone:
  zone.example:
    updates: [{key: boss.example., steering: true}, {key: certs.example.}, {key: stranger.example., names: ["*._node"], steering: true}]
    %s
`, boss.yaml(), certs.yaml(), stranger.yaml(), settings), 0, map[string]string{"zone.example": base + more})
}

// geodns runs a command that must succeed against the server.
func (s *server) geodns(args ...string) string {
	s.t.Helper()
	return harness.MustRun(s.t, target.Binary, append(args, "--socket", filepath.Join(s.dir, "c.sock"))...)
}

// change sends one update that removes and adds records.
func (s *server) change(k key, less, more []string) {
	s.t.Helper()
	m := update()
	m.Remove(records(s.t, less...))
	m.Insert(records(s.t, more...))
	s.sent(k, "tcp", m)
}

// answer returns the RCODE and the data of an unsigned query.
func (s *server) answer(name string, qtype uint16) string {
	s.t.Helper()
	r := s.ask(name+"."+apex, qtype)
	return strings.Join(slices.Concat([]string{dns.RcodeToString[r.Rcode]}, data(r, dns.TypeCNAME), data(r, dns.TypeA), data(r, dns.TypeAAAA)), " ")
}

func (s *server) answers(name string, qtype uint16, want string) {
	s.t.Helper()
	if got := s.answer(name, qtype); got != want {
		s.t.Errorf("%s %s: got %q, want %q", name, dns.TypeToString[qtype], got, want)
	}
}

// octoDNS and dnscontrol delete what a transfer shows and their files lack.
func TestKeyIsShownWhatItMayChange(t *testing.T) {
	t.Parallel()
	for _, signing := range []string{"dnssec: off", "dnssec: on"} {
		s := startOwned(t, signing, "n1._node TXT \"v=node2; addr=192.0.2.10\"\nworld._map TXT \"v=map1; order=lon,nyc\"\n")
		s.geodns("drain", "lon")
		harness.Await(t, "the drain is published", func() bool {
			return strings.Contains(s.geodns("zone", "history", apex), "commands in force")
		})
		for k, want := range map[key]string{boss: "lon._site n1._node nyc._site world._map www._steer", certs: "", stranger: "n1._node"} {
			shown := map[string]bool{}
			for line := range s.axfr(k, apex).records {
				if owner, _, _ := strings.Cut(line, "."+apex); strings.Contains(owner, "_") && !strings.Contains(owner, " ") {
					shown[owner] = true
				}
			}
			if got := strings.Join(slices.Sorted(maps.Keys(shown)), " "); got != want {
				t.Errorf("%s: %s is shown %q, want %q", signing, k.name, got, want)
			}
		}
		m := update()
		m.RemoveName(records(t, `lon._state 0 TXT "x"`))
		m.RemoveRRset(records(t, `lon._state 0 TXT "x"`))
		m.Insert(records(t, "new 60 A 203.0.113.1"))
		s.sent(boss, "tcp", m)
		s.answers("new", dns.TypeA, "NOERROR 203.0.113.1")
		if r := s.signed(boss, "tcp", new(dns.Msg).SetQuestion("lon._state."+apex, dns.TypeTXT)); len(r.Answer) != 1 {
			t.Errorf("%s: an update deleted the drain:\n%s", signing, r)
		}
		m = update()
		m.Insert(records(t, `nyc._state 0 TXT "v=state1; drain"`))
		if r := s.signed(boss, "tcp", m); r.Rcode != dns.RcodeRefused {
			t.Errorf("%s: adding to _state gets %s", signing, dns.RcodeToString[r.Rcode])
		}
	}
}

// Terraform, dnscontrol and ExternalDNS delete a name's records in one update, and add them in the next.
func TestPolicyWithoutRecords(t *testing.T) {
	t.Parallel()
	s := startOwned(t, "", `later._steer TXT "v=steer2; check=none; empty=192.0.2.99"
far._node TXT "v=node2; target=far.example."
`)
	s.answers("later", dns.TypeA, "NOERROR 192.0.2.99")
	config := filepath.Join(s.dir, "geodns.yaml")
	if out := harness.MustRun(t, target.Binary, "check", "--config", config); !strings.Contains(out, "cannot steer later.zone.example.") {
		t.Errorf("check does not warn:\n%s", out)
	}
	if out := harness.MustRun(t, target.Binary, "explain", "later."+apex, "A", "--client", "192.0.2.7", "--config", config); !strings.Contains(out, "192.0.2.99") {
		t.Errorf("explain differs from the server:\n%s", out)
	}
	for _, tt := range []struct{ owner, ask, tags, record, a, aaaa string }{
		{"all", "all", "policy=nearest", "A 192.0.2.1", "NXDOMAIN", "NXDOMAIN"},
		{"none", "none", "empty=none", "A 192.0.2.1", "NOERROR", "NOERROR"},
		{"addr", "addr", "empty=192.0.2.99,2001:db8::99", "A 192.0.2.1", "NOERROR 192.0.2.99", "NOERROR 2001:db8::99"},
		{"host", "host", "policy=failover; order=lon,nyc; empty=mail", "A 192.0.2.1", "NOERROR 192.0.2.25", "NOERROR"},
		{"*.wild", "a.b.wild", "empty=192.0.2.99", "A 192.0.2.1", "NOERROR 192.0.2.99", "NOERROR"},
		{"pool", "pool", "pool=far; empty=mail", "CNAME far.example.", "NOERROR mail.zone.example. 192.0.2.25", "NOERROR mail.zone.example."},
	} {
		record, warning := []string{tt.owner + " 60 " + tt.record}, "cannot steer "+tt.owner+"."+apex
		s.change(boss, nil, []string{tt.owner + `._steer 60 TXT "v=steer2; check=none; ` + tt.tags + `"`})
		for range 2 { // not there yet, and gone
			s.answers(tt.ask, dns.TypeA, tt.a)
			s.answers(tt.ask, dns.TypeAAAA, tt.aaaa)
			if r := s.signed(certs, "tcp", new(dns.Msg).SetQuestion(tt.ask+"."+apex, dns.TypeA)); len(r.Answer) > 0 {
				t.Errorf("%s: the tool reads records that it did not write:\n%s", tt.owner, r)
			}
			if out := s.geodns("status"); !strings.Contains(out, warning) {
				t.Errorf("%s: the status does not warn:\n%s", tt.owner, out)
			}
			s.change(certs, nil, record)
			s.answers(tt.ask, dns.TypeA, "NOERROR "+strings.Fields(tt.record)[1])
			if out := s.geodns("status"); strings.Contains(out, warning) {
				t.Errorf("%s: the status still warns:\n%s", tt.owner, out)
			}
			s.change(certs, record, nil)
		}
	}
	s.change(certs, nil, []string{`addr 60 TXT "stays"`})
	s.answers("addr", dns.TypeA, "NOERROR 192.0.2.99")
	if r := s.ask("addr."+apex, dns.TypeTXT); len(r.Answer) != 1 {
		t.Errorf("the policy hides other types:\n%s", r)
	}
	s.geodns("zone", "export", apex, "--write")
	s.geodns("reload")
	s.answers("host", dns.TypeA, "NOERROR 192.0.2.25")

	m := update()
	m.Insert(records(t, `typo._steer 60 TXT "v=steer2; check=missing"`))
	if r := s.signed(boss, "tcp", m); r.Rcode != dns.RcodeRefused {
		t.Errorf("a policy with an unknown check gets %s", dns.RcodeToString[r.Rcode])
	}
}

func TestFailoverOutlivesItsRecords(t *testing.T) {
	t.Parallel()
	for _, signing := range []string{"dnssec: off", "dnssec: on"} {
		s := startOwned(t, signing, `db A 192.0.2.1
db A 192.0.2.2
db._steer TXT "v=steer2; check=none; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual"
`)
		both := []string{"db 60 A 192.0.2.1", "db 60 A 192.0.2.2"}
		s.change(certs, both[:1], nil)
		s.answers("db", dns.TypeA, "NOERROR 192.0.2.2")
		s.change(certs, both[1:], nil)
		s.answers("db", dns.TypeA, "NXDOMAIN")
		s.change(certs, nil, both)
		s.answers("db", dns.TypeA, "NOERROR 192.0.2.2")
	}
}

// dnscontrol offers no ALPN protocol. RFC 9103 7.1 requires one only for transfers.
func TestTLSWithoutALPN(t *testing.T) {
	t.Parallel()
	dir, at := t.TempDir(), harness.FreePort(t).String()
	certificate(t, filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	s := startOwned(t, fmt.Sprintf("\ntls: {listen: [%q], certificate: %s/cert.pem, key: %[2]s/key.pem}", at, dir), "")
	client := &dns.Client{
		Net: "tcp-tls", Timeout: harness.Patience, TLSConfig: &tls.Config{InsecureSkipVerify: true}, TsigSecret: map[string]string{boss.name: boss.secret},
	}
	m := update()
	m.Insert(records(t, "new 60 A 203.0.113.1"))
	for m, want := range map[*dns.Msg]int{m: dns.RcodeSuccess, new(dns.Msg).SetAxfr(apex): dns.RcodeRefused} {
		if r, _, err := client.Exchange(m.SetTsig(boss.name, boss.algorithm, 300, time.Now().Unix()), at); err != nil || r.Rcode != want {
			t.Errorf("got %v, %v; want %s", r, err, dns.RcodeToString[want])
		}
	}
	s.answers("new", dns.TypeA, "NOERROR 203.0.113.1")
}
