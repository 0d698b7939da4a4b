package main

import (
	"os"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// privateDir returns a reviewDir in which only the given networks may query a.example.
func privateDir(t *testing.T, networks string, files ...string) string {
	settings := "zones: zones\ngeo: {database: geo.mmdb}\nzone: {a.example: {query-allow: [" + networks + "]}}\n"
	return reviewDir(t, append(files, "geodns.yaml", settings)...)
}

func TestExpectationsKnowQueryAllow(t *testing.T) {
	const expect = "zones/a.example.expect"
	geodns.expect(t, "test "+privateDir(t, "10.0.0.0/8", expect, "DE www A gets fra\n"), exitFailure, "got REFUSED", "query-allow")
	geodns.expect(t, "test "+privateDir(t, "11.0.0.0/8", expect, "DE,FR www A gets fra\n"), exitFailure, "  FR got REFUSED")
	dir := privateDir(t, "11.0.0.0/8", expect, "DE www A gets fra\nDE www A down=fra gets nyc\nFR,53.1.1.1 www A down=fra gets REFUSED\n")
	geodns.expect(t, "test "+dir, exitOK, "3 passed")
	geodns.expect(t, "test --record "+dir, exitOK)
	geodns.expect(t, "test "+dir, exitOK)
}

func TestDiffKnowsQueryAllow(t *testing.T) {
	public, wide, narrow := reviewDir(t), privateDir(t, "10.0.0.0/8"), privateDir(t, "10.1.0.0/16")
	const diff = "diff --max-move 10% "
	geodns.expect(t, diff+public+" "+wide, exitFailure, "served to everyone +served to 10.0.0.0/8", "more than --max-move")
	geodns.expect(t, diff+wide+" "+narrow, exitFailure, "more than --max-move")
	geodns.expect(t, diff+narrow+" "+wide, exitOK, "served to 10.1.0.0/16 +served to 10.0.0.0/8", "No clients move")
	geodns.expect(t, "diff "+wide+" "+public, exitFailure, "served to everyone")
	geodns.expect(t, "diff "+wide+" "+wide, exitOK, "^No differences")
	moved := privateDir(t, "10.0.0.0/8", "zones/a.example.zone", strings.Replace(reviewZone, "order=fra,nyc", "order=nyc", 1))
	geodns.expect(t, "diff --max-move 1% "+wide+" "+moved, exitFailure, "fra +nyc")
}

func TestDiffSummaryNamesChangedQueryACLs(t *testing.T) {
	const diff, opens = "diff --max-move 99% ", `1 private zone becomes public \(a\.example\.\)\. 0 records removed, 0 added\.`
	private, public := privateDir(t, "10.0.0.0/8"), reviewDir(t)
	misspelt := reviewDir(t, "geodns.yaml", "zones: zones\ngeo: {database: geo.mmdb}\nzone: {a.exmaple: {query-allow: [10.0.0.0/8]}}\n")
	for _, now := range []string{public, misspelt, privateDir(t, "0.0.0.0/0")} {
		geodns.expect(t, diff+private+" "+now, exitFailure, opens+"\n", "SOA: becomes public", "only --max-move 100%")
	}
	geodns.expect(t, diff+private+" "+public+" -o markdown", exitFailure, `^\*\*`+opens)
	geodns.expect(t, diff+private+" "+public+" -o json", exitFailure, `"audience": *"public"`)
	geodns.expect(t, "diff --max-move 100% "+private+" "+public, exitOK, opens)
	geodns.expect(t, diff+public+" "+private, exitFailure, `query-allow cuts clients off from 1 zone \(a\.example\.\)`)
	geodns.expect(t, diff+privateDir(t, "10.1.0.0/16")+" "+private, exitOK, "query-allow admits more clients to 1 zone")
}

func TestDiffSaysThatTargetsWereNotLookedUp(t *testing.T) {
	with := func(line string) string { return reviewDir(t, "zones/a.example.zone", reviewZone+line+"\n") }
	outside := with("shop ALIAS lb.cloud.example.")
	geodns.expect(t, "diff "+with("shop A 192.0.2.7")+" "+outside, exitFailure,
		`No clients of steered names move\. The addresses of 1 ALIAS target are unknown offline \(lb\.cloud\.example\.\)\.`)
	geodns.expect(t, "diff "+with("")+" "+with("shop ALIAS ns1"), exitFailure, `No clients move\.\n`)
}

func TestRemovedZoneMovesEverybody(t *testing.T) {
	const diff = "diff --max-move 99% "
	with, without := reviewDir(t, "zones/b.example.zone", harness.ZoneText(1, 3)), reviewDir(t, "log", "11.0.0.1 www.a.example A\n")
	geodns.expect(t, diff+with+" "+without, exitFailure, "b.example. SOA: 100.0% of users move", "not served")
	geodns.expect(t, diff+with+" "+without+" --queries "+without+"/log", exitFailure, "more than --max-move")
	geodns.expect(t, diff+with+" "+without+" -o svg", exitFailure, "not served")
	geodns.expect(t, diff+without+" "+with, exitOK)

	child := reviewDir(t, "zones/sub.a.example.zone", "$TTL 60\n@ SOA ns1.a.example. h 1 60 60 60 60\n@ NS ns1.a.example.\nx A 192.0.2.9\n")
	geodns.expect(t, diff+child+" "+without, exitFailure, "sub.a.example. SOA")
	geodns.expect(t, diff+child+" "+reviewDir(t, "zones/a.example.zone", reviewZone+"x.sub A 192.0.2.9\n"), exitOK, "No clients move")
}

func TestRemovedConfigurationIsAGap(t *testing.T) {
	dir, git := guardedRepository(t)
	writeTree(t, dir, "geodns.yaml", "zones: zones\n")
	if err := os.RemoveAll("zones/more"); err != nil {
		t.Fatal(err)
	}
	git("add .")
	git("commit -qm first")
	geodns.expect(t, "diff . zones", exitOK)
	git("mv geodns.yaml geodns.yml")
	git("commit -qm second")
	for _, now := range []string{"HEAD", "."} {
		geodns.expect(t, "diff --max-move 10% HEAD~1 "+now, exitFailure, "has no geodns.yaml", "The result is incomplete")
	}
	geodns.expect(t, "diff HEAD . --max-move 10%", exitOK)
}

func TestPlanFailsIfNoAddressIsLeft(t *testing.T) {
	plan := func(zone string) string {
		return "drill plan --lose fra --config " + reviewDir(t, "zones/a.example.zone", zone) + "/geodns.yaml"
	}
	geodns.expect(t, plan(reviewZone), exitOK, "probe-allow")
	for _, tags := range []string{"", "; check=web"} {
		zone := reviewZone + "solo A 192.0.2.9\nsolo._steer TXT \"v=steer1" + tags + "\"\n"
		geodns.expect(t, plan(zone), exitFailure, "1 name would have no reachable address")
	}
}

func TestCheckWarnsOfUnprobedSharedAddresses(t *testing.T) {
	dir := reviewDir(t, "zones/a.example.zone", reviewZone+"vpn A 100.64.0.1\nvpn A 100.64.0.2\nvpn._steer TXT \"v=steer1; check=web\"\n")
	geodns.expect(t, "check --config "+dir+"/geodns.yaml", exitOK, `probe-allow: \[100.64.0.1, 100.64.0.2\]`)
}
