package transfers

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
	"geodns/tests/harness/thirdparty"
)

// validatedText steers in every way. Nodes are NET.1N in lon, NET.2N in nyc and NET.3N in tyo. Their TTL is
// 0, so resolvers ask again.
const validatedText = `$TTL 0
@ 60 SOA ns1 hostmaster 1 3600 600 604800 60
@ 60 NS  ns1
ns1 60 A 192.0.2.53
lon._site TXT "v=site1; net=NET.16/28; at=51.5,-0.1"
nyc._site TXT "v=site1; net=NET.32/28; at=40.7,-74"
tyo._site TXT "v=site1; net=NET.48/28; at=35.7,139.7"
up._check TXT "v=check1; type=tcp; port=PORT; every=200ms; timeout=150ms; fall=1; rise=1"
$GENERATE 16-49/11 near A NET.$
near._steer TXT "v=steer2; policy=nearest; check=up"
near HTTPS 1 . alpn=h2 ipv4hint=NET.16
$GENERATE 16-49/3 many A NET.$
many._steer TXT "v=steer2; policy=all; check=up; answers=3"
$GENERATE 16-49/16 db A NET.$
db._steer TXT "v=steer2; policy=failover; order=lon,nyc,tyo; check=up"
none A NET.16
none TXT kept
none._steer TXT "v=steer2; check=up; empty=none"
spare A NET.17
spare._steer TXT "v=steer2; check=up; empty=near"
fixed A NET.18
fixed._steer TXT "v=steer2; check=up; empty=192.0.2.9"
$GENERATE 17-49/8 *.wild A NET.$
*.wild._steer TXT "v=steer2; policy=nearest; check=up; answers=1"
alias CNAME fixed
alias._steer TXT "v=steer2; check=none; policy=nearest; cname=lon:near; cname=nyc:many"
mx MX 1 none
mx MX 2 many
mx._steer TXT "v=steer2; type=MX; check=up"
_imap._tcp SRV 0 0 143 near
moved DNAME wild
`

// relay forwards each query from a random client network, since BIND sends no client subnet.
func relay(n *network, host int, to func() string) {
	c, err := net.ListenPacket("udp", n.at(host))
	if err != nil {
		n.t.Fatal(err)
	}
	l, err := net.Listen("tcp", n.at(host))
	if err != nil {
		n.t.Fatal(err)
	}
	forward := dns.HandlerFunc(func(w dns.ResponseWriter, m *dns.Msg) {
		client := &dns.Client{Dialer: dialFrom(fmt.Sprintf("127.200.%d.%d", rand.IntN(4), 1+rand.IntN(250)))}
		if r, _, err := client.Exchange(m, to()); err == nil {
			r.Compress = true
			_ = w.WriteMsg(r)
		}
	})
	var work sync.WaitGroup
	work.Go(func() { _ = dns.ActivateAndServe(nil, c, forward) })
	work.Go(func() { _ = dns.ActivateAndServe(l, nil, forward) })
	n.t.Cleanup(func() {
		_, _ = c.Close(), l.Close()
		work.Wait()
	})
}

// validators starts unbound and BIND. They trust key, and send all queries to a host of the network.
func (n *network) validators(upstream int, key *dns.DNSKEY) []*server {
	const host = 7
	unbound := n.startUnbound(host, fmt.Sprintf(`
  aggressive-nsec: yes
  infra-cache-min-rtt: 3000
  trust-anchor: "%s DNSKEY %d 3 %d %s"
stub-zone:
  name: %[1]s
  stub-addr: %[5]s@%[6]d
forward-zone:
  name: .
  forward-addr: %[5]s@%[6]d
`, signedZone, key.Flags, key.Algorithm, key.PublicKey, n.addr(upstream), n.port))
	bind := n.startPeer(harness.BIND, bindHost, thirdparty.BIND{
		Dir:       n.home(bindHost),
		Listen:    n.listeners(bindHost),
		Recursive: true,
		Options:   fmt.Sprintf("query-source address 127.0.0.1; forward only; forwarders port %d { %s; };", n.port, n.addr(upstream)),
		Config:    fmt.Sprintf("trust-anchors { %s static-key %d 3 %d %q; };", signedZone, key.Flags, key.Algorithm, key.PublicKey),
	})
	return []*server{unbound, bind}
}

