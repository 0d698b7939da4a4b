package transfers

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const signedZone = "signed.example."

// signedText has what signers get wrong: an empty non-terminal, wildcards, a delegation with glue, a DNAME,
// mixed case, hidden names and a map.
const signedText = `$TTL 60
@   SOA ns1 hostmaster 1 3600 600 604800 60
    NS  ns1
    MX  10 Mail
ns1 A   192.0.2.53
mail A  192.0.2.25
_imap._tcp SRV 0 0 143 MAIL
*.wild TXT wild
*foo TXT "not a wildcard"
child NS ns.child
      DS 1 13 2 abababababababababababababababababababababababababababababababab
ns.child A 192.0.2.54
open NS ns1
old DNAME example.net.
www A   192.0.2.1
    A   198.51.100.1
lon._site  TXT "v=site1; net=192.0.2.0/24; at=51.5,-0.1"
nyc._site  TXT "v=site1; net=198.51.100.0/24; at=40.7,-74"
www._steer TXT "v=steer2; check=none; policy=failover; order=lon,nyc"
eu._map TXT "v=map1; country=DE; order=lon"
eu._map TXT public
`

func signedSetting(on bool) string {
	return fmt.Sprintf("dnssec: {resolver: off}\nzone: {signed.example: {dnssec: %s, zonemd: make, updates: [{key: %s, steering: true}]}}\n", map[bool]string{true: "on", false: "off"}[on], updName)
}

// edit returns an update. Each line is a record to add, or a name to delete if it begins with "-".
func edit(t *testing.T, lines ...string) *dns.Msg {
	t.Helper()
	m := new(dns.Msg).SetUpdate(signedZone)
	for _, line := range lines {
		if name, ok := strings.CutPrefix(line, "-"); ok {
			m.RemoveName([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: name + "." + signedZone}}})
			continue
		}
		rr, err := dns.NewRR("$ORIGIN " + signedZone + "\n" + line)
		if err != nil {
			t.Fatal(err)
		}
		m.Insert([]dns.RR{rr})
	}
	return m
}

// verifyCopy checks a server's AXFR with the verifiers of ldns and BIND.
func verifyCopy(t *testing.T, s *server) {
	t.Helper()
	list, err := publicTransfer(s.at(), signedZone)
	if err != nil {
		t.Fatalf("the transfer from %s failed: %v", s.kind, err)
	}
	var text strings.Builder
	for _, rr := range list[:len(list)-1] {
		fmt.Fprintln(&text, rr)
	}
	if strings.Contains(text.String(), "v=") {
		t.Errorf("%s has steering records:\n%s", s.kind, &text)
	}
	write(t, text.String(), s.Dir, "axfr")
	run(t, s.Dir, "", "ldns-verify-zone", "-Z", "axfr")
	run(t, s.Dir, "", "dnssec-verify", "-z", "-o", signedZone, "axfr")
}

