package drillplan

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

const secret = "dGhlIHNlY3JldCBvZiBhIHByaW1hcnkgaW4gYSB0ZXN0"

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	_ = flag.Set("test.parallel", "7") // the cases mostly wait
	os.Exit(harness.Main(m, &target))
}

func readFile(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// serveNodes passes the probes of web and mail servers at all addresses of a site.
func serveNodes(t *testing.T, site *harness.Site) {
	listen := func(port string) (l net.Listener) {
		site.Within(func() (err error) {
			l, err = net.Listen("tcp", ":"+port)
			return err
		})
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	web := &http.Server{ReadHeaderTimeout: harness.Patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "web.farm.example api.farm.example")
	})}
	for _, l := range []net.Listener{listen("80"), listen("8080"), listen("3128")} {
		go func() { _ = web.Serve(l) }()
	}
	go serveLines(listen("25"), "220 mx ESMTP", func(string) string { return "250 ok" })
	go serveLines(listen("143"), "* OK ready", func(tag string) string { return tag + " OK" })
}

func serveLines(l net.Listener, greeting string, reply func(firstWord string) string) {
	for c, err := l.Accept(); err == nil; c, err = l.Accept() {
		go func() {
			defer c.Close()
			fmt.Fprint(c, greeting, "\r\n")
			for lines := bufio.NewScanner(c); lines.Scan(); {
				word, _, _ := strings.Cut(lines.Text(), " ")
				fmt.Fprint(c, reply(word), "\r\n")
			}
		}()
	}
}

func dropPackets(site *harness.Site, rules string) {
	site.Run("nft", "table inet cut { chain in { type filter hook input priority 0; "+rules+" }; }")
}

// awaitVerdicts waits until the servers have the zone, and have found all nodes up.
func awaitVerdicts(t *testing.T, servers ...*harness.Machine) {
	for _, m := range servers {
		var body []byte
		harness.Await(t, m.Name+" has found all nodes up", func() bool {
			var status control.Status
			body, _ = m.Get("status")
			return json.Unmarshal(body, &status) == nil && status.Nodes.Counts.Up > 0 && status.Nodes.Counts.Down+status.Nodes.Counts.Unknown == 0
		}, func() string { return string(body) })
	}
}

// awaitDecisions waits until a secondary follows its primary in all shared failovers. Before that, it would decide alone.
func awaitDecisions(t *testing.T, secondary *harness.Machine, zone string) {
	shared := len(regexp.MustCompile(`(?m)^[^;\n]*v=steer.*failback=manual`).FindAllString(zone, -1))
	var records string
	harness.Await(t, "the secondary has the primary's decisions", func() bool {
		records = secondary.MustShell(fmt.Sprintf("dig @%s -y hmac-sha256:xfer.:%s %s AXFR +ednsopt=65300", secondary.Addr, secret, findOrigin(zone)))
		return strings.Count(records, "active=") >= shared
	}, func() string { return records })
}

func findOrigin(zone string) string {
	return regexp.MustCompile(`\$ORIGIN (\S+)`).FindStringSubmatch(zone)[1]
}

func findAddress(zone, host string) string {
	return regexp.MustCompile(`(?m)^` + host + `\s+A\s+(\S+)`).FindStringSubmatch(zone)[1]
}

