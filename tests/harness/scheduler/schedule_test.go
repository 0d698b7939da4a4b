//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// machine plays tests on the fake clock. A test's name says what it does, such as "20s" or "20s failed".
type machine struct {
	mu      sync.Mutex
	started []string
	seeds   []uint64
	running map[*part]int
	peak    int  // the most tests of one part that have run at once
	crowded bool // a part that needs the machine alone has had company
}

func (m *machine) run(ctx context.Context, x round) result {
	m.mu.Lock()
	m.started = append(m.started, x.test.pkg)
	m.seeds = append(m.seeds, x.seed)
	m.running[x.part]++
	m.peak = max(m.peak, m.running[x.part])
	for p, n := range m.running {
		m.crowded = m.crowded || n > 0 && p != x.part && (p.alone || x.part.alone)
	}
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.running[x.part]--
	}()
	length, end, _ := strings.Cut(x.test.name+" passed", " ")
	takes, _ := time.ParseDuration(length)
	select {
	case <-time.After(takes):
		return result{outcome: outcome(strings.Fields(end)[0])}
	case <-ctx.Done():
		return result{outcome: cutOff}
	}
}

func queueOf(p part, seed uint64, names ...string) *queue {
	p.load = 1
	p.takes = time.Minute
	q := &queue{part: &p, seed: seed}
	for i, name := range names {
		q.tests = append(q.tests, &test{pkg: fmt.Sprint(p.name, i), name: name})
	}
	q.shuffle()
	return q
}

// play schedules the parts on two busy CPUs, and requires that they end within the budget.
func play(t *testing.T, budget time.Duration, queues ...*queue) *machine {
	return playWithLoad(t, budget, 2, queues...)
}

// playWithLoad is like play, but each test really keeps that many CPUs busy.
func playWithLoad(t *testing.T, budget time.Duration, load float64, queues ...*queue) *machine {
	m := &machine{running: map[*part]int{}}
	var idle time.Duration
	idleTime := func() time.Duration {
		m.mu.Lock()
		defer m.mu.Unlock()
		free := 2.0
		for _, n := range m.running {
			free -= load * float64(n)
		}
		idle += time.Duration(max(free, 0) * float64(idleInterval))
		return idle
	}
	if load >= 2 { // a tick between two tests must not find the CPUs idle
		idleTime = func() time.Duration { return 0 }
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), budget)
		defer cancel()
		began := time.Now()
		scheduler{cpus: 2, idleTime: idleTime, run: m.run}.schedule(ctx, queues)
		if took := time.Since(began); took > budget {
			t.Errorf("the tests took %v, want at most %v", took, budget)
		}
	})
	return m
}

func TestRandomTestsShareTheTime(t *testing.T) {
	large := queueOf(part{name: "large", kind: rounds, share: 3}, 7, "1s", "5s", "20s")
	small := queueOf(part{name: "small", kind: rounds, share: 1}, 7, "10s", "10s")
	m := play(t, time.Hour, large, small)
	for q, want := range map[*queue]time.Duration{large: 30 * time.Minute, small: 15 * time.Minute} {
		for _, x := range q.tests {
			if (x.spent - want).Abs() > want/10 {
				t.Errorf("%s got %v, want about %v", x, x.spent, want)
			}
		}
	}
	all := len(m.seeds)
	if different := len(slices.Compact(slices.Sorted(slices.Values(m.seeds)))); different != all {
		t.Errorf("%d rounds had %d different seeds, want a new one each", all, different)
	}
}

func TestSeedChoosesAmongCases(t *testing.T) {
	chosen := func(seed uint64) []string {
		q := queueOf(part{name: "lab", kind: cases, share: 1}, seed, slices.Repeat([]string{"1m"}, 100)...)
		m := play(t, 10*time.Minute+time.Second, q)
		text, ok := summarise([]*queue{q})
		if row := strings.Fields(strings.Split(text, "\n")[1]); !ok || strings.Join(row[:6], " ") != "lab 100 20 0 0 80" {
			t.Errorf("the summary has ok=%t and\n%s\nwant a pass, with 20 of 100 cases run and 80 left out", ok, text)
		}
		return slices.Sorted(slices.Values(m.started))
	}
	if first, again, other := chosen(5), chosen(5), chosen(6); !slices.Equal(first, again) || slices.Equal(first, other) {
		t.Errorf("the seeds 5, 5 and 6 chose\n%v\n%v\n%v\nwant the same cases only for the same seed", first, again, other)
	}
}

