package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"geodns/tests/harness"
)

// logged returns what BIND's dnstap-read prints for the files of a query log.
func (s *server) logged(name string) (text string) {
	files, _ := filepath.Glob(s.Path(name + "*"))
	for _, file := range files {
		out, err := exec.Command("dnstap-read", file).CombinedOutput()
		if err != nil {
			s.Fatalf("dnstap-read %s: %v\n%s", file, err, out)
		}
		text += string(out)
	}
	return text
}

func (s *server) reloadWith(line string) {
	s.Write("geodns.yaml", s.config+line+"\n")
	_, err := s.Run("reload")
	s.must(err)
}

// Every response is logged once, across reloads, upgrades, a failed upgrade and the shutdown.
func TestQueryLog(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.must(s.expect("udp", "ns1", "127.0.0.1"))
	s.reloadWith("dnstap: {file: tap}")
	asked := 0
	for _, act := range []func(){
		func() { s.reloadWith("dnstap: {file: tap, mask-ipv4: 8}") },
		func() { s.upgrade() },
		func() { s.installFaulty("crash"); s.failUpgrade("") },
		func() { s.must(syscall.Kill(s.pid, syscall.SIGTERM)); s.awaitExit(s.pid) },
	} {
		s.must(s.expect("udp", "www", "127.1.0.1"))
		s.must(s.expect("tcp", "www", "127.1.0.1"))
		asked += 2
		act()
	}
	text := s.logged("tap")
	if strings.Count(text, "\n") != asked || strings.Count(text, "www.a.example/IN/A") != asked || strings.Count(text, " TCP ") != asked/2 || strings.Count(text, "AR 127.0.0.0:") != asked-2 {
		t.Errorf("want %d entries, all but two masked:\n%s", asked, text)
	}
	if raw, _ := os.ReadFile(s.Path("tap")); !strings.Contains(string(raw), "site=lon policy=failover mask=8") || strings.Contains(s.WholeLog(), "dnstap-failed") {
		t.Errorf("the last query log holds %q, want the steered query, and no dnstap failure in the log", raw)
	}
}

// A full disk costs entries, but neither answers nor the files' integrity.
func TestQueryLogOnFullDisk(t *testing.T) {
	t.Parallel()
	harness.NeedsNamespaces(t)
	s := start(t, func(s *server) {
		s.must(os.Mkdir(s.Path("disk"), 0o755))
		s.Write("geodns.yaml", s.config+"dnstap: {file: disk/tap}\n")
		s.Launcher = []string{"unshare", "--mount", "sh", "-c", `mount -t tmpfs -o size=2m none disk && head -c 2080000 /dev/zero >disk/other && exec "$@"`, "sh"}
	})
	s.must(os.Symlink(fmt.Sprintf("/proc/%d/cwd/disk", s.pid), s.Path("mounted")))
	s.await("the disk to fill", func() bool {
		s.must(s.expect("udp", "www", "127.1.0.1"))
		return strings.Contains(s.WholeLog(), "no space left on device")
	})
	// A smaller write may still fit, and end the failure for a moment.
	s.await("the failure in the status", func() bool {
		s.must(s.expect("udp", "www", "127.1.0.1"))
		out, _ := s.Run("status")
		return strings.Contains(out, "cannot write the query log")
	})
	s.must(os.Remove(s.Path("mounted/other")))
	s.must(s.expect("udp", "ns1", "127.0.0.1"))
	s.await("the entry", func() bool {
		raw, _ := os.ReadFile(s.Path("mounted/tap"))
		return strings.Contains(string(raw), "\x03ns1")
	})
	if s.awaitLog("dnstap-recovered"); !strings.Contains(s.logged("mounted/tap"), "ns1.a.example/IN/A") {
		t.Error("dnstap-read did not reach the last entry")
	}
}
