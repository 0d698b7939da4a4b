package nodes

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// settling is the grace period after isolation during which no node is marked down.
const settling = 5 * time.Second

// islands is a server at the site lon, with separate links to the site nyc and to two anchors.
type islands struct {
	*twoSites
	one, two *site // the anchors' sites
	socket   string
}

func newIslands(t *testing.T) *islands {
	s := newTwoSites(t)
	x := &islands{twoSites: s, one: newSite(t, s.cluster, 3), two: newSite(t, s.cluster, 4)}
	c := s.cluster
	c.web(netip.MustParseAddr(x.one.prefix+".10"), x.one)
	return x
}

// serveAtLon starts the server.
func (x *islands) serveAtLon() {
	x.t.Helper()
	dir, err := os.MkdirTemp("", "gdis") // Unix socket paths must be short
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	x.socket = filepath.Join(dir, "socket")
	x.writeGeography()
	x.server, err = target.Start(harness.Spec{Dir: x.dir, Probes: 16, Config: fmt.Sprintf(`listen: ["127.0.0.1:@PORT@"]
zones: zones
store: ""
control: %s
http: %s.2:8053
geo: {database: world.mmdb, networks: networks.csv}
probe-allow: [10.0.0.0/8, 127.0.0.0/8]
site: lon
anchors: ["tcp://%s.10:%d", "icmp://%s.10"]
`, x.socket, x.prefix, x.one.prefix, x.port, x.two.prefix)})
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() {
		if err := x.server.Stop(); err != nil {
			x.t.Error(err)
		} else if x.t.Failed() {
			x.t.Logf("the server printed:\n%s", x.server.Log())
		}
	})
}

// sites returns every site except lon. The anchors come first: while they respond, a lost nyc is
// a real failure.
func (x *islands) sites() []*site { return []*site{x.one, x.two, x.nyc} }

// ready returns the readyz response.
func (x *islands) ready() (status int, text string) {
	x.t.Helper()
	r, err := http.Get("http://" + x.prefix + ".2:8053/readyz")
	if err != nil {
		x.t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		x.t.Fatal(err)
	}
	return r.StatusCode, string(b)
}

// state is the connectivity information in geodns status.
type state struct {
	Nodes struct {
		Isolation struct {
			Isolated bool
			Since    time.Time
			Until    time.Time
			Held     int
			Anchors  []struct{ OK bool }
		}
		Targets []struct {
			Address, Verdict string
			Held             bool
		}
	}
}

func (x *islands) status() (s state) {
	x.t.Helper()
	out, err := exec.Command(target.Binary, "status", "-o", "json", "--socket", x.socket).Output()
	if err == nil {
		err = json.Unmarshal(out, &s)
	}
	if err != nil {
		x.t.Fatalf("geodns status: %v\n%s", err, out)
	}
	return s
}

// awaitIsolation waits until status and readyz report the wanted isolation state.
func (x *islands) awaitIsolation(want bool) (s state) {
	x.t.Helper()
	var status int
	var text string
	reported := func() bool {
		s = x.status()
		status, text = x.ready()
		unready, says := status == http.StatusServiceUnavailable, strings.Contains(text, "isolated since")
		return s.Nodes.Isolation.Isolated == want && unready == want && says == want
	}
	if !harness.Within(patience, 20*time.Millisecond, reported) {
		x.t.Fatalf("isolated: want %t, but status says %+v, and readyz %d %s", want, s.Nodes.Isolation, status, text)
	}
	return s
}

