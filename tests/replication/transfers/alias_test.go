package transfers

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const (
	cdnText = `$TTL 1
@    SOA ns hostmaster 1 3600 600 604800 1
     NS  ns
ns   A   192.0.2.53
shop CNAME edge
edge A   198.51.100.1
old  A   198.51.100.9
`
	aliasText = `$TTL 60
@    SOA ns1 hostmaster 1 3600 600 604800 60
     NS  ns1
     ALIAS shop.cdn.example.
ns1  A   192.0.2.53
*.w  ALIAS shop.cdn.example.
two  ALIAS shop.cdn.example.
two  ALIAS ns1
old  ALIAS old.cdn.example.
dead ALIAS host.refused.example.
`
)

// cdnResolver starts an unbound that knows only the zone of a host.
func (n *network) cdnResolver(host, cdn int) *server {
	return n.startUnbound(host, fmt.Sprintf(`
  module-config: iterator
  local-zone: . refuse
  local-zone: cdn.example transparent
stub-zone:
  name: cdn.example
  stub-addr: %s@%d
`, n.addr(cdn), n.port))
}

// validated returns the RCODE, TTLs and addresses of a name over TCP, if their signature is valid.
func validated(s *server, name string) string {
	ask := func(name string, t uint16) *dns.Msg {
		r, _, err := (&dns.Client{Net: "tcp", Timeout: patience}).Exchange(new(dns.Msg).SetQuestion(name, t).SetEdns0(1232, true), s.at())
		if err != nil {
			return new(dns.Msg).SetRcode(new(dns.Msg), dns.RcodeServerFailure)
		}
		return r
	}
	keys, r := ask(signedZone, dns.TypeDNSKEY).Answer, ask(name+signedZone, dns.TypeA)
	if len(keys) == 0 || len(r.Answer) == 0 {
		return dns.RcodeToString[r.Rcode]
	}
	set := r.Answer[:len(r.Answer)-1]
	if sig, ok := r.Answer[len(set)].(*dns.RRSIG); !ok || sig.Verify(keys[0].(*dns.DNSKEY), set) != nil {
		return "bogus"
	}
	var list []string
	for _, rr := range set {
		list = append(list, fmt.Sprint(rr.(*dns.A).A, "/", rr.Header().Ttl))
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// Aliases follow a target that Knot holds behind unbound, on every kind of secondary. The numbers are those of
// PowerDNS's issues with its ALIAS.
func TestAliasOnSecondaries(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	cdn := n.peer(harness.Knot, 8, role{zones: map[string]string{"cdn.example": cdnText}, tell: []int{9}})
	reaches(t, cdn, "cdn.example.", 1)
	resolver := n.cdnResolver(7, 8)
	main := n.geodns(1, setup{
		zones: map[string]string{"signed.example": aliasText}, notify: []int{bindHost, 2, 3, 4},
		more: signedSetting(true) + fmt.Sprintf("probe-resolver: %q\nprobe-allow: [198.51.100.0/24]\n", resolver.at()),
	})
	copies := role{zones: map[string]string{"signed.example": ""}, primary: 1}
	second := n.geodns(2, setup{secondary: map[string][]int{"signed.example": {1}}, more: fmt.Sprintf("probe-resolver: %q\n", resolver.at())})
	all := []*server{main, second, n.peer(harness.BIND, bindHost, copies), n.peer(harness.NSD, 3, copies), n.peer(harness.Knot, 4, copies)}
	expect := func(edge string) {
		t.Helper()
		for _, s := range all {
			unresolved := "NOERROR" // a plain secondary cannot know why the name has no address
			if s == main || s == second {
				unresolved = "SERVFAIL"
			}
			for name, want := range map[string]string{
				"":      edge + "/10",                    // 10150, 18040: signed; 15174: with the same TTL everywhere
				"x.w.":  edge + "/10",                    // 3838: wildcards and TCP
				"two.":  "192.0.2.53/10 " + edge + "/10", // 10796: all targets; 11435, 4655: the resolver refuses ns1
				"old.":  "198.51.100.9/10",               // 6666: NXDOMAIN blanks nothing
				"dead.": unresolved,                      // 11503: a dead target stops no transfer
			} {
				until(t, fmt.Sprintf("%s gives %s for %s", s.kind, want, name+signedZone), func() bool { return validated(s, name) == want },
					func() string { return validated(s, name) }, main.log)
			}
		}
	}
	expect("198.51.100.1")

	change := new(dns.Msg).SetUpdate("cdn.example.")
	change.RemoveName([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: "edge.cdn.example."}}, &dns.ANY{Hdr: dns.RR_Header{Name: "old.cdn.example."}}})
	edge, _ := dns.NewRR("edge.cdn.example. 1 A 198.51.100.2")
	change.Insert([]dns.RR{edge})
	sent(t, cdn, change)
	began := time.Now()
	expect("198.51.100.2")
	t.Logf("all servers gave the new address after %v, with a look-up every 10 s", time.Since(began).Round(10*time.Millisecond))
	until(t, "the status names the vanished target", func() bool {
		return strings.Contains(main.control("status"), "old.cdn.example. of old.signed.example. is gone")
	})
	until(t, "the zone notes it", func() bool { return strings.Contains(main.control("zone", "export", "--all", signedZone), "gone=") })
	for s, want := range map[*server]string{main: "198.51.100.9; looked up .* ago\n.*NXDOMAIN", second: "198.51.100.9; looked up by the primary"} {
		text := run(t, s.Dir, "", target.Binary, "explain", "old."+signedZone, "A", "--client", "192.0.2.1", "--socket", "control.sock")
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("explain lacks %q:\n%s", want, text)
		}
	}
	write(t, "192.0.2.1 @ A only shop.cdn.example.\n192.0.2.1 two A gets shop.cdn.example. 192.0.2.53\n", main.Dir, "zones", "signed.example.expect")
	run(t, main.Dir, "", target.Binary, "test", "zones", "--server", main.at())
	until(t, "the secondary names the vanished target", func() bool {
		return strings.Contains(second.control("status"), "is gone: the primary found no usable address")
	})
	if text := second.control("status", "-o", "json"); strings.Contains(text, `"aliases":`) {
		t.Errorf("the secondary looks targets up:\n%s", text)
	}

	resolver.Kill()
	serial := reaches(t, main, signedZone, 1)
	main.stop()
	main.boot()
	now := reaches(t, main, signedZone, 1)
	if got := validated(main, ""); got != "198.51.100.2/10" || now != serial {
		t.Errorf("after a restart without a resolver: %s with serial %d, was %d", got, now, serial)
	}
	expect("198.51.100.2")
	for _, s := range all[2:] {
		reaches(t, s, signedZone, serial)
		verifyCopy(t, s)
	}
}

