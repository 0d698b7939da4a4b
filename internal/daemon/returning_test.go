package daemon

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/storelayout"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// nameServers is a primary (server 0) and its secondaries. Its zone has a node in lon and one in nyc.
type nameServers struct {
	t     *testing.T
	ns    []*inProcess
	port  uint16
	nodes map[string]net.Listener
}

const lonNode, nycNode = "127.78.1.1", "127.78.2.1"

// newNameServers configures the servers, and starts the nodes. settings is added to the primary's configuration.
func newNameServers(t *testing.T, servers int, settings string) *nameServers {
	f := &nameServers{t: t, port: harness.FreePort(t).Port(), nodes: map[string]net.Listener{}}
	var at []netip.AddrPort
	var notify []string
	for i := range servers {
		if at = append(at, harness.FreePort(t)); i > 0 {
			notify = append(notify, fmt.Sprintf("{to: %q, key: x.}", at[i]))
		}
	}
	for i := range servers {
		p := &inProcess{dir: t.TempDir()}
		f.ns = append(f.ns, p)
		role := fmt.Sprintf("secondary: [{zone: a.example, primaries: [%q], key: x.}]", at[0])
		if i == 0 {
			role = fmt.Sprintf("transfer: {allow: [\"key:x.\"], decisions: [x.], notify: [%s]}\n%s", strings.Join(notify, ", "), settings)
		}
		for _, sub := range []string{"zones", "store"} {
			f.must(os.Mkdir(filepath.Join(p.dir, sub), 0o700))
		}
		p.put(t, "geodns.yaml", fmt.Sprintf("listen: [%q]\nworkers: 1\nhttp: \"\"\ncontrol: \"\"\nwatch: off\nstore: store/db\nstart-wait: 20s\nprobe-allow: [127.0.0.0/8]\n"+
			"keys: [{name: x., algorithm: hmac-sha256, secret: %q}]\n%s\n", at[i], actsSecret, role))
		t.Cleanup(p.stop)
	}
	f.ns[0].put(t, "zones/a.example.zone", pairText(1, fmt.Sprintf(`lon._site TXT "v=site1; net=127.78.1.0/24"
nyc._site TXT "v=site1; net=127.78.2.0/24"
web._check TXT "v=check2; type=tcp; port=%d; every=800ms; timeout=800ms; fall=3; rise=1"
www A %[2]s
www A %[3]s
www._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=10m; check=web"
pool A %[2]s
pool A %[3]s
pool._steer TXT "v=steer2; ramp=1h; check=web"
db A %[2]s
db A %[3]s
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=none"
`, f.port, lonNode, nycNode)))
	f.power(lonNode)
	f.power(nycNode)
	return f
}

func (f *nameServers) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *nameServers) power(node string) {
	l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", node, f.port))
	f.must(err)
	f.nodes[node] = l
	f.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_ = c.Close()
		}
	}()
}

func (f *nameServers) start(servers ...int) {
	f.t.Helper()
	for _, i := range servers {
		f.must(f.ns[i].start())
	}
}

// await waits until view returns want for each of the servers.
func (f *nameServers) await(view func(int) string, want string, servers ...int) {
	f.t.Helper()
	for _, i := range servers {
		if !harness.Within(harness.Patience, 2*time.Millisecond, func() bool { return view(i) == want }) {
			f.t.Fatalf("server %d: %q, want %q\n%s", i, view(i), want, f.ns[i].log)
		}
	}
}

func (f *nameServers) now(view func(int) string, want string, server int) {
	f.t.Helper()
	if got := view(server); got != want {
		f.t.Fatalf("server %d: %q, want %q\n%s", server, got, want, f.ns[server].log)
	}
}

func (f *nameServers) step(name string) func(int) string {
	return func(i int) string {
		for _, s := range activeSteps(f.ns[i].d.Conditions) {
			if s.Owner == name+".a.example." {
				return s.Step
			}
		}
		return ""
	}
}

// delays describes the active step of www, its failback timer and the ramps.
func (f *nameServers) delays(i int) string {
	k := f.ns[i].d.Conditions
	timer := slices.ContainsFunc(activeSteps(k), func(s conditions.ActiveStep) bool { return !s.Back.IsZero() })
	return fmt.Sprintf("%s, timer %t, %d ramps", f.step("www")(i), timer, len(k.Ramping()))
}