// The server's uplink is cut. Answers do not change, and readyz and status report the isolation.
// Failed local nodes are still removed, since their probes remain reliable. After the uplink
// returns, real failures are detected again.
func TestUplinkCut(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)
	for _, how := range []struct {
		name      string
		cut, mend func(*site)
	}{
		{"nothing comes back", (*site).cut, (*site).mend},
		// Taking the local end of a link down removes its routes, so sending fails immediately.
		{"nothing goes out", func(s *site) { run(s.t, "ip", "link", "set", s.outside, "down") }, func(s *site) { run(s.t, "ip", "link", "set", s.outside, "up") }},
	} {
		t.Run(how.name, func(t *testing.T) {
			x := newIslands(t)
			lon := &node{}
			for _, n := range x.webs(20) { // this server's own site is on this machine
				lon = n
			}
			x.zone(x.both("www") + fmt.Sprintf("near 30 A %s\nnear 30 A %s\nfar 30 A %s\n", lon.addr, x.nycAddr, x.nycAddr) + fmt.Sprintf(`
lon._site  TXT "v=site1; net=ADDR.0/24; net=%s.0/24; at=51.51,-0.13"
nyc._site  TXT "v=site1; net=%s.0/24; at=40.71,-74.01"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer  TXT "v=steer2; policy=nearest; check=web; empty=none"
near._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web; empty=none"
far._steer  TXT "v=steer2; check=web; empty=none"
`, x.lon.prefix, x.nyc.prefix))
			x.serveAtLon()
			www, near, far := x.watch("www", dns.TypeA, newYork), x.watch("near", dns.TypeA, ""), x.watch("far", dns.TypeA, "")
			begin := time.Now()
			www.until("names New York's node", begin, only(x.nycAddr))
			near.until("names the node beside the server", begin, only(lon.addr))
			far.until("names New York's node", begin, only(x.nycAddr))
			x.awaitIsolation(false)

			cut := time.Now()
			for _, s := range x.sites() {
				how.cut(s)
			}
			s := x.awaitIsolation(true)
			t.Logf("%v after the cut it was known, and %v was found to be the begin", time.Since(cut).Round(time.Millisecond), s.Nodes.Isolation.Since.Sub(cut).Round(time.Millisecond))
			if i := s.Nodes.Isolation; i.Until.Sub(i.Since) != 10*time.Minute || len(i.Anchors) != 2 || i.Anchors[0].OK || i.Anchors[1].OK {
				t.Errorf("the status shows the isolation %+v, want 10 minutes and two failing anchors", i)
			}
			// Health changes of local nodes still apply.
			died := lon.kill()
			near.until("names New York's node", died, only(x.nycAddr))
			near.keeps("not New York's node", x.nycAddr)
			for _, target := range x.status().Nodes.Targets {
				if target.Address == x.nycAddr.String() && target.Verdict != "up" {
					t.Errorf("the isolated server reports %s as %s, want up", target.Address, target.Verdict)
				}
			}

			// The network recovers gradually, starting with the anchors.
			mended := time.Now()
			how.mend(x.one)
			how.mend(x.two)
			s = x.awaitIsolation(false)
			time.Sleep(either(2*promise, 0)) // with a stall, this would outlast the grace period
			how.mend(x.nyc)
			t.Logf("%v after the cut it was over", time.Since(mended).Round(time.Millisecond))
			if s.Nodes.Isolation.Held != 0 {
				t.Errorf("after the isolation, the status shows %+v, want no held verdicts", s.Nodes.Isolation)
			}
			www.watchFor(settling)
			for _, w := range []*watcher{www, far} {
				w.always(begin, func(s *sighting) string {
					if !sameAddrs(s.addrs, []netip.Addr{x.nycAddr}) {
						return "an answer changed because the server was cut off"
					}
					return ""
				})
			}
			near.judge([]outage{{node: lon.addr, from: died}}, killed)

			// Now cause a real failure, with the anchors reachable.
			lost := outage{node: x.nycAddr, from: time.Now()}
			x.nyc.cut()
			far.until("has no data", lost.from, func(s *sighting) bool { return len(s.addrs) == 0 })
			www.until("names London's node", lost.from, only(x.lonAddr))
			for _, w := range []*watcher{www, far} {
				w.judge([]outage{lost}, promise)
			}
			harness.Await(t, "the log reports the end of the isolation", func() bool {
				return strings.Contains(x.server.Log(), "this server is no longer isolated")
			})
		})
	}
}

// Reachable anchors do not delay failover when a site is lost. TestSiteLost covers the case without
// anchors.
func TestSiteLostWithAnchors(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestUplinkCut has anchors, and TestSiteLoss in internal/steer/monitor has this outage
	t.Parallel()
	needsNamespaces(t)
	x := newIslands(t)
	// Every node outside lon fails at once, so only the anchors show that the server is still
	// connected. Each node fails only once, to avoid damping.
	x.zone(x.both("www") + x.text("TIMING") + `
www._steer TXT "v=steer2; policy=failover; order=nyc,lon; check=web; empty=none"
`)
	x.serveAtLon()
	w := x.watch("www", dns.TypeA, "")
	w.until("names New York's node", time.Now(), only(x.nycAddr))
	lost := outage{node: x.nycAddr, from: time.Now()}
	x.nyc.cut()
	first := w.until("names London's node", lost.from, only(x.lonAddr))
	took := first.asked.Sub(lost.from)
	figure(t, "the lost site in answers", took, promise)
	w.judge([]outage{lost}, promise)
	x.eventually("status says that both anchors respond", func() bool {
		i := x.status().Nodes.Isolation
		return !i.Isolated && i.Anchors[0].OK && i.Anchors[1].OK
	})
}

// The server is suspended for a while, as on an overloaded machine. No node may be marked down
// because of missing results or responses read late. It is stopped with probes in flight, until
// well after their timeout.
func TestStopped(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	var nodes []netip.Addr
	var text strings.Builder
	var probes atomic.Int64
	for last := 10; last < 26; last++ {
		nodes = append(nodes, c.addr(last))
		c.healthz(c.addr(last), func(http.ResponseWriter) {
			probes.Add(1)
			time.Sleep(500 * time.Millisecond) // a slow node
		})
		fmt.Fprintf(&text, "www 30 A %s\n", c.addr(last))
	}
	c.zone(text.String() + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=3s; timeout=3s; fall=1; rise=1"
www._steer TXT "v=steer2; check=web; empty=none"
`)
	c.probes = len(nodes)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := time.Now()
	w.until("names all", begin, func(s *sighting) bool { return len(s.addrs) == len(nodes) })
	send := func(s syscall.Signal) {
		if err := syscall.Kill(c.server.Pid(), s); err != nil {
			t.Fatal(err)
		}
	}
	probed := func() {
		before := probes.Load()
		c.eventually("a probe arrives", func() bool { return probes.Load() > before })
	}
	probed()
	send(syscall.SIGSTOP)
	time.Sleep(5 * time.Second) // the length of the stall
	send(syscall.SIGCONT)
	probed()
	w.keeps("a node is missing because the server stood still", nodes...)
	w.stop()
	w.always(begin, func(s *sighting) string {
		if !sameAddrs(s.addrs, nodes) {
			return "a node is missing because the server stood still"
		}
		return ""
	})
	if log := c.server.Log(); strings.Count(log, "node health changed") != len(nodes) {
		t.Errorf("want one health change for each node, at the start, but the log has:\n%s", log)
	}
}
