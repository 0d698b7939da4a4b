package main

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/tests/harness"
)

// diffOf returns the command that compares reviewZone after two lists of replacements.
func diffOf(t *testing.T, before, after []string) string {
	dir := func(pairs []string) string {
		return reviewDir(t, "zones/a.example.zone", strings.NewReplacer(pairs...).Replace(reviewZone))
	}
	return "diff " + dir(before) + " " + dir(after)
}

// only=yes shows no effect until all of its sites are down.
func TestDiffOfOnly(t *testing.T) {
	confined := []string{"group=EU", "group=EU; only=yes"}
	geodns.expect(t, diffOf(t, confined, nil), exitFailure, `\n +fra,nyc +fra +tyo +\S+ +DE \S+ FR \S+ PL \S+\n`, "Fallbacks change for ")
	geodns.expect(t, diffOf(t, nil, confined), exitFailure, `\n +fra,nyc +tyo +fra +\S+ +DE `)
	geodns.expect(t, diffOf(t, confined, confined), exitOK)
}

// Sites that swap their networks keep their clients in name only.
func TestDiffOfSwappedNetworks(t *testing.T) {
	swapped := []string{"net=192.0.2.0", "net=198.51.100.0", "net=198.51.100.0", "net=192.0.2.0"}
	geodns.expect(t, diffOf(t, nil, swapped)+" --max-move 10%", exitFailure, `\n +- +fra +fra \(was nyc\) .* DE `)
	geodns.expect(t, diffOf(t, nil, []string{"192.0.2.", "192.0.3."}), exitFailure, "No clients move to another site.\n$")
}

// Regression: a node's new address was summed up as "No clients move".
func TestDiffOfMovedNode(t *testing.T) {
	with := func(address string) []string { return []string{"ftp ", "www A " + address + "\nftp "} }
	geodns.expect(t, diffOf(t, with("192.0.2.7"), with("192.0.2.8"))+" --max-move 0", exitOK,
		`\nwww.a.example. A: the clients of 192.0.2.7 go to 192.0.2.8 \(fra\)\n`,
		`Clients of \d names? get another address. No clients move to another site.\n$`)
	geodns.expect(t, diffOf(t, with("192.0.2.7"), nil), exitFailure, `\nwww.a.example. A: the clients of 192.0.2.7 go to 192.0.2.1 \(fra\)\n`)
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
	before, after := reviewDir(t, "zones/a.example.zone", first), reviewDir(t, "zones/a.example.zone", second)
	geodns.expect(t, "diff "+before+" "+after, exitFailure,
		`AFTER\n +_steer +backup= +not set +forwards\n`,
		`\n +api._steer, www._steer +TTL +the records' own +at most 30s\n +lb._node +probe-addr= +no +yes\n`,
		`\n +www._steer +addresses in an answer +all +1\n`,
		`\n +mail._check, web._check +flaky= +report +out\n`,
		`\n +mail._check +timeout= +2s +6s\n`,
		`\n +web._check +every= +10s +1s\n`,
		`\n +web._check +host name +the address +the steered name or host\n`,
		`\n +web._check +redirects +not followed +followed\n +web._check +rise= +2 +30\n +www._steer `,
		`web._check +wrong certificate +passes +ranks below a valid one\n`,
		`\n +web._check +expired certificate +passes +used only if no node works\n`)
	geodns.expect(t, "diff "+after+" "+before, exitFailure, `\n +web._check +every= +1s +10s\n`)
}

// Geolocation files are loaded once only if their content is the same.
func TestDiffOfGeolocationFiles(t *testing.T) {
	dir := func(country string) string {
		return reviewDir(t, "geodns.yaml", "zones: zones\nstore: \"\"\ngeo: {database: geo.mmdb, networks: own.csv}\n", "own.csv", "prefix,country\n10.1.0.0/16,"+country+"\n")
	}
	geodns.expect(t, "diff "+dir("JP")+" "+dir("JP"), exitOK)
	geodns.expect(t, "diff "+dir("JP")+" "+dir("DE"), exitFailure, `- +tyo +fra +<0.1% +10.1.0.0/16\n`)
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
	zone := reviewZone + `www A 11.1.1.1
lax._site TXT "v=site1; net=11.1.1.0/24; at=34.05,-118.24"
m._map TXT "v=map1; order=tyo; asn=64502"
m._map TXT "v=map1; order=fra; subdivision=US-NJ"
`
	dir := reviewDir(t, "geo.mmdb", database.String(), "zones/a.example.zone", zone, "zones/a.example.expect", "US www A gets nyc\n")
	geodns.expect(t, "test "+dir, exitFailure, "US got tyo", "US got fra", "US got lax")
}

// A failover keeps its active step when a command drains the last one that is up.
func TestExpectationsWithHeldFailover(t *testing.T) {
	zone := harness.ZoneText(1, 5) + `db A 127.0.171.1
db A 127.0.172.1
a._site TXT "v=site1; net=127.0.171.0/24; drain=yes"
b._site TXT "v=site1; net=127.0.172.0/24"
db._steer TXT "v=steer1; policy=failover; order=a,b; check=web"
` + fmt.Sprintf("web._check TXT \"v=check1; type=tcp; port=%d; every=800ms; timeout=800ms; fall=4\"\n", listenAt(t, 0, 1))
	s, at := newSite(t), harness.FreePort(t).String()
	s.write("zones/a.example.zone", zone)
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: control.sock\nhttp: \"\"\nwatch: off\nprobe-allow: [127.0.0.0/8]\n", at))
	s.begin()
	await(t, "both nodes are up", func() bool { return s.status().Nodes.Counts.Up == 2 })
	s.must("drain", "b", "--force")
	got := observed(t, at, "db.a.example", netip.MustParsePrefix("11.0.0.0/24"))
	geodns.expect(t, "test "+reviewDir(t, "zones/a.example.zone", zone, "zones/a.example.expect", "DE db A drained=b gets "+strings.Join(got, " ")+"\n"), exitOK)
}
