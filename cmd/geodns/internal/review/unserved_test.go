package review

import (
	"os"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness"
)

// privateDir returns a clitest.ReviewDir in which only the given networks may query a.example.
func privateDir(t *testing.T, networks string, files ...string) string {
	settings := "zones: zones\ngeo: {database: geo.mmdb}\nzone: {a.example: {query-allow: [" + networks + "]}}\n"
	return clitest.ReviewDir(t, append(files, "geodns.yaml", settings)...)
}

func TestExpectationsKnowQueryAllow(t *testing.T) {
	const expect = "zones/a.example.expect"
	geodns.Expect(t, "test "+privateDir(t, "10.0.0.0/8", expect, "DE www A gets fra\n"), cli.ExitFailure, "got REFUSED", "query-allow")
	geodns.Expect(t, "test "+privateDir(t, "11.0.0.0/8", expect, "DE,FR www A gets fra\n"), cli.ExitFailure, "  FR got REFUSED")
	dir := privateDir(t, "11.0.0.0/8", expect, "DE www A gets fra\nDE www A down=fra gets nyc\nFR,53.1.1.1 www A down=fra gets REFUSED\n")
	geodns.Expect(t, "test "+dir, cli.ExitOK, "3 passed")
	geodns.Expect(t, "test --record "+dir, cli.ExitOK)
	geodns.Expect(t, "test "+dir, cli.ExitOK)
}

func TestDiffKnowsQueryAllow(t *testing.T) {
	public, wide, narrow := clitest.ReviewDir(t), privateDir(t, "10.0.0.0/8"), privateDir(t, "10.1.0.0/16")
	const diff = "diff --max-move 10% "
	geodns.Expect(t, diff+public+" "+wide, cli.ExitFailure, "served to everyone +served to 10.0.0.0/8", "more than --max-move")
	geodns.Expect(t, diff+wide+" "+narrow, cli.ExitFailure, "more than --max-move")
	geodns.Expect(t, diff+narrow+" "+wide, cli.ExitOK, "served to 10.1.0.0/16 +served to 10.0.0.0/8", "No clients move")
	geodns.Expect(t, "diff "+wide+" "+public, cli.ExitFailure, "served to everyone")
	geodns.Expect(t, "diff "+wide+" "+wide, cli.ExitOK, "^No differences")
	moved := privateDir(t, "10.0.0.0/8", "zones/a.example.zone", strings.Replace(clitest.ReviewZone, "order=fra,nyc", "order=nyc", 1))
	geodns.Expect(t, "diff --max-move 1% "+wide+" "+moved, cli.ExitFailure, "fra +nyc")
}

func TestDiffSummaryNamesChangedQueryACLs(t *testing.T) {
	const diff, opens = "diff --max-move 99% ", `1 private zone becomes public \(a\.example\.\)\. 0 records removed, 0 added\.`
	private, public := privateDir(t, "10.0.0.0/8"), clitest.ReviewDir(t)
	misspelt := clitest.ReviewDir(t, "geodns.yaml",
		"zones: zones\ngeo: {database: geo.mmdb}\nzone: {a.exmaple: {query-allow: [10.0.0.0/8]}}\n")
	for _, now := range []string{public, misspelt, privateDir(t, "0.0.0.0/0")} {
		geodns.Expect(t, diff+private+" "+now, cli.ExitFailure, opens+" The servers will hold 1 change.\n", "SOA: becomes public", "only --max-move 100%")
	}
	geodns.Expect(t, diff+private+" "+public+" -o markdown", cli.ExitFailure, `^\*\*`+opens)
	geodns.Expect(t, diff+private+" "+public+" -o json", cli.ExitFailure, `"audience": *"public"`)
	geodns.Expect(t, "diff --max-move 100% "+private+" "+public, cli.ExitOK, opens)
	geodns.Expect(t, diff+public+" "+private, cli.ExitFailure, `query-allow cuts clients off from 1 zone \(a\.example\.\)`)
	geodns.Expect(t, diff+privateDir(t, "10.1.0.0/16")+" "+private, cli.ExitOK, "query-allow admits more clients to 1 zone")
}