// Validating resolvers accept every answer of a secondary without keys, for random clients and health
// states.
func TestValidatingResolvers(t *testing.T) {
	t.Parallel()
	n, r := newNetwork(t), suite.Rand(t, 0)
	text := strings.NewReplacer("NET", n.prefix, "PORT", fmt.Sprint(n.tlsPort)).Replace(validatedText)
	n.geodns(1, setup{zones: map[string]string{"signed.example": text}, notify: []int{2}, more: signedSetting(true)})
	write(t, "prefix,country,lat,lon\n127.200.0.0/24,GB,51,0\n127.200.1.0/24,US,41,-74\n127.200.2.0/24,JP,36,140\n", n.home(2), "networks.csv")
	second := n.geodns(2, setup{secondary: map[string][]int{"signed.example": {1}}, more: "geo: {database: world.mmdb, networks: networks.csv}\nprobe-allow: [127.0.0.0/8]\n"})
	reaches(t, second, signedZone, 1)
	relay(n, 3, second.at)
	resolvers := n.validators(3, asked(t, second, "udp", signedZone, dns.TypeDNSKEY, false).Answer[0].(*dns.DNSKEY))

	answers := map[string]bool{}
	resolve := func(s *server, name string, typ uint16) *dns.Msg {
		t.Helper()
		m := new(dns.Msg).SetQuestion(name+"."+signedZone, typ).SetEdns0(1232, true)
		a, _, err := (&dns.Client{Timeout: patience}).Exchange(m, s.at())
		if err != nil || !a.AuthenticatedData || name == "none" && typ == dns.TypeTXT && len(a.Answer) == 0 {
			t.Fatalf("%s gave no validated answer for %s %s: %v\n%v\n%s", s.kind, name, dns.Type(typ), err, a, s.log())
		}
		for _, rr := range a.Answer {
			if sig, ok := rr.(*dns.RRSIG); ok {
				answers[sig.Signature] = true
			}
		}
		return a
	}
	nodes := map[int]net.Listener{}
	setHealth := func(up func(host int) bool) {
		for host := 16; host < 50; host++ {
			if l := nodes[host]; l != nil {
				_, nodes[host] = l.Close(), nil
			}
			if up(host) {
				nodes[host], _ = net.Listen("tcp", fmt.Sprintf("%s:%d", n.addr(host), n.tlsPort))
			}
		}
	}
	defer setHealth(func(int) bool { return false })
	names := []string{"near", "near", "many", "many", "db", "none", "spare", "fixed", "%d.wild", "a.%d.moved", "alias", "mx", "_tcp", "missing%d", "lon._site", "_sigs"}
	types := []uint16{dns.TypeA, dns.TypeA, dns.TypeA, dns.TypeA, dns.TypeAAAA, dns.TypeTXT, dns.TypeMX, dns.TypeHTTPS}
	for round := range 10 {
		// The node of "fixed" shows when the new state has been noticed.
		setHealth(func(host int) bool { return host == 18 && round%2 == 0 || host != 18 && r.IntN(9) < 9-round })
		until(t, "the health changes", func() bool {
			time.Sleep(10 * time.Millisecond) // paces the queries
			return strings.Contains(fmt.Sprint(asked(t, second, "udp", "fixed."+signedZone, dns.TypeA, false).Answer), n.addr(18)) == (round%2 == 0)
		}, second.log)
		for range suite.Count(t, 50, 100) {
			name := strings.Replace(names[r.IntN(len(names))], "%d", fmt.Sprint(r.IntN(1000)), 1)
			for _, s := range resolvers {
				resolve(s, name, types[r.IntN(len(types))])
			}
		}
	}
	for _, s := range resolvers {
		until(t, "empty=none denies the type", func() bool { return len(resolve(s, "none", dns.TypeA).Answer) == 0 }, second.log)
		resolve(s, "none", dns.TypeTXT)
	}
	if len(answers) < 15 {
		t.Errorf("only %d different signed answers", len(answers))
	}
}
