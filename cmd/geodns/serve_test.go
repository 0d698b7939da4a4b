package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/daemon"
	"geodns/tests/harness"
)

// site is a running server with its own directory.
type site struct {
	t      *testing.T
	dir    string
	config string
	http   string
	log    *harness.Output
	adjust func(*config.Config) // may be nil
	end    func() error         // shuts the server down
}

func (s *site) write(name, text string) {
	s.t.Helper()
	// Replace the file atomically so that the server never reads a partial write.
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path+".new", []byte(text), 0o644); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		s.t.Fatal(err)
	}
}

// unwatched disables file watching for tests that reload explicitly.
const unwatched = "watch: off\n"

// startSite serves one valid zone, a.example, until the test ends. more is extra configuration.
func startSite(t *testing.T, more string) *site {
	t.Helper()
	at := harness.FreePort(t).String()
	s := startSiteWith(t, fmt.Sprintf("control: run/control.sock\nhttp: %q\n%s", at, more))
	s.http = at
	return s
}

// startSiteWith is like startSite, but more must set the HTTP address and control socket. files
// holds extra name and content pairs.
func startSiteWith(t *testing.T, more string, files ...[2]string) *site {
	t.Helper()
	s := newSite(t)
	s.write("zones/a.example.zone", harness.ZoneText(1, 5))
	for _, f := range files {
		s.write(f[0], f[1])
	}
	if !strings.Contains(more, "store: ") {
		more += "store: \"\"\n" // avoid the system-wide store
	}
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", harness.FreePort(t), more))
	s.begin()
	return s
}

// warnOnly lets the running server accept risky changes.
func (s *site) warnOnly() {
	s.t.Helper()
	config, err := os.ReadFile(s.config)
	if err != nil {
		s.t.Fatal(err)
	}
	s.write("geodns.yaml", harness.WithSettings(string(config), "risky-changes: warn"))
	s.must("reload")
}

// newSite returns a site that is not yet configured or running.
func newSite(t *testing.T) *site {
	t.Helper()
	dir := t.TempDir()
	s := &site{t: t, dir: dir, config: filepath.Join(dir, "geodns.yaml"), log: &harness.Output{}}
	if err := os.Mkdir(filepath.Join(dir, "zones"), 0o755); err != nil {
		t.Fatal(err)
	}
	return s
}

// begin starts the server, and waits until it serves.
func (s *site) begin() {
	t := s.t
	t.Helper()
	ctx, cancel := context.WithCancelCause(context.Background())
	result := make(chan error, 1)
	go func() {
		result <- daemon.Run(ctx, daemon.Options{Config: s.config, Stderr: s.log, Embedded: true, Adjust: s.adjust})
	}()
	stop := errors.New("the test is over")
	s.end = sync.OnceValue(func() error {
		cancel(stop)
		if err := <-result; !errors.Is(err, stop) {
			return err
		}
		return nil
	})
	t.Cleanup(func() {
		if err := s.end(); err != nil {
			t.Errorf("the server ended with %v; its log:\n%s", err, s.log)
		}
	})
	serving := func() bool { return strings.Contains(s.log.String(), `"serving"`) }
	harness.Within(harness.Patience, time.Millisecond, func() bool { return serving() || len(result) > 0 })
	if !serving() {
		t.Fatalf("the server does not serve; its log:\n%s", s.log)
	}
}

// geodns runs a command against the site.
func (s *site) geodns(args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	code = run(append(args, "--config", s.config), &out, &errs)
	return code, out.String(), errs.String()
}

func (s *site) status() (st control.Status) {
	s.t.Helper()
	code, out, errs := s.geodns("status", "-o", "json")
	if err := json.Unmarshal([]byte(out), &st); code != cli.ExitOK || err != nil {
		s.t.Fatalf("status: %d %v %s", code, err, errs)
	}
	return st
}

func (s *site) get(path string) (int, string) {
	s.t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := client.Get("http://" + s.http + path)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return res.StatusCode, string(body)
}

