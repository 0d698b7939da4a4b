package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/control"
	"geodns/tests/harness"
)

const failbackZone = `$TTL 300
@ SOA ns1 hostmaster 1 60 60 60 60
@ NS ns1
ns1 A 192.0.2.53
www 60 A 192.0.2.1
www 60 A 198.51.100.1
lon._site TXT "v=site1; net=192.0.2.0/24"
nyc._site TXT "v=site1; net=198.51.100.0/24"
www._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=%s; check=none"
`

// A manual failover keeps its target until a failback command, even across a restart. Refusals
// include a reason.
func TestFailback(t *testing.T) {
	s := startSiteWith(t, "control: run/control.sock\nstore: geodns.db\nhttp: \"\"\n"+unwatched, [2]string{"zones/s.example.zone", fmt.Sprintf(failbackZone, "manual")})
	serves := func(step, by string) {
		t.Helper()
		n := s.status().Nodes
		if len(n.Sides) != 1 || n.SidesAll != 1 || n.Sides[0].Step != step || n.Sides[0].By != by || n.SidesUnstored != "" {
			t.Fatalf("%+v, want %s, by %q", n.Sides, step, by)
		}
	}
	do := func(want int, args ...string) (out, errs string) {
		t.Helper()
		code, out, errs := s.geodns(args...)
		if code != want {
			t.Fatalf("geodns %q: %d, want %d\n%s%s", args, code, want, out, errs)
		}
		return out, errs
	}
	restart := func() {
		t.Helper()
		if err := s.end(); err != nil {
			t.Fatal(err)
		}
		s.log = &harness.Output{}
		s.begin()
	}
	serves("lon", "")
	do(cli.ExitOK, "drain", "lon", "--for", "forever")
	serves("nyc", "")
	_, errs := do(cli.ExitFailure, "failback", "www.s.example", "--to", "lon")
	if errs != "refused (no changes made): www.s.example.: lon is drained; use --force to switch anyway\n" {
		t.Errorf("failback to a drained step says %q, want a refusal that mentions --force", errs)
	}
	do(cli.ExitOK, "undrain", "lon")
	serves("nyc", "")
	out, _ := do(cli.ExitOK, "status")
	const chosen = ", chosen by this server: lon was drained); not probed; switches when nyc is drained or you run geodns failback\n"
	if !strings.Contains(out, chosen) {
		t.Errorf("the status does not say why nyc is active, and until when:\n%s", out)
	}
	restart()
	serves("nyc", "")
	if !strings.Contains(s.log.String(), "active choice of a failover restored") {
		t.Errorf("the log does not report the restored failover:\n%s", s.log)
	}
	const moves = "www.s.example. A: nyc (198.51.100.1) -> lon (192.0.2.1)\n"
	out, _ = do(cli.ExitOK, "failback", "WWW.s.example.", "--dry-run")
	if out != moves+"www.s.example.: not changed; would be served by lon\n" {
		t.Errorf("dry run: %s", out)
	}
	serves("nyc", "")
	out, errs = do(cli.ExitOK, "failback", "www", "--zone", "s.example", "--reason", "repaired")
	if out != moves+"www.s.example.: lon is now active\n" || errs != "" {
		t.Errorf("failback does not report the switch to lon, or warns:\n%s%s", out, errs)
	}
	serves("lon", "command")
	for _, want := range []string{"manual failback applied", `"reason":"repaired"`, `"command":"failback"`} {
		if !strings.Contains(s.log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, s.log)
		}
	}
	out, _ = do(cli.ExitOK, "failback", "www.s.example")
	if out != "www.s.example. A: lon (192.0.2.1) -> lon (192.0.2.1)\nwww.s.example.: lon is already active\n" {
		t.Errorf("a second failback prints %q, want lon already active", out)
	}
	restart()
	serves("lon", "command")
	out, _ = do(cli.ExitOK, "failback", "www.s.example", "--to", "nyc", "-o", "json")
	var r control.FailbackResult
	if err := json.Unmarshal([]byte(out), &r); err != nil || r.Refused || len(r.Failovers) != 1 || r.Failovers[0].After.Step != "nyc" || r.Failovers[0].Policy != "manual" ||
		len(r.Failovers[0].Answers) != 1 || fmt.Sprint(r.Failovers[0].Answers[0].After) != "{normal [198.51.100.1] }" {
		t.Errorf("failback -o json: decoding error %v; want one accepted switch to 198.51.100.1:\n%s", err, out)
	}
	serves("nyc", "command")
	_, errs = do(cli.ExitFailure, "failback", "mail.s.example")
	if !strings.Contains(errs, "mail.s.example has no failover policy; known failovers: www.s.example.") {
		t.Errorf("failback of a name without a failover says %q, want the known failovers", errs)
	}
	_, errs = do(cli.ExitFailure, "failback", "www.s.example", "--to", "ams")
	if !strings.Contains(errs, "www.s.example.: ams is not a choice in order=lon,nyc") {
		t.Errorf("failback to an unknown step says %q, want the steps of order=", errs)
	}
}