// An update can make and end an alias, but not change its addresses, or copy steering that its key cannot read.
func TestAliasByUpdate(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	const head = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n"
	main := n.geodns(1, setup{more: signedSetting(true) + fmt.Sprintf("probe-resolver: %q\n", n.at(9)), zones: map[string]string{
		"signed.example": head + "via CNAME app.infra.example.\n",
		"infra.example":  head + "app A 192.0.2.1\napp._steer TXT \"v=steer2; check=none; pick=sticky\"\n",
	}})
	reaches(t, main, signedZone, 1) // a new zone is served once it has a key
	to := func(target string) string { return `www._alias._steer 30 TXT "v=alias1; target=` + target + `"` }
	for _, step := range []struct {
		lines []string
		rcode int
		want  string
	}{
		{[]string{to("own")}, 0, "SERVFAIL"},
		{[]string{"own A 192.0.2.7"}, 0, "192.0.2.7/30"},
		{[]string{"-www"}, 0, "NXDOMAIN"},
		{[]string{to("own")}, 0, "192.0.2.7/30"},
		{[]string{"www A 192.0.2.8"}, dns.RcodeRefused, "192.0.2.7/30"},
		{[]string{"-own", "own CNAME www"}, dns.RcodeRefused, "192.0.2.7/30"},
		{[]string{"-www._alias._steer", to("via")}, dns.RcodeRefused, "192.0.2.7/30"},
		{[]string{"-www._alias._steer", to("ns1.infra.example.")}, 0, "192.0.2.53/30"},
		{[]string{"-www._alias._steer", "www 30 A 192.0.2.53"}, 0, "192.0.2.53/30"},
		{[]string{"-www", to("own")}, 0, "192.0.2.7/30"},
		{[]string{"-www._alias._steer"}, 0, "NXDOMAIN"},
	} {
		rcode, err := send(main.at(), "tcp", edit(t, step.lines...))
		if got := validated(main, "www."); err != nil || rcode != step.rcode || got != step.want {
			t.Fatalf("%q: RCODE %d, %v, and www has %s; want %d and %s\n%s", step.lines, rcode, err, got, step.rcode, step.want, main.log())
		}
	}
}