// Commands, readiness and metrics reflect a zone breaking and being fixed. The last good version
// stays in service throughout.
func TestOperate(t *testing.T) {
	s := startSite(t, unwatched)
	if st := s.status(); st.Zones != 1 || st.Records != 5 || st.BrokenAll != 0 || st.LastReload != nil || st.PID != os.Getpid() || st.HTTP != s.http {
		t.Errorf("the first status is %+v, want this process with one valid zone of 5 records", st)
	}
	if code, body := s.get("/readyz"); code != 200 || body != "ok\n" {
		t.Errorf("readyz: %d %s", code, body)
	}

	s.write("zones/a.example.zone", "@ 60 SOA ns1 hostmaster 2 60 60 60 60\nwww 60 A 192.0.2.256\n")
	s.write("zones/b.example.zone", harness.ZoneText(7, 4))
	s.geodns("reload")
	code, out, _ := s.geodns("reload") // repeats the error even though nothing changed
	for _, want := range []string{"a.example.zone:2:10: ", "a.example.: broken, serial 1 stays in service\n", "nothing changed, 1 broken"} {
		if code != cli.ExitFailure || !strings.Contains(out, want) {
			t.Errorf("reload of a broken zone: code %d, lacks %q:\n%s", code, want, out)
		}
	}
	st := s.status()
	if st.Zones != 2 || st.Records != 9 || st.BrokenAll != 1 || len(st.Broken) != 1 || len(st.Broken[0].Findings) == 0 {
		t.Errorf("the status is %+v, want 2 zones with 9 records, and one broken file with findings", st)
	}
	if st.LastReload == nil || st.LastReload.OK() {
		t.Errorf("last reload is %+v", st.LastReload)
	}
	if code, body := s.get("/readyz"); code != 503 || !strings.Contains(body, "zone a.example. has been broken since ") || !strings.Contains(body, "still serving serial 1") {
		t.Errorf("readyz: %d %s", code, body)
	}
	if code, body := s.get("/healthz"); code != 200 {
		t.Errorf("healthz: %d %s", code, body)
	}
	_, body := s.get("/metrics")
	for _, want := range []string{"geodns_zones 2", "geodns_zone_failures 1", `geodns_zone_serial{zone="a.example."} 1`, "geodns_last_reload_success 0", `geodns_reloads_total{result="broken"} 2`} {
		if !strings.Contains(body, "\n"+want+"\n") {
			t.Errorf("metrics lack %s", want)
		}
	}

	s.write("zones/a.example.zone", harness.ZoneText(3, 6))
	if code, out, _ = s.geodns("zone", "reload", "A.example"); code != cli.ExitOK ||
		!strings.Contains(out, "a.example.: serial 3, 6 records\n1 zone read, in ") {
		t.Errorf("zone reload: %d\n%s", code, out)
	}
	if code, body := s.get("/readyz"); code != 200 {
		t.Errorf("readyz: %d %s", code, body)
	}
	if err := os.Remove(filepath.Join(s.dir, "zones/b.example.zone")); err != nil {
		t.Fatal(err)
	}
	if code, out, _ = s.geodns("reload", "--force"); code != cli.ExitOK || !strings.Contains(out, "b.example.: no longer served\n") {
		t.Errorf("reload of a zone that is gone: %d\n%s", code, out)
	}
	if code, out, _ = s.geodns("zone", "status"); code != cli.ExitOK || !strings.HasPrefix(out, "ZONE ") ||
		!strings.Contains(out, "a.example.") || strings.Contains(out, "b.example.") {
		t.Errorf("zone status: %d\n%s", code, out)
	}
	if code, _, errs := s.geodns("zone", "status", "b.example"); code != cli.ExitFailure ||
		!strings.Contains(errs, "zone b.example. is not served here") {
		t.Errorf("zone status of a removed zone: exit code %d, %s; want it reported as not served", code, errs)
	}
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := s.geodns("status"); code != cli.ExitFailure || !strings.Contains(errs, "start the server with geodns serve") {
		t.Errorf("status without a server: %d %s", code, errs)
	}
}

// A file that lost most of its records is rejected without --force.
func TestReloadForce(t *testing.T) {
	s := startSite(t, unwatched)
	s.write("zones/a.example.zone", harness.ZoneText(2, 40))
	if code, out, _ := s.geodns("reload"); code != cli.ExitOK {
		t.Fatalf("reload: %d\n%s", code, out)
	}
	s.write("zones/a.example.zone", harness.ZoneText(3, 4))
	code, out, _ := s.geodns("reload")
	if code != cli.ExitFailure || !strings.Contains(out, "serial 2 stays in service") || !strings.Contains(out, "--force") {
		t.Errorf("reload of a zone that shrank: %d\n%s", code, out)
	}
	if code, out, _ := s.geodns("reload", "--force"); code != cli.ExitOK || !strings.Contains(out, "serial 3, 4 records") {
		t.Errorf("reload --force: %d\n%s", code, out)
	}
}

