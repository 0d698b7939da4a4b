package voting

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	patience = 90 * time.Second
	// A stall of two seconds changes no verdict of this check.
	timing = "every=800ms; timeout=800ms; fall=3; rise=1"
	// heardFor is how long a peer's report counts.
	heardFor = 3 * time.Second
	// deadline is fall x every + timeout + 3 s.
	deadline = 3*800*time.Millisecond + 800*time.Millisecond + heardFor
)

var (
	target    harness.Target
	measuring = suite.Timings.Chosen()
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "faulty" {
		crashWithSockets()
	}
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	// Adopt the processes that upgrades start, so that none outlives the tests.
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	if !measuring {
		_ = flag.Set("test.parallel", "16") // the drills mostly wait
	}
	os.Exit(harness.Main(m, &target))
}

// parallel lets a drill run beside the others, unless it measures.
func parallel(t *testing.T) {
	if !measuring {
		t.Parallel()
	}
}

// pollEvery is longer when all drills run at once, to save CPU.
func pollEvery() time.Duration {
	if measuring {
		return 50 * time.Millisecond
	}
	return 250 * time.Millisecond
}

// world is a few sites with one node each. The test is the router between them.
type world struct {
	*testing.T
	id      int
	sites   []*harness.Site
	nodes   []net.Listener
	servers []*server
}

func newWorld(t *testing.T, sites int) *world {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has a fleet")
	}
	harness.NeedsNamespaces(t)
	parallel(t)
	w := &world{T: t, id: harness.NewNetwork()}
	w.must(harness.NoteSources())
	for i := range sites {
		w.sites = append(w.sites, harness.NewRoutedSite(t, w.id, i))
		w.nodes = append(w.nodes, w.listen(i, w.node(i)+":80"))
	}
	w.firewall()
	t.Cleanup(func() { harness.MustRun(t, "nft", "delete table ip "+w.link(0)) })
	return w
}

// newTrio starts a fleet with one server at each of three sites. ns0 is the primary.
func newTrio(t *testing.T) *world {
	w := newWorld(t, 3)
	for site := range 3 {
		w.add(site)
	}
	w.start()
	return w
}

func (w *world) prefix(site int) string { return fmt.Sprintf("10.%d.%d", w.id, site) }
func (w *world) link(site int) string   { return fmt.Sprintf("c%dns%d", w.id, site) }
func (w *world) node(site int) string   { return w.prefix(site) + ".19" }

