// Package promotion owns the drills of a primary that moves: real servers that share one configuration file,
// each in a network namespace, with BIND and unbound beside them.
//
// Invariant: only the measuring run enforces a time limit. Any other waits for effects.
package promotion

import (
	"cmp"
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/suite"
)

const (
	patience = 90 * time.Second
	origin   = "shop.example."
	zoneFile = "zones/shop.example.zone"
	keyName  = "key."
)

var (
	target    harness.Target
	measuring = suite.Timings.Chosen()
	networks  atomic.Int32
)

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	// Adopt the processes that upgrades start, so that none outlives the tests.
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	_ = flag.Set("test.parallel", "16") // the drills mostly wait
	os.Exit(harness.Main(m, &target))
}

func secret(n int) string { return base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%032d", n)) }

// cluster is three servers at three sites. The test is the router between them.
type cluster struct {
	*testing.T
	id       int
	servers  []*server
	relative bool // the servers get a relative --config, so that the paths they report are relative too
}

// server is a name server, or another program.
type server struct {
	c               *cluster
	name, addr, dir string
	binary          string // if it is not the one under test
	site            *harness.Site
	group           int // the process group, which outlasts upgrades
	control         *control.Client
}

// newCluster prepares the servers with the same files. ns1 and ns2 are signers.
func newCluster(t *testing.T) (c *cluster, ns1, ns2, ns3 *server) {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has fleet.servers")
	}
	harness.NeedsNamespaces(t)
	if !measuring {
		t.Parallel()
	}
	c = &cluster{T: t, id: int(networks.Add(1)%250 + 1)}
	c.must(harness.NoteSources("../.."))
	for i := 1; i <= 3; i++ {
		s := c.newServer(fmt.Sprint("ns", i), c.address(i, 10))
		s.site = harness.NewRoutedSite(t, c.id, i)
		c.must(os.Mkdir(s.path("zones"), 0o700))
		harness.WriteTinyDatabase(t, s.path("world.mmdb")) // the built-in data would dominate the startup time
		c.servers = append(c.servers, s)
	}
	c.write("fleet.key", secret(0)+"\n")
	c.write("geodns.yaml", c.common()+c.list())
	c.write(zoneFile, c.zone())
	return c, c.servers[0], c.servers[1], c.servers[2]
}

func (c *cluster) newServer(name, addr string) *server {
	dir, err := os.MkdirTemp("", "promotion") // Unix socket paths must be short
	c.must(err)
	s := &server{c: c, name: name, addr: addr, dir: dir, control: control.NewClient(filepath.Join(dir, "socket"))}
	s.control.Timeout = patience
	c.Cleanup(s.remove)
	return s
}

func (c *cluster) address(site, host int) string { return fmt.Sprintf("10.%d.%d.%d", c.id, site, host) }

// common returns the settings that do not depend on fleet.servers.
func (c *cluster) common() string {
	return fmt.Sprintf(`http: ""
workers: 1
store: state/geodns.db
control: socket
geo: {database: world.mmdb}
probe-allow: [10.0.0.0/8]
dnssec: {resolver: off}
keys: [{name: %s, algorithm: hmac-sha256, secret: %q}]
zone: {%s: {dnssec: on, updates: [{key: %[1]s, names: ["*"]}]}}
`, keyName, secret(-1), origin)
}

func (c *cluster) list() string {
	text := "fleet:\n  key-file: fleet.key\n  servers:\n"
	for i, s := range c.servers {
		text += fmt.Sprintf("    - {name: %s, address: %s, site: s%d, signer: %t}\n", s.name, s.addr, i+1, i < 2)
	}
	return text
}

// zone returns a zone file in which www has a node at each of two sites, and db fails over between them.
func (c *cluster) zone(more ...string) string {
	return fmt.Sprintf(`$TTL 0
@ 60 SOA ns1 hostmaster 1 3600 600 604800 60
@ 60 NS ns1
ns1 60 A %s
fra._site TXT "v=site1; net=192.0.2.0/28"
dub._site TXT "v=site1; net=192.0.2.16/28"
www A 192.0.2.1
www A 192.0.2.17
www._steer TXT "v=steer1; policy=all"
db A 192.0.2.2
db A 192.0.2.18
db._steer TXT "v=steer1; policy=failover; order=fra,dub; failback=manual"
%s
`, c.servers[0].addr, strings.Join(more, "\n"))
}

