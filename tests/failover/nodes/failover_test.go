// Package nodes tests failover with real nodes. It starts nginx, Postfix, Dovecot and MariaDB, then
// kills, freezes, disconnects or slows them while clients continuously query a server process.
//
// Invariant: guarantees are checked from the answers alone. A node that has been down for longer
// than the failover deadline appears in no answer until it recovers. Only the measuring run enforces
// times. Other runs print them, and check order and outcome.
//
// The tests run in a temporary network namespace, so the host's links and firewall rules are never
// touched.
//
// With -v, the tests print how quickly the answers changed.
//
// The package also runs the commands of docs/runbooks/, breaks nodes as their comments direct ("<!-- test: lose
// 127.0.1.0/24 -->"), and compares the output. GEODNS_TEST_WRITE=1 rewrites it in the pages.
package nodes

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// target is the server under test: TestMain builds it once.
var target harness.Target

func TestMain(m *testing.M) {
	if file := os.Getenv(envFleet); file != "" {
		panic(serveFleet(file))
	}
	flag.Parse()
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	// The scenarios mostly wait, so run more in parallel than there are CPUs. Load tests run on
	// their own. When measuring, scenarios that start up would delay the others.
	if err := flag.Set("test.parallel", either("2", "6")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := harness.Main(m, &target)
	_ = os.RemoveAll(databaseTemplate.dir)
	os.Exit(code)
}

// measuring is true in the run that enforces time limits, which needs an idle machine. Any other run
// must pass even if a process stalls for two seconds.
var measuring = suite.Timings.Chosen()

// either returns the first value in the measuring run, and the second otherwise.
func either[T any](measured, usual T) T {
	if measuring {
		return measured
	}
	return usual
}

// The probe settings and time limits of the measuring run.
const (
	every   = 200 * time.Millisecond
	timeout = 150 * time.Millisecond
	// killed is the deadline if the node's host refuses connections, so that probes fail
	// immediately.
	killed = 500 * time.Millisecond
	// held is the deadline if the check keeps a connection open.
	held = 100 * time.Millisecond
	// back is the deadline for a recovered node to reappear in answers.
	back = 700 * time.Millisecond
)

const (
	// patience is the timeout when waiting for a condition.
	patience = 30 * time.Second
	// moment is how long to watch answers that must not change. It is longer than a probe interval.
	moment = time.Second
	// commandGap is the pause between the attempts of a command, outside the measuring run.
	commandGap = 700 * time.Millisecond
	// stallProof is the probe settings under which a two-second stall changes no verdict.
	stallProof = "every=800ms; timeout=800ms; fall=3; rise=1"
)

var (
	// timing is the probe settings of most scenarios.
	timing = either("every=200ms; timeout=150ms; fall=2; rise=2", stallProof)
	// promise is the failover deadline for timing: fall x every + timeout + 100 ms.
	promise = either(2*every+timeout+100*time.Millisecond, deadStep)
	// slowerTiming and slowerPromise are for probes that log in or negotiate TLS.
	slowerTiming  = either("every=200ms; timeout=200ms; fall=2; rise=1", stallProof)
	slowerPromise = either(700*time.Millisecond, deadStep)
)

// figure prints a duration, and enforces its bound in the measuring run.
func figure(t *testing.T, what string, took, bound time.Duration) {
	t.Helper()
	t.Logf("%s: %v", what, took.Round(time.Millisecond))
	if measuring && took > bound {
		t.Errorf("%s: over the limit of %v", what, bound)
	}
}

// cluster is one scenario: a server, its zone, and the addresses of its nodes.
type cluster struct {
	t      *testing.T
	dir    string
	server *harness.Server
	// prefix is the first three octets of the scenario's addresses, and port is its nodes' port.
	prefix string
	port   int
	// probes is the maximum number of probes in flight.
	probes int
	// config is extra server configuration.
	config string
	// store and control are the optional paths of the server's store and control socket.
	store, control string
}

// taken records the second octets in use by scenarios and their sites.
var taken sync.Map

// newCluster reserves a range of loopback addresses, which need no interface setup.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	if err := harness.NoteSources(); err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, dir: t.TempDir(), port: 10_000 + rand.IntN(20_000)}
	for c.prefix == "" {
		second := 130 + rand.IntN(120)
		if _, held := taken.LoadOrStore(second, true); !held {
			c.prefix = fmt.Sprintf("127.%d.%d", second, 1+rand.IntN(250))
			t.Cleanup(func() { taken.Delete(second) })
		}
	}
	if err := os.Mkdir(filepath.Join(c.dir, "zones"), 0o755); err != nil {
		t.Fatal(err)
	}
	return c
}