// Regression: a failback that could not leave the standby gave no reason, and ended the reminder.
func TestFailbackWhileDrained(t *testing.T) {
	for _, drain := range []string{"lon", "192.0.2.1", "lon --zone s.example", "lon --name www.s.example"} {
		t.Run(drain, func(t *testing.T) {
			t.Parallel()
			s := startSiteWith(t, storeAndSocket+unwatched, [2]string{"zones/s.example.zone", fmt.Sprintf(failbackZone, "manual")})
			s.must(strings.Fields("drain " + drain)...)
			code, out, errs := s.geodns("failback", "www.s.example")
			_, undrain, _ := strings.Cut(errs, "run geodns ")
			if code != cli.ExitOK || !strings.Contains(errs, "does not return to lon, because lon is drained") || undrain == "" {
				t.Fatalf("got exit code %d and %q, want 0, the drain and the command that ends it", code, out+errs)
			}
			s.must(strings.Fields(undrain)...)
			if got := s.status().Nodes; len(got.Drains) > 0 || got.Sides[0].By != "" || got.Sides[0].Reason != "lon was drained" {
				t.Errorf("got the drains %+v and the failover %+v, want no drain, and the automatic switch", got.Drains, got.Sides)
			}
			if _, out, errs := s.geodns("failback", "www.s.example"); !strings.Contains(out, "lon is now active") || errs != "" {
				t.Errorf("after the undrain, got %q, want only the switch to lon", out+errs)
			}
		})
	}
}

// Without a store, failback still works but warns that it will not survive a restart.
func TestFailbackUnstored(t *testing.T) {
	s := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\n"+unwatched, [2]string{"zones/s.example.zone", fmt.Sprintf(failbackZone, "30m")})
	code, out, errs := s.geodns("failback", "www.s.example", "--to", "nyc")
	if code != cli.ExitOK || !strings.Contains(out, "nyc is now active; a preferred choice takes over after 30m0s (failback=)\n") ||
		errs != "warning: this change will be lost on restart: no store is available\n" {
		t.Errorf("failback --to nyc: exit code %d; want success, the time of the return, and a warning about the store:\n%s%s", code, out, errs)
	}
	if _, out, _ := s.geodns("status"); !strings.Contains(out, "by command on this server); a preferred choice takes over in 30m0s") && !strings.Contains(out, "takes over in 29m") {
		t.Errorf("the status does not announce the return in 30 minutes:\n%s", out)
	}
}

// If no node is known to be writable, an alarm appears in the log, status and metrics, and queries
// fail.
func TestWritersAlarm(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // a listener that never responds
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	at := harness.FreePort(t).String()
	zone := fmt.Sprintf(`$TTL 300
@ SOA ns1 hostmaster 1 60 60 60 60
@ NS ns1
ns1 A 192.0.2.53
db A 127.0.0.1
db A 127.0.0.99
db._check TXT "v=check2; type=mysql; port=%s; use=db; role=writable; every=200ms; timeout=100ms; fall=1"
db._steer TXT "v=steer2; policy=failover; order=127.0.0.1,127.0.0.99; failback=manual; check=db"
`, port)
	s := startSiteWith(t, fmt.Sprintf("control: run/control.sock\nhttp: %q\nprobe-allow: [127.0.0.0/24]\nchecks: {db: {user: x, password: y, networks: [127.0.0.0/8]}}\n", at), [2]string{"zones/s.example.zone", zone})
	s.http = at
	const told = "no node is writable and no previous writer is known"
	if !harness.Within(harness.Patience, 10*time.Millisecond, func() bool { return strings.Contains(s.log.String(), told) }) {
		t.Fatalf("no alarm:\n%s", s.log)
	}
	for range 3 { // each further probe could repeat the alarm
		since := time.Now()
		harness.Await(t, "the nodes are probed again", func() bool {
			targets := s.status().Nodes.Targets
			return len(targets) > 0 && !slices.ContainsFunc(targets, func(x control.Target) bool { return !x.At.After(since) })
		})
	}
	if n := strings.Count(s.log.String(), told); n != 1 {
		t.Errorf("the alarm was logged %d times, want once:\n%s", n, s.log)
	}
	n := s.status().Nodes
	if len(n.Sides) != 1 || !n.Sides[0].Alarmed() || !n.Sides[0].Role || len(n.Sides[0].Writers) != 0 || n.Names[0].Stage != "no-writer" {
		t.Errorf("without a writer, failovers are %+v and names %+v; want an alarm and the stage no-writer", n.Sides, n.Names)
	}
	if _, out, _ := s.geodns("status"); !strings.Contains(out, "! db.s.example. A: no node is writable, for ") {
		t.Errorf("the status does not report that no node is writable:\n%s", out)
	}
	if _, body := s.get("/metrics"); !strings.Contains(body, `geodns_writers{name="db.s.example.",type="A",zone="s.example."} 0`) {
		t.Errorf("the metrics lack the writers")
	}
	var out, errs bytes.Buffer
	if run([]string{"explain", "db.s.example", "A", "--client", "192.0.2.9", "--socket", filepath.Join(s.dir, "run/control.sock")}, &out, &errs); !strings.Contains(out.String(), "no current or previous writer is known") || !strings.Contains(out.String(), "SERVFAIL") {
		t.Errorf("explain:\n%s%s", &out, &errs)
	}
	if code, out, errs := s.geodns("failback", "db.s.example", "--to", "127.0.0.99", "--force"); code != cli.ExitOK ||
		!strings.Contains(out, "none (no writable node) -> 127.0.0.99 (127.0.0.99; answered although down)\n") {
		t.Errorf("forced: %d\n%s%s", code, out, errs)
	}
}
