package drill

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/internal/analyze/drill"
	"geodns/internal/control"
	"geodns/tests/harness"
)

func TestDrillUsage(t *testing.T) {
	tests := []struct {
		args []string
		want string
	}{
		{[]string{"drill"}, "missing command: plan, run or stop"},
		{[]string{"drill", "plna"}, "did you mean plan?"},
		{[]string{"drill", "plan"}, "no site specified: use --lose"},
		{[]string{"drill", "run"}, "no site specified: use --lose"},
		{[]string{"drill", "run", "lon"}, `unexpected argument "lon"`},
		{[]string{"drill", "plan", "--lose", "lon", "--config", "a", "--socket", "b"}, "--config and --socket cannot be combined"},
		{[]string{"drill", "plan", "--lose", "lon", "-o", "xml"}, "expected text or json"},
		{[]string{"drill", "run", "--lose", "lon", "--for", "soon"}, `--for "soon" is invalid: expected a duration`},
		{[]string{"drill", "run", "--lose", "lon", "--for", "2h"}, `--for "2h" is invalid: expected a duration between 1s and 1h`},
		{[]string{"drill", "run", "--lose", "lon", "--for", "1ms"}, "is invalid: expected a duration"},
		{[]string{"drill", "run", "--lose", "lon", "--how", "slowly"}, "expected timeout or refused"},
	}
	for _, tt := range tests {
		var stdout, stderr bytes.Buffer
		code := geodns(tt.args, &stdout, &stderr)
		if code != cli.ExitUsage || !strings.Contains(stderr.String(), tt.want) || stdout.Len() > 0 {
			t.Errorf("geodns %q: code %d, %q; want %d, %s", tt.args, code, &stderr, cli.ExitUsage, tt.want)
		}
	}
}

// Covers the text and JSON output of an offline plan.
func TestDrillPlanFiles(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"geodns.yaml":            "zones: zones\nstore: \"\"\nprobe-allow: [127.0.0.0/8]\ngeo: {database: geo.mmdb}\n",
		"zones/s.example.zone":   clitest.DrilledZone,
		"zones/bad.example.zone": "@ A 1\n",
		"queries":                "127.0.0.1 www.s.example A\n",
		"none":                   "?\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	harness.WriteTinyDatabase(t, filepath.Join(dir, "geo.mmdb"))
	plan := func(args ...string) (int, string, string) {
		var stdout, stderr bytes.Buffer
		code := geodns(append([]string{"drill", "plan", "--config", filepath.Join(dir, "geodns.yaml"), "--lose"}, args...), &stdout, &stderr)
		return code, stdout.String(), stderr.String()
	}
	code, out, errs := plan("lon")
	if code != cli.ExitFailure || !strings.Contains(errs, "bad.example.zone failed to load") {
		t.Errorf("plan with a broken zone: exit code %d, %q; want 1, and the file named", code, errs)
	}
	for _, want := range []string{
		"if lon (s.example.) were lost: 2 probed targets would stop answering in 127.0.0.0/25\n",
		"NAME              TYPE  LIVE        GONE AFTER  TTL  CLIENTS",
		"solo.s.example.   A     1/1 -> 0/1  17.1s       30s  100.0%: ",
		"  lon -> nyc\n",
		"! blind.s.example. A: 1 record is not probed: clients would still be sent to it\n",
		"! solo.s.example. A: no live nodes left; all records are served as if they were live (empty=all)\n",
		"in the worst case, clients stop using lon after 109s, except for the names marked ! above: 19.1s until the answers for www.s.example. A change, plus their TTL of 90s\n",
		"3 steered names with records at the site, 0 without\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("lacks %q:\n%s", want, out)
		}
	}
	var p drill.Plan
	code, out, _ = plan("lon", "-o", "json", "--queries", filepath.Join(dir, "queries"))
	if err := json.Unmarshal([]byte(out), &p); err != nil || code != cli.ExitFailure || p.Source != "files" || p.Lost != 1 ||
		p.Log.Steered != 1 || len(p.Names) != 3 {
		t.Errorf("json: %v, code %d, %+v", err, code, p)
	}
	if code, _, errs := plan("lno"); code != cli.ExitFailure ||
		!strings.Contains(errs, `site "lno" not found; known sites: lon (s.example.), nyc (s.example.)`) {
		t.Errorf("an unknown site: exit code %d, %s; want a failure", code, errs)
	}
	if code, _, errs := plan("lon", "--queries", filepath.Join(dir, "none")); code != cli.ExitFailure ||
		!strings.Contains(errs, "contains no valid queries") {
		t.Errorf("no log: code %d, %s", code, errs)
	}
	if code, _, errs := plan("lon", "--queries", filepath.Join(dir, "nothing")); code != cli.ExitFailure ||
		!strings.Contains(errs, "cannot read the query log") {
		t.Errorf("no file: code %d, %s", code, errs)
	}
	if code, out, _ = plan("nyc"); code != cli.ExitFailure || !strings.Contains(out, "The result is incomplete") {
		t.Errorf("a zone that does not load: code %d\n%s", code, out)
	}
	if err := os.Remove(filepath.Join(dir, "zones/bad.example.zone")); err != nil {
		t.Fatal(err)
	}
	if code, out, errs = plan("nyc"); code != cli.ExitOK || !strings.Contains(out, "1 steered name with records at the site, 2 without\n") {
		t.Errorf("plan for nyc: exit code %d; want 0, and one name at the site:\n%s%s", code, out, errs)
	}
}

