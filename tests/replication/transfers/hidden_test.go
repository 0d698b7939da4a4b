package transfers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	shopName = "shop.example"
	shopZone = shopName + "."

	shopHosts = `$TTL 60
@   SOA ns1 hostmaster 1 3600 600 604800 60
    NS  ns1
ns1 A   192.0.2.53
www A   192.0.2.1
    A   198.51.100.1
eu._map TXT public
$GENERATE 1-40 h$ A 192.0.2.9
`
	shopSteering = `@ ALIAS ns1
lon._site   TXT "v=site1; net=192.0.2.0/24; at=51.5,-0.1"
nyc._site   TXT "v=site1; net=198.51.100.0/24; at=40.7,-74"
web1._node  TXT "v=node2; addr=192.0.2.1"
web._check  TXT "v=check2; type=http; path=/health?token=first"
www._steer  TXT "v=steer2; check=none; policy=failover; order=lon,nyc"
eu._map     TXT "v=map1; country=DE; order=lon"
`
)

func shopFiles(text string) map[string]string { return map[string]string{shopName: text} }

// expectCopies waits until the servers have the primary's version, with the hidden records only on geodns.
func expectCopies(t *testing.T, when string, primary *server, servers ...*server) {
	t.Helper()
	var fault string
	isDigest := func(text string, _ bool) bool { return strings.Contains(text, " ZONEMD ") } // the servers verify it
	for _, s := range servers {
		until(t, fmt.Sprintf("%s at %s has its records %s", s.kind, s.addr(), when), func() bool {
			ours, err := axfr(primary.at(), shopZone)
			theirs, theirErr := axfr(s.at(), shopZone)
			if err = cmp.Or(err, theirErr); err != nil {
				fault = err.Error()
				return false
			}
			maps.DeleteFunc(ours.records, isDigest)
			maps.DeleteFunc(theirs.records, isDigest)
			fault = differences(expectedAt(s, ours.records), theirs.records)
			return fault == "" && ours.serial == theirs.serial
		}, s.log, primary.log, func() string { return fault })
	}
}

// awaitPublished waits until a server without steering answers a stranger's query for a steering record.
func awaitPublished(t *testing.T, s *server) {
	t.Helper()
	until(t, string(s.kind)+" publishes the check", func() bool {
		r, err := dns.Exchange(new(dns.Msg).SetQuestion("web._check."+shopZone, dns.TypeTXT), s.at())
		return err == nil && len(r.Answer) > 0
	}, s.log)
}

// BIND, NSD and Knot get no hidden record of an unsigned zone, also by IXFR and through a geodns secondary.
// Knot and geodns verify the digest of each version.
func TestHiddenRecordsGoOnlyOnRequest(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	main := n.geodns(1, setup{zones: shopFiles(shopHosts + shopSteering), notify: []int{bindHost, 2, 3}, more: "zone: {shop.example: {zonemd: make}}\n"})
	middle := n.geodns(2, setup{secondary: map[string][]int{shopName: {1}}, notify: []int{4}})
	reaches(t, middle, shopZone, 1)
	bind := n.peer(harness.BIND, bindHost, role{zones: shopFiles(""), primary: 1})
	nsd := n.peer(harness.NSD, 3, role{zones: shopFiles(""), primary: 1})
	knot := n.peer(harness.Knot, 4, role{zones: shopFiles(""), primary: 2, verify: true})
	expectCopies(t, "at first", main, middle, bind, nsd, knot)

	before := serialOf(main.at(), shopZone)
	main.control("drain", "web1", "--force", "--reason", "unpatched")
	reaches(t, main, shopZone, before+1)
	expectCopies(t, "after a drain", main, middle, bind, nsd, knot)
	for _, edit := range []struct{ what, steering string }{
		{"a new token", strings.Replace(shopSteering, "first", "second", 1)},
		{"the end of steering", ""},
		{"the return of steering", shopSteering},
	} {
		before = serialOf(main.at(), shopZone)
		write(t, shopHosts+edit.steering, main.Dir, "zones", "shop.example.zone")
		main.control("reload", "--force")
		reaches(t, main, shopZone, before+1)
		expectCopies(t, "after "+edit.what, main, middle, bind, nsd, knot)
	}
	for to, from := range map[*server]*server{bind: main, nsd: main, knot: middle} {
		until(t, string(to.kind)+" has had one whole transfer, and then changes", func() bool {
			whole, changes := sentTo(t, from, to, shopZone)
			return whole == 1 && changes >= 4
		}, from.log, to.log)
	}
}

