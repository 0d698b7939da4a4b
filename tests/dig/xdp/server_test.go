// Package xdp tests AF_XDP with real processes, on veth links between network namespaces.
package xdp

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

func needsXDP(t *testing.T) {
	t.Helper()
	harness.NeedsNamespaces(t)
	if users, _ := os.ReadFile("/proc/self/uid_map"); target.Kind != harness.Geodns || !strings.Contains(string(users), "4294967295") {
		needs.Unmet(t, "geodns, and root outside a user namespace")
	}
	must(t, harness.NoteSources())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	if !harness.Within(harness.Patience, 5*time.Millisecond, done) {
		t.Fatal("timed out waiting for " + what)
	}
}

const (
	secret = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI="
	nobody = 65534
	xdpKey = "xdp: {interfaces: [eth0]}\n"
	config = `listen: ["0.0.0.0:53", "[::]:53"]
workers: 1
http: "127.0.0.1:8053"
zones: zones
store: geodns.db
control: control.sock
limits: {udp-payload: 4096}
rrl: {mode: off}
keys: [{name: key., algorithm: hmac-sha256, secret: "` + secret + `"}]
transfer: {allow: ["key:key."]}
zone: {a.example: {updates: [{key: key.}]}}
`
)

// documented holds the capabilities that docs/xdp.md asks for.
var documented = []uintptr{unix.CAP_NET_BIND_SERVICE, unix.CAP_BPF, unix.CAP_NET_ADMIN, unix.CAP_NET_RAW, unix.CAP_IPC_LOCK}

var sites atomic.Int32

// server is an unprivileged geodns in its own namespace, behind a veth with two queues.
type server struct {
	*testing.T
	site      *harness.Site
	dir, link string // link is the test's end of the veth
	net4      string // the test is at .1 and the server at .10
	net6      string // likewise at ::1 and ::10
	cmd       *exec.Cmd
}

func newServer(t *testing.T) *server {
	needsXDP(t)
	t.Parallel()
	n := sites.Add(1)
	dir, err := os.MkdirTemp("", "gd") // t.TempDir is too long for a Unix socket
	must(t, err)
	s := &server{T: t, dir: dir, link: fmt.Sprint("out", n), net4: fmt.Sprintf("10.%d.%d.", 1+n/256, n%256), net6: fmt.Sprintf("2001:db8:%d::", n)}
	s.site = harness.NewSite(t, fmt.Sprintf("10.%d.%d", 128+n/256, n%256), fmt.Sprint("unused", n), "unused")
	s.connect(2)

	must(t, os.Mkdir(filepath.Join(dir, "zones"), 0o755))
	zone := harness.ZoneText(1, 3)
	for _, size := range []int{1100, 1300, 3000} {
		zone += fmt.Sprintf("big%d 60 TXT%s\n", size, strings.Repeat(" "+strings.Repeat("x", 99), size/100))
	}
	s.write("zones/a.example.zone", zone)
	s.write("geodns.yaml", config+xdpKey)
	must(t, os.Chown(dir, nobody, nobody))
	must(t, os.Chmod(filepath.Dir(target.Binary), 0o755))
	t.Cleanup(func() {
		if t.Failed() || strings.Contains(s.log(), "panic") {
			t.Errorf("the server's log:\n%s", s.log())
		}
		_ = os.RemoveAll(dir)
	})
	return s
}

// connect creates the veth. The server's end has two receive queues.
func (s *server) connect(sendQueues int) {
	ip := func(line string) { harness.MustRun(s.T, "ip", strings.Fields(line)...) }
	ip(fmt.Sprintf("link add %s numtxqueues 2 numrxqueues 2 address %s up type veth peer name eth0 numtxqueues %d numrxqueues 2 address %s netns %d", s.link, clientMAC, sendQueues, serverMAC, s.site.PID))
	ip("address add " + s.net4 + "1/24 dev " + s.link)
	ip("address add " + s.net6 + "1/64 nodad dev " + s.link)
	s.site.IP("link set eth0 up", "address add "+s.net4+"10/24 dev eth0", "address add "+s.net6+"10/64 nodad dev eth0")
}

// start returns a server that is serving over AF_XDP.
func start(t *testing.T) *server {
	s := newServer(t)
	s.run(documented...)
	s.awaitLog(1, `xdp-started.*native.*queues\W+2`)
	return s
}

func (s *server) run(capabilities ...uintptr) {
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(s.T, err)
	defer log.Close()
	cmd := exec.Command(target.Binary, "serve", "--config", "geodns.yaml")
	cmd.Dir, cmd.Stderr, s.cmd = s.dir, log, cmd
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Credential: &syscall.Credential{Uid: nobody, Gid: nobody}, AmbientCaps: capabilities}
	s.site.Within(cmd.Start)
	s.Cleanup(func() { _, _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL), cmd.Wait() })
}

func (s *server) write(name, text string) {
	must(s.T, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644))
}

func (s *server) log() string {
	text, _ := os.ReadFile(filepath.Join(s.dir, "log"))
	return string(text)
}

func (s *server) awaitLog(times int, pattern string) {
	s.Helper()
	re := regexp.MustCompile(pattern)
	await(s.T, pattern, func() bool { return len(re.FindAllString(s.log(), -1)) >= times })
}

func (s *server) command(args ...string) error {
	if out, err := exec.Command(target.Binary, append(args, "--socket", filepath.Join(s.dir, "control.sock"))...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// inside runs a command in the server's namespace, and returns its output.
func (s *server) inside(command string) string {
	words := append(s.site.Enter(), strings.Fields(command)...)
	return harness.MustRun(s.T, words[0], words[1:]...)
}

func (s *server) attached() bool { return strings.Contains(s.inside("ip link show eth0"), "xdp") }

// bySockets returns how many datagrams the server has read from UDP sockets.
func (s *server) bySockets() (n int) {
	for _, file := range []string{"snmp", "snmp6"} {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", s.site.PID, file))
		must(s.T, err)
		count, _ := strconv.Atoi(regexp.MustCompile(`(?:Udp:|Udp6InDatagrams)\s+(\d+)`).FindStringSubmatch(string(text))[1])
		n += count
	}
	return n
}

// ask sends a message over UDP, and reports whether it bypassed the server's sockets.
func (s *server) ask(ip string, m *dns.Msg) (r *dns.Msg, overXDP bool) {
	s.Helper()
	before := s.bySockets()
	c := &dns.Client{Timeout: harness.Patience, UDPSize: 4096, TsigSecret: map[string]string{"key.": secret}}
	r, _, err := c.Exchange(m, "["+ip+"]:53")
	must(s.T, err)
	return r, s.bySockets() == before
}

// expect checks that an ordinary query is answered, and by which path.
func (s *server) expect(overXDP bool) {
	s.Helper()
	for _, ip := range []string{s.net4 + "10", s.net6 + "10"} {
		if r, got := s.ask(ip, query("ns1", dns.TypeA)); len(r.Answer) != 1 || got != overXDP {
			s.Fatalf("%s: over AF_XDP: %t, want %t; response:\n%v", ip, got, overXDP, r)
		}
	}
}

func query(label string, kind uint16) *dns.Msg {
	return new(dns.Msg).SetQuestion(label+".a.example.", kind).SetEdns0(4096, false)
}