// startPair serves zones from a primary ns1 and a secondary ns2, in a network of their own. The first zone has their addresses.
func startPair(t *testing.T, zones []string) (primary, secondary *harness.Machine) {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has plans")
	}
	harness.NeedsNamespaces(t)
	needs.Programs(t, "nft", "dig")
	network := harness.NewRoutedSite(t, harness.NewNetwork(), 1)
	network.IP("route add local 2001:db8::/32 dev lo")
	serveNodes(t, network)
	prepare := func(name string) *harness.Machine {
		m := harness.NewMachine(t, name, target.Binary)
		m.Site = network
		m.Addr = findAddress(zones[0], name)
		m.Write("networks.csv", readFile(t, project.Path("zones/networks.csv")))
		harness.WriteTinyDatabase(t, m.Path("tiny.mmdb"))
		m.Set(m.LocalSettings()...)
		m.Set(`listen: ["`+m.Addr+`:53"]`, `http: ""`, "zones: zones", `probe-allow: [127.0.0.0/8, "2001:db8::/32"]`,
			"geo: {database: tiny.mmdb, networks: networks.csv}",
			`keys: [{name: xfer., algorithm: hmac-sha256, secret: "`+secret+`"}]`)
		return m
	}
	primary, secondary = prepare("ns1"), prepare("ns2")
	var copies []string
	for _, zone := range zones {
		origin := findOrigin(zone)
		primary.Write("zones/"+origin+"zone", zone)
		copies = append(copies, fmt.Sprintf(`{zone: %s, primaries: ["%s:53"], key: xfer.}`, origin, primary.Addr))
	}
	primary.Set(`transfer: {allow: ["key:xfer."], decisions: [xfer.], notify: [{to: "` + secondary.Addr + `:53", key: xfer.}]}`)
	secondary.Set("secondary: ["+strings.Join(copies, ", ")+"]", `transfer: {allow: ["key:xfer."]}`)
	primary.Start()
	awaitVerdicts(t, primary)
	secondary.Start()
	awaitVerdicts(t, secondary)
	awaitDecisions(t, secondary, zones[0])
	return primary, secondary
}

// losePrimary cuts off the first site of the zones, which has ns1, and judges the first zone.
func losePrimary(t *testing.T, zones ...string) {
	primary, secondary := startPair(t, zones)
	site := regexp.MustCompile(`(?m)^(\w+)\._site.*`).FindStringSubmatch(strings.Join(zones, "\n"))
	o := &outage{t: t, site: site[1], zone: zones[0], survivors: []*harness.Machine{secondary}, plans: map[string]plan{}}
	rules := ""
	for _, match := range regexp.MustCompile(`net=([^;"]+)`).FindAllStringSubmatch(site[0], -1) {
		n := netip.MustParsePrefix(match[1])
		o.nets = append(o.nets, n)
		rules += map[bool]string{true: "ip", false: "ip6"}[n.Addr().Is4()] + " daddr " + match[1] + " drop; "
	}
	o.takePlan("the files", primary.RunWithConfig)
	o.takePlan("the primary", primary.Run)
	o.takePlan("the secondary", secondary.Run)
	for source, p := range o.plans {
		if want := (prospects{"survives", "lost", "none", "none"}); p.Servers != want {
			t.Errorf("the plan from %s has the name servers %+v, want %+v", source, p.Servers, want)
		}
	}
	primary.Kill()
	dropPackets(primary.Site, rules)
	o.judge()
}

func TestPrimaryWithOneSecondary(t *testing.T) {
	suite.Timings.Case(t, true)
	t.Parallel()
	losePrimary(t, `$ORIGIN shop.example.
$TTL 300
@ SOA ns1 hostmaster 1 3600 600 1209600 30
@ NS ns1
@ NS ns2
ns1 A 127.0.1.53
ns2 A 127.0.2.53
lon._site TXT "v=site1; net=127.0.1.0/24"
nyc._site TXT "v=site1; net=127.0.2.0/24"
up._check TXT "v=check2; type=tcp; port=80; every=1s; timeout=1s; fall=3; rise=1"
@ A 127.0.1.10
blog CNAME @
one A 127.0.1.10
two A 127.0.2.10
lists MX 10 one
@ MX 10 one
@ MX 20 two
_steer TXT "v=steer2; type=MX; check=up"
_sip._tcp SRV 10 1 80 one
_sip._tcp SRV 20 1 80 two
_sip._tcp._steer TXT "v=steer2; type=SRV; check=up"
one._node TXT "v=node2; target=one"
two._node TXT "v=node2; target=two"
pool CNAME one
pool._steer TXT "v=steer2; pool=one,two; check=up"
www CNAME pool
waits A 127.0.1.25
waits A 127.0.2.25
waits._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=up"
leads A 127.0.1.25
leads A 127.0.2.25
leads._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; lead=self; check=up"
`)
}

