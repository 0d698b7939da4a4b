package review

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness"
)

// diffOf returns the command that compares clitest.ReviewZone after two lists of replacements.
func diffOf(t *testing.T, before, after []string) string {
	dir := func(pairs []string) string {
		return clitest.ReviewDir(t, "zones/a.example.zone", strings.NewReplacer(pairs...).Replace(clitest.ReviewZone))
	}
	return "diff " + dir(before) + " " + dir(after)
}

// only=yes shows no effect until all of its sites are down.
func TestDiffOfOnly(t *testing.T) {
	confined := []string{"group=EU", "group=EU; only=yes"}
	geodns.Expect(t, diffOf(t, confined, nil), cli.ExitFailure, `\n +fra,nyc +fra +tyo +\S+ +DE \S+ FR \S+ PL \S+\n`, "Fallbacks change for ")
	geodns.Expect(t, diffOf(t, nil, confined), cli.ExitFailure, `\n +fra,nyc +tyo +fra +\S+ +DE `)
	geodns.Expect(t, diffOf(t, confined, confined), cli.ExitOK)
}

// Sites that swap their networks keep their clients in name only.
func TestDiffOfSwappedNetworks(t *testing.T) {
	swapped := []string{"net=192.0.2.0", "net=198.51.100.0", "net=198.51.100.0", "net=192.0.2.0"}
	geodns.Expect(t, diffOf(t, nil, swapped)+" --max-move 10%", cli.ExitFailure, `\n +- +fra +fra \(was nyc\) .* DE `)
	geodns.Expect(t, diffOf(t, nil, []string{"192.0.2.", "192.0.3."}), cli.ExitFailure, "No clients move to another site.\n$")
}

// Regression: a node's new address was summed up as "No clients move".
func TestDiffOfMovedNode(t *testing.T) {
	with := func(address string) []string { return []string{"ftp ", "www A " + address + "\nftp "} }
	geodns.Expect(t, diffOf(t, with("192.0.2.7"), with("192.0.2.8"))+" --max-move 0", cli.ExitOK,
		`\nwww.a.example. A: the clients of 192.0.2.7 go to 192.0.2.8 \(fra\)\n`,
		`Clients of \d names? get another address. No clients move to another site.\n$`)
	geodns.Expect(t, diffOf(t, with("192.0.2.7"), nil), cli.ExitFailure,
		`\nwww.a.example. A: the clients of 192.0.2.7 go to 192.0.2.1 \(fra\)\n`)
}

const version1Zone = `www 300 A 192.0.2.1
www 300 A 192.0.2.2
api 300 A 192.0.2.1
@ MX 10 www
@ MX 20 api
www._steer TXT "v=steer1; pick=weighted; check=web"
api._steer TXT "v=steer1; check=web,fixed"
_steer TXT "v=steer1; type=MX; check=mail; ttl=60"
web._check TXT "v=check1; type=https"
fixed._check TXT "v=check1; type=tcp; port=22; every=10s; timeout=2s; fall=3; rise=2; flaky=report"
mail._check TXT "v=check1; type=smtp"
lb._node TXT "v=node1; addr=192.0.2.1; probe=192.0.2.2"
`

func TestDiffOfVersions(t *testing.T) {
	first := harness.ZoneText(1, 5) + version1Zone
	second := strings.NewReplacer("steer1", "steer2", "check1", "check2", "node1", "node2").Replace(first)
	before, after := clitest.ReviewDir(t, "zones/a.example.zone", first), clitest.ReviewDir(t, "zones/a.example.zone", second)
	geodns.Expect(t, "diff "+before+" "+after, cli.ExitFailure,
		`AFTER\n +api._steer, www._steer +TTL +the records' own +at most 30s\n +lb._node +probe-addr= +yes, after it has once passed +yes\n`,
		`\n +www._steer +addresses in an answer +all +1\n`,
		`\n +mail._check, web._check +flaky= +report +out\n`,
		`\n +mail._check +timeout= +2s +6s\n`,
		`\n +web._check +every= +10s +1s\n`,
		`\n +web._check +host name +the address +the steered name or host\n`,
		`\n +web._check +redirects +not followed +followed\n +web._check +rise= +2 +30\n +www._steer `,
		`web._check +wrong certificate +passes +ranks below a valid one\n`,
		`\n +web._check +expired certificate +passes +used only if no node works\n`)
	geodns.Expect(t, "diff "+after+" "+before, cli.ExitFailure, `\n +web._check +every= +1s +10s\n`)
}

// Geolocation files are loaded once only if their content is the same.
func TestDiffOfGeolocationFiles(t *testing.T) {
	dir := func(country string) string {
		return clitest.ReviewDir(t, "geodns.yaml", "zones: zones\nstore: \"\"\ngeo: {database: geo.mmdb, networks: own.csv}\n", "own.csv",
			"prefix,country\n10.1.0.0/16,"+country+"\n")
	}
	geodns.Expect(t, "diff "+dir("JP")+" "+dir("JP"), cli.ExitOK)
	geodns.Expect(t, "diff "+dir("JP")+" "+dir("DE"), cli.ExitFailure, `- +tyo +fra +<0.1% +10.1.0.0/16\n`)
}

