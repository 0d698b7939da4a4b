package review

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/internal/analyze/querylog"
	"geodns/tests/harness"
)

// guardedRepository returns a repository, as the current directory, on which every guard passes. Its
// zone a.example has its map in an included file, and more/b.example.zone is in a folder.
func guardedRepository(t *testing.T) (dir string, git func(line string)) {
	zone, maps, _ := strings.Cut(clitest.ReviewZone, "m._map")
	maps, rest, _ := strings.Cut("m._map"+maps, "web._check")
	var times [2]string
	for i := range 40 {
		times[0] += fmt.Sprintf("11.0.%d.1 20000\n", i%4)
		times[1] += fmt.Sprintf("11.0.%d.1 90000\n", i%4)
	}
	dir, _ = filepath.EvalSymlinks(clitest.ReviewDir(t,
		"geodns.yaml", "zones: zones\nzone-files: detect\nstore: \"\"\ngeo: {database: geo.mmdb, networks: own.csv}\n",
		"own.csv", "10.1.0.0/16,JP\n", "zones/a.example.zone", zone+"$INCLUDE map.inc\nweb._check"+rest, "zones/map.inc", maps,
		"zones/more/b.example.zone", harness.ZoneText(1, 3), "zones/a.example.expect", "DE www A gets fra\n",
		"queries", "11.0.0.1 www.a.example A\n", "fra.log", times[0], "nyc.log", times[1]))
	t.Chdir(dir)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	git = func(line string) {
		harness.MustRun(t, "git", append(strings.Fields("-c user.name=test -c user.email=test@example.org"), strings.Fields(line)...)...)
	}
	git("init -q")
	return dir, git
}

const (
	guardCheck = "check --config geodns.yaml"
	guardTest  = "test ."
	guardDiff  = "diff HEAD . --max-move 1% --queries queries"
	guardPlan  = "drill plan --lose tyo --config geodns.yaml --queries queries"
	guardLearn = "map learn --config geodns.yaml --within m fra=fra.log nyc=nyc.log"
)

// Each input of each guard is hidden, cut and relocated in turn. None of the guards that need it may pass.
func TestGuardsPassOnlyOnWhatTheyRead(t *testing.T) {
	dir, git := guardedRepository(t)
	git("add .")
	git("commit -qm first")
	all := []string{guardCheck, guardTest, guardDiff, guardPlan, guardLearn}
	for _, guard := range all {
		geodns.Expect(t, guard, cli.ExitOK)
	}
	for input, guards := range map[string][]string{
		"geodns.yaml": {guardCheck, guardTest, guardPlan, guardLearn, guardDiff}, "geo.mmdb": all, "own.csv": all, "zones/map.inc": all,
		"zones/a.example.zone": {guardTest, guardDiff, guardPlan, guardLearn}, "zones/a.example.expect": {guardTest},
		"queries": {guardDiff, guardPlan}, "nyc.log": {guardLearn},
	} {
		whole, _ := os.ReadFile(input)
		for how, damage := range map[string]func() error{
			"hidden":    func() error { return nil },
			"cut":       func() error { return os.WriteFile(input, whole[:min(len(whole)/2, 5)], 0o644) },
			"relocated": func() error { return os.Symlink(filepath.Join(dir, "elsewhere", input), input) },
		} {
			if err := os.Remove(input); err != nil || damage() != nil {
				t.Fatalf("cannot damage %s (%v): %v", input, how, err)
			}
			for _, guard := range guards {
				var out strings.Builder
				if geodns(strings.Fields(guard), &out, &out) == cli.ExitOK {
					t.Errorf("%s is %s, but geodns %s passes:\n%s", input, how, guard, &out)
				}
			}
			_ = os.Remove(input)
			clitest.WriteTree(t, dir, input, string(whole))
		}
	}

	// Damage that leaves a result.
	const incomplete = "The result is incomplete"
	clitest.WriteTree(t, dir, "queries", "11.0.0.1 www.a.example A\n11.0.0.2 www.a.exa", "zones/more/b.example.zone", "@ SOA ns1")
	geodns.Expect(t, guardPlan, cli.ExitFailure, "b.example.zone failed to load", "queries:2", incomplete)
	geodns.Expect(t, guardLearn, cli.ExitFailure, incomplete)
	git("checkout zones")
	geodns.Expect(t, guardDiff+" -o json", cli.ExitFailure, `"kind": "skipped"`)
	geodns.Expect(t, "diff zones zones", cli.ExitFailure, "not with that of geodns.yaml", "and not more/b.example.zone", incomplete)
}

