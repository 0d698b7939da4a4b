package chaos

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// patience is long enough for a busy machine, and much shorter than the zones' retry timer.
const patience = 90 * time.Second

var target harness.Target

func TestMain(m *testing.M) {
	flag.Parse()
	if code, done := harness.Isolate(syscall.CLONE_NEWNS); done {
		os.Exit(code)
	}
	// Adopt the processes that upgrades start, to see their exit codes.
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	os.Exit(harness.Main(m, &target))
}

// setUp is how the servers choose their primary.
type setUp string

const (
	fixedRoles  setUp = "fixed roles"
	promotions  setUp = "fleet.servers"
	builtInEtcd setUp = "fleet.servers with the built-in etcd"
)

// run is the state of a chaos test.
type run struct {
	*checker
	t             *testing.T
	random        *rand.Rand
	duration      time.Duration // zero for the short run
	setUp         setUp
	fleet         *harness.Fleet
	servers       [sites]*server
	versions      [probed]int
	keyGeneration int
	file          sync.Mutex   // held to write the file zone
	refusal       atomic.Value // why a change was last retried
	background    sync.WaitGroup
}

func TestChaos(t *testing.T) {
	r := newRun(t, fixedRoles)
	began := time.Now()
	// Each of these faults occurs once, whatever the duration.
	order := r.random.Perm(len(outages))
	for i, n := range r.random.Perm(len(surroundings)) {
		r.round(surroundings[n], outages[order[i%len(order)]])
	}
	r.drainWithSlowClocks()
	r.losePrimaryStore("older")
	if r.duration > 0 {
		r.missEveryNotify()
		for _, f := range fleetFaults {
			r.round(f, pick(r, outages...))
		}
	}
	surroundings := slices.Concat(surroundings, fleetFaults)
	for time.Since(began) < r.duration*2/3 {
		if r.random.IntN(8) == 0 {
			r.losePrimaryStore(pick(r, "older", "deleted", "damaged"))
		}
		r.round(pick(r, surroundings...), pick(r, outages...))
	}
	// No process is restarted in the last third, so that leaks show on the primary, too.
	for time.Since(began) < r.duration {
		r.round(pick(r, surroundings...), (*run).freeze)
	}
	r.awaitFleet()
	r.awaitHealth()
	r.report()
	r.plantFaults()
	for _, s := range r.servers {
		s.Stop()
	}
}

// current returns the primary.
func (r *run) current() (s *server) {
	r.locked(func() { s = r.servers[r.primary] })
	return s
}

// checkouts returns the servers that have the zone files.
func (r *run) checkouts() []*server {
	if r.setUp != fixedRoles {
		return r.servers[:]
	}
	return r.servers[:1]
}

func newRun(t *testing.T, how setUp) *run {
	t.Log("the set-up is", how)
	must(t, harness.NoteSources())
	r := &run{t: t, setUp: how, fleet: harness.NewFleet(t, target, fileZone), random: suite.Rand(t, 0)}
	if suite.Random.Chosen() {
		r.duration = suite.Duration(t, time.Minute)
	}
	t.Cleanup(r.background.Wait)
	network = r.fleet.Network
	r.checker = newChecker()
	for id, m := range r.fleet.Members {
		r.servers[id] = newServer(t, id, m)
		r.servers[id].startNode(r.checker)
	}
	r.configure()
	for _, s := range r.servers {
		r.excuse(s.id, unavailable)
		s.Launch()
		r.background.Go(func() { s.watch(r.checker) })
	}
	switch how {
	case promotions:
		r.promote(r.current())
	case builtInEtcd:
		r.follow(r.fleet.AwaitProtected())
	}
	r.settle()
	return r
}

// round has an outage begin and end during another fault, more often than not at the same site.
func (r *run) round(surrounding, outage fault) {
	for _, s := range r.servers {
		s.roundStart = len(s.WholeLog())
	}
	finish := r.startChanges()
	s := pick(r, r.servers[:]...)
	repair := surrounding(r, s)
	r.progress()
	resume := outage(r, pick(r, s, pick(r, r.servers[:]...)))
	r.progress()
	resume()
	r.progress()
	repair()
	finish()
	if r.duration == 0 {
		r.startChanges()() // saves the wait for the periodic write after a full disk
	}
	r.settle()
	if r.duration > 0 {
		r.awaitHealth()
	}
	for _, s := range r.servers {
		s.measure()
	}
}

