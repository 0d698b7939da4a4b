package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/analyze/querylog"
	"geodns/tests/harness"
)

// guardedRepository returns a repository, as the current directory, on which every guard passes. Its
// zone a.example has its map in an included file, and more/b.example.zone is in a folder.
func guardedRepository(t *testing.T) (dir string, git func(line string)) {
	zone, maps, _ := strings.Cut(reviewZone, "m._map")
	maps, rest, _ := strings.Cut("m._map"+maps, "web._check")
	var times [2]string
	for i := range 40 {
		times[0] += fmt.Sprintf("11.0.%d.1 20000\n", i%4)
		times[1] += fmt.Sprintf("11.0.%d.1 90000\n", i%4)
	}
	dir, _ = filepath.EvalSymlinks(reviewDir(t,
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
		geodns.expect(t, guard, exitOK)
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
				if run(strings.Fields(guard), &out, &out) == exitOK {
					t.Errorf("%s is %s, but geodns %s passes:\n%s", input, how, guard, &out)
				}
			}
			_ = os.Remove(input)
			writeTree(t, dir, input, string(whole))
		}
	}

	// Damage that leaves a result.
	const incomplete = "The result is incomplete"
	writeTree(t, dir, "queries", "11.0.0.1 www.a.example A\n11.0.0.2 www.a.exa", "zones/more/b.example.zone", "@ SOA ns1")
	geodns.expect(t, guardPlan, exitFailure, "b.example.zone failed to load", "queries:2", incomplete)
	geodns.expect(t, guardLearn, exitFailure, incomplete)
	git("checkout zones")
	geodns.expect(t, guardDiff+" -o json", exitFailure, `"kind": "skipped"`)
	geodns.expect(t, "diff zones zones", exitFailure, "not with that of geodns.yaml", "and not more/b.example.zone", incomplete)
}

// A revision is read from git, whatever its paths say about the working tree.
func TestRevisionIsReadWhole(t *testing.T) {
	dir, git := guardedRepository(t)
	zone, _ := os.ReadFile("zones/a.example.zone")
	writeTree(t, dir, "zones/a.example.zone", strings.Replace(string(zone), "map.inc", dir+"/zones/map.inc", 1),
		"geodns.yaml", fmt.Sprintf("zones: %s/zones\nzone-files: detect\ngeo: {database: geo.mmdb, networks: %[1]s/own.csv}\n", dir),
		".gitmodules", "[submodule \"more\"]\n\tpath = zones/more\n\turl = ./more\n")
	for _, line := range []string{"-C zones/more init -q", "-C zones/more add .", "-C zones/more commit -qm first", "add .", "commit -qm first"} {
		git(line)
	}
	geodns.expect(t, "diff HEAD .", exitOK, "^No differences")
	geodns.expect(t, "check --revision HEAD", exitOK, "HEAD:zones/more/b.example.zone: zone b.example.")
	writeTree(t, dir, "own.csv", "10.1.0.0/16,DE\n", "zones/map.inc", `m._map TXT "v=map1; order=nyc"`+"\n",
		"zones/more/b.example.zone", harness.ZoneText(1, 3)+"added A 192.0.2.1\n")
	out := geodns.expect(t, "diff HEAD . --max-move 1%", exitFailure, `\n\+ added.b.example`, "which is more than --max-move")
	if strings.Contains(out, "incomplete") || strings.Contains(out, "+ ns1.") {
		t.Errorf("a zone counts as new:\n%s", out)
	}
	git("checkout zones/map.inc")
	geodns.expect(t, "diff HEAD .", exitFailure, "10.1.0.0/16")

	// The submodule was not fetched.
	if err := os.RemoveAll("zones/more"); err != nil || os.Mkdir("zones/more", 0o755) != nil {
		t.Fatal(err)
	}
	for _, guard := range []string{"diff HEAD HEAD --max-move 50%", "test HEAD", "check --revision HEAD", guardCheck, guardTest, guardPlan} {
		geodns.expect(t, guard, exitFailure, "zones/more.* git submodule update", "The result is incomplete")
	}

	git("rm -q --cached own.csv")
	git("commit -qm second")
	git("add own.csv")
	geodns.expect(t, "diff HEAD . -o json", exitFailure, `"kind": "wrong-side"`)
}