// Places of one country share a question only if no distance, subdivision or AS sets them apart.
func TestExpectationsWithCities(t *testing.T) {
	w, err := mmdbwriter.New(mmdbwriter.Options{})
	for i, p := range []struct {
		lon         float64
		subdivision string
		asn         uint32
	}{{-74, "NY", 64500}, {-75, "NY", 64501}, {-75, "NY", 64502}, {-75, "NJ", 64500}, {-120, "NY", 64500}} {
		if err == nil {
			err = w.InsertRange(net.IPv4(byte(11+i), 0, 0, 0), net.IPv4(byte(11+i), 255, 255, 255), mmdbtype.Map{
				"country":                  mmdbtype.Map{"iso_code": mmdbtype.String("US")},
				"subdivisions":             mmdbtype.Slice{mmdbtype.Map{"iso_code": mmdbtype.String(p.subdivision)}},
				"location":                 mmdbtype.Map{"latitude": mmdbtype.Float64(40), "longitude": mmdbtype.Float64(p.lon)},
				"autonomous_system_number": mmdbtype.Uint32(p.asn),
			})
		}
	}
	var database strings.Builder
	if err == nil {
		_, err = w.WriteTo(&database)
	}
	if err != nil {
		t.Fatal(err)
	}
	zone := clitest.ReviewZone + `www A 11.1.1.1
lax._site TXT "v=site1; net=11.1.1.0/24; at=34.05,-118.24"
m._map TXT "v=map1; order=tyo; asn=64502"
m._map TXT "v=map1; order=fra; subdivision=US-NJ"
`
	dir := clitest.ReviewDir(t, "geo.mmdb", database.String(), "zones/a.example.zone", zone, "zones/a.example.expect", "US www A gets nyc\n")
	geodns.Expect(t, "test "+dir, cli.ExitFailure, "US got tyo", "US got fra", "US got lax")
}

func TestDiff(t *testing.T) {
	old := clitest.ReviewDir(t)
	changed := func(pairs ...string) string {
		return "diff " + old + " " + clitest.ReviewDir(t, "zones/a.example.zone", strings.NewReplacer(pairs...).Replace(clitest.ReviewZone))
	}
	geodns.Expect(t, changed("$TTL", "; comment\n$TTL"), cli.ExitOK, "^No differences")
	geodns.Expect(t, changed("fra", "ffm"), cli.ExitFailure, "No clients move.\n$")
	geodns.Expect(t, changed("192.0.2.1\n", "192.0.2.9\n"), cli.ExitFailure,
		`- www.a.example. 60 IN A 192.0.2.1\n\+ www.a.example. 60 IN A 192.0.2.9\n\n`, "the clients of 192.0.2.1 go to 192.0.2.9")
	geodns.Expect(t, changed("order=fra,nyc", "order=fra,tyo")+" --max-move 0", cli.ExitOK,
		`only fallbacks change\n.*\n +fra +nyc +tyo +\d+\.\d% +DE \S+ FR \S+ PL \S+\n`)
	geodns.Expect(t, changed("map=m;", "map=m; empty=none;"), cli.ExitFailure, `all +fra +NODATA`)
	geodns.Expect(t, changed("/24\"\nweb", "/24; net=11.1.0.0/16; net=2001:db8::/32\"\nweb"), cli.ExitFailure,
		`fra +tyo +<0.1% +11.1.0.0/16\n`, `fra, nyc, tyo +tyo +<0.1% +2001:db8::/32\n`)
	geodns.Expect(t, changed("65535@", "1@")+" --max-move 49%", cli.ExitFailure, `rare.a.example. A: 50.0% of users move`,
		"more than --max-move 49%")
	geodns.Expect(t, changed("65535@", "1@")+" --max-move 50%", cli.ExitOK)
	geodns.Expect(t, changed("MX 10", "MX 30"), cli.ExitFailure, `a.example. MX: 100.0% of users move`)
	geodns.Expect(t, changed("CNAME www", "CNAME rare"), cli.ExitFailure, `ftp.a.example. A: \d\d\.\d% of users move`)
	geodns.Expect(t, changed("rare", "new"), cli.ExitFailure, `rare.a.example. A: 100.0% of users move\n.*\n.*NXDOMAIN`,
		`new.a.example. A: new`)
	broken := changed("192.0.2.53", "192.0.2.256")
	geodns.Expect(t, broken, cli.ExitUsage, `a.example.zone:6:`)
	geodns.Expect(t, fmt.Sprintf("diff %s %s --max-move 0%%", strings.Fields(broken)[2], old), cli.ExitFailure, "count as new",
		"The result is incomplete")
	geodns.Expect(t, fmt.Sprintf("diff %s %s --max-move 100%%", strings.Fields(broken)[2], old), cli.ExitOK, "count as new")
	geodns.Expect(t, "diff "+old+" "+clitest.ReviewDir(t, "geodns.yaml", "zone: ["), cli.ExitUsage, "geodns.yaml")
	geodns.Expect(t, "diff "+t.TempDir()+" "+t.TempDir(), cli.ExitUsage, "no zone files found")
	for _, limit := range []string{"0.1", "101%", "NaN%", ""} {
		geodns.Expect(t, changed()+" --max-move="+limit, cli.ExitUsage, "expected a percentage")
	}

	moved := changed("order=fra,nyc", "order=nyc", "ftp CNAME www", "ftp TXT \"```\"\n*._x_ A 192.0.2.7\n*._x_._steer TXT \"v=steer2; check=none\"")
	geodns.Expect(t, moved+" -o markdown", cli.ExitFailure, `^\*\*2 records removed`, "```diff\n- ",
		`\| - \| fra \| nyc \| \d+\.\d% \| DE `, `### \\\*.\\_x\\_.a`)
	svg := geodns.Expect(t, changed("order=fra,nyc", "order=nyc")+" -o svg", cli.ExitFailure, "<title>Germany: fra → nyc .100 %.<",
		"<title>Japan: few or no clients move<", "www.a.example. A: ")
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil {
		t.Errorf("invalid SVG: %v", err)
	}

	// In the new database, Germany's network is in Japan.
	clitest.WriteTree(t, old, "new.mmdb", clitest.ReviewDatabase(t, append([]string{"JP"}, clitest.ReviewCountries[1:]...)))
	geodns.Expect(t, fmt.Sprintf("diff %s/geo.mmdb %[1]s/new.mmdb --config %[1]s/geodns.yaml", old), cli.ExitFailure,
		`- +fra +tyo +\S+ +DE \S+\n`, "0 records removed")
	geodns.Expect(t, "diff builtin new.mmdb", cli.ExitUsage, "requires --config")
	own := clitest.ReviewDir(t, "geodns.yaml", "zones: zones\nstore: \"\"\ngeo: {database: geo.mmdb, networks: own.csv}\n", "own.csv",
		"prefix,country\n10.1.0.0/16,JP\n10.3.0.0/16,JP\n")
	geodns.Expect(t, "diff "+old+" "+own, cli.ExitFailure, `fra, nyc, tyo +tyo +<0.1% +10.1.0.0/16, 10.3.0.0/16\n`)
}