// A revision is read from git, whatever its paths say about the working tree.
func TestRevisionIsReadWhole(t *testing.T) {
	dir, git := guardedRepository(t)
	zone, _ := os.ReadFile("zones/a.example.zone")
	clitest.WriteTree(t, dir, "zones/a.example.zone", strings.Replace(string(zone), "map.inc", dir+"/zones/map.inc", 1),
		"geodns.yaml", fmt.Sprintf("zones: %s/zones\nzone-files: detect\ngeo: {database: geo.mmdb, networks: %[1]s/own.csv}\n", dir),
		".gitmodules", "[submodule \"more\"]\n\tpath = zones/more\n\turl = ./more\n")
	for _, line := range []string{"-C zones/more init -q", "-C zones/more add .", "-C zones/more commit -qm first", "add .", "commit -qm first"} {
		git(line)
	}
	geodns.Expect(t, "diff HEAD .", cli.ExitOK, "^No differences")
	geodns.Expect(t, "check --revision HEAD", cli.ExitOK, "HEAD:zones/more/b.example.zone: zone b.example.")
	clitest.WriteTree(t, dir, "own.csv", "10.1.0.0/16,DE\n", "zones/map.inc", `m._map TXT "v=map1; order=nyc"`+"\n",
		"zones/more/b.example.zone", harness.ZoneText(1, 3)+"added A 192.0.2.1\n")
	out := geodns.Expect(t, "diff HEAD . --max-move 1%", cli.ExitFailure, `\n\+ added.b.example`, "which is more than --max-move")
	if strings.Contains(out, "incomplete") || strings.Contains(out, "+ ns1.") {
		t.Errorf("a zone counts as new:\n%s", out)
	}
	git("checkout zones/map.inc")
	geodns.Expect(t, "diff HEAD .", cli.ExitFailure, "10.1.0.0/16")

	// The submodule was not fetched.
	if err := os.RemoveAll("zones/more"); err != nil || os.Mkdir("zones/more", 0o755) != nil {
		t.Fatal(err)
	}
	for _, guard := range []string{"diff HEAD HEAD --max-move 50%", "test HEAD", "check --revision HEAD", guardCheck, guardTest, guardPlan} {
		geodns.Expect(t, guard, cli.ExitFailure, "zones/more.* git submodule update", "The result is incomplete")
	}

	git("rm -q --cached own.csv")
	git("commit -qm second")
	git("add own.csv")
	geodns.Expect(t, "diff HEAD . -o json", cli.ExitFailure, `"kind": "wrong-side"`)
}

func TestJunkDoesNotFillTheQueries(t *testing.T) {
	var log strings.Builder
	for i := range querylog.MaxQueries {
		fmt.Fprintf(&log, "11.0.0.1 r%d.a.example A\n", i)
	}
	log.WriteString("client @0x1 11.0.0.1#53: query: version.bind CH TXT + (192.0.2.53)\n11.0.0.1 www.a.example A\n")
	now := clitest.ReviewDir(t, "log", log.String(), "zones/a.example.zone",
		strings.Replace(clitest.ReviewZone, "order=fra,nyc", "order=nyc", 1))
	geodns.Expect(t, fmt.Sprintf("diff %s %s --queries %[2]s/log", clitest.ReviewDir(t), now), cli.ExitFailure,
		`\n1 record removed.* 100.0% of the queries`)
}