// The nodes speak neither MySQL nor TLS, so those checks are replaced. TestPlanComesTrue in cluster/fleet has the writers.
func TestSampleZones(t *testing.T) {
	suite.Timings.Only(t)
	t.Parallel()
	files, err := filepath.Glob(project.Path("zones/*.example.zone"))
	if len(files) == 0 {
		t.Fatalf("found no sample zones, want some: %v", err)
	}
	checks := strings.NewReplacer("type=mysql; use=db", "type=tcp; port=80", "; role=writable", "", "check=https", "check=http")
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			zones := []string{checks.Replace(readFile(t, file))}
			if strings.Contains(zones[0], "with=world.example") {
				zones = append(zones, readFile(t, project.Path("zones/world.example.zone")))
			} else if !strings.Contains(zones[0], "v=site1") {
				zones[0] += fmt.Sprintf("lon._site TXT \"v=site1; net=%s\"\n", netip.MustParsePrefix(findAddress(zones[0], "ns1")+"/24").Masked())
			}
			losePrimary(t, zones...)
		})
	}
}

// readGuideZone returns the guide's zone with the addresses of a fleet's sites, which have no IPv6.
func readGuideZone(t *testing.T, f *harness.Fleet) (zone string) {
	for _, block := range regexp.MustCompile("(?s)example.org.zone -->\n```zone\n(.*?)```").FindAllStringSubmatch(readFile(t, project.Path("docs/guide/zone.md")), -1) {
		zone += block[1]
	}
	zone = regexp.MustCompile(`.* AAAA .*\n|; (net|addr)=2001[^;"]*`).ReplaceAllString(zone, "")
	for i, network := range []string{"192.0.2.", "198.51.100.", "203.0.113."} {
		for from, to := range map[string]int{"0": 0, "53": 10, "10": 11, "25": 12} {
			zone = strings.ReplaceAll(zone, network+from, f.Address(i+1, to))
		}
	}
	return zone
}

// Beside the guide's names, the zone has a failover that must wait for the takeover.
func TestFleetOfTheGuide(t *testing.T) {
	suite.Timings.Only(t)
	t.Parallel()
	needs.Programs(t, "nft")
	f := harness.NewFleet(t, target, "example.org")
	zone := readGuideZone(t, f) + fmt.Sprintf(`admin A %s
admin A %s
admin._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=web"
`, f.Address(1, 11), f.Address(2, 11))
	f.Clone.Write(f.ZoneFile, zone)
	f.Clone.Set("probe-allow: [10.0.0.0/8]")
	london := f.Members[0]
	serveNodes(t, london.Site)
	serveNodes(t, f.Members[1].Site)
	if f.Start() != london {
		london.MustRun("promote")
		f.AwaitProtected()
	}
	awaitVerdicts(t, f.Members...)
	o := &outage{t: t, site: "lon", zone: zone, survivors: slices.Clone(f.Members[1:]), plans: map[string]plan{}}
	o.nets = []netip.Prefix{netip.MustParsePrefix(f.Address(1, 0) + "/24")}
	o.takePlan("the files", f.Clone.RunWithConfig)
	for _, m := range f.Members[:2] {
		if got, want := o.takePlan(m.Name, m.Run).Servers, (prospects{"survives", "lost", "survives", "survives"}); got != want {
			t.Errorf("the plan from %s has the name servers %+v, want %+v", m, got, want)
		}
	}
	dropPackets(london.Site, "drop;")
	london.Kill()
	o.judge()
	f.AwaitPrimary()
}