// Changed files are reloaded automatically, and broken ones fail the readiness check.
func TestWatched(t *testing.T) {
	s := startSite(t, "risky-changes: warn\n") // so that a removal needs no command
	until := func(what string, ok func(control.Status) bool) {
		t.Helper()
		if !harness.Within(harness.Patience, 5*time.Millisecond, func() bool { return ok(s.status()) }) {
			t.Fatalf("timed out waiting until %s; status %+v", what, s.status())
		}
	}
	s.write("zones/a.example.zone", harness.ZoneText(2, 9))
	until("a change is read", func(st control.Status) bool { return st.Records == 9 })
	s.write("zones/b.example.zone", harness.ZoneText(2, 9))
	until("a new zone is read", func(st control.Status) bool { return st.Zones == 2 })
	s.write("zones/b.example.zone", "nothing\n")
	until("a broken zone is reported", func(st control.Status) bool { return len(st.Reasons) == 1 && st.Zones == 2 })
	if err := os.Remove(filepath.Join(s.dir, "zones/b.example.zone")); err != nil {
		t.Fatal(err)
	}
	until("a zone goes", func(st control.Status) bool { return st.Zones == 1 && len(st.Reasons) == 0 })
	// Regression: if the directory disappeared briefly, the server stayed unready until a reload.
	rename := func(from, to string) {
		if err := os.Rename(filepath.Join(s.dir, from), filepath.Join(s.dir, to)); err != nil {
			t.Fatal(err)
		}
	}
	rename("zones", "away")
	until("the directory is gone", func(st control.Status) bool { return len(st.Reasons) == 1 })
	rename("away", "zones")
	until("the directory is back", func(st control.Status) bool { return len(st.Reasons) == 0 })
}

// An invalid configuration is reported and fails readiness until fixed, but does not affect
// serving. Changes that need a restart are listed.
func TestReloadConfiguration(t *testing.T) {
	s := startSite(t, unwatched)
	good, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	s.write("geodns.yaml", "wrokers: 3\ncontrol: run/control.sock\n")
	var errs bytes.Buffer
	socket := filepath.Join(s.dir, "run/control.sock")
	code := run([]string{"reload", "--socket", socket}, io.Discard, &errs)
	if code != cli.ExitFailure || !strings.Contains(errs.String(), "geodns.yaml:1:1: ") ||
		!strings.Contains(errs.String(), "nothing was reloaded") {
		t.Errorf("reload: %d %s", code, &errs)
	}
	if code, body := s.get("/readyz"); code != 503 || !strings.Contains(body, "the last reload failed: the configuration is invalid: ") {
		t.Errorf("readyz: %d %s", code, body)
	}
	// An unrelated configuration error does not prevent finding the socket.
	if code, _, errs := s.geodns("status"); code != cli.ExitOK || !strings.Contains(errs, "geodns.yaml:1:1: ") {
		t.Errorf("status: %d %s", code, errs)
	}
	s.write("geodns.yaml", string(good)+"workers: 3\n")
	if code, _, errs := s.geodns("reload"); code != cli.ExitFailure || !strings.Contains(errs, "restart required for: workers") {
		t.Errorf("reload: %d %s", code, errs)
	}
	if code, body := s.get("/readyz"); code != 200 {
		t.Errorf("readyz: %d %s", code, body)
	}
}

// Regression: switching to an HTTP address that overlapped the old one failed with "already in
// use".
func TestHTTPAddressesInEachOthersWay(t *testing.T) {
	s := startSite(t, unwatched)
	good, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Replace(s.http, "127.0.0.1", "0.0.0.0", 1)
	for _, text := range []string{strings.Replace(string(good), s.http, all, 1), string(good)} {
		s.write("geodns.yaml", text)
		if code, out, errs := s.geodns("reload"); code != cli.ExitOK || !strings.Contains(out, "configuration changed: http") ||
			strings.Contains(out+errs, "in use") {
			t.Errorf("reload: %d %s%s", code, out, errs)
		}
		if code, _ := s.get("/healthz"); code != 200 {
			t.Errorf("healthz: %d", code)
		}
	}
}

// If an auxiliary service cannot start, the server logs a remedy and still serves DNS.
func TestServicesFail(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	first := startSite(t, "")
	second := startSiteWith(t, fmt.Sprintf("http: %q\ncontrol: %s/run/control.sock\n", taken.Addr(), first.dir))
	for _, want := range []string{
		"cannot open HTTP endpoint", fmt.Sprintf("(pid %d)", os.Getpid()), "to another address",
		"cannot open control socket", fmt.Sprintf("another geodns (pid %d) is already listening there", os.Getpid()), "to another path",
	} {
		if !strings.Contains(second.log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, second.log)
		}
	}
	if first.status().Config != first.config {
		t.Error("the second server took the first one's socket")
	}
	locked := filepath.Join(first.dir, "file")
	first.write("file", "")
	third := startSiteWith(t, fmt.Sprintf("http: \"\"\ncontrol: %s/control.sock\n", locked))
	if !strings.Contains(third.log.String(), "cannot open control socket") {
		t.Errorf("the log lacks that there is no control socket:\n%s", third.log)
	}
}