func TestJunkDoesNotFillTheQueries(t *testing.T) {
	var log strings.Builder
	for i := range querylog.MaxQueries {
		fmt.Fprintf(&log, "11.0.0.1 r%d.a.example A\n", i)
	}
	log.WriteString("client @0x1 11.0.0.1#53: query: version.bind CH TXT + (192.0.2.53)\n11.0.0.1 www.a.example A\n")
	now := reviewDir(t, "log", log.String(), "zones/a.example.zone", strings.Replace(reviewZone, "order=fra,nyc", "order=nyc", 1))
	geodns.expect(t, fmt.Sprintf("diff %s %s --queries %[2]s/log", reviewDir(t), now), exitFailure, `\n1 record removed.* 100.0% of the queries`)
}

func TestServfailIsAMove(t *testing.T) {
	zone := strings.NewReplacer("order=fra,nyc", "order=fra,nyc; only=yes", "net=203.0.113.0/24", "net=203.0.113.0/24; net=2001:db8::/32").Replace(reviewZone)
	old, now := reviewDir(t, "zones/a.example.zone", zone), reviewDir(t, "zones/a.example.zone", zone+"www AAAA 2001:db8::1\n")
	geodns.expect(t, "diff --max-move 1% "+old+" "+now, exitFailure, `AAAA: \d\d?\.\d% of users move`, "NODATA +SERVFAIL")
}

// A server would answer by the address of the machine that runs the test.
func TestServerSkipsPrivateSubnets(t *testing.T) {
	dir := reviewDir(t, "zones/a.example.expect", "10.9.0.0/24 www A includes fra\n")
	geodns.expect(t, fmt.Sprintf("test --server %s %s", harness.FreePort(t), dir), exitFailure, "nothing was tested")
}

// A copy of a configuration with absolute paths still names the original's files.
func TestCopyIsNotTakenForItsOriginal(t *testing.T) {
	files := []string{"own.csv", "10.1.0.0/16,JP\n", "zones/a.example.expect", "DE www A gets fra\n"}
	old, now := reviewDir(t, files...), reviewDir(t, files...)
	configure := func(text string) {
		writeTree(t, old, "geodns.yaml", text)
		writeTree(t, now, "geodns.yaml", text)
	}
	diff := "diff --max-move 1% " + old + " " + now
	configure("zones: " + old + "/zones\ngeo: {database: geo.mmdb}\n")
	geodns.expect(t, diff, exitFailure, "both versions read .*zones", "The result is incomplete")
	geodns.expect(t, "test "+now, exitFailure, "expectations in .*zones were not read")
	geodns.expect(t, "test "+old, exitOK)

	configure("zones: zones\ngeo: {database: geo.mmdb, networks: " + old + "/own.csv}\n")
	geodns.expect(t, diff, exitOK, "^No differences")
	writeTree(t, now, "own.csv", "10.1.0.0/16,DE\n")
	geodns.expect(t, diff, exitFailure, "both versions read .*own.csv")

	dir, git := guardedRepository(t)
	git("add .")
	git("commit -qm first")
	geodns.expect(t, "diff HEAD . --config geodns.yaml", exitOK)
	writeTree(t, dir, "own.csv", "10.1.0.0/16,DE\n")
	geodns.expect(t, "diff HEAD . --config geodns.yaml", exitFailure, "both versions read own.csv, and not HEAD:own.csv")
}

func TestWhatNoServerReadsIsNoGap(t *testing.T) {
	const line = "client @0x1 11.0.0.1#53 (www.a.example): query: www.a.example IN "
	dir := reviewDir(t, "geodns.yaml", "zones: zones\n", "zones/db.old.example", harness.ZoneText(1, 3),
		"log", line+"A + (192.0.2.53)\n"+line+"RESERVED0 + (192.0.2.53)\n", "cut", line+"A + (192.0.2.53)\n"+line+"AA")
	t.Chdir(dir)
	geodns.expect(t, "diff zones zones", exitOK)
	geodns.expect(t, "diff . . --queries log", exitOK, "1 of 2 logged queries")
	geodns.expect(t, "diff . . --queries cut", exitFailure, "cut:2")
}

// Whoever pushes chooses the key directory, and sees the errors.
func TestRevisionOpensNoKeys(t *testing.T) {
	dir, git := guardedRepository(t)
	writeTree(t, dir, "geodns.yaml", "zones: zones\nzone: {a.example: {dnssec: on}}\ndnssec: {keys: "+dir+"/own.csv}\n")
	git("add .")
	git("commit -qm first")
	geodns.expect(t, guardCheck, exitFailure, "dnssec-keys")
	geodns.expect(t, "check --revision HEAD", exitOK)
}
