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
