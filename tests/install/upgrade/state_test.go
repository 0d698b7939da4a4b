package upgrade

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/tests/harness"
)

// An upgrade is refused if the old process has the only good copy of something.
func TestMemoryIsNotDiscarded(t *testing.T) {
	drain := func(s *server) { _, _ = s.Run("drain", "lon") }
	for name, attempt := range map[string]func(*server){
		"another store": func(s *server) {
			drain(s)
			s.configure("geodns.db", "typo.db")
			s.failUpgrade("typo.db")
		},
		"store moved meanwhile": func(s *server) {
			drain(s)
			crash, wait := s.hang("cannot resume")
			s.must(os.Rename(s.Path("geodns.db"), s.Path("backup.db")))
			crash()
			wait()
		},
		"corrupt store": func(s *server) {
			drain(s)
			data, _ := os.ReadFile(s.Path("geodns.db"))
			f, err := os.OpenFile(s.Path("geodns.db"), os.O_WRONLY, 0)
			s.must(err)
			defer f.Close()
			for _, at := range regexp.MustCompile("dynamic").FindAllIndex(data, -1) {
				_, _ = f.WriteAt([]byte("X"), int64(at[0]))
			}
			s.failUpgrade("corrupt")
		},
		"full disk": func(s *server) {
			s.limitFileSize(8192)
			drain(s)
			s.failUpgrade("--force")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t, func(s *server) { s.configure("transfer:", "#") })
			s.must(s.add("udp", "dynamic"))
			attempt(s)
			s.must(s.expect("udp", "dynamic", "127.0.0.9"))
			s.must(s.expect("udp", "www", "127.2.0.1"))
		})
	}
}

// startProbing starts a server whose nodes are checked at the port of l.
func startProbing(t *testing.T, l net.Listener, check, config string) *server {
	t.Cleanup(func() { _ = l.Close() })
	return start(t, func(s *server) {
		s.configure("zones:", config+"\nprobe-allow: [127.0.0.0/8]\nzones:")
		s.Write("zones/a.example.zone", strings.Replace(zoneText, "check=none", "check=c", 1)+
			fmt.Sprintf("c._check 60 TXT \"v=check1; %s; port=%d\"\n", check, l.Addr().(*net.TCPAddr).Port))
	})
}

func TestAgentStaysDrained(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	var silent atomic.Bool
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			if !strings.HasPrefix(c.LocalAddr().String(), "127.1.") {
				fmt.Fprintln(c, "up")
			} else if !silent.Load() {
				fmt.Fprintln(c, "drain")
			}
			_ = c.Close()
		}
	}()
	s := startProbing(t, l, "type=agent; every=10s; timeout=10s", "")
	s.await("the drain", func() bool { return s.expect("udp", "www", "127.2.0.1") == nil })
	silent.Store(true)
	s.upgrade()
	s.must(s.expect("udp", "www", "127.2.0.1"))
}

// A new process would report itself ready, and attract anycast traffic that it can't steer.
func TestIsolatedServerRefuses(t *testing.T) {
	harness.NeedsNamespaces(t)
	t.Parallel()
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(t.Context(), "tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	harness.MustRun(t, "ip", "route", "replace", "192.0.2.0/24", "dev", "lo")
	s := startProbing(t, l, "type=tcp; every=1s; timeout=200ms", `anchors: ["tcp://192.0.2.1:80", "tcp://192.0.2.2:80"]`)
	raw, _ := l.(*net.TCPListener).SyscallConn()
	_ = raw.Control(func(fd uintptr) { // drop every packet
		s.must(unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}}))
	})
	s.await("the isolation", func() bool {
		status, err := s.client().Status(t.Context(), false)
		return err == nil && status.Nodes.Isolation.Isolated
	})
	s.failUpgrade("isolated")
}

func TestFailedReloadIsRemembered(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.configure("zones:", "zonez:")
	_, _ = s.Run("reload")
	s.installFaulty("crash")
	s.failUpgrade("exit status 7")
	if out, _ := s.Run("status"); !strings.Contains(out, "zonez") {
		t.Errorf("the status does not name the unknown key zonez:\n%s", out)
	}
}

// The new process might otherwise accept a key that the reload has revoked.
func TestReloadCancelsUpgrade(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.installScript(fmt.Sprintf(`%[1]s reload --socket control.sock; exec %[1]s "$@"`, target.Binary))
	s.failUpgrade("reloaded")
}

func TestCookiesStayValid(t *testing.T) {
	t.Parallel()
	s := start(t)
	// RFC 7873 5.4: without a question, an invalid server cookie gets BADCOOKIE.
	ask := func(s *server, cookie string, want int) string {
		t.Helper()
		m := new(dns.Msg).SetEdns0(1232, false)
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: cookie}}
		r, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(m, s.addr)
		if err != nil || r.Rcode != want {
			t.Fatalf("got %v, %v, want RCODE %d", r, err, want)
		}
		return r.IsEdns0().Option[0].String()
	}
	cookie := ask(s, "0123456789abcdef", dns.RcodeSuccess)
	ask(start(t), cookie, dns.RcodeBadCookie)
	s.upgrade()
	ask(s, cookie, dns.RcodeSuccess)
	s.installFaulty("crash")
	s.failUpgrade("exit status 7")
	_, err := s.Run("reload")
	s.must(err)
	ask(s, cookie, dns.RcodeSuccess)
}