func TestDrillState(t *testing.T) {
	now := time.Now()
	on := control.DrillState{Site: "lon", Until: now.Add(time.Minute)}
	if got := FormatState(&on, now); !strings.Contains(got, "outage of lon until") || !strings.Contains(got, "(in 1m0s)") {
		t.Errorf("a running drill shows as %q, want its site and the time left", got)
	}
	on.Over = true
	if got := FormatState(&on, now); !strings.Contains(got, "drill finished") {
		t.Errorf("a finished drill shows as %q, want \"drill finished\"", got)
	}
}

// The example plan in the manual matches its example zone.
func TestDrillManual(t *testing.T) {
	text, err := os.ReadFile("../../../../docs/drill.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "```zone\n")
	zone, rest, _ := strings.Cut(rest, "```\n")
	const command = "```console\n$ geodns drill plan --lose lon --config geodns.yaml\n"
	_, rest, ok := strings.Cut(rest, command)
	want, _, _ := strings.Cut(rest, "```\n")
	if !ok || zone == "" {
		t.Fatal("docs/drill.md has no zone with a plan: has its form changed?")
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"geodns.yaml": "zones: zones\nstore: \"\"\nprobe-allow: [192.0.2.0/24, 198.51.100.0/24]\n", "zones/shop.example.zone": zone,
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var stdout, stderr bytes.Buffer
	geodns([]string{"drill", "plan", "--lose", "lon", "--config", filepath.Join(dir, "geodns.yaml")}, &stdout, &stderr)
	if stdout.String() != want {
		t.Errorf("docs/drill.md should show this:\n%s%s", &stdout, &stderr)
	}
}

// If the site's own zone is broken, "site not found" alone would point at the wrong mistake.
func TestPlanNamesBrokenFile(t *testing.T) {
	t.Parallel()
	var stdout, stderr bytes.Buffer
	code := geodns([]string{"drill", "plan", "--lose", "fra", "--config", clitest.ConfigFor(t, clitest.ThreeSites+"x A broken\n")}, &stdout,
		&stderr)
	if code == cli.ExitOK || !strings.Contains(stderr.String(), "f.example.zone failed to load") {
		t.Errorf("exit code %d: %s", code, &stderr)
	}
}

func TestPlanFailsIfNoHostIsLeft(t *testing.T) {
	const hosts = "a A 192.0.2.8\nb A 192.0.2.9\nboth A 192.0.2.10\nboth A 198.51.100.10\n" +
		"p._node TXT \"v=node2; target=p.example.net.; site=fra\"\nq._node TXT \"v=node2; target=q.example.net.; site=nyc\"\n"
	for records, want := range map[string]int{
		"x MX 1 a\nx MX 2 b\nx._steer TXT \"v=steer2; type=MX; check=none\"":    cli.ExitFailure,
		"x SRV 1 1 80 a\nx._steer TXT \"v=steer2; type=SRV; check=none\"":       cli.ExitFailure,
		"x CNAME a\nx._steer TXT \"v=steer2; pool=p; check=none\"":              cli.ExitFailure,
		"x MX 1 a\nx MX 2 both\nx._steer TXT \"v=steer2; type=MX; check=none\"": cli.ExitOK,
		"x CNAME a\nx._steer TXT \"v=steer2; pool=p,q; check=none\"":            cli.ExitOK,
	} {
		dir, text := clitest.ReviewDir(t, "zones/a.example.zone", clitest.ReviewZone+hosts+records+"\n"), "x.a.example"
		if want == cli.ExitFailure {
			text = "1 name would have no reachable address"
		}
		t.Log(records)
		geodns.Expect(t, "drill plan --lose fra --config "+dir+"/geodns.yaml", want, text)
	}
}

func TestPlanFailsIfNoAddressIsLeft(t *testing.T) {
	plan := func(zone string) string {
		return "drill plan --lose fra --config " + clitest.ReviewDir(t, "zones/a.example.zone", zone) + "/geodns.yaml"
	}
	geodns.Expect(t, plan(clitest.ReviewZone), cli.ExitOK, "probe-allow")
	for _, tags := range []string{"; check=none", "; check=web"} {
		zone := clitest.ReviewZone + "solo A 192.0.2.9\nsolo._steer TXT \"v=steer2" + tags + "\"\n"
		geodns.Expect(t, plan(zone), cli.ExitFailure, "1 name would have no reachable address")
	}
}
