// Package statuspage owns the browser tests of the status page: Chromium against the real program, with
// real HTTP nodes.
//
// Invariant: tests wait for conditions. Timings are reported only by benchmarks.
//
// "go test -artifacts" saves screenshots. "make generate PART=pictures" renews those in docs, with the font Inter if it is installed.
package statuspage

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	// Undo Isolate's raised priority, or the browsers would starve other tests.
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, id, 0)
	}
	os.Exit(harness.Main(onPath{m}, &target))
}

// onPath runs geodns from PATH, so that the page shows commands as on an installed server.
type onPath struct{ *testing.M }

func (m onPath) Run() int {
	os.Setenv("PATH", filepath.Dir(target.Binary)+":"+os.Getenv("PATH"))
	target.Binary = filepath.Base(target.Binary)
	return m.M.Run()
}

const (
	inLondon = "198.18.0.1"
	inTokyo  = "198.18.1.1"
	// cities lists the clients. Line N is the network 198.18.N.0/24.
	cities = `GB,,London,51.51,-0.13
JP,,Tokyo,35.68,139.69
US,,Chicago,41.88,-87.63
US,,Los Angeles,34.05,-118.24
BR,,Sao Paulo,-23.55,-46.63
MX,,Mexico City,19.43,-99.13
ES,,Madrid,40.42,-3.70
PL,,Warsaw,52.23,21.01
NG,,Lagos,6.52,3.38
ZA,,Cape Town,-33.92,18.42
SG,,Singapore,1.35,103.82
AU,,Sydney,-33.87,151.21`

	zoneHead = `$ORIGIN example.org.
$TTL 300
@ SOA ns1 hostmaster 2026010101 3600 600 1209600 60
@ NS ns1
ns1 A 192.0.2.53
lon._site TXT "v=site1; name=London; net=127.77.1.0/24; at=51.51,-0.13; capacity=1600"
nyc._site TXT "v=site1; name=New York; net=127.77.2.0/24; at=40.71,-74.01; capacity=1600"
tyo._site TXT "v=site1; name=Tokyo; net=127.77.3.0/24; at=35.68,139.69; capacity=1200"
web._check TXT "v=check1; type=http; port=%d; %s"
www._steer TXT "v=steer2; policy=nearest; check=web; answers=2; ttl=2"
shop._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=1s; check=web; ttl=2"
shop A 127.77.1.1
shop A 127.77.2.1
cdn._steer TXT "v=steer2; check=web; ttl=2"
cdn A 127.77.1.2
cdn A 127.77.2.2
cdn A 127.77.3.2
`
)

