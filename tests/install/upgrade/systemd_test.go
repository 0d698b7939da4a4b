package upgrade

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// Under systemd the new process is not a child of the old one. Here the test is the parent of both.
func TestExitStatusUnderSystemd(t *testing.T) {
	var major, minor int
	release, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	if _, _ = fmt.Sscanf(string(release), "%d.%d", &major, &minor); major*100+minor < 615 {
		t.Skip("needs Linux 6.15")
	}
	t.Parallel()
	s := start(t, func(s *server) { s.Launcher = []string{"env", "NOTIFY_SOCKET=" + s.Path("notify")} })
	go func() {
		for err := error(nil); err != syscall.ECHILD; {
			_, err = syscall.Wait4(-s.pid, nil, 0, nil)
		}
	}()
	for script, want := range map[string]string{"exit 3": "(exit status 3)", "kill $$": "(signal: terminated)"} {
		s.installScript(script)
		s.await(want, func() bool { // a busy machine may reap the process too late
			out, _ := s.Run("upgrade")
			return strings.Contains(out, want)
		})
	}
}
