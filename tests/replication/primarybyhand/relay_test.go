package primarybyhand

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"geodns/internal/control"
	"geodns/tests/harness"
)

// These drills give commands on secondaries, which pass them to the primary.

const (
	bothSites = "192.0.2.1 192.0.2.17"
	onlyDub   = "192.0.2.17"
)

// streams runs a command, and returns its standard output, standard error and exit code.
func (s *server) streams(command string) (stdout, stderr string, code int) {
	var out, errs bytes.Buffer
	cmd := exec.Command(s.Binary, append(strings.Fields(command), "--socket", s.Socket)...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	_ = cmd.Run() // the exit code says it
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// refuses checks that a command exits with 1, and that its error has all the given parts.
func (s *server) refuses(command string, parts ...string) {
	s.c.Helper()
	_, stderr, code := s.streams(command)
	for _, part := range parts {
		if code != 1 || !strings.Contains(stderr, part) {
			s.c.Errorf("geodns %s on %s exits with %d, want 1 and %q:\n%s", command, s.Name, code, part, stderr)
		}
	}
}

func TestCommandsFollowThePrimary(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.begin()
	const passed = "passed to the primary, ns1\n"
	for _, command := range []string{"undrain fra", "zone rollback shop.example 7 --dry-run", "zone history shop.example --diff 0"} {
		want, wantErr, wantCode := ns1.streams(command)
		if got, gotErr, code := ns3.streams(command); got != want || gotErr != passed+wantErr || code != wantCode {
			t.Errorf("geodns %s: got %q, %q and exit code %d, want %q, %q and %d", command, got, gotErr, code, want, passed+wantErr, wantCode)
		}
	}
	stdout, stderr, _ := ns3.streams("drain fra --dry-run -o json")
	var dry control.DrainResult
	if err := json.Unmarshal([]byte(stdout), &dry); err != nil || !dry.DryRun || dry.Primary != "" || stderr != passed {
		t.Errorf("got %s and %q, want the primary's dry run and %q", stdout, stderr, passed)
	}
	if _, stderr, _ := ns3.streams("undrain fra -o json"); !json.Valid([]byte(stderr)) {
		t.Errorf("got %q, want an error as JSON", stderr)
	}

	ns3.says("drain fra --wait 90s", passed, "switched off")
	c.awaitAnswer("www", onlyDub)
	ns1.AwaitLog(fmt.Sprintf(`"via":"ns3","uid":%d`, os.Getuid()))
	ns3.refuses("drain dub", passed, "no live nodes left")
	ns3.says("dnssec status shop.example", passed, "csk")
	ns3.says("dnssec ds shop.example --force", passed, " DS ")

	before := ns1.serial(origin)
	ns1.add("new")
	ns3.says(fmt.Sprint("zone rollback shop.example ", before), passed, "rolled back")
	c.awaitAnswer("new", "NXDOMAIN")
	before = ns1.serial(origin)
	ns1.Write("zones/shop.example.zone", c.zone("edited A 192.0.2.9"))
	ns1.MustRun("reload")
	ns3.says(fmt.Sprint("zone rollback shop.example ", before), "zone reload shop.example. on ns1", "--write shop.example. on ns1")
	ns3.says("zone history shop.example", fmt.Sprintf("uid %d on ns3", os.Getuid()))

	// ns3 is no signer, and gets no keys by asking.
	ns3.refuses("dnssec export shop.example "+ns3.Path("copies"), "geodns dnssec export:")
	client := control.NewClient(ns3.Socket)
	client.FollowPrimary(func(string, bool) { t.Error("the export of keys was passed to the primary") })
	if files, err := client.ExportKeys(context.Background(), origin); err == nil {
		t.Errorf("got %d key files, want an error", len(files))
	}

	ns2.MustRun("promote")
	c.awaitPrimary(ns2, 2)
	ns3.refuses("undrain 192.0.2.2", "passed to the primary, ns2", "undrain fra --socket "+ns3.Socket)
	ns3.refuses("undrain 192.0.2.2 --local", "run on the primary: geodns undrain fra\n")
	ns1.says("undrain fra", "passed to the primary, ns2")
	c.awaitAnswer("www", bothSites)
	c.awaitAnswer("db", "192.0.2.18")
	ns3.says("failback db.shop.example", "passed to the primary, ns2", "fra is now active")
	c.awaitAnswer("db", "192.0.2.2")

	// A local drain shows on the primary, with the command that ends it.
	ns3.says("drain fra --local", "this drain is local")
	c.awaitAnswer("www", onlyDub, ns3)
	c.must(ns2.expect("www", bothSites))
	c.awaitOutput("the status names the remedy", func(s *server) error {
		out, _, _ := s.streams("status -o json")
		return unless(strings.Contains(out, "undrain fra --local"), out)
	}, ns2, ns3)
	ns3.refuses("undrain fra", "local drain on ns3; run geodns undrain fra --local there")
	ns3.refuses("undrain 192.0.2.2", "local drain on ns3; run geodns undrain fra --local there")
	ns3.refuses("undrain 192.0.2.2 --local", "undrain fra --local --socket "+ns3.Socket)
	ns3.MustRun("undrain", "fra", "--local")
	c.awaitAnswer("www", bothSites)

	ns2.Kill()
	ns3.says("drain fra --dry-run", "the primary, ns2, is unreachable", "would be drained")
	ns3.refuses("failback db.shop.example --to dub", "primary, ns2", "run: geodns failback db.shop.example --socket "+ns3.Socket+" --to dub --local")
	c.note(ns3.shows("zone rollback shop.example 1", "Nothing was changed", "!--local"))
	c.awaitAnswer("www", bothSites)
}

func TestRelayNeedsAWillingPrimary(t *testing.T) {
	c, ns1, _, ns3 := newCluster(t)
	relaying := c.common() + c.list()
	c.write("geodns.yaml", relaying+"  relay-commands: false\n")
	c.begin()
	ns3.says("drain fra --dry-run", "this drain is local")
	ns3.Write("geodns.yaml", relaying)
	ns3.MustRun("reload")
	ns3.refuses("drain fra", `has "relay-commands: false"`, "--local")
	ns1.Write("geodns.yaml", relaying)
	ns1.MustRun("reload")
	ns3.says("drain fra --dry-run", "passed to the primary, ns1")

	// The primary's letters are lost.
	replies := func(verb string) {
		harness.MustRun(t, "ip", "rule", verb, "from", ns1.Addr, "to", ns3.Addr, "ipproto", "tcp", "dport", "7946", "blackhole")
	}
	replies("add")
	ns3.says("drain fra", "ns3: only this server has the drain", "TCP must reach")
	c.must(ns1.expect("www", bothSites))
	replies("del")
	ns3.says("undrain fra", "passed to the primary, ns1") // it follows the drain
	c.awaitAnswer("www", bothSites)
}

func TestForcedReloadNeedsTheSameCommit(t *testing.T) {
	c, ns1, _, ns3 := newCluster(t)
	c.begin()
	ns3.refuses("reload --force", "no git checkout", "run the command on ns1")

	const commit = "git commit -qm change"
	ns1.MustShell("git init -qb main; git add zones; " + commit)
	pull := "git fetch -q " + ns1.Dir + " main; git reset -q --hard FETCH_HEAD"
	ns3.MustShell("git init -qb main; " + pull)
	ns1.MustShell(commit + " --allow-empty")
	ns3.refuses("reload --force", "run geodns pull on both", "geodns reload --force --socket")
	ns3.MustRun("reload")
	ns3.MustRun("reload", "--force", "--local")
	const forced = `"command":"reload","force":true`
	if strings.Contains(ns1.Log(), `"command":"reload"`) {
		t.Error("the primary has reloaded, although its commit differs")
	}

	ns3.MustShell(pull)
	ns3.says("reload --force", "passed to the primary, ns1", "on this server:")
	ns1.AwaitLog(forced)
	c.await("both forced reloads are logged", func(s *server) error { return unless(strings.Count(s.Log(), forced) >= 2, "see its log") }, ns3)
	if onPrimary, here := strings.Count(ns1.Log(), forced), strings.Count(ns3.Log(), forced); onPrimary != 1 || here != 2 {
		t.Errorf("got %d forced reloads on the primary and %d on the secondary, want 1 and 2", onPrimary, here)
	}
}