func (f *nameServers) drains(i int) string {
	local, foreign := f.ns[i].d.Conditions.Drains()
	var list []string
	for _, d := range append(local, foreign...) {
		list = append(list, d.Name+" "+d.Reason)
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}

// serial returns whether a server has the primary's serial.
func (f *nameServers) serial(i int) string {
	apex := zonefile.Apex("a.example.")
	z := f.ns[i].d.Publisher.Serving(apex)
	return fmt.Sprint(z != nil && z.Serial() == f.ns[0].d.Publisher.Serving(apex).Serial())
}

func (f *nameServers) drain(server int, name, reason string) {
	f.t.Helper()
	_, err := f.ns[server].d.admin.Commands.Drain(control.DrainRequest{Name: name, Reason: reason, Seconds: 3600, Force: true})
	f.must(err)
}

func (f *nameServers) undrain(name string) {
	f.t.Helper()
	_, err := f.ns[0].d.admin.Commands.Undrain(control.UndrainRequest{Name: name})
	f.must(err)
}

// lose stops a server and deletes the files of its store that match a pattern.
func (f *nameServers) lose(server int, pattern string) {
	f.ns[server].stop()
	list, _ := filepath.Glob(filepath.Join(f.ns[server].dir, "store", pattern))
	for _, name := range list {
		f.must(os.RemoveAll(name))
	}
}

// backUp copies the primary's store, and returns a function that restores the files that match a pattern.
func (f *nameServers) backUp(pattern string) (restore func()) {
	f.ns[0].stop()
	list, _ := filepath.Glob(filepath.Join(f.ns[0].dir, "store", pattern))
	list = slices.DeleteFunc(list, func(name string) bool { return strings.HasSuffix(name, string(storelayout.History)) }) // a directory
	backup := f.t.TempDir()
	for _, name := range list {
		f.must(copyWhole(name, filepath.Join(backup, filepath.Base(name))))
	}
	f.start(0)
	return func() {
		f.lose(0, pattern)
		for _, name := range list {
			f.must(copyWhole(filepath.Join(backup, filepath.Base(name)), name))
		}
	}
}

// A server that was off with its site takes the failback delay and the ramp from the other one.
func TestServerReturnsWithItsSite(t *testing.T) {
	for _, tt := range []struct {
		name          string
		server, other int
		lost          string
	}{{"primary", 0, 1, ""}, {"secondary", 1, 0, ""}, {"new secondary", 1, 0, "*"}} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			f := newNameServers(t, 2, "")
			f.start(0, 1)
			f.await(f.delays, "lon, timer false, 0 ramps", 0, 1)
			f.ns[tt.server].stop()
			if tt.lost != "" {
				f.lose(tt.server, tt.lost)
			}
			absence := time.After(2 * 800 * time.Millisecond) // a shorter stop cannot hide an outage
			f.must(f.nodes[lonNode].Close())
			f.await(f.delays, "nyc, timer false, 0 ramps", tt.other)
			f.power(lonNode)
			const delayed = "nyc, timer true, 1 ramps"
			f.await(f.delays, delayed, tt.other)
			<-absence
			if f.start(tt.server); tt.lost == "" {
				f.now(f.delays, delayed, tt.server)
			}
			f.await(f.delays, delayed, tt.server)
		})
	}
}

