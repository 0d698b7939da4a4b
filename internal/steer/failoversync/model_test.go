package failoversync

import (
	"cmp"
	"fmt"
	"testing"

	"geodns/tests/harness/suite"
)

// This file checks the failover rules of docs/fleet.md, and prints a shortest trace if an invariant breaks. It is
// exhaustive (explore_test.go explains why): for 2 servers with 2 steps in make test, and up to 3 with 3 in the part
// extra. Only its random walks check convergence.
//
// The model runs the functions of this package on a primary and its secondaries, through every
// order of events that faults and one command allow. It starts when a failover is added to
// the zone. There is no clock: probes, transfers, reports and timeouts are events, and each may
// come arbitrarily late.
//
// It assumes that a probe or message that arrives is current, that only a slow step outlasts
// start-wait, and that the primary accepts reports. It leaves out drains, floors, zone edits and
// promotion. It mirrors the code in steer that calls this package, and does not run it.
//
// Its servers have no fleet.servers, so they count no sites and share no decisions. TestSimulationOfSurvivors
// in cluster/fleet models both, for two to five sites with one-way cuts.

type policy uint8

const (
	manual policy = iota
	leadSelf
	writable
	policies
)

// rules are the functions under test.
type rules struct {
	merge   func(d, reported Decision) Decision
	follow  func(d, published Decision, l Link) Decision
	next    func(Decision, *Inputs) Decision
	obeys   func(Link) bool
	command func(d Decision, step string, forced bool, l Link) Decision
}

func currentRules() rules {
	return rules{
		merge: Decision.Merge, follow: Decision.Follow, next: Decision.Next, obeys: Link.AcceptsCommands,
		command: func(d Decision, step string, forced bool, _ Link) Decision { return d.Command(step, forced) },
	}
}

type model struct {
	servers, steps uint8
	policy         policy
	rules          rules

	// These limit search and walk, but not explore.
	faults  int8
	before  []event // initial events
	only    []kind  // if set, the only faults, repairs and commands
	ignored symptoms

	// decide reuses these, to save allocations.
	inputs  Inputs
	healths [maxSteps]Step
}

func (m *model) String() string {
	return fmt.Sprintf("%dx%d %s", m.servers, m.steps, [...]string{"manual", "lead=self", "role=writable"}[m.policy])
}

func eachPolicy(t *testing.T, servers, steps uint8, test func(*testing.T, *model)) {
	for p := range policies {
		m := &model{servers: servers, steps: steps, faults: 8, policy: p, rules: currentRules()}
		t.Run(m.String(), func(t *testing.T) { test(t, m) })
	}
}

func TestModel(t *testing.T) {
	suite.Slow(t)
	for _, size := range [][2]uint8{{2, 2}, {2, 3}, {3, 2}} {
		eachPolicy(t, size[0], size[1], func(t *testing.T, m *model) {
			suite.Extra.Case(t, size == [2]uint8{2, 2})
			walks(t, m, exhaust(t, m), 1000)
		})
	}
	eachPolicy(t, 3, 3, func(t *testing.T, m *model) { walks(t, m, nil, suite.Count(t, 2000, 5000)) })
}

func TestLargestModel(t *testing.T) {
	eachPolicy(t, 3, 3, func(t *testing.T, m *model) {
		suite.Extra.Only(t)
		walks(t, m, exhaust(t, m), 30_000)
	})
}

// The two halves cover every state of a model that is small enough to list.
func TestUnreduced(t *testing.T) {
	eachPolicy(t, 2, 2, func(t *testing.T, m *model) {
		suite.Extra.Only(t)
		m.faults = 1
		states, trace := m.search(exhaust(t, m))
		if t.Logf("unreduced, 1 fault, 1 command: %d states", states); trace != "" || states >= maxStates {
			t.Errorf("searching the unreduced model: %s", cmp.Or(trace, "too many states"))
		}
	})
}

// exhaust checks all states. If an invariant breaks, it prints the shortest trace among those with
// the fewest faults, provided that search can reach it.
func exhaust(t *testing.T, m *model) *explorer {
	x := m.explore()
	t.Logf("any number of faults, 1 command: %d states of a server, %d of the network", x.serverStates, len(x.networks.list))
	if x.found == 0 {
		return x
	}
	t.Errorf("%v; first in %s", x.found, x.example)
	small := *m
	for small.faults = range int8(5) {
		if states, trace := small.search(nil); trace != "" {
			t.Fatalf("the model breaks an invariant:\n%s", trace)
		} else if states >= maxStates {
			break
		}
	}
	return x
}

// walks runs seeded random walks. Unless x is nil, it must cover every state on the way.
func walks(t *testing.T, m *model, x *explorer, n int) {
	r := suite.Rand(t, 0)
	total := 0
	for range n {
		states, trace := m.walk(r, x)
		if total += states; trace != "" {
			t.Fatalf("a random walk breaks an invariant:\n%s", trace)
		}
	}
	t.Logf("%d faults, 1 command: %d random walks with %d events", m.faults, n, total)
}
