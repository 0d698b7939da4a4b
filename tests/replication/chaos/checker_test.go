package chaos

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// The names that every server is asked for. The first three each have a history.
const (
	updated  = iota // changed by dynamic updates
	edited          // changed in its zone file
	drained         // a pool without its drained member
	probed          // the healthy nodes
	failover        // one node
	subjects
)

func question(subject int) (name, zone string) {
	zone = fileZone
	if subject == updated {
		zone = updateZone
	}
	return []string{"log.", "log.", "pool.", "www.", "db."}[subject] + zone, zone
}

// Health is judged by the probes that arrive at the nodes, so a slow machine only delays judgement.
const (
	every        = 250 * time.Millisecond
	probesToFall = 3 + 7  // fall=3, and a margin
	probesToRise = 16 + 7 // rise=1 with full damping, and a margin
)

// excuse is a set of deviations that the documentation allows after a fault.
type excuse int

const (
	older       excuse = 1 << iota // any earlier value
	renumbered                     // any serial
	unavailable                    // SERVFAIL or REFUSED
)

// streak counts a server's probes of a healthy node that arrived without a gap.
type streak struct {
	length       int
	sinceFailure int // the part of length since another node failed
	last         time.Time
}

// view is what the checker knows about one server.
type view struct {
	floor   [probed]int // the oldest position in each history that it may answer
	excuses [subjects]excuse
	last    [subjects]answer
	streaks [sites]streak
	probes  [sites]int // all that each node has passed
	answers int
}

// answer is the part of a response that is judged.
type answer struct {
	rcode         int
	authoritative bool
	serial        uint32
	value         string // the sorted addresses
}

// checker knows what each server may answer. It does no I/O and reads no clock.
type checker struct {
	sync.Mutex
	primary      int
	history      [probed][]string // every value that was submitted, in order
	acknowledged [probed]int
	bySerial     [drained]map[uint32]string
	views        [sites]view
	dead         [sites]bool
	lossy        bool // a probe that arrives may still fail
	problems     []string
	counts       map[string]int
}

func newChecker() *checker {
	return &checker{
		history:  [probed][]string{{logValue(0)}, {logValue(0)}, {poolBut(-1)}},
		bySerial: [drained]map[uint32]string{{}, {}}, counts: map[string]int{},
	}
}

// locked runs f with the lock held. The other methods lock by themselves, or are called by judge.
func (c *checker) locked(f func()) {
	c.Lock()
	defer c.Unlock()
	f()
}

func (c *checker) count(what string) { c.locked(func() { c.counts[what]++ }) }

// submit allows a new value. Call it before the change is sent.
func (c *checker) submit(subject int, value string) {
	c.locked(func() { c.history[subject] = append(c.history[subject], value) })
}

// acknowledge requires the newest value from the primary.
func (c *checker) acknowledge(subject int) {
	c.locked(func() {
		c.acknowledged[subject] = len(c.history[subject]) - 1
		c.views[c.primary].floor[subject] = c.acknowledged[subject]
	})
}

// excuse allows a deviation until the servers converge: for some subjects, or else for all.
func (c *checker) excuse(server int, e excuse, only ...int) {
	c.locked(func() {
		for subject := range subjects {
			if len(only) == 0 || slices.Contains(only, subject) {
				c.views[server].excuses[subject] |= e
			}
		}
	})
}

func (c *checker) excuseAll(e excuse, subject int) {
	for server := range sites {
		c.excuse(server, e, subject)
	}
}

// probe notes that a node answered a server's probe.
func (c *checker) probe(server, node int, now time.Time) {
	c.locked(func() {
		c.views[server].probes[node]++
		s := &c.views[server].streaks[node]
		gap := now.Sub(s.last)
		// After a stall of this process, the probes that have timed out in the node's queue arrive all at once.
		queued := gap < every/10
		if gap > every*3/2 || queued || c.lossy {
			*s = streak{}
		}
		*s = streak{s.length + 1, s.sinceFailure + 1, now}
	})
}

func (c *checker) setDead(node int, dead bool) {
	c.locked(func() {
		c.dead[node] = dead
		for server := range sites {
			c.views[server].streaks[node] = streak{}
			for other := range sites {
				c.views[server].streaks[other].sinceFailure = 0
			}
		}
	})
}

func (c *checker) view(server int) (v view) {
	c.locked(func() { v = c.views[server] })
	return v
}

// judge checks an answer. before is the server's view from before the query was sent, so that an
// answer that is read late is not held to later knowledge.
func (c *checker) judge(server, subject int, before view, a answer, now time.Time) {
	c.Lock()
	defer c.Unlock()
	v := &c.views[server]
	before.excuses[subject] |= v.excuses[subject]
	if problem := c.problem(v, &before, subject, a, now); problem != "" && len(c.problems) < 5 {
		name, _ := question(subject)
		c.problems = append(c.problems, fmt.Sprintf("%s ns%d, %s: %s: got %+v after %+v",
			now.Format(time.StampMilli), server+1, name, problem, a, v.last[subject]))
	}
	v.last[subject] = a
	v.answers++
	c.counts["answers"]++
}