// cluster is a server with three sites, whose nodes are called lon1, nyc1, tyo1 and so on.
type cluster struct {
	t         testing.TB
	dir, http string
	database  string // more keys of geo
	server    *harness.Server
	addresses map[string]string // by node, with the port
	nodes     map[string]*http.Server
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newCluster loads the built-in geography only for pictures and benchmarks, because the cities are in networks.csv.
func newCluster(t testing.TB, nodesPerSite int, records string) *cluster {
	t.Helper()
	_, measures := t.(*testing.B)
	return startCluster(t, nodesPerSite, records, measures || takesPictures())
}

func startCluster(t testing.TB, nodesPerSite int, records string, builtIn bool) *cluster {
	t.Helper()
	check(t, harness.NoteSources())
	dir, err := os.MkdirTemp("", "gd") // short, for the control socket
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	c := &cluster{t: t, dir: dir, http: harness.FreePort(t).String(), addresses: map[string]string{}, nodes: map[string]*http.Server{}}
	port, timing := harness.FreePort(t).Port(), "every=500ms; fall=2"
	if nodesPerSite > 10 {
		timing = "every=2s; fall=1; rise=1"
	}
	zone := fmt.Sprintf(zoneHead, port, timing) + records
	for s, site := range []string{"lon", "nyc", "tyo"} {
		for n := 1; n <= nodesPerSite; n++ {
			name, address := fmt.Sprint(site, n), fmt.Sprintf("127.77.%d.%d", s+1, n)
			zone += fmt.Sprintf("www A %s\n%s._node TXT \"v=node2; addr=%[1]s\"\n", address, name)
			c.addresses[name] = fmt.Sprint(address, ":", port)
			c.startNode(name)
		}
	}
	networks := "prefix,country,subdivision,city,lat,lon,asn\n"
	for i, city := range strings.Split(cities, "\n") {
		networks += fmt.Sprintf("198.18.%d.0/24,%s,\n", i, city)
	}
	c.write("zones/example.org.zone", zone)
	c.write("networks.csv", networks)
	if !builtIn {
		harness.WriteTinyDatabase(t, filepath.Join(dir, "tiny.mmdb"))
		c.database = ", database: tiny.mmdb"
	}
	c.start()
	t.Cleanup(c.stop)
	return c
}

func (c *cluster) write(name, text string) {
	file := filepath.Join(c.dir, name)
	check(c.t, os.MkdirAll(filepath.Dir(file), 0o755))
	check(c.t, os.WriteFile(file, []byte(text), 0o600))
}

func (c *cluster) config(port any) string {
	return fmt.Sprintf(`listen: ["127.0.0.1:%v"]
http: %s
zones: zones
store: geodns.db
control: control.sock
geo: {networks: networks.csv%s}
probe-allow: [127.0.0.0/8]
identity: {id-server: ns1.example.org}
`, port, c.http, c.database)
}

func (c *cluster) start() {
	var err error
	c.server, err = target.Start(harness.Spec{Dir: c.dir, Config: c.config("@PORT@"), Probes: 500, Relative: true})
	check(c.t, err)
	eventually(c.t, func() string {
		if status, body := c.get("healthz"); status != http.StatusOK {
			return body
		}
		if _, err := os.Stat(filepath.Join(c.dir, "control.sock")); err != nil {
			return err.Error()
		}
		return ""
	})
}

func (c *cluster) stop() { check(c.t, c.server.Stop()) }

func (c *cluster) reload(extra string) {
	c.write("geodns.yaml", c.config(c.server.Port)+extra)
	c.geodns("reload")
}

func (c *cluster) startNode(name string) {
	l, err := net.Listen("tcp", c.addresses[name])
	check(c.t, err)
	s := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	c.nodes[name] = s
	go s.Serve(l)
	c.t.Cleanup(func() { s.Close() })
}

func (c *cluster) kill(names ...string) {
	for _, name := range names {
		c.nodes[name].Close()
	}
}

func (c *cluster) run(program string, args ...string) string {
	c.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = c.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("running %v failed: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func (c *cluster) geodns(args ...string) string {
	return c.run(target.Binary, append(args, "--socket", "control.sock")...)
}

func (c *cluster) dig(args ...string) []string {
	return strings.Fields(c.run("dig", append(args, "+short", "@127.0.0.1", "-p", fmt.Sprint(c.server.Port))...))
}

func (c *cluster) url(path string) string { return "http://" + c.http + "/" + path }

// get returns the status and the body, or 0 and the error.
func (c *cluster) get(path string) (int, string) {
	res, err := http.Get(c.url(path))
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(body)
}

// watch opens an event stream, and returns a function that waits for its end.
func (c *cluster) watch() (ended func()) {
	res, err := http.Get(c.url("events"))
	check(c.t, err)
	if res.StatusCode != http.StatusOK {
		c.t.Fatalf("the server answered %s, want 200 OK", res.Status)
	}
	ctx, done := context.WithCancel(context.Background())
	go func() {
		defer done()
		defer res.Body.Close()
		io.Copy(io.Discard, res.Body)
	}()
	return func() {
		select {
		case <-ctx.Done():
		case <-time.After(harness.Patience):
			c.t.Fatal("the event stream is still open")
		}
	}
}

// load sends up to 200 queries per second from all cities, or 1,000 for pictures and benchmarks.
// stop returns how many were answered.
func (c *cluster) load() (stop func() int) {
	pause := 100 * time.Millisecond
	if _, measures := c.t.(*testing.B); measures || takesPictures() {
		pause = 20 * time.Millisecond
	}
	conn, err := dns.Dial("udp", c.server.Addr())
	check(c.t, err)
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Minute)
	answered := make(chan int)
	go func() {
		defer conn.Close()
		n, client := 0, dns.Client{Timeout: harness.Patience}
		for tick := time.Tick(pause); ctx.Err() == nil; <-tick {
			for range 20 {
				if _, _, err := client.ExchangeWithConn(randomQuery(), conn); err == nil {
					n++
				}
			}
		}
		answered <- n
	}()
	stop = sync.OnceValue(func() int {
		cancel()
		return <-answered
	})
	c.t.Cleanup(func() { stop() })
	return stop
}

func randomQuery() *dns.Msg {
	name := "www.example.org."
	if rand.N(50) == 0 {
		name = "typo.example.org."
	}
	m := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1232, false)
	city := byte(rand.N(strings.Count(cities, "\n") + 1))
	m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: net.IP{198, 18, city, 0}}}
	return m
}

// eventually waits until problem returns "".
func eventually(t testing.TB, problem func() string) {
	t.Helper()
	var text string
	solved := func() bool {
		text = problem()
		return text == ""
	}
	if !harness.Within(2*harness.Patience, 40*time.Millisecond, solved) {
		t.Fatalf("timed out: %s", text)
	}
}
