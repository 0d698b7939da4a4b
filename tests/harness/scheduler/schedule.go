//go:build linux

package main

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"time"
)

// The loads of the parts are cautious estimates, and a case that waits for a timer needs far less. So one more
// test starts after each idleInterval in which the CPUs were idle for more than idleShare of the time.
const (
	idleInterval = time.Second
	idleShare    = 0.3
	// maxOverbooking limits the estimated load per CPU, because the waiting tests may all wake at once.
	maxOverbooking = 4
)

// test is a fixed case or a random test, and how it has fared.
type test struct {
	pkg, name string
	// waits is the time for timers, beyond what the part's tests usually take. busy means that it needs a whole CPU.
	waits time.Duration
	busy  bool

	running bool
	rounds  int // that have passed
	// spent is the time of all rounds, and longest that of one.
	spent, longest time.Duration
	// last is the latest round with its result, or nil.
	last *finished
}

// round is one run of a test.
type round struct {
	test *test
	part *part
	env  []string
	seed uint64
}

type finished struct {
	round
	result
	took time.Duration
}

// queue is a part with its tests.
type queue struct {
	part  *part
	seed  uint64
	env   []string
	tests []*test
	// omitted counts the cases that are not in tests, because they have passed in an earlier run.
	omitted int
	// broken says why the part has no tests.
	broken error
	// used is the CPU time in seconds that the part was given. A running test counts with the part's usual time.
	used float64
}

// scheduler decides when each test starts.
type scheduler struct {
	cpus float64
	// idleTime returns how long the CPUs have been idle so far, in sum.
	idleTime func() time.Duration
	run      func(context.Context, round) result
}

// schedule runs tests until all are done, or none fits before the deadline of ctx.
func (s scheduler) schedule(ctx context.Context, queues []*queue) {
	end, _ := ctx.Deadline()
	var alone, together []*queue
	for _, q := range queues {
		if q.part.alone {
			alone = append(alone, q)
		} else {
			together = append(together, q)
		}
	}
	for _, q := range alone {
		if len(together) > 0 {
			portion := time.Duration(float64(time.Until(end)) * q.part.share / 100)
			portion = max(portion, q.part.takes+time.Second) // a small budget still allows one test
			s.share(ctx, []*queue{q}, time.Now().Add(portion))
		}
	}
	s.share(ctx, together, end)
	// Fixed cases may end early, and leave their time to the parts that run alone.
	for _, q := range alone {
		s.share(ctx, []*queue{q}, end)
	}
}

// share keeps the CPUs busy with the parts that are furthest behind their shares. It starts the tests
// that are expected to finish by a certain time, and waits for them.
func (s scheduler) share(ctx context.Context, queues []*queue, until time.Time) {
	type booking struct {
		queue *queue
		finished
	}
	done := make(chan booking)
	load, running := 0.0, 0
	ticks := time.Tick(idleInterval)
	idleBefore := s.idleTime()
	wasIdle := false
	for {
		q, t := s.neediest(queues, time.Until(until))
		if t != nil && load < s.maxLoad(q.part, wasIdle) && ctx.Err() == nil {
			wasIdle = false
			b := booking{queue: q}
			b.round = round{test: t, part: q.part, env: q.env, seed: q.seedFor(t)}
			t.running = true
			running++
			load += q.loadOf(t)
			q.used += q.loadOf(t) * q.part.takes.Seconds()
			go func() {
				began := time.Now()
				b.result = s.run(ctx, b.round)
				b.took = time.Since(began)
				done <- b
			}()
			continue
		}
		if running == 0 {
			return
		}
		select {
		case <-ticks:
			idle := s.idleTime()
			wasIdle = (idle - idleBefore).Seconds() > idleShare*s.cpus*idleInterval.Seconds()
			idleBefore = idle
		case b := <-done:
			running--
			load -= b.queue.loadOf(b.test)
			b.queue.used += b.queue.loadOf(b.test) * (b.took - b.queue.part.takes).Seconds()
			b.test.record(b.finished)
		}
	}
}

// maxLoad returns the estimated load below which a test of the part may start.
func (s scheduler) maxLoad(p *part, wasIdle bool) float64 {
	if wasIdle && !p.alone {
		return maxOverbooking * s.cpus
	}
	return s.cpus
}

// neediest returns the next test of the part that has had least of its share, or nil if no part has one that fits.
func (s scheduler) neediest(queues []*queue, left time.Duration) (best *queue, next *test) {
	for _, q := range queues {
		if best != nil && q.used/q.part.share >= best.used/best.part.share {
			continue
		}
		if t := q.next(left, s.cpus); t != nil {
			best, next = q, t
		}
	}
	return best, next
}

// next returns the test that has had least time, among those that can still finish.
func (q *queue) next(left time.Duration, cpus float64) (best *test) {
	// A busy test needs its CPU in bursts, so an idle moment is no reason to start another.
	crowded := q.countBusy() >= int(cpus)
	for _, t := range q.tests {
		if t.busy && crowded {
			continue
		}
		again := q.part.kind == rounds && t.last != nil && t.last.outcome == passed
		due := !t.running && (t.last == nil || again)
		if due && q.expected(t) <= left && (best == nil || t.spent < best.spent) {
			best = t
		}
	}
	return best
}

// countBusy returns the number of running tests that need a whole CPU.
func (q *queue) countBusy() (n int) {
	for _, t := range q.tests {
		if t.running && t.busy {
			n++
		}
	}
	return n
}

func (q *queue) expected(t *test) time.Duration {
	if t.last != nil {
		return t.longest * 3 / 2 // another seed may take longer
	}
	return q.part.takes + t.waits
}

func (q *queue) loadOf(t *test) float64 {
	if t.busy {
		return 1
	}
	return q.part.load
}

// seedFor returns the seed of a test's next round. It does not depend on how many rounds other tests have had.
func (q *queue) seedFor(t *test) uint64 {
	if q.part.kind != rounds {
		return q.seed
	}
	return newSeed(rand.New(rand.NewPCG(q.seed, hash(t.String())+uint64(t.rounds))))
}

func (t *test) record(f finished) {
	t.running = false
	t.spent += f.took
	t.longest = max(t.longest, f.took)
	if f.outcome == passed {
		t.rounds++
	}
	f.events = nil // the summary does not need them
	t.last = &f
}

func hash(text string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(text))
	return h.Sum64()
}