// progress waits for a number of answers from each running server. In a long run, that sometimes
// outlasts the six seconds after which a primary is lost.
func (r *run) progress() {
	n := 1
	if r.duration > 0 {
		n = pick(r, 1, 1, 2, 4, 8, 24)
	}
	for range n {
		r.awaitCount(subjects + 2)
	}
}

func (r *run) awaitCount(n int) {
	var before [sites]view
	r.locked(func() { before = r.views })
	for _, s := range r.servers {
		r.await("running servers answer", func() error {
			return unless(s.Group == 0 || s.frozen || r.view(s.id).answers >= before[s.id].answers+n, s)
		})
	}
}

// settle waits until all servers are ready and up to date, and compares their whole zones.
func (r *run) settle() {
	r.awaitCount(subjects + 1)
	r.await("the servers converge", r.converge)
	if r.duration > 0 {
		r.awaitFleet()
	}
	for _, s := range r.servers {
		for subject, zone := range []string{updateZone, fileZone} {
			var all []dns.RR
			r.await(s.String()+" transfers "+zone, func() (err error) {
				all, err = s.transfer(zone)
				return err
			})
			if err := sameZone(zone, r.versions[subject], all); err != nil {
				r.t.Fatalf("%s on %s: %v", zone, s, err)
			}
		}
		r.await(s.String()+" is ready", func() error {
			_, err := s.get("/readyz")
			return err
		})
	}
}

// awaitHealth waits until each node is answered again, or has passed many probes. On a stalling
// machine it may rightly stay out; on any other, the checker has reported it by then.
func (r *run) awaitHealth() {
	var before [sites]view
	r.locked(func() { before = r.views })
	for _, s := range r.servers {
		for node := range sites {
			r.await(s.String()+" probes all nodes", func() error {
				v := r.view(s.id)
				back, passed := strings.Contains(v.last[probed].value, nodeAddress(node)), v.probes[node]-before[s.id].probes[node]
				return unless(back && passed > 0 || passed > 2*probesToRise, nodeAddress(node))
			})
		}
	}
}

// await waits until try succeeds. A wrong answer or a crash ends the test at once.
func (r *run) await(what string, try func() error) {
	began := time.Now()
	err := harness.Retry(patience, 40*time.Millisecond, func() error {
		err := try()
		if problems := r.takeProblems(); problems != "" {
			r.t.Fatalf("wrong answers:\n%s", problems)
		}
		for _, s := range r.servers {
			if s.HasExited() {
				r.t.Fatalf("%s has crashed", s)
			}
		}
		return err
	})
	if err != nil {
		r.t.Fatalf("timed out waiting until %s: %v", what, err)
	}
	if took := time.Since(began); took > 15*time.Second {
		r.note("slow recovery", took.Round(time.Second), "until", what)
	}
}

func (c *checker) takeProblems() (text string) {
	c.locked(func() { text, c.problems = strings.Join(c.problems, "\n"), nil })
	return text
}

// unless returns detail as an error, unless ok.
func unless(ok bool, detail any) error {
	if ok {
		return nil
	}
	return fmt.Errorf("%+v", detail)
}

// pause waits, and reports whether ctx is still live.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d): // paces changes and queries
	}
	return ctx.Err() == nil
}

// note logs and counts an event.
func (r *run) note(event string, details ...any) {
	r.count(event)
	r.t.Log(append([]any{time.Now().Format(time.StampMilli), event}, details...)...)
}

func (r *run) report() {
	r.locked(func() {
		for _, what := range slices.Sorted(maps.Keys(r.counts)) {
			r.t.Logf("%8d %s", r.counts[what], what)
		}
	})
	for _, s := range r.servers {
		for _, metric := range slices.Sorted(maps.Keys(s.samples)) {
			from, to, _ := growth(metric, s.samples[metric])
			r.t.Logf("%s %s: from %.0f to %.0f in %d rounds", s, metric, from, to, len(s.samples[metric]))
		}
	}
}
