package server

import (
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"geodns/tests/needs"
)

// inNamespace is the environment variable that is set inside the test's network namespace.
const inNamespace = "GEODNS_TEST_ANYCAST"

// Regression test: a wildcard UDP socket could not reply from a locally routed IPv6 prefix, as used
// for anycast, because such addresses are not assigned to an interface.
func TestAnycastPrefix(t *testing.T) {
	if os.Getenv(inNamespace) != "" {
		askPrefix(t)
		return
	}
	needs.Programs(t, "ip")
	cmd := exec.Command(os.Args[0], "-test.run=^TestAnycastPrefix$", "-test.v")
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
}

func askPrefix(t *testing.T) {
	for _, args := range []string{
		"link set lo up",
		"-6 route add local 2001:db8:53::/48 dev lo",
		"route add local 192.0.2.0/24 dev lo",
	} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", args, err, out)
		}
	}
	s := start(t, Config{Listen: listen("0.0.0.0:0", "[::]:0"), Workers: 1}, nil)
	for i, ip := range []string{"192.0.2.7", "2001:db8:53::7"} {
		to := netip.AddrPortFrom(netip.MustParseAddr(ip), s.Addrs()[i].Port())
		if _, from := askUDP(t, to, query(1)); from != to {
			t.Errorf("asked %s, answered from %s", to, from)
		}
	}
}
