package lab

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

// This file measures what the probes of the guide's three name servers cost a node.

const (
	guideZonePage = "docs/guide/zone.md"
	// probeRound is how long three servers need to probe two names at two addresses, at one probe a second.
	probeRound = 12 * time.Second
	costWindow = 5 * probeRound
	// costWarmUp lets the first probes pass, and lets PHP compile its files.
	costWarmUp = 3 * probeRound

	// fullRateCheck makes every release probe each name and family every second. With its long
	// timeout, a busy machine slows the probes down, but fails none.
	fullRateCheck = `http._check TXT "v=check2; type=http; every=1s; timeout=20s; header=Accept-Encoding: identity"`
	// fullRatePages is how many pages that check requests in the window, if the node keeps up.
	fullRatePages = 12 * int(costWindow/time.Second)
)

// guideWebZone returns the guide's zone up to its web servers, with check=http.
func guideWebZone() source {
	s := source{origin: "example.org", from: guideZonePage, text: func(t testing.TB) (text string) {
		for _, heading := range []string{"The name servers", "The sites", "The web servers"} {
			text += zoneBlock(t, guideZonePage, heading, 0)
		}
		return text
	}}
	return s.replace("web._check", "; web._check").replace("check=web", "check=http")
}

// startProbedSite starts a zone's two nodes and its name servers. Only the first node is
// metered, so the second needs no WordPress.
func (r *run) startProbedSite(name, binary string, s source) *wordPress {
	z := parseZone(r, s.origin, s.text(r))
	r.addAddress(addressesOf(z.records)...)
	ipv4 := addressesOf(z.find(r.absolute("www"), dns.TypeA))
	ipv6 := addressesOf(z.find(r.absolute("www"), dns.TypeAAAA))
	node := r.startWordPress(name, ipv4[0], ipv6[0])
	r.serveWeb(r.host(ipv4[1].String()), r.host(ipv6[1].String()))
	r.startFleet(name, binary, z)
	return node
}

// startFleet starts the three name servers of a zone, and waits until each serves it.
func (r *run) startFleet(name, binary string, z *zone) {
	key, err := exec.Command(binary, "fleet", "keygen").Output()
	r.must(err)
	addrs := addressesOf(r.delegation(z))
	config := commonConfig + "probe-allow: [0.0.0.0/0, \"::/0\"]\n" + harness.TinyGeography(r) + "fleet:\n  key-file: fleet.key\n  servers:\n"
	for i, site := range []string{"lon", "nyc", "fra"} {
		config += fmt.Sprintf("    - {name: ns%d, address: %s, site: %s}\n", i+1, addrs[i], site)
	}
	var members []*harness.Machine
	for i, addr := range addrs {
		server := fmt.Sprint("ns", i+1)
		m := harness.NewMachine(r, name+"-"+server, binary)
		m.Write("fleet.key", string(key))
		m.Write("zones/"+z.apex+"zone", z.String())
		m.Write("geodns.yaml", fmt.Sprintf("listen: [\"%s:53\"]\n%s", addr, config))
		m.Launch("--name", server)
		members = append(members, m)
	}
	r.awaitOutput("ns1", binary, "promote", "--socket", members[0].Path("control.sock"))
	for _, addr := range addrs {
		r.awaitRecord(addr, z.apex, dns.TypeA)
	}
}

// compareProbeCosts runs two copies of the site at once, so that other work on the machine slows both alike.
func compareProbeCosts(r *run) {
	elsewhere := guideWebZone().replace("192.0.2.", "198.19.1.").replace("198.51.100.", "198.19.2.").
		replace("203.0.113.", "198.19.3.").replace("2001:db8:", "2001:db8:f")
	// suite.Previous would add this test to the part mixed, which does not install WordPress.
	previous := cmp.Or(os.Getenv(suite.EnvPrevious), target.Binary)
	node := r.startProbedSite("builtin", target.Binary, guideWebZone())
	baselineNode := r.startProbedSite("baseline", previous, elsewhere.with(fullRateCheck))

	time.Sleep(costWarmUp) // the probes reach their steady rate
	end := time.Now().Add(costWindow)
	before := node.readUsage()
	baselineBefore := baselineNode.readUsage()
	time.Sleep(time.Until(end)) // the measurement
	got := node.readUsage().minus(before)
	baseline := baselineNode.readUsage().minus(baselineBefore)

	r.report("check=http, in %v: %v", costWindow, got)
	version, _, _ := strings.Cut(harness.MustRun(r, previous, "version"), "\n")
	r.report("baseline, by %s: %v", version, baseline)
	judgeProbeCosts(r, got, baseline)
}

func judgeProbeCosts(r *run, got, baseline usage) {
	seconds := int(costWindow.Seconds())
	if got.pages < seconds/2 || got.failures > 0 || got.cpu == 0 || got.bytes == 0 {
		r.Fatalf("in %v, check=http cost %v, want about a page a second and no failure; the machine may be too busy", costWindow, got)
	}
	if baseline.pages < seconds || baseline.failures > 0 {
		r.Fatalf("the baseline cost %v, want about %d pages and no failure; the machine may be too busy", baseline, fullRatePages)
	}
	// The full rate needs about a whole core, which a shared machine may not have.
	baseline.cpu = baseline.cpu * time.Duration(fullRatePages) / time.Duration(baseline.pages)
	baseline.bytes = baseline.bytes * fullRatePages / baseline.pages
	r.report("check=http takes 1/%.1f of the CPU time and 1/%.1f of the bytes of the baseline, scaled to %d pages",
		float64(baseline.cpu)/float64(got.cpu), float64(baseline.bytes)/float64(got.bytes), fullRatePages)
	if got.cpu > baseline.cpu/10 {
		r.Errorf("check=http cost %v of CPU time, want at most a tenth of the baseline's %v", got.cpu, baseline.cpu)
	}
	if got.bytes > baseline.bytes/20 {
		r.Errorf("check=http cost %d bytes, want at most a twentieth of the baseline's %d", got.bytes, baseline.bytes)
	}
}

// check=http costs WordPress at most a tenth of the CPU time of probes at the full rate, and a twentieth of the bytes.
func TestProbeCost(t *testing.T) {
	t.Parallel()
	guideWebZone().text(t) // fails in make test too, if the guide has changed
	compare(t, scenario{
		name: "WordPress", zones: []source{written("example.org")}, resolvers: []*resolverKind{unbound}, variants: []variant{{}},
		steeredOnly: true, busy: true, underLoad: true, waits: costWarmUp + costWindow,
		play: compareProbeCosts,
	})
}