// With "strip: false", a geodns secondary behind BIND steers. Without that option, BIND's copy is replaced.
func TestSteeringThroughBIND(t *testing.T) {
	t.Parallel()
	for _, signing := range []string{"off", "on"} {
		t.Run("dnssec "+signing, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t)
			own := setup{
				zones: shopFiles(shopHosts + shopSteering), notify: []int{bindHost}, strip: "false",
				more: "dnssec: {resolver: off}\nzone: {shop.example: {dnssec: " + signing + "}}\n",
			}
			main := n.geodns(1, own)
			bind := n.peer(harness.BIND, bindHost, role{zones: shopFiles(""), primary: 1})
			awaitPublished(t, bind)
			behind := n.geodns(2, setup{secondary: map[string][]int{shopName: {bindHost}}})
			expectAddress := func(want string) {
				t.Helper()
				until(t, "the secondary behind BIND answers only "+want, func() bool {
					behind.control("zone", "retransfer", shopName) // BIND sends no NOTIFY
					r, err := dns.Exchange(new(dns.Msg).SetQuestion("www."+shopZone, dns.TypeA), behind.at())
					return err == nil && len(r.Answer) == 1 && dns.Field(r.Answer[0], 1) == want
				}, behind.log)
			}
			expectAddress("192.0.2.1")
			main.control("drain", "lon", "--force")
			expectAddress("198.51.100.1")

			own.strip = ""
			n.configure(1, own)
			main.control("reload")
			expectCopies(t, "without the option", main, bind)
		})
	}
}

// leakingPair is two geodns servers that send hidden records unasked. NSD and Knot copy from the primary, and BIND from the secondary.
type leakingPair struct {
	t                  *testing.T
	primary, secondary *server
	plain              []*server
}

// startLeakingPair starts both servers with "strip: false".
func startLeakingPair(t *testing.T, isFleet bool) *leakingPair {
	n, gossip := newNetwork(t), harness.FreePort(t).Port()
	p := &leakingPair{t: t}
	start := func(host int) *server {
		own := setup{notify: []int{bindHost, 3, 4}, more: "zone: {shop.example: {serial: strict, zonemd: make, updates: [{key: " + updName + "}]}}\n"}
		own.strip = "false"
		command := []string{"serve", "--config", n.home(host) + "/geodns.yaml"}
		switch {
		case isFleet:
			own.more += "fleet:\n  key-file: fleet.key\n  servers:\n"
			for i := 1; i <= 2; i++ {
				own.more += fmt.Sprintf("    - {name: ns%d, site: s%[1]d, address: %q, fleet: \"%s:%d\"}\n", i, n.at(i), n.addr(i), gossip)
			}
			n.machine(host).MustShell("umask 077; echo " + secret + " > fleet.key")
			command = append(command, "--name", fmt.Sprint("ns", host))
		case host == 1:
			own.notify = []int{2, 3, 4}
		default:
			own = setup{secondary: map[string][]int{shopName: {1}}, notify: []int{bindHost}, strip: own.strip}
		}
		if own.secondary == nil {
			write(t, shopHosts+shopSteering, n.home(host), "zones", "shop.example.zone")
		}
		n.configure(host, own)
		return n.serve(harness.Geodns, host, target.Binary, command...)
	}
	p.primary, p.secondary = start(1), start(2)
	if isFleet {
		until(t, "ns1 is promoted", func() bool {
			_, err := p.primary.RunWithConfig("promote")
			return err == nil
		}, p.primary.log)
	}
	reaches(t, p.secondary, shopZone, 1)
	p.plain = []*server{
		n.peer(harness.BIND, bindHost, role{zones: shopFiles(""), primary: 2}),
		n.peer(harness.NSD, 3, role{zones: shopFiles(""), primary: 1}),
		n.peer(harness.Knot, 4, role{zones: shopFiles(""), primary: 1, verify: true}),
	}
	for _, s := range p.plain {
		awaitPublished(t, s)
	}
	return p
}