func TestFailureStopsNothingElse(t *testing.T) {
	random := queueOf(part{name: "random", kind: rounds, share: 1}, 7, "1s failed", "1s", "24h")
	fixed := queueOf(part{name: "lab", kind: cases, share: 1}, 7, "1s failed", "1s", "1s skipped")
	m := play(t, 5*time.Minute, random, fixed)
	text, ok := summarise([]*queue{random, fixed})
	failedSeed := m.seeds[slices.Index(m.started, "random0")]
	for _, want := range []string{
		"random 3 1 1 0 1",
		"lab 3 1 1 1 0",
		fmt.Sprintf("FAIL make conformance PART=random SEED=%d CASE='random0:1s failed'", failedSeed),
		"FAIL make conformance PART=lab SEED=7 CASE='lab0:1s failed'",
		"CASE='random2:24h'",
		"skipped: make conformance PART=lab SEED=7 CASE='lab2:1s skipped'",
	} {
		if ok || !strings.Contains(strings.Join(strings.Fields(text), " "), want) {
			t.Errorf("the summary has ok=%t and\n%s\nwant a failure, and %q", ok, text, want)
		}
	}
}

func TestPartThatRanNothingFails(t *testing.T) {
	for _, q := range []*queue{
		queueOf(part{name: "slow", kind: cases, share: 1}, 7, "24h"),
		queueOf(part{name: "skipping", kind: cases, share: 1}, 7, "1s skipped"),
		queueOf(part{name: "empty", kind: cases, share: 1}, 7),
	} {
		play(t, 5*time.Minute, q)
		if text, ok := summarise([]*queue{q}); ok || !strings.Contains(text, "FAIL no test of the part "+q.part.name) {
			t.Errorf("the summary has ok=%t and\n%s\nwant a failure that names the part", ok, text)
		}
	}
}

func TestSmallBudgetReachesTimeLimits(t *testing.T) {
	queues := []*queue{
		queueOf(part{name: "random", kind: rounds, share: 1}, 7, "1s"),
		queueOf(part{name: "timings", share: 10, alone: true}, 7, "30s"),
	}
	play(t, 5*time.Minute, queues...)
	if text, ok := summarise(queues); !ok {
		t.Errorf("the summary is\n%s\nwant a pass of both parts", text)
	}
}

func TestTimeLimitsHaveTheMachineAlone(t *testing.T) {
	others := queueOf(part{name: "random", kind: rounds, share: 1}, 7, "1s", "1s")
	alone := queueOf(part{name: "timings", share: 10, alone: true}, 7, slices.Repeat([]string{"30s"}, 100)...)
	m := play(t, 50*time.Minute, others, alone)
	if m.crowded {
		t.Error("other tests ran beside the time limits, want none")
	}
	if got := others.tests[0].spent; got < 44*time.Minute {
		t.Errorf("the other tests got %v, want nine tenths of 50 minutes", got)
	}
}

func TestIdleCPUsGetMoreTests(t *testing.T) {
	for _, c := range []struct {
		load  float64
		alone bool
		busy  bool
		want  int
	}{
		{load: 1, want: 2},
		{load: 0.3, want: 5},
		{load: 0, want: 2 * maxOverbooking},
		{load: 0, alone: true, want: 2},
		{load: 0, busy: true, want: 2},
	} {
		// No test ends at the moment of a tick.
		q := queueOf(part{name: "lab", share: 1, alone: c.alone}, 7, slices.Repeat([]string{"1m1ms"}, 20)...)
		for _, x := range q.tests {
			x.busy = c.busy
		}
		if got := playWithLoad(t, time.Hour, c.load, q).peak; got != c.want {
			t.Errorf("with %+v, %d tests ran at once, want %d", c, got, c.want)
		}
	}
}

func TestTimeLimitsGetTheTimeThatIsLeft(t *testing.T) {
	others := queueOf(part{name: "lab", kind: cases, share: 1}, 7, "10m")
	alone := queueOf(part{name: "timings", share: 10, alone: true}, 7, slices.Repeat([]string{"30s"}, 100)...)
	if m := play(t, 50*time.Minute, others, alone); len(m.started) != 101 || m.crowded {
		t.Errorf("%d tests ran with crowded=%t, want all 101, and the time limits alone", len(m.started), m.crowded)
	}
}