func TestServfailIsAMove(t *testing.T) {
	zone := strings.NewReplacer("order=fra,nyc", "order=fra,nyc; only=yes", "net=203.0.113.0/24",
		"net=203.0.113.0/24; net=2001:db8::/32").Replace(clitest.ReviewZone)
	old, now := clitest.ReviewDir(t, "zones/a.example.zone", zone), clitest.ReviewDir(t, "zones/a.example.zone", zone+"www AAAA 2001:db8::1\n")
	geodns.Expect(t, "diff --max-move 1% "+old+" "+now, cli.ExitFailure, `AAAA: \d\d?\.\d% of users move`, "NODATA +SERVFAIL")
}

// A server would answer by the address of the machine that runs the test.
func TestServerSkipsPrivateSubnets(t *testing.T) {
	dir := clitest.ReviewDir(t, "zones/a.example.expect", "10.9.0.0/24 www A includes fra\n")
	geodns.Expect(t, fmt.Sprintf("test --server %s %s", harness.FreePort(t), dir), cli.ExitFailure, "nothing was tested")
}

// A copy of a configuration with absolute paths still names the original's files.
func TestCopyIsNotTakenForItsOriginal(t *testing.T) {
	files := []string{"own.csv", "10.1.0.0/16,JP\n", "zones/a.example.expect", "DE www A gets fra\n"}
	old, now := clitest.ReviewDir(t, files...), clitest.ReviewDir(t, files...)
	configure := func(text string) {
		clitest.WriteTree(t, old, "geodns.yaml", text)
		clitest.WriteTree(t, now, "geodns.yaml", text)
	}
	diff := "diff --max-move 1% " + old + " " + now
	configure("zones: " + old + "/zones\ngeo: {database: geo.mmdb}\n")
	geodns.Expect(t, diff, cli.ExitFailure, "both versions read .*zones", "The result is incomplete")
	geodns.Expect(t, "test "+now, cli.ExitFailure, "expectations in .*zones were not read")
	geodns.Expect(t, "test "+old, cli.ExitOK)

	configure("zones: zones\ngeo: {database: geo.mmdb, networks: " + old + "/own.csv}\n")
	geodns.Expect(t, diff, cli.ExitOK, "^No differences")
	clitest.WriteTree(t, now, "own.csv", "10.1.0.0/16,DE\n")
	geodns.Expect(t, diff, cli.ExitFailure, "both versions read .*own.csv")

	dir, git := guardedRepository(t)
	git("add .")
	git("commit -qm first")
	geodns.Expect(t, "diff HEAD . --config geodns.yaml", cli.ExitOK)
	clitest.WriteTree(t, dir, "own.csv", "10.1.0.0/16,DE\n")
	geodns.Expect(t, "diff HEAD . --config geodns.yaml", cli.ExitFailure, "both versions read own.csv, and not HEAD:own.csv")
}

func TestWhatNoServerReadsIsNoGap(t *testing.T) {
	const line = "client @0x1 11.0.0.1#53 (www.a.example): query: www.a.example IN "
	dir := clitest.ReviewDir(t, "geodns.yaml", "zones: zones\n", "zones/db.old.example", harness.ZoneText(1, 3),
		"log", line+"A + (192.0.2.53)\n"+line+"RESERVED0 + (192.0.2.53)\n", "cut", line+"A + (192.0.2.53)\n"+line+"AA")
	t.Chdir(dir)
	geodns.Expect(t, "diff zones zones", cli.ExitOK)
	geodns.Expect(t, "diff . . --queries log", cli.ExitOK, "1 of 2 logged queries")
	geodns.Expect(t, "diff . . --queries cut", cli.ExitFailure, "cut:2")
}

// Whoever pushes chooses the key directory, and sees the errors.
func TestRevisionOpensNoKeys(t *testing.T) {
	dir, git := guardedRepository(t)
	clitest.WriteTree(t, dir, "geodns.yaml", "zones: zones\nzone: {a.example: {dnssec: on}}\ndnssec: {keys: "+dir+"/own.csv}\n")
	git("add .")
	git("commit -qm first")
	geodns.Expect(t, guardCheck, cli.ExitFailure, "dnssec-keys")
	geodns.Expect(t, "check --revision HEAD", cli.ExitOK)
}