// BenchmarkDiff compares two versions of a zone with 1,000 steered names, with the built-in
// geolocation data. The change moves clients of all 900 names that use sites.
func BenchmarkDiff(b *testing.B) {
	places := strings.Fields("50.11,8.68 40.71,-74.01 35.68,139.69 51.51,-0.13 1.35,103.82 -23.55,-46.63 -33.87,151.21 37.77,-122.42")
	zone := func(changed int) string {
		var z strings.Builder
		z.WriteString(harness.ZoneText(1, 3) + "web._check TXT \"v=check2; type=tcp; port=80\"\n")
		fmt.Fprintf(&z, "m._map TXT \"v=map1; order=s%d; group=EU\"\n", changed)
		for s, at := range places {
			fmt.Fprintf(&z, "s%d._site TXT \"v=site1; net=11.%[1]d.0.0/16; net=2a00:%[1]d::/32; at=%s\"\n", s, at)
		}
		for n := range 1000 {
			policy := "policy=nearest; map=m"
			if n%10 == 0 {
				policy = fmt.Sprintf("policy=failover; order=11.0.%d.%d,11.1.%[1]d.%[2]d", n/250, n%250)
			}
			for s := range places {
				if s < 2 || n%10 > 0 && (n/10%16)>>(s%4)&1 == 1 {
					fmt.Fprintf(&z, "n%d A 11.%d.%d.%d\n", n, s, n/250, n%250)
					if n%10 > 0 {
						fmt.Fprintf(&z, "n%d AAAA 2a00:%d::%[1]d\n", n, s)
					}
				}
			}
			fmt.Fprintf(&z, "n%d._steer TXT \"v=steer2; %s; check=web\"\n", n, policy)
		}
		return z.String()
	}
	dir := b.TempDir()
	clitest.WriteTree(b, dir, "old/a.example.zone", zone(0), "new/a.example.zone", zone(1))
	for b.Loop() {
		var out bytes.Buffer
		if code := geodns([]string{"diff", dir + "/old", dir + "/new"}, &out, &out); code != cli.ExitFailure ||
			!strings.Contains(out.String(), "Clients of 900 names move") {
			b.Fatalf("diff: exit code %d; want 1, and 900 names that move:\n%s", code, &out)
		}
	}
}