// signedAddresses returns the addresses of www, if their signature is valid.
func signedAddresses(s *server) string {
	ask := func(name string, t uint16) []dns.RR {
		r, _ := dns.Exchange(new(dns.Msg).SetQuestion(name, t).SetEdns0(1232, true), s.at())
		if r == nil {
			return nil
		}
		return r.Answer
	}
	keys, answer := ask(signedZone, dns.TypeDNSKEY), ask("www."+signedZone, dns.TypeA)
	if len(keys) == 0 || len(answer) < 2 {
		return ""
	}
	sig, ok := answer[len(answer)-1].(*dns.RRSIG)
	if answer = answer[:len(answer)-1]; !ok || sig.Verify(keys[0].(*dns.DNSKEY), answer) != nil {
		return ""
	}
	var list []string
	for _, rr := range answer {
		list = append(list, rr.(*dns.A).A.String())
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// BIND, NSD and Knot get an ordinary signed zone, also by IXFR and through a geodns secondary. A chain of
// geodns secondaries gets the tables, and steers.
func TestSignedSecondaries(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	copies, own := map[string]string{"signed.example": ""}, setup{zones: map[string]string{"signed.example": signedText}, notify: []int{bindHost, 2, 3}, more: signedSetting(false)}
	main := n.geodns(1, own)
	middle := n.geodns(2, setup{secondary: map[string][]int{"signed.example": {1}}, notify: []int{4, 5}})
	reaches(t, middle, signedZone, 1)
	steering := []*server{main, middle, n.geodns(5, setup{secondary: map[string][]int{"signed.example": {2}}})}
	plain := []*server{
		n.peer(harness.BIND, bindHost, role{zones: copies, primary: 1}),
		n.peer(harness.NSD, 3, role{zones: copies, primary: 1}),
		n.peer(harness.Knot, 4, role{zones: copies, primary: 2}),
	}
	converge := func() {
		t.Helper()
		for _, s := range slices.Concat(steering, plain) {
			reaches(t, s, signedZone, serialOf(main.at(), signedZone))
		}
	}
	expect := func(steered, whole string) {
		t.Helper()
		for _, s := range slices.Concat(steering, plain) {
			want := map[bool]string{true: steered, false: whole}[s.kind == harness.Geodns]
			until(t, fmt.Sprintf("%s at %s answers %s, signed", s.kind, s.addr(), want), func() bool { return signedAddresses(s) == want }, s.log, main.log)
		}
		converge()
		for _, s := range append(plain, main) {
			verifyCopy(t, s)
		}
	}
	converge()
	own.more = signedSetting(true)
	n.configure(1, own)
	main.control("reload")
	expect("192.0.2.1", "192.0.2.1 198.51.100.1")

	for _, lines := range [][]string{
		{"www 60 A 192.0.2.2", "www 60 A 198.51.100.2", "a.b.c 60 TXT new"},
		{"-child", "-_imap._tcp"},
		{"c 60 NS ns1", "-old", "-open"},
	} {
		sent(t, main, edit(t, lines...))
		converge()
	}
	for _, line := range []string{"www 60 NSEC zzz A", "@ 60 DNSKEY 257 3 13 AAAA", "www 60 RRSIG A 13 3 60 20300101000000 20200101000000 1 @ AAAA"} {
		if rcode, _ := send(main.at(), "tcp", edit(t, line)); rcode != dns.RcodeRefused {
			t.Errorf("adding %s: %s", line, dns.RcodeToString[rcode])
		}
	}
	write(t, signedText+"later A 192.0.2.7\n", main.Dir, "zones", "signed.example.zone")
	main.control("reload")
	main.control("drain", "lon", "--force")
	const all = "192.0.2.1 192.0.2.2 198.51.100.1 198.51.100.2"
	expect("198.51.100.1 198.51.100.2", all)
	for to, from := range map[*server]*server{plain[0]: main, plain[1]: main, plain[2]: middle, middle: main, steering[2]: middle} {
		until(t, "the changes reach "+to.addr()+" by IXFR", func() bool {
			_, changes := sentTo(t, from, to, signedZone)
			return changes >= 2
		}, from.log)
	}

	if text := main.control("zone", "export", "signed.example"); strings.Contains(text, "RRSIG") || strings.Contains(text, "DNSKEY") || strings.Contains(text, "_sigs") {
		t.Errorf("the export has generated records:\n%s", text)
	}
	own.more = signedSetting(false) // takes effect at once, because no DS has been shown
	n.configure(1, own)
	main.control("reload")
	for _, s := range slices.Concat(steering, plain) {
		until(t, fmt.Sprintf("%s at %s has the whole unsigned zone", s.kind, s.addr()), func() bool {
			list, _ := transfer(s.at(), askForAll(new(dns.Msg).SetAxfr(signedZone)))
			text := fmt.Sprint(list)
			isWhole := strings.Contains(text, "later.") && strings.Contains(text, "v=steer2") == (s.kind == harness.Geodns)
			return isWhole && !strings.Contains(text, "RRSIG") && !strings.Contains(text, "_sigs")
		}, s.log, main.log)
	}
}

// The shrink limit compares a signed zone's file with its last file, not with the signed zone.
func TestSignedRestart(t *testing.T) {
	t.Parallel()
	text := signedText + "$GENERATE 1-100 h$ A 192.0.2.1\n"
	s := newNetwork(t).geodns(1, setup{zones: map[string]string{"signed.example": text}, more: "dnssec: {resolver: off}\nzone: {signed.example: {dnssec: on, zonemd: make}}\n"})
	s.stop()
	write(t, text+"new A 192.0.2.1\n@ DNSKEY 257 3 13 AAAA\n", s.Dir, "zones", "signed.example.zone")
	s.boot()
	if r := asked(t, s, "udp", "new."+signedZone, dns.TypeA, false); len(r.Answer) != 1 {
		t.Errorf("the edit is not served:\n%s", s.log())
	}
	verifyCopy(t, s)
	until(t, "the file's DNSKEY is reported", func() bool { return strings.Contains(s.log(), "NSEC records are ignored") }, s.log)
	if diff := s.control("zone", "history", "signed.example", "--diff", "2"); !strings.Contains(diff, "+ new.") || strings.Contains(diff, "RRSIG") {
		t.Errorf("zone history --diff shows\n%s\nwant the new record and no RRSIG", diff)
	}
}
