package primarybyhand

import (
	"cmp"
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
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

// cluster is the fleet of geodns init without its etcd, so that only commands move the primary. The drills make the
// servers' files differ, and so they copy them instead of pulling.
type cluster struct {
	*testing.T
	fleet   *harness.Fleet
	servers []*server
}

// server is a name server, or another program.
type server struct {
	*harness.Machine
	c       *cluster
	control *control.Client
}

// newCluster prepares the servers with the same files. ns1 and ns2 are signers.
func newCluster(t *testing.T) (c *cluster, ns1, ns2, ns3 *server) {
	if !measuring {
		t.Parallel()
	}
	c = &cluster{T: t, fleet: harness.NewFleet(t, target, origin)}
	c.must(harness.NoteSources())
	for _, m := range c.fleet.Members {
		c.servers = append(c.servers, c.asServer(m))
	}
	c.fleet.Clone.Set("fleet:", `http: ""`, "probe-allow: [10.0.0.0/8]",
		fmt.Sprintf("keys: [{name: %s, algorithm: hmac-sha256, secret: %q}]", keyName, secret(-1)),
		fmt.Sprintf(`zone: {%s: {dnssec: on, updates: [{key: %s, names: ["*"]}]}}`, origin, keyName))
	c.write("fleet.key", secret(0)+"\n")
	c.write("geodns.yaml", c.common()+c.list())
	c.write(zoneFile, c.zone())
	return c, c.servers[0], c.servers[1], c.servers[2]
}

// newServer prepares a machine in the test's own network.
func (c *cluster) newServer(name, addr string) *server {
	m := harness.NewMachine(c.T, name, target.Binary)
	m.Addr = addr
	return c.asServer(m)
}

func (c *cluster) asServer(m *harness.Machine) *server {
	s := &server{Machine: m, c: c, control: control.NewClient(m.Socket)}
	s.control.Timeout = patience
	return s
}

// common returns the settings that do not depend on fleet.servers.
func (c *cluster) common() string { return c.fleet.Clone.Read("geodns.yaml") }

// bare is like common, without signing and updates.
func (c *cluster) bare() string { return harness.WithSettings(c.common(), "keys:", "zone:") }

// omitGuards lets the servers accept risky changes, and serve only files that are named for their zones.
func (c *cluster) omitGuards() {
	c.fleet.Clone.Set("risky-changes: warn", "zone-files:")
	c.write("geodns.yaml", c.common()+c.list())
}

func (c *cluster) list() string {
	text := "fleet:\n  key-file: fleet.key\n  servers:\n"
	for i, s := range c.servers {
		text += fmt.Sprintf("    - {name: %s, address: %s, site: s%d, signer: %t}\n", s.Name, s.Addr, i+1, i < 2)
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
www._steer TXT "v=steer2; check=none; policy=all"
db A 192.0.2.2
db A 192.0.2.18
db._steer TXT "v=steer2; check=none; policy=failover; order=fra,dub; failback=manual"
%s
`, c.servers[0].Addr, strings.Join(more, "\n"))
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
		servers = slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return s.Group == 0 })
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
			c.Fatalf("timed out waiting until %s on %s: %v", what, s.Name, err)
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
	c.await(primary.Name+" is the primary", func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		phase := map[bool]string{true: "writing", false: "following"}[s == primary]
		if r := status.Role; r.Primary != primary.Name || r.Term != term || r.Phase != phase || len(status.Reasons) > 0 {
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
		s.Launch()
	}
	for _, s := range c.servers {
		s.AwaitStart()
	}
	c.servers[0].MustRun("promote")
	c.await("the zone is signed", func(s *server) error {
		_, err := s.key()
		return err
	})
	c.awaitKeys()
	c.awaitPrimary(c.servers[0], 1)
}

func (c *cluster) write(name, text string) {
	for _, s := range c.servers {
		s.Write(name, text)
	}
}

func (s *server) files(pattern string) []string {
	list, err := filepath.Glob(s.Path(pattern))
	s.c.must(err)
	return list
}

// setLink connects or disconnects the server's site.
func (s *server) setLink(up bool) {
	for _, other := range slices.DeleteFunc(slices.Clone(s.c.servers), func(o *server) bool { return o == s }) {
		harness.SetLink(s.c, s.Addr, other.Addr, up)
	}
}

// says runs a command, and checks that its output has all the given parts.
func (s *server) says(command string, parts ...string) {
	s.c.Helper()
	out := s.MustRun(strings.Fields(command)...)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			s.c.Errorf("geodns %s on %s lacks %q:\n%s", command, s.Name, part, out)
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
	r, _, err := (&dns.Client{Timeout: 30 * time.Second}).Exchange(new(dns.Msg).SetQuestion(absolute(name), t).SetEdns0(1232, true), s.Addr+":53")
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
func (s *server) expect(name, want string) error { return s.Expect(absolute(name), want) }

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
	return harness.SendUpdate(m, "tcp", s.Addr+":53", keyName, secret(-1))
}

// add sends an update until it is acknowledged, and waits until all running servers have it.
func (s *server) add(name string) {
	s.c.Helper()
	s.c.await("an update is acknowledged", func(s *server) error { return s.update(name) }, s)
	s.c.awaitAnswer(name, added)
}
