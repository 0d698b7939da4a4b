package upgrade

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/tests/harness"
)

// request sends text to the control socket on a new connection.
func (s *server) request(text string) net.Conn {
	conn, err := net.Dial("unix", s.Path("control.sock"))
	s.must(err)
	s.Cleanup(func() { _ = conn.Close() })
	s.must(conn.SetDeadline(time.Now().Add(harness.Patience)))
	_, err = io.WriteString(conn, text)
	s.must(err)
	return conn
}

func (s *server) limitFileSize(size uint64) {
	s.must(unix.Prlimit(s.pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}, nil))
}

// drainDuringUpgrade fills the disk and drains a site once the upgrade has verified the store. It
// reports false if the request timed out first, which happens on a busy machine.
func (s *server) drainDuringUpgrade() bool {
	const body = `{"name": "lon"}`
	drain := s.request(fmt.Sprintf("POST /v1/drain HTTP/1.0\r\nContent-Length: %d\r\n\r\n", len(body)))
	idle := s.request("GET / HTTP/1.1\r\nHost: geodns\r\n\r\n")
	upgrade := s.request("POST /v1/upgrade HTTP/1.0\r\n\r\n")
	_, _ = io.ReadAll(idle) // closed when the server stops accepting commands
	s.limitFileSize(8192)
	_, _ = io.WriteString(drain, body)
	res, err := http.ReadResponse(bufio.NewReader(drain), nil)
	if err != nil || res.StatusCode != http.StatusOK {
		return false
	}
	if out, _ := io.ReadAll(upgrade); !strings.Contains(string(out), "could be lost") {
		s.Errorf("the upgrade should be refused, but got: %s", out)
	}
	return true
}

func TestLastMomentDrainIsKept(t *testing.T) {
	t.Parallel()
	s := start(t)
	for tries := 1; !s.drainDuringUpgrade(); s = start(t) {
		if tries++; tries > 5 {
			t.Fatal("the drain was never accepted")
		}
	}
	s.must(s.expect("udp", "www", "127.2.0.1"))

	// Updates and commands work again.
	s.limitFileSize(unix.RLIM_INFINITY)
	s.must(s.add("tcp", "new"))
	s.upgrade()
	s.must(s.expect("udp", "www", "127.2.0.1"))
}

func TestSupervisedServerRefuses(t *testing.T) {
	t.Parallel()
	s := start(t, func(s *server) {
		s.must(os.Symlink("/bin/sh", s.Path("runsv"))) // only the parent's name matters
		s.Launcher = []string{"./runsv", "-c", `"$@"; exit`, "-"}
	})
	s.failUpgrade("runsv would stop or restart the service")
	if out, _ := s.Run("status"); !strings.Contains(out, "the last upgrade failed") {
		t.Errorf("the status does not report the failed upgrade:\n%s", out)
	}
	s.beginUpgrade("--force")
	s.must(s.add("udp", "new"))
}

// A query that has begun to arrive over TLS is answered, and the new process accepts connections.
func TestTLS(t *testing.T) {
	t.Parallel()
	addr := harness.FreePort(t).String()
	s := start(t, func(s *server) {
		harness.MustRun(t, "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=ns1", "-out", s.Path("cert.pem"), "-keyout", s.Path("key.pem"))
		s.configure("zones:", fmt.Sprintf("tls: {listen: [%q], certificate: cert.pem, key: key.pem}\nzones:", addr))
	})
	query, _ := question("www").Pack()
	for range 2 {
		s.retry(time.Second, func() bool {
			conn, err := dns.DialWithTLS("tcp", addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"dot"}})
			s.must(err)
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(harness.Patience))
			_, _ = conn.Conn.Write(append(frame(query), frame(query)[:5]...))
			_, err = conn.ReadMsg()
			s.must(err)
			defer s.awaitExit(s.beginUpgrade())
			_, _ = conn.Conn.Write(frame(query)[5:])
			r, err := conn.ReadMsg()
			return err == nil && len(r.Answer) == 1
		})
	}
}

// Regression: the old process closed a store that neither process could open again.
func TestStorePermissions(t *testing.T) {
	t.Parallel()
	s := start(t, func(s *server) {
		if os.Geteuid() == 0 { // root ignores permissions
			s.Launcher = []string{"setpriv", "--inh-caps=-all", "--bounding-set=-all"}
		}
	})
	if status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid)); !strings.Contains(string(status), "CapEff:\t0000000000000000") {
		t.Skip("root needs CAP_SETPCAP to give up its capabilities")
	}
	for i, file := range []string{"geodns.db", "geodns.db.serials"} {
		s.must(os.Chmod(s.Path(file), 0))
		s.failUpgrade("owner and mode")
		s.must(s.add("tcp", fmt.Sprint("new", i)))
		s.must(os.Chmod(s.Path(file), 0o600))
	}
	s.upgrade()
}
