package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"testing/fstest"

	"golang.org/x/sys/unix"

	"geodns/tests/harness"
)

// A server that root starts keeps no dangerous capability, in any thread.
func TestCapabilitiesAreDropped(t *testing.T) {
	if target.Kind != harness.Geodns || os.Geteuid() != 0 || os.Getenv(harness.EnvBuildFlags) != "" {
		t.Skip("needs root, and geodns built without cgo")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"zones/a.example.zone": {Data: []byte(harness.ZoneText(1, 1))}}); err != nil {
		t.Fatal(err)
	}
	s, err := target.Start(harness.Spec{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Stop()
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", s.Pid()))
	checked := 0
	for _, file := range threads {
		status, _ := os.ReadFile(file) // a thread may have ended
		if m := regexp.MustCompile(`CapPrm:\s+(\w+)`).FindSubmatch(status); m != nil {
			checked++
			if bits, _ := strconv.ParseUint(string(m[1]), 16, 64); bits&(1<<unix.CAP_BPF|1<<unix.CAP_SYS_ADMIN|1<<unix.CAP_SETUID) != 0 {
				t.Errorf("%s: %s", file, m[0])
			}
		}
	}
	if checked < 2 {
		t.Errorf("found %d threads", checked)
	}
}

// limits.memory reaches the Go runtime. Without it, the limit comes from the machine.
func TestMemoryLimit(t *testing.T) {
	if target.Kind != harness.Geodns {
		t.Skip("needs geodns")
	}
	for setting, want := range map[string]string{"256MiB": `2\.68435456e\+08`, "0": `[\d.]+e\+(0[89]|1[0-3])`} {
		dir, at := t.TempDir(), harness.FreePort(t)
		must(t, os.CopyFS(dir, fstest.MapFS{"zones/a.example.zone": {Data: []byte(harness.ZoneText(1, 1))}}))
		s, err := target.Start(harness.Spec{Dir: dir, Config: fmt.Sprintf(
			`{listen: ["127.0.0.1:@PORT@"], zones: %q, http: %q, store: "", control: "", limits: {memory: %s}}`, dir+"/zones", at, setting)})
		must(t, err)
		defer s.Stop()
		metrics := harness.MustRun(t, "curl", "-sS", "--noproxy", "*", fmt.Sprint(at, "/metrics"))
		if got := regexp.MustCompile(`\ngo_gc_gomemlimit_bytes .*`).FindString(metrics); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("memory: %s gives %q", setting, got)
		}
	}
}