// stopLeaking restarts a server, so that it sends hidden records only on request.
func (p *leakingPair) stopLeaking(s *server) {
	s.Replace("geodns.yaml", ", strip: false}", "}")
	p.restart(s)
}

func (p *leakingPair) leak(s *server) {
	s.Replace("geodns.yaml", `{peer: "key:`+keyName+`"`, `{peer: "key:`+keyName+`", strip: false`)
	p.restart(s)
}

// restart lets the plain secondaries catch up first, because they avoid a primary that has refused a connection.
func (p *leakingPair) restart(s *server) {
	for _, other := range append(slices.Clone(p.plain), p.secondary) {
		reaches(p.t, other, shopZone, serialOf(p.primary.at(), shopZone))
	}
	s.Stop()
	s.boot()
}

// addHost sends an update, and waits until the geodns secondary has verified the new version.
func (p *leakingPair) addHost(label string) {
	rr := &dns.TXT{Hdr: dns.RR_Header{Name: label + "." + shopZone, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: 60}, Txt: []string{"host"}}
	until(p.t, "the primary accepts an update", func() bool {
		rcode, err := send(p.primary.at(), "tcp", update(shopZone, []step{{add, rr}}))
		return err == nil && rcode == dns.RcodeSuccess
	}, p.primary.log)
	expectCopies(p.t, "with "+label, p.primary, p.secondary)
}

// Copies with hidden records are replaced without an edit, and without an alarm.
func TestLeakedCopiesAreReplaced(t *testing.T) {
	t.Parallel()
	for _, isFleet := range []bool{false, true} {
		t.Run(fmt.Sprint("fleet ", isFleet), func(t *testing.T) {
			suite.Extra.Case(t, !isFleet) // the case without a fleet stays
			t.Parallel()
			p := startLeakingPair(t, isFleet)
			p.stopLeaking(p.secondary)
			p.addHost("mixed")
			p.stopLeaking(p.primary)
			expectCopies(t, "after the first repair", p.primary, p.plain...)

			p.leak(p.primary)
			awaitPublished(t, p.plain[1])
			p.leak(p.secondary)
			p.addHost("back")
			awaitPublished(t, p.plain[0])

			p.stopLeaking(p.secondary)
			p.addHost("mixed-again")
			p.stopLeaking(p.primary)
			expectCopies(t, "after the second repair", p.primary, p.plain...)
			for _, alarm := range []string{"zone-diverged", "secondary-differs", "secondary-copy-saved", "secondary-version-replaced"} {
				if log := p.primary.log(); strings.Contains(log, alarm) {
					t.Errorf("the primary has logged %q, want no alarm:\n%s", alarm, log)
				}
			}
		})
	}
}

// The new serial of a replacement is not the author's choice, so a strict file may still use it.
func TestReplacementKeepsTheNextStrictSerial(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	own := setup{zones: shopFiles(shopHosts + shopSteering), strip: "false", more: "zone: {shop.example: {serial: strict}}\n"}
	main := n.geodns(1, own)
	own.strip = ""
	n.configure(1, own)
	main.control("reload")
	reaches(t, main, shopZone, 2)
	write(t, strings.Replace(shopHosts, "hostmaster 1", "hostmaster 2", 1)+shopSteering+"new A 192.0.2.7\n", main.Dir, "zones", "shop.example.zone")
	main.control("reload")
	if r := asked(t, main, "udp", "new."+shopZone, dns.TypeA, false); len(r.Answer) != 1 {
		t.Errorf("the file with serial 2 is not served:\n%s", main.log())
	}
}
