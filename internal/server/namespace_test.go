package server

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"geodns/tests/harness/needs"
)

// inNamespace is the environment variable that is set inside a test's network namespace.
const inNamespace = "GEODNS_TEST_OWN_NETWORK"

// ownNetwork reports whether the test has a network namespace of its own. If not, it runs the test again
// in one, and the caller must return.
func ownNetwork(t *testing.T) bool {
	if os.Getenv(inNamespace) != "" {
		ip(t, "link set lo up")
		return true
	}
	needs.Programs(t, "ip")
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), inNamespace+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if os.Geteuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	out, err := cmd.CombinedOutput()
	if err != nil && len(out) == 0 {
		needs.Unmet(t, "network namespaces")
	}
	if err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("the test did not pass in its namespace: %v\n%s", err, out)
	}
	return false
}

func ip(t *testing.T, args string) {
	t.Helper()
	if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v: %s", args, err, out)
	}
}
