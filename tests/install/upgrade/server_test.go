// Package upgrade tests geodns upgrade on real processes, without a service manager.
package upgrade

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/internal/base/handover"
	"geodns/internal/control"
	"geodns/internal/zonestore"
	"geodns/tests/harness"
)

var target harness.Target

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "faulty" {
		faulty(os.Args[2])
	}
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	// Adopt the new processes, to see their exit codes.
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	os.Exit(harness.Main(m, &target))
}

// faulty acts as a release that crashes or hangs while it holds the sockets and the store.
func faulty(how string) {
	debug.SetGCPercent(-1) // the collector would close the link and the store
	old, err := handover.Inherit()
	if err == nil {
		_, err = old.Sockets("faulty")
	}
	if err == nil {
		err = old.AwaitStore(new(any))
	}
	if err == nil {
		_, err = zonestore.Open("geodns.db", slog.Default())
	}
	if err != nil {
		os.Exit(1)
	}
	if how == "hang" {
		fmt.Fprintln(os.Stderr, "hanging as", os.Getpid())
		time.Sleep(time.Minute) // the hang
	}
	os.Exit(7)
}

const (
	secret   = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI="
	zoneText = `@ 60 SOA ns1 hostmaster 1 60 60 600 60
@ 60 NS ns1
ns1 60 A 127.0.0.1
www 60 A 127.1.0.1
www 60 A 127.2.0.1
lon._site 60 TXT "v=site1; net=127.1.0.0/16"
nyc._site 60 TXT "v=site1; net=127.2.0.0/16"
www._steer 60 TXT "v=steer2; check=none; policy=failover; order=lon,nyc"
`
)

// server is a geodns started through a symbolic link, which selects the next binary.
type server struct {
	testing.TB
	*harness.Machine
	addr, http, api string
	config          string
	pid             int
}

func start(t testing.TB, adjust ...func(*server)) *server {
	s := &server{TB: t, Machine: harness.NewMachine(t, "server", target.Binary), addr: harness.FreePort(t).String(), http: harness.FreePort(t).String()}
	s.Config = "geodns.yaml"
	s.Socket = s.Path("control.sock")
	s.api = harness.FreePort(t).String()
	s.config = fmt.Sprintf(`listen: [%s]
http: %s
zones: zones
store: geodns.db
control: control.sock
keys: [{name: key., algorithm: hmac-sha256, secret: "%s"}]
transfer: {allow: ["key:key."]}
zone: {a.example: {updates: [{key: key.}]}}
api: {listen: [%q], tokens: {job: {sha256: %x, drain: [lon]}}}
`, s.addr, s.http, secret, s.api, sha256.Sum256([]byte(secret)))
	s.Write("geodns.yaml", s.config)
	s.Write("zones/a.example.zone", zoneText)
	s.InstallBinary(target.Binary)
	for _, f := range adjust {
		f(s)
	}
	s.Start()
	s.pid = s.Pid()
	return s
}

func (s *server) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// configure writes the initial configuration with replacements.
func (s *server) configure(oldNew ...string) {
	s.Write("geodns.yaml", strings.NewReplacer(oldNew...).Replace(s.config))
}

func (s *server) installScript(text string) {
	s.Write("script", "#!/bin/sh\n"+text+"\n")
	s.InstallBinary(s.Path("script"))
}

func (s *server) installFaulty(how string) {
	self, _ := os.Executable()
	s.installScript("exec " + self + " faulty " + how)
}

func (s *server) await(what string, done func() bool) {
	s.Helper()
	if !harness.Within(2*time.Minute, 10*time.Millisecond, done) {
		s.Fatal("timed out waiting for " + what)
	}
}

func (s *server) awaitLog(text string) {
	s.Helper()
	s.await(text, func() bool { return strings.Contains(s.WholeLog(), text) })
}

// awaitExit waits for a process to exit with code 0.
func (s *server) awaitExit(pid int) {
	s.Helper()
	if pid == s.Pid() {
		s.must(s.AwaitExit())
		return
	}
	var status syscall.WaitStatus
	s.await("the process to exit", func() bool {
		exited, _ := syscall.Wait4(pid, &status, syscall.WNOHANG, nil)
		return exited == pid
	})
	if status != 0 {
		s.Errorf("process %d ended with status %#x", pid, status)
	}
}

// beginUpgrade upgrades without waiting for the old process, whose ID it returns.
func (s *server) beginUpgrade(flags ...string) (old int) {
	s.Helper()
	out, err := s.Run(append([]string{"upgrade", "-o", "json"}, flags...)...)
	s.must(err)
	var result control.UpgradeResult
	s.must(json.Unmarshal([]byte(out), &result))
	old, s.pid = s.pid, result.PID
	return old
}

func (s *server) upgrade(flags ...string) {
	s.Helper()
	s.awaitExit(s.beginUpgrade(flags...))
}

func (s *server) failUpgrade(reason string, flags ...string) {
	s.Helper()
	if out, err := s.Run(append([]string{"upgrade"}, flags...)...); err == nil || !strings.Contains(out, reason) {
		s.Errorf("upgrade should fail with %q, but printed: %s", reason, out)
	}
}

// retry fails the test unless an attempt succeeds. The old process waits only so long for a late request, so an attempt
// that a busy machine has stretched beyond that limit proves nothing, and is repeated.
func (s *server) retry(limit time.Duration, attempt func() bool) {
	s.Helper()
	for range 5 {
		began := time.Now()
		if attempt() {
			return
		}
		if took := time.Since(began); took < limit {
			s.Fatalf("no response, although the whole attempt took only %v", took)
		}
	}
	s.Error("five attempts got no response")
}

// exchange sends a message once, and fails unless the response is NOERROR.
func (s *server) exchange(network string, m *dns.Msg) (*dns.Msg, error) {
	c := dns.Client{Net: network, Timeout: harness.Patience, TsigSecret: map[string]string{"key.": secret}}
	r, _, err := c.Exchange(m, s.addr)
	if err == nil && r.Rcode != dns.RcodeSuccess {
		err = fmt.Errorf("got %s for %s", dns.RcodeToString[r.Rcode], m.Question[0].Name)
	}
	return r, err
}

func question(host string) *dns.Msg { return new(dns.Msg).SetQuestion(host+".a.example.", dns.TypeA) }

func signed(m *dns.Msg) *dns.Msg { return m.SetTsig("key.", dns.HmacSHA256, 300, time.Now().Unix()) }

func (s *server) expect(network, host, address string) error {
	r, err := s.exchange(network, question(host))
	if err == nil && (len(r.Answer) != 1 || dns.Field(r.Answer[0], 1) != address) {
		err = fmt.Errorf("got %v, want %s", r.Answer, address)
	}
	return err
}

func addition(host string) *dns.Msg {
	rr, _ := dns.NewRR(host + ".a.example. 60 A 127.0.0.9")
	m := new(dns.Msg).SetUpdate("a.example.")
	m.Insert([]dns.RR{rr})
	return signed(m)
}

// add adds a host by a dynamic update, and expects the very next query to find it.
func (s *server) add(network, host string) error {
	if _, err := s.exchange(network, addition(host)); err != nil {
		return err
	}
	return s.expect("udp", host, "127.0.0.9")
}

// descriptors counts the open files whose description contains kind.
func (s *server) descriptors(kind string) (n int) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", s.pid))
	for _, link := range links {
		if to, _ := os.Readlink(link); strings.Contains(to, kind) {
			n++
		}
	}
	return n
}