func TestDrainsOutliveTheStore(t *testing.T) {
	for _, pattern := range []string{"*", "db"} {
		t.Run("lost "+pattern, func(t *testing.T) {
			t.Parallel()
			f := newNameServers(t, 3, "")
			f.start(0, 1, 2)
			f.drain(0, "nyc", "cancelled")
			f.await(f.drains, "nyc cancelled", 1, 2)
			f.ns[2].stop() // and misses the next commands
			f.undrain("nyc")
			f.drain(0, "lon", "repair")
			f.await(f.drains, "lon repair", 1)
			f.drain(1, nycNode, "only here")
			f.lose(0, pattern)
			f.start(2, 0)
			f.now(f.drains, "lon repair", 0)
			f.await(f.drains, "lon repair", 2)
			f.undrain("lon")
			f.await(f.drains, nycNode+" only here", 1)
		})
		t.Run("older "+pattern, func(t *testing.T) {
			t.Parallel()
			f := newNameServers(t, 2, "")
			f.start(0, 1)
			f.drain(0, "lon", "cancelled")
			f.await(f.step("db"), "nyc", 1)
			restore := f.backUp(pattern)
			f.undrain("lon")
			_, err := f.ns[0].d.admin.Commands.Failback(control.FailbackRequest{Name: "db.a.example"})
			f.must(err)
			f.drain(0, "nyc", "repair")
			f.await(f.drains, "nyc repair", 1)
			f.await(f.step("db"), "lon", 1)
			restore()
			f.start(0)
			f.now(f.drains, "nyc repair", 0)
			f.undrain("nyc")
			f.now(f.step("db"), "lon", 0)
			f.ns[0].stop()
			f.start(0)
			f.now(f.drains, "", 0)
		})
	}
	t.Run("late secondary", func(t *testing.T) {
		t.Parallel()
		f := newNameServers(t, 2, "")
		f.start(0, 1)
		f.drain(0, "lon", "repair")
		f.drain(0, nycNode, "cancelled meanwhile")
		f.await(f.drains, nycNode+" cancelled meanwhile, lon repair", 1)
		f.ns[1].stop()
		f.lose(0, "*")
		f.start(0)
		if _, err := f.ns[0].d.admin.Commands.Undrain(control.UndrainRequest{Name: nycNode}); err == nil {
			t.Error("the drain is known before the secondary responds")
		}
		f.start(1)
		f.await(f.drains, "lon repair", 0, 1)
	})
	t.Run("secondary starts meanwhile", func(t *testing.T) {
		t.Parallel()
		f := newNameServers(t, 2, "")
		f.start(0, 1)
		f.drain(0, "lon", "repair")
		f.await(f.drains, "lon repair", 1)
		f.ns[1].stop()
		f.lose(0, "*")
		// The primary waits for this node's first result, but has already asked for the drains.
		slow, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(lonNode)})
		f.must(err)
		defer slow.Close()
		f.ns[0].put(t, "zones/b.example.zone", pairText(1, fmt.Sprintf("x A %s\nc._check TXT \"v=check2; type=http; port=%d; every=1m; timeout=1m\"\nx._steer TXT \"v=steer2; check=c\"\n", lonNode, slow.Addr().(*net.TCPAddr).Port)))
		started := make(chan error, 1)
		go func() { started <- f.ns[0].start() }()
		f.must(slow.SetDeadline(time.Now().Add(harness.Patience)))
		probe, err := slow.Accept()
		f.must(err)
		_, _ = probe.Read(make([]byte, 1))
		logged := func(event string) func(int) string {
			return func(i int) string { return fmt.Sprint(strings.Contains(f.ns[i].log.String(), event)) }
		}
		f.await(logged("briefing-unavailable"), "true", 0)
		f.start(1)
		f.await(logged("serial-raised"), "true", 0)
		f.must(probe.Close())
		f.must(<-started)
		f.await(f.drains, "lon repair", 0, 1)
	})
	t.Run("stale secondary", func(t *testing.T) {
		t.Parallel()
		f := newNameServers(t, 2, "")
		f.start(0, 1)
		f.drain(0, "lon", "cancelled")
		f.await(f.drains, "lon cancelled", 1)
		f.ns[1].stop()
		f.undrain("lon")
		f.ns[0].settle()
		f.ns[0].stop()
		f.start(1, 0)
		f.now(f.drains, "", 0)
		f.await(f.drains, "", 1)
	})
	t.Run("dynamic zone", func(t *testing.T) {
		t.Parallel()
		f := newNameServers(t, 2, "zone: {a.example: {updates: [{key: x.}]}}")
		f.start(0, 1)
		f.drain(0, "lon", "repair")
		f.await(f.drains, "lon repair", 1)
		f.lose(0, "*")
		f.start(0)
		f.now(f.drains, "lon repair", 0)
		f.ns[0].settle()
		f.now(f.serial, "false", 1) // its copy may have the only dynamic records
	})
}

// A server that is among its own nodes does not find itself down while it starts or stops.
func TestServerProbesItself(t *testing.T) {
	at := harness.FreePort(t)
	f := &nameServers{t: t, ns: []*inProcess{{dir: t.TempDir()}}}
	p := f.ns[0]
	t.Cleanup(p.stop)
	p.put(t, "geodns.yaml", fmt.Sprintf("listen: [%q]\nhttp: \"\"\ncontrol: \"\"\nstore: db\nzones: .\nwatch: off\nstart-wait: 1m\nprobe-allow: [127.0.0.0/8]\n", at))
	p.put(t, "a.example.zone", pairText(1, fmt.Sprintf("x A %s\nc._check TXT \"v=check2; type=tcp; port=%d; every=1h; timeout=1m; fall=1; hold=yes\"\nx._steer TXT \"v=steer2; check=c\"\n", at.Addr(), at.Port())))
	for range 2 {
		f.start(0)
		f.await(func(int) string { return fmt.Sprint(p.d.probes.Counts()) }, fmt.Sprint(monitor.Counts{Targets: 1, Up: 1}), 0)
		if p.stop(); p.d.probes.Stats().Down > 0 {
			t.Fatalf("the server marked its own address down while it started or stopped:\n%s", p.log)
		}
	}
}

// After any commands, restarts and losses of either store, both servers have exactly the drains in force.
func TestDrainsUnderRandomActs(t *testing.T) {
	r := suite.Rand(t, 2)
	f := newNameServers(t, 2, "")
	f.start(0, 1)
	inForce := map[string]string{}
	for i := range 30 {
		name := [...]string{"lon", "nyc", lonNode}[r.IntN(3)]
		switch act := r.IntN(7); {
		case act < 4:
			f.lose(act/3, [...]string{"nothing", "db", "*", "*"}[act])
			f.start(act / 3)
		case inForce[name] == "":
			inForce[name] = fmt.Sprint(name, " act ", i)
			f.drain(0, name, fmt.Sprint("act ", i))
		default:
			delete(inForce, name)
			f.undrain(name)
		}
		want := strings.Join(slices.Sorted(maps.Values(inForce)), ", ")
		f.now(f.drains, want, 0)
		f.await(f.drains, want, 1)
		f.ns[0].settle()
		f.await(f.serial, "true", 1)
	}
}