func TestDiffNamesSecondariesThatLoseOrGetZone(t *testing.T) {
	const peers = "transfer: {allow: [203.0.113.80]}"
	with := func(entry string) string {
		return clitest.ReviewDir(t, "geodns.yaml",
			"zones: zones\ngeo: {database: geo.mmdb}\nzone: {'*': {query-allow: [10.0.0.0/8], "+peers+"}, a.example: {"+entry+"}}\n")
	}
	inherits, repeats, omits := with(""), with(peers), with("transfer: {}")
	for _, was := range []string{inherits, repeats} {
		geodns.Expect(t, "diff --max-move 99% "+was+" "+omits, cli.ExitFailure,
			`Secondaries lose 1 zone \(a\.example\.\)`, "; not sent to 203.0.113.80", `takes the zone from the secondary 203\.0\.113\.80`)
	}
	geodns.Expect(t, "diff --max-move 99% "+omits+" "+repeats, cli.ExitOK, "More secondaries get 1 zone", "; sent to 203.0.113.80")
	geodns.Expect(t, "diff "+inherits+" "+repeats, cli.ExitOK, "No differences|No clients move")
}

func TestDiffSaysThatTargetsWereNotLookedUp(t *testing.T) {
	with := func(line string) string {
		return clitest.ReviewDir(t, "zones/a.example.zone", clitest.ReviewZone+line+"\n")
	}
	outside := with("shop ALIAS lb.cloud.example.")
	geodns.Expect(t, "diff "+with("shop A 192.0.2.7")+" "+outside, cli.ExitFailure,
		`No clients of steered names move\. The addresses of 1 ALIAS target are unknown offline \(lb\.cloud\.example\.\)\.`)
	geodns.Expect(t, "diff "+with("")+" "+with("shop ALIAS ns1"), cli.ExitFailure, `No clients move\.\n`)
}

func TestRemovedZoneMovesEverybody(t *testing.T) {
	const diff = "diff --max-move 99% "
	with, without := clitest.ReviewDir(t, "zones/b.example.zone", harness.ZoneText(1, 3)), clitest.ReviewDir(t, "log",
		"11.0.0.1 www.a.example A\n")
	geodns.Expect(t, diff+with+" "+without, cli.ExitFailure, "b.example. SOA: 100.0% of users move", "not served")
	geodns.Expect(t, diff+with+" "+without+" --queries "+without+"/log", cli.ExitFailure, "more than --max-move")
	geodns.Expect(t, diff+with+" "+without+" -o svg", cli.ExitFailure, "not served")
	geodns.Expect(t, diff+without+" "+with, cli.ExitOK)

	child := clitest.ReviewDir(t, "zones/sub.a.example.zone",
		"$TTL 60\n@ SOA ns1.a.example. h 1 60 60 60 60\n@ NS ns1.a.example.\nx A 192.0.2.9\n")
	geodns.Expect(t, diff+child+" "+without, cli.ExitFailure, "sub.a.example. SOA")
	geodns.Expect(t, diff+child+" "+clitest.ReviewDir(t, "zones/a.example.zone", clitest.ReviewZone+"x.sub A 192.0.2.9\n"), cli.ExitOK,
		"No clients move")
}

func TestRemovedConfigurationIsAGap(t *testing.T) {
	dir, git := guardedRepository(t)
	clitest.WriteTree(t, dir, "geodns.yaml", "zones: zones\n")
	if err := os.RemoveAll("zones/more"); err != nil {
		t.Fatal(err)
	}
	git("add .")
	git("commit -qm first")
	geodns.Expect(t, "diff . zones", cli.ExitOK)
	git("mv geodns.yaml geodns.yml")
	git("commit -qm second")
	for _, now := range []string{"HEAD", "."} {
		geodns.Expect(t, "diff --max-move 10% HEAD~1 "+now, cli.ExitFailure, "has no geodns.yaml", "The result is incomplete")
	}
	geodns.Expect(t, "diff HEAD . --max-move 10%", cli.ExitOK)
}

func TestSharedAddressesNeedNoPermission(t *testing.T) {
	dir := clitest.ReviewDir(t, "zones/a.example.zone",
		clitest.ReviewZone+"vpn A 100.64.0.1\nvpn A 100.64.0.2\nvpn._steer TXT \"v=steer2; check=web\"\n")
	if out := geodns.Expect(t, "check --config "+dir+"/geodns.yaml", cli.ExitOK); strings.Contains(out, "100.64.0.") {
		t.Errorf("geodns check has printed\n%s\nwant no warning about the nodes of vpn", out)
	}
}