func (c *checker) problem(v, before *view, subject int, a answer, now time.Time) string {
	excuses := before.excuses[subject]
	switch {
	case excuses&unavailable != 0 && (a.rcode == dns.RcodeServerFailure || a.rcode == dns.RcodeRefused):
		return ""
	case a.rcode != dns.RcodeSuccess || !a.authoritative || a.serial == 0:
		return "not served"
	case excuses&renumbered == 0 && a.serial < v.last[subject].serial:
		return "serial went back"
	case subject == probed:
		return c.healthProblem(v, before, a, now)
	case subject == failover && !isNode(a.value):
		return "not exactly one node"
	case subject == failover:
		return ""
	}
	return c.historyProblem(v, before, subject, a)
}

func (c *checker) historyProblem(v, before *view, subject int, a answer) string {
	floor, excuses := before.floor[subject], before.excuses[subject]
	switch i := slices.Index(c.history[subject][floor:], a.value); {
	case i >= 0 && subject == drained: // a drain may be served before it is stored
		v.floor[subject] = max(v.floor[subject], min(floor+i, c.acknowledged[subject]))
	case i >= 0:
		v.floor[subject] = max(v.floor[subject], floor+i)
	case !slices.Contains(c.history[subject], a.value):
		return "never submitted"
	case excuses&older == 0:
		return "lost a change"
	}
	if subject != drained && excuses&renumbered == 0 {
		if other, ok := c.bySerial[subject][a.serial]; ok && other != a.value {
			return "serial reused"
		}
		c.bySerial[subject][a.serial] = a.value
	}
	return ""
}

func (c *checker) healthProblem(v, before *view, a answer, now time.Time) string {
	got := strings.Fields(a.value)
	if slices.ContainsFunc(got, func(s string) bool { return !isNode(s) }) {
		return "unknown node"
	}
	for node, s := range v.streaks {
		if c.dead[node] || now.Sub(s.last) > every*3/2 {
			continue
		}
		// Both other sites together may outvote a server, so one of them must be as sure as it is.
		second := c.bestPeer(v, node, now)
		if min(s.length, before.streaks[node].length, second.length) >= probesToRise {
			c.counts["healthy nodes required"]++
			if !slices.Contains(got, nodeAddress(node)) {
				return "healthy node left out"
			}
		}
		if dead := slices.Index(c.dead[:], true); dead >= 0 && min(s.sinceFailure, before.streaks[node].sinceFailure, second.sinceFailure) >= probesToFall {
			c.counts["dead nodes forbidden"]++
			if slices.Contains(got, nodeAddress(dead)) {
				return "dead node answered"
			}
		}
	}
	return ""
}

// bestPeer returns the longest current streak that a server other than v has for a node.
func (c *checker) bestPeer(v *view, node int, now time.Time) (best streak) {
	for i := range c.views {
		if s := c.views[i].streaks[node]; &c.views[i] != v && now.Sub(s.last) <= every*3/2 && s.length > best.length {
			best = s
		}
	}
	return best
}

// converge returns an error unless all servers gave the newest values, the same serials and the
// same failover step. Once they have, all excuses end.
func (c *checker) converge() error {
	c.Lock()
	defer c.Unlock()
	for subject := range subjects {
		want := c.views[c.primary].last[subject]
		if subject < probed {
			want.value = c.history[subject][len(c.history[subject])-1]
		}
		for server, v := range c.views {
			if got := v.last[subject]; got.serial == 0 || subject != probed && got != want {
				name, _ := question(subject)
				return fmt.Errorf("ns%d, %s: got %+v, want %+v", server+1, name, got, want)
			}
		}
	}
	for server := range sites {
		c.views[server].excuses = [subjects]excuse{}
		for subject, h := range c.history {
			c.views[server].floor[subject] = len(h) - 1
		}
	}
	return nil
}

// slack is how much each metric of a process may grow. The heap goal follows the live heap.
var slack = map[string]float64{
	"go_goroutines": 12, "process_open_fds": 8,
	"go_memstats_next_gc_bytes": 8 << 20, "process_resident_memory_bytes": 32 << 20,
}

// growth compares the median of the first third of the samples with the minimum of the last third.
// A leak raises that minimum, and a burst does not.
func growth(metric string, samples []float64) (from, to float64, leaks bool) {
	third := (len(samples) + 2) / 3
	from, to = slices.Sorted(slices.Values(samples[:third]))[third/2], slices.Min(samples[len(samples)-third:])
	return from, to, len(samples) >= 6 && to > from+slack[metric]
}