const plainZone = "@ 60 SOA ns1 hostmaster 1 3600 600 604800 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n"

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// unless returns detail as an error, unless ok.
func unless[T any](ok bool, detail T) error {
	if ok {
		return nil
	}
	return fmt.Errorf("%+v", detail)
}

// await waits until try succeeds on the given servers, or else on all that run.
func (c *cluster) await(what string, try func(*server) error, servers ...*server) {
	c.Helper()
	c.awaitEvery(shortPause, what, try, servers...)
}

// awaitOutput is like await, for a condition that runs a command each time.
func (c *cluster) awaitOutput(what string, try func(*server) error, servers ...*server) {
	c.Helper()
	pause := 7 * shortPause
	if measuring {
		pause = shortPause
	}
	c.awaitEvery(pause, what, try, servers...)
}

const shortPause = 100 * time.Millisecond

func (c *cluster) awaitEvery(pause time.Duration, what string, try func(*server) error, servers ...*server) {
	c.Helper()
	if servers == nil {
		servers = slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return s.group == 0 })
	}
	longPause := max(pause, 3*shortPause)
	if measuring {
		longPause = pause
	}
	for _, s := range servers {
		attempt := func() error { return try(s) }
		// A long wait polls less often.
		if harness.Retry(time.Second, pause, attempt) == nil {
			continue
		}
		if err := harness.Retry(patience, longPause, attempt); err != nil {
			c.Fatalf("timed out waiting until %s on %s: %v", what, s.name, err)
		}
	}
}

// awaitAnswer waits until a name has the given addresses. A relative name is in the main zone.
func (c *cluster) awaitAnswer(name, want string, servers ...*server) {
	c.Helper()
	c.await(name+" is "+want, func(s *server) error { return s.expect(name, want) }, servers...)
}

// awaitProblem waits until a server has a problem with a code, or no longer has it.
func (c *cluster) awaitProblem(s *server, code problem.Code, has bool) {
	c.Helper()
	c.await(fmt.Sprint(code, " is ", has), func(s *server) error {
		status, err := s.status()
		return cmp.Or(err, unless(has == slices.ContainsFunc(status.Problems, func(p problem.Problem) bool { return p.Code == code }), status.Problems))
	}, s)
}

// awaitPrimary waits until all running servers follow one primary, and have its records and no other's.
func (c *cluster) awaitPrimary(primary *server, term uint64) {
	c.Helper()
	c.await(primary.name+" is the primary", func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		phase := map[bool]string{true: "writing", false: "following"}[s == primary]
		if r := status.Role; r.Primary != primary.name || r.Term != term || r.Phase != phase || len(status.Reasons) > 0 {
			return fmt.Errorf("%+v, %q", r, status.Reasons)
		}
		want, err := primary.export()
		got, gotErr := s.export()
		return cmp.Or(err, gotErr, unless(got == want, got+"\nthe primary has\n"+want))
	})
}

// awaitKeys waits until the signers have the keys.
func (c *cluster) awaitKeys() {
	c.Helper()
	c.await("the keys are here", func(s *server) error { return unless(len(s.files("state/keys/*.private")) > 0, "no file") }, c.servers[:2]...)
}

// begin starts all servers, and makes ns1 the primary of a signed zone.
func (c *cluster) begin() {
	c.Helper()
	for _, s := range c.servers {
		s.start()
	}
	c.servers[0].must("promote")
	c.await("the zone is signed", func(s *server) error {
		_, err := s.key()
		return err
	})
	c.awaitKeys()
	c.awaitPrimary(c.servers[0], 1)
}

func (c *cluster) write(name, text string) {
	for _, s := range c.servers {
		s.write(name, text)
	}
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *server) files(pattern string) []string {
	list, err := filepath.Glob(s.path(pattern))
	s.c.must(err)
	return list
}

// write replaces a file atomically.
func (s *server) write(name, text string) {
	s.c.must(os.WriteFile(s.path("new"), []byte(text), 0o600))
	s.c.must(os.Rename(s.path("new"), s.path(name)))
}

// setLink connects or disconnects the server's site.
func (s *server) setLink(up bool) {
	for _, other := range slices.DeleteFunc(slices.Clone(s.c.servers), func(o *server) bool { return o == s }) {
		harness.SetLink(s.c, s.addr, other.addr, up)
	}
}

func (s *server) program() string { return cmp.Or(s.binary, target.Binary) }

func (s *server) launch(words ...string) {
	harness.CheckLog(s.c, s.name, s.log())
	log, err := os.Create(s.path("log"))
	s.c.must(err)
	defer log.Close()
	s.group = harness.StartGroup(s.c, s.dir, log, words...)
}

