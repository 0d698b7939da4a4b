package transfers

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// target is the server under test: TestMain builds it once.
var target harness.Target

func TestMain(m *testing.M) {
	flag.Parse()
	// The tests mostly wait, so run several in parallel.
	if err := flag.Set("test.parallel", "4"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(harness.Main(m, &target))
}

// The TSIG keys for transfers and updates.
const (
	keyName = "xfer.example."
	secret  = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
	updName = "update.example."
	updKey  = "ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA="
)

// network is a range of loopback addresses and a port, reserved for one test's servers.
type network struct {
	t       *testing.T
	prefix  string // the first three octets
	port    int
	tlsPort int
	dir     string
}

var taken sync.Map // prefixes in use

func newNetwork(t *testing.T) *network {
	t.Helper()
	if err := harness.NoteSources(); err != nil {
		t.Fatal(err)
	}
	// t.TempDir would be too long for a Unix socket path.
	dir, err := os.MkdirTemp("", "gs")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	n := &network{t: t, dir: dir, port: int(harness.FreePort(t).Port()), tlsPort: int(harness.FreePort(t).Port())}
	for n.prefix == "" {
		p := fmt.Sprintf("127.%d.%d", 2+rand.IntN(120), 1+rand.IntN(250))
		if _, held := taken.LoadOrStore(p, true); !held {
			n.prefix = p
		}
	}
	return n
}

// bindHost is BIND's host number. BIND only listens on addresses assigned to an interface, so it
// cannot use the network's range.
const bindHost = 0

// addr returns a host's address.
func (n *network) addr(host int) string {
	if host == bindHost {
		return "127.0.0.1"
	}
	return fmt.Sprintf("%s.%d", n.prefix, host)
}

// at returns a host's address and port in geodns syntax.
func (n *network) at(host int) string { return fmt.Sprintf("%s:%d", n.addr(host), n.port) }

// server is a running server.
type server struct {
	*harness.Machine
	n       *network
	kind    harness.Kind
	host    int
	command []string
	base    int // number of open sockets after startup
	// hasFiles is true for other software that is a primary.
	hasFiles bool
}

// serve starts a program as a server.
func (n *network) serve(kind harness.Kind, host int, path string, args ...string) *server {
	n.t.Helper()
	s := &server{Machine: n.machine(host), n: n, kind: kind, host: host, command: append([]string{path}, args...)}
	s.boot()
	return s
}

func (n *network) machine(host int) *harness.Machine {
	m := harness.NewMachine(n.t, n.addr(host), target.Binary)
	m.Dir = n.home(host) // it outlasts a change of the host's software
	m.Config = m.Path("geodns.yaml")
	return m
}

// home returns a server's directory.
func (n *network) home(host int) string {
	n.t.Helper()
	dir := filepath.Join(n.dir, fmt.Sprint(host))
	if err := os.MkdirAll(filepath.Join(dir, "zones"), 0o755); err != nil {
		n.t.Fatal(err)
	}
	return dir
}

// boot starts or restarts the server and waits until it responds.
func (s *server) boot() {
	s.n.t.Helper()
	s.launch()
	m := new(dns.Msg).SetQuestion("nothing.invalid.", dns.TypeSOA)
	client := &dns.Client{Net: "tcp", Timeout: time.Second}
	until(s.n.t, string(s.kind)+" answers", func() bool {
		if s.HasExited() {
			s.n.t.Fatalf("%s has ended:\n%s", s.kind, s.WholeLog())
		}
		_, _, err := client.Exchange(m, s.at())
		return err == nil
	}, s.log)
	s.base = s.sockets()
}

// launch starts the server without waiting for anything.
func (s *server) launch() { s.LaunchProgram(s.command...) }

func (s *server) sockets() int { return harness.CountSockets(s.Pid()) }
func (s *server) addr() string { return s.n.addr(s.host) }
func (s *server) at() string   { return s.n.at(s.host) }
func (s *server) log() string  { return s.WholeLog() }

// stop stops geodns as a service manager would, and reports any problems.
func (s *server) stop() {
	s.n.t.Helper()
	if !harness.Within(5*time.Second, 10*time.Millisecond, func() bool { return s.sockets() <= s.base+spare }) {
		s.n.t.Errorf("the geodns at %s leaks sockets: %d after the start, %d now", s.addr(), s.base, s.sockets())
	}
	s.Stop()
}

// spare is the number of extra sockets not counted as leaks. It allows for NOTIFY and for
// connections that peers keep open.
const spare = 8

// setup is a test's geodns configuration.
type setup struct {
	zones     map[string]string // zone text by name (no trailing dot)
	secondary map[string][]int  // primaries by zone name
	notify    []int             // hosts to notify
	more      string            // extra configuration lines
	key       string            // transfer secret; defaults to keyName's
	within    []string          // command prefix
	strip     string            // the option of keyName in transfer.allow, if any
}

// geodns starts a geodns server.
func (n *network) geodns(host int, s setup) *server {
	n.t.Helper()
	dir := n.home(host)
	for name, text := range s.zones {
		write(n.t, text, dir, "zones", name+".zone")
	}
	n.configure(host, s)
	command := append(append([]string(nil), s.within...), target.Binary, "serve", "--config", filepath.Join(dir, "geodns.yaml"))
	g := n.serve(harness.Geodns, host, program(n.t, command[0]), command[1:]...)
	for name := range s.zones {
		if strings.Contains(s.more, "dnssec") { // a signed zone waits for what others answer about its keys
			until(n.t, name+" is served", func() bool { return serialOf(g.at(), name+".") != 0 }, g.log)
		} else if serialOf(g.at(), name+".") == 0 {
			n.t.Fatalf("%s is not served:\n%s", name, g.log())
		}
	}
	n.t.Cleanup(func() {
		if g.Group != 0 {
			g.stop()
		}
	})
	return g
}

// configure writes a geodns configuration file.
func (n *network) configure(host int, s setup) {
	n.t.Helper()
	key := s.key
	if key == "" {
		key = secret
	}
	var b strings.Builder
	fmt.Fprintf(&b, "listen: [%q]\nzones: zones\nstore: store/geodns.db\ncontrol: control.sock\nhttp: \"%s:8053\"\n", n.at(host), n.addr(host))
	b.WriteString("risky-changes: warn\n") // random changes delete mail hosts and zones
	if !strings.Contains(s.more, "geo:") {
		b.WriteString("geo: {database: world.mmdb}\n")
	}
	fmt.Fprintf(&b, "log: {format: json}\nkeys:\n  - {name: %s, algorithm: hmac-sha256, secret: %q}\n", keyName, key)
	fmt.Fprintf(&b, "  - {name: %s, algorithm: hmac-sha256, secret: %q}\n", updName, updKey)
	peer := fmt.Sprintf("%q", "key:"+keyName)
	if s.strip != "" {
		peer = fmt.Sprintf("{peer: %s, strip: %s}", peer, s.strip)
	}
	fmt.Fprintf(&b, "transfer:\n  allow: [%s]\n  notify: [", peer)
	for _, h := range s.notify {
		fmt.Fprintf(&b, "{to: %q, key: %s}, ", n.at(h), keyName)
	}
	b.WriteString("]\nsecondary:\n")
	for zone, primaries := range s.secondary {
		fmt.Fprintf(&b, "  - {zone: %s, key: %s, primaries: [", zone, keyName)
		for _, h := range primaries {
			fmt.Fprintf(&b, "%q, ", n.at(h))
		}
		b.WriteString("]}\n")
	}
	b.WriteString(s.more)
	database := filepath.Join(n.home(host), "world.mmdb")
	if _, err := os.Stat(database); err != nil {
		harness.WriteTinyDatabase(n.t, database) // the built-in data would dominate the startup time
	}
	write(n.t, b.String(), n.home(host), "geodns.yaml")
}

// control runs a geodns command on a running server.
func (s *server) control(args ...string) string {
	s.n.t.Helper()
	return run(s.n.t, s.Dir, "", target.Binary, append(args, "--config", filepath.Join(s.Dir, "geodns.yaml"))...)
}