// addr returns the scenario's address with the given last octet.
func (c *cluster) addr(last int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf("%s.%d", c.prefix, last))
}

// origin is the zone of all scenarios.
const origin = "cluster.example."

const head = `$ORIGIN ` + origin + `
$TTL 300
@    SOA ns1 hostmaster 1 3600 600 604800 60
     NS  ns1
ns1  A   192.0.2.53
`

// zone writes the zone file atomically. It replaces ADDR with the first three octets, PORT with the
// port, and TIMING and SLOWER with the common probe settings.
func (c *cluster) zone(text string) {
	c.t.Helper()
	text = strings.NewReplacer("ADDR", c.prefix, "PORT", fmt.Sprint(c.port), "TIMING", timing, "SLOWER", slowerTiming).Replace(text)
	file := filepath.Join(c.dir, "zones", strings.TrimSuffix(origin, ".")+".zone")
	if err := os.WriteFile(file+".new", []byte(head+text), 0o644); err != nil {
		c.t.Fatal(err)
	}
	if err := os.Rename(file+".new", file); err != nil {
		c.t.Fatal(err)
	}
}

// eventually polls until a condition holds.
func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	// Some conditions run a command, so the pause grows.
	if !harness.Within(2*every, 20*gap, holds) && !harness.Within(2*patience, every, holds) {
		c.t.Fatalf("timed out waiting until %s", what)
	}
}

// eventuallyPrints is like eventually, for a condition that runs a command each time.
func (c *cluster) eventuallyPrints(what string, holds func() bool) {
	c.t.Helper()
	if measuring {
		c.eventually(what, holds)
	} else if !harness.Within(2*patience, commandGap, holds) {
		c.t.Fatalf("timed out waiting until %s", what)
	}
}

// finds waits until the last verdict that the server logged for each address is the given one.
func (c *cluster) finds(verdict string, list ...netip.Addr) {
	c.t.Helper()
	for _, a := range list {
		change := regexp.MustCompile(`"address":"` + regexp.QuoteMeta(a.String()) + `".*"to":"(\w+)"`)
		c.eventually(fmt.Sprint(a, " is ", verdict), func() bool {
			all := change.FindAllStringSubmatch(c.server.Log(), -1)
			return len(all) > 0 && all[len(all)-1][1] == verdict
		})
	}
}

// logs calls act, and waits until the server logs text once more.
func (c *cluster) logs(text string, act func()) {
	c.t.Helper()
	before := len(c.server.Log())
	act()
	c.eventually("the server logs "+text, func() bool { return strings.Contains(c.server.Log()[before:], text) })
}

// networks locates 127.44/16 in London and 127.1/16 in New York.
const networks = `prefix,country,subdivision,city,lat,lon,asn
127.44.0.0/16,GB,,London,51.51,-0.13,
127.1.0.0/16,US,NY,New York,40.71,-74.01,
`

// The clients' addresses.
const (
	london  = "127.44.0.1"
	newYork = "127.1.0.1"
)

// writeGeography writes networks.csv and world.mmdb. Loading the built-in data would dominate the startup time.
func (c *cluster) writeGeography() {
	c.t.Helper()
	write(c.t, c.dir, "networks.csv", networks)
	harness.WriteTinyDatabase(c.t, filepath.Join(c.dir, "world.mmdb"))
}

// serve starts the server and stops it when the test ends.
func (c *cluster) serve() {
	c.t.Helper()
	c.writeGeography()
	s, err := target.Start(harness.Spec{Dir: c.dir, Probes: c.probes, Config: `listen: ["127.0.0.1:@PORT@"]
zones: zones
store: "` + c.store + `"
control: "` + c.control + `"
http: ""
geo: {database: world.mmdb, networks: networks.csv}
probe-allow: [127.0.0.0/8, 10.0.0.0/8, "fd00::/8"]
` + c.config})
	if err != nil {
		c.t.Fatal(err)
	}
	c.server = s
	c.t.Cleanup(func() {
		if c.server != s {
			return // this server crashed and was replaced
		}
		if err := s.Stop(); err != nil {
			c.t.Error(err)
		} else if c.t.Failed() {
			c.t.Logf("the server printed:\n%s", s.Log())
		}
	})
}