// launchServer starts geodns, which finds its entry by its address.
func (s *server) launchServer() {
	s.c.Helper()
	binary, err := filepath.Abs(s.program())
	s.c.must(cmp.Or(err, os.MkdirAll(s.path("state"), 0o700)))
	config := s.path("geodns.yaml")
	if s.c.relative {
		config = filepath.Base(config)
	}
	s.launch(append(s.site.Enter(), binary, "serve", "--config", config)...)
}

// start returns when the server takes commands.
func (s *server) start() {
	s.c.Helper()
	s.launchServer()
	s.c.await("it has started", func(s *server) error { return unless(strings.Contains(s.log(), "server-started"), "see its log") }, s)
}

func (s *server) kill() {
	harness.KillGroup(s.c, s.group)
	s.group = 0
}

func (s *server) remove() {
	s.kill()
	harness.CheckLog(s.c, s.name, s.log())
	if log := s.log(); s.c.Failed() {
		s.c.Errorf("log of %s:\n%s", s.name, log[max(0, len(log)-4000):])
	}
	_ = os.RemoveAll(s.dir)
}

func (s *server) log() string {
	text, _ := os.ReadFile(s.path("log"))
	return string(text)
}

// run runs a command against the server. An error includes its output.
func (s *server) run(args ...string) (string, error) {
	out, err := exec.Command(s.program(), append(args, "--socket", s.path("socket"))...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("geodns %s on %s: %w: %s", args[0], s.name, err, out)
	}
	return string(out), err
}

func (s *server) must(args ...string) string {
	s.c.Helper()
	out, err := s.run(args...)
	s.c.must(err)
	return out
}

// says runs a command, and checks that its output has all the given parts.
func (s *server) says(command string, parts ...string) {
	s.c.Helper()
	out := s.must(strings.Fields(command)...)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			s.c.Errorf("geodns %s on %s lacks %q:\n%s", command, s.name, part, out)
		}
	}
}

func (s *server) status() (control.Status, error) {
	return s.control.Status(context.Background(), false)
}

// export returns what geodns zone export prints for the main zone, without starting a process.
func (s *server) export() (string, error) {
	var text strings.Builder
	err := s.control.Export(context.Background(), origin, control.ExportRequest{}, &text)
	return text.String(), err
}

func absolute(name string) string {
	if dns.IsFqdn(name) {
		return name
	}
	return name + "." + origin
}

func (s *server) ask(name string, t uint16) (*dns.Msg, error) {
	r, _, err := (&dns.Client{Timeout: 30 * time.Second}).Exchange(new(dns.Msg).SetQuestion(absolute(name), t).SetEdns0(1232, true), s.addr+":53")
	return r, err
}

func (s *server) key() (*dns.DNSKEY, error) {
	r, err := s.ask(origin, dns.TypeDNSKEY)
	if err != nil || len(r.Answer) == 0 {
		return nil, cmp.Or(err, unless(false, r))
	}
	return r.Answer[0].(*dns.DNSKEY), nil
}

// expect returns an error unless a name has the given addresses, or else the given response code.
func (s *server) expect(name, want string) error {
	r, err := s.ask(name, dns.TypeA)
	if err != nil {
		return err
	}
	var list []string
	for _, rr := range r.Answer {
		if a, ok := rr.(*dns.A); ok {
			list = append(list, a.A.String())
		}
	}
	slices.Sort(list)
	got := cmp.Or(strings.Join(list, " "), dns.RcodeToString[r.Rcode])
	return unless(got == want, fmt.Sprintf("%s is %q, want %q", name, got, want))
}

// added is the address that updates add.
const added = "192.0.2.200"

// update adds a name, and returns nil if that was acknowledged.
func (s *server) update(name string) error {
	rr, err := dns.NewRR(absolute(name) + " 0 A " + added)
	if err != nil {
		return err
	}
	m := new(dns.Msg).SetUpdate(origin)
	m.Insert([]dns.RR{rr})
	return s.send(m)
}

// send signs and sends an update, and returns nil if it was acknowledged.
func (s *server) send(m *dns.Msg) error {
	return harness.SendUpdate(m, "tcp", s.addr+":53", keyName, secret(-1))
}

// add sends an update until it is acknowledged, and waits until all running servers have it.
func (s *server) add(name string) {
	s.c.Helper()
	s.c.await("an update is acknowledged", func(s *server) error { return s.update(name) }, s)
	s.c.awaitAnswer(name, added)
}
