package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"golang.org/x/sys/unix"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// A server that root starts keeps no dangerous capability, in any thread.
func TestCapabilitiesAreDropped(t *testing.T) {
	needs.Root(t)
	if target.Kind != harness.Geodns || os.Getenv(harness.EnvBuildFlags) != "" {
		t.Skip("needs geodns built without cgo")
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
				t.Errorf("%s shows %s, want CAP_BPF, CAP_SYS_ADMIN and CAP_SETUID dropped", file, m[0])
			}
		}
	}
	if checked < 2 {
		t.Errorf("checked the capabilities of %d threads, want at least 2", checked)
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
			t.Errorf("with memory: %s, the metric is %q, want a match for %q", setting, got, want)
		}
	}
}

// After --user, the command has that user's rights, but the user cannot take it over.
func TestUserFlag(t *testing.T) {
	needs.Root(t)
	if target.Kind != harness.Geodns {
		t.Skip("needs geodns")
	}
	check := exec.CommandContext(t.Context(), target.Binary, "check", "--user", "nobody", "--config", "/dev/fd/3")
	config, w, err := os.Pipe()
	must(t, err)
	defer config.Close()
	defer w.Close()
	must(t, config.Chmod(0o666))
	check.ExtraFiles = []*os.File{config} // blocks the command
	must(t, check.Start())
	t.Cleanup(func() { _ = check.Wait() })
	proc := fmt.Sprint("/proc/", check.Process.Pid)
	var status []byte
	changed := func() bool {
		status, _ = os.ReadFile(proc + "/status")
		return regexp.MustCompile(`Uid:(\t65534){4}\nGid:(\t65534){4}\n`).Match(status)
	}
	if !harness.Within(time.Minute, 10*time.Millisecond, changed) {
		t.Fatalf("the user did not change:\n%s", status)
	}
	spy := exec.Command("cat", proc+"/maps")
	spy.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if out, _ := spy.CombinedOutput(); !strings.Contains(string(out), "Permission denied") {
		t.Errorf("the user can inspect the process: %.200s", out)
	}
}