// nodesAt returns the answer that has the nodes of the given sites.
func (w *world) nodesAt(sites ...int) string {
	var list []string
	for _, site := range sites {
		list = append(list, w.node(site))
	}
	return strings.Join(list, " ")
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// listen accepts probes at a site.
func (w *world) listen(site int, address string) net.Listener {
	l := w.sites[site].Listen(address)
	harness.AcceptProbes(w, l)
	return l
}

// firewall replaces the rules that drop packets between sites. It returns when they applied, at the earliest.
// All worlds share the router, so each match must name an address or a link of this one.
func (w *world) firewall(matches ...string) time.Time {
	script := "add table ip T; add chain ip T links { type filter hook forward priority 0; }; flush table ip T"
	for _, m := range matches {
		script += "; add rule ip T links " + m + " drop"
	}
	began := time.Now()
	harness.MustRun(w.T, "nft", strings.ReplaceAll(script, " T", " "+w.link(0)))
	return began
}

// blind matches the probes from one site to the node of another.
func (w *world) blind(from, to int) string {
	return "iifname " + w.link(from) + " ip daddr " + w.node(to)
}

// cut matches all packets from and to a site.
func (w *world) cut(site int) []string {
	return []string{"iifname " + w.link(site), "oifname " + w.link(site)}
}

// zone returns a zone where www has all live nodes, and db fails over from the second site to the first.
func (w *world) zone() string {
	text := "$TTL 60\n@ SOA ns0 hostmaster 1 3600 600 604800 60\n@ NS ns0\nns0 A 192.0.2.53\n"
	for i := range w.sites {
		text += fmt.Sprintf("s%d._site TXT \"v=site1; net=%s.0/24\"\nwww A %s\n", i, w.prefix(i), w.node(i))
	}
	return text + fmt.Sprintf(`web._check TXT "v=check2; type=tcp; port=80; %s"
www._steer TXT "v=steer2; check=web"
db A %s
db A %s
db._steer TXT "v=steer2; policy=failover; order=s1,s0; failback=manual; check=web"
`, timing, w.node(0), w.node(1))
}

// start starts all servers, and waits until they hear each other and have probed every node.
func (w *world) start() {
	for _, s := range w.servers {
		s.start()
	}
	w.awaitHeard()
	w.await("every node has been probed", w.each(func(s *server) error {
		status, err := s.status()
		c := status.Nodes.Counts
		return cmp.Or(err, unless(c.Up > 0 && c.Unknown+c.Joining+c.Down == 0, c))
	}))
}

// await waits until try succeeds, and returns that time.
func (w *world) await(what string, try func() error) time.Time {
	w.Helper()
	if err := harness.Retry(patience, pollEvery(), try); err != nil {
		w.Fatalf("timed out waiting until %s: %v", what, err)
	}
	return time.Now()
}

// each returns a function that tries something on the given servers, or else on all.
func (w *world) each(try func(*server) error, servers ...*server) func() error {
	if servers == nil {
		servers = w.servers
	}
	return func() error {
		for _, s := range servers {
			if err := try(s); err != nil {
				return fmt.Errorf("%s: %w", s.Name, err)
			}
		}
		return nil
	}
}

func (w *world) awaitAnswer(name, want string, servers ...*server) time.Time {
	w.Helper()
	return w.await(name+" is "+want, w.each(func(s *server) error { return s.expect(name, want) }, servers...))
}

// awaitHeard waits until all members hear each other.
func (w *world) awaitHeard() time.Time {
	w.Helper()
	var members []*server
	for _, s := range w.servers {
		if !s.alone {
			members = append(members, s)
		}
	}
	return w.await("the servers hear each other", w.each(func(s *server) error { return s.hears(len(members)) }, members...))
}

// awaitOverruled waits until a server answers by the vote, against its own verdict on a site's node.
func (w *world) awaitOverruled(s *server, site int) time.Time {
	w.Helper()
	return w.await(s.Name+" is overruled", func() error {
		status, err := s.status()
		for _, t := range status.Nodes.Targets {
			if t.Address == w.node(site) && t.Own != "" {
				return nil
			}
		}
		return cmp.Or(err, fmt.Errorf("%+v", status.Nodes.Targets))
	})
}

// figure prints a time. The measuring run fails if it is over the limit.
func (w *world) figure(what string, took, limit time.Duration) {
	w.Helper()
	w.Logf("%s: %.2f s (limit %.1f s)", what, took.Seconds(), limit.Seconds())
	if measuring && took > limit {
		w.Errorf("%s took too long", what)
	}
}

// sample queries the given servers, or else all, while act runs. It counts the answers, and returns the wrong ones.
func (w *world) sample(name, want string, act func(), servers ...*server) (answers int, wrong []error) {
	stop, done := make(chan struct{}), make(chan struct{})
	ask := w.each(func(s *server) error {
		answers++
		if err := s.expect(name, want); err != nil {
			wrong = append(wrong, fmt.Errorf("%s %s: %w", time.Now().Format(time.StampMilli), s.Name, err))
		}
		return nil
	}, servers...)
	go func() {
		defer close(done)
		for {
			select {
			case <-stop:
				_ = ask()
				return
			case <-time.After(pollEvery() / 3):
				_ = ask()
			}
		}
	}()
	func() {
		defer func() { close(stop); <-done }()
		act()
	}()
	return answers, wrong
}

// steady requires that no server's answer changes while act runs. A stall lets votes lapse, so unless this run
// measures, an attempt during which the machine stalled is repeated. reset prepares each.
func (w *world) steady(what, name, want string, reset, act func()) {
	w.Helper()
	const harmless, attempts = 500 * time.Millisecond, 5
	longestStall := harness.Stalls(w.T)
	for attempt := 1; ; attempt++ {
		reset()
		w.awaitAnswer(name, want)
		answers, wrong := w.sample(name, want, act)
		stall := longestStall()
		w.Logf("%s: %d of %d answers changed; longest stall %v", what, len(wrong), answers, stall)
		if wrong == nil {
			return
		}
		if measuring || stall <= harmless || attempt == attempts {
			w.Errorf("%s changed answers:\n%v", what, errors.Join(wrong[0], wrong[len(wrong)-1]))
			return
		}
	}
}

// unless returns detail as an error, unless ok.
func unless[T any](ok bool, detail T) error {
	if ok {
		return nil
	}
	return fmt.Errorf("%+v", detail)
}
