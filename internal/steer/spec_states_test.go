package steer_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// "go test ./internal/steer -run Specification -v" checks the rules of spec_test.go for clients with IPv4, IPv6 or
// both, and prints how many each exemption leaves unserved.
//
// One test goes through every state of a name's machines: each address is absent, up, flaky, reached or down, and a
// machine may be drained while it is sound or switched off. That is two machines in "make test", and up to four in the
// part "extra". Another test draws policies with up to eight machines, and takes each through a series of states.
// spec_load_test.go has the rules for machines that are busy, have restarted or reply with errors. The naive
// implementation in oracle*_test.go only checks the fast paths.

// specified lists the policies that are checked in every state of their machines.
var specified = map[string]scene{
	"all":              {},
	"short":            {answers: 1},
	"last-resort":      {empty: lastResorts},
	"nearest":          {nearest: true},
	"nearest-floor":    {nearest: true, floor: 2, empty: lastResorts},
	"only":             {nearest: true, confined: true, empty: lastResorts},
	"sites":            {steps: bySite},
	"sites-floor":      {steps: bySite, floor: 2, empty: lastResorts},
	"sites-manual":     {steps: bySite, manual: true},
	"nodes":            {steps: byNode},
	"nodes-manual":     {steps: byNode, manual: true},
	"pairs-manual":     {steps: byPair, manual: true},
	"addresses":        {steps: byAddress, empty: lastResorts},
	"mx":               {kind: mx},
	"mx-short":         {kind: mx, answers: 1},
	"mx-delivers":      {kind: mx, delivers: true},
	"mx-short-deliver": {kind: mx, delivers: true, answers: 1},
	"mx-steer1":        {kind: mx, version1: true},
	"mx-short-steer1":  {kind: mx, version1: true, answers: 1},
	"srv-short":        {kind: srv, answers: 1},
	"pool":             {kind: cname},
	"pool-manual":      {kind: cname, steps: byNode, manual: true},
}

// The specification holds in every state of up to four machines, with and without _node records.
func TestSpecificationInEveryState(t *testing.T) {
	world := rankings(tableOf(t, t.TempDir(), sceneWorld))
	for _, name := range slices.Sorted(maps.Keys(specified)) {
		// Machines with the same number share their site and priority.
		for _, places := range [][]int{{0}, {0, 0}, {0, 1}, {0, 0, 1}, {0, 1, 1}, {0, 1, 2}, {0, 0, 1, 2}} {
			t.Run(fmt.Sprintf("%s-%d", name, digits(places)), func(t *testing.T) {
				suite.Extra.Case(t, len(places) <= 2)
				var found findings
				everyZone(specified[name], places, func(s *scene) {
					v := newView(t, s, world)
					everyState(s.machines, func() {
						v.states = nil
						found.judge(v)
					})
				})
				found.report(t)
			})
		}
	}
}

// digits returns the places as one number, counted from 1, for a test's name.
func digits(places []int) (n int) {
	for _, place := range places {
		n = 10*n + place + 1
	}
	return n
}

// everyZone calls f with each way to give machines their families, with and without _node records.
func everyZone(s scene, places []int, f func(*scene)) {
	if n := len(s.machines); n < len(places) {
		for _, is := range [][2]condition{{up, absent}, {absent, up}, {up, up}} {
			s.machines = append(s.machines[:n:n], machine{number: n, site: places[n], priority: 10 * places[n], is: is})
			everyZone(s, places, f)
		}
		return
	}
	for _, declared := range []bool{false, true} {
		for i := range s.machines {
			s.machines[i].declared = declared
		}
		if declared || !s.needsNodes() {
			f(&s)
		}
	}
}

func (s *scene) needsNodes() bool { return s.steps == byNode && s.kind == addresses }

// everyState calls f with each combination of conditions and drains. A drained machine is either sound or switched off.
func everyState(machines []machine, f func()) {
	if len(machines) == 0 {
		f()
		return
	}
	m := &machines[0]
	had := *m
	for _, four := range conditionsOf(had.is[steer.V4]) {
		for _, six := range conditionsOf(had.is[steer.V6]) {
			m.is = [2]condition{four, six}
			m.drained = false
			everyState(machines[1:], f)
			if m.sound() || m.offers(both) == down {
				m.drained = true
				everyState(machines[1:], f)
			}
		}
	}
	*m = had
}

// conditionsOf returns the conditions that an address can be in.
func conditionsOf(is condition) []condition {
	if is == absent {
		return []condition{absent}
	}
	return []condition{up, flaky, reached, down}
}

// The specification holds for random policies with up to eight machines, whatever state came before.
func TestSpecificationInRandomZones(t *testing.T) {
	world := rankings(tableOf(t, t.TempDir(), sceneWorld))
	random := suite.Rand(t, 0)
	var found findings
	for range suite.Count(t, 400, 20_000) {
		s := randomScene(random)
		v := newView(t, s, world)
		for range 16 {
			for i := range s.machines {
				m := &s.machines[i]
				m.drained = random.IntN(8) == 0
				shared := oneOf(random, up, up, up, flaky, reached, down, down)
				for f := range m.families {
					m.is[f] = oneOf(random, shared, shared, shared, shared, shared, up, flaky, down)
				}
			}
			found.judge(v)
		}
	}
	found.report(t)
}

func oneOf[T any](random *rand.Rand, of ...T) T { return of[random.IntN(len(of))] }

func randomScene(random *rand.Rand) *scene {
	s := &scene{kind: oneOf(random, addresses, addresses, addresses, mx, mx, srv, cname)}
	s.answers = random.IntN(3)
	switch s.kind {
	case mx:
		s.delivers = random.IntN(3) == 0
		s.version1 = random.IntN(3) == 0
	case addresses:
		s.more = oneOf(random, "", "", "pick=weighted", "pick=sticky")
		s.empty = oneOf(random, "", "", lastResorts, "none")
		s.floor = oneOf(random, 0, 0, 0, 2)
		s.steps = oneOf(random, "", "", "", bySite, byNode, byAddress, byPair)
	case cname:
		s.answers = 0
		s.floor = oneOf(random, 0, 0, 0, 2)
		s.steps = oneOf(random, "", "", bySite, byNode)
	}
	choosesSite := s.kind == addresses || s.kind == cname
	s.nearest = choosesSite && s.steps == "" && random.IntN(2) == 0
	s.confined = s.nearest && random.IntN(4) == 0
	s.manual = s.steps != "" && random.IntN(3) == 0
	if s.empty == "" && random.IntN(4) == 0 {
		s.more = strings.TrimPrefix(s.more+"; empty=hold", "; ")
	}
	for n := range 2 + random.IntN(7) {
		s.machines = append(s.machines, machine{
			number: n, site: random.IntN(min(n+1, 3)), priority: 10 * random.IntN(3), declared: s.needsNodes() || random.IntN(2) == 0,
			is: oneOf(random, [2]condition{up, absent}, [2]condition{absent, up}, [2]condition{up, up}, [2]condition{up, up}, [2]condition{up, up}),
		})
	}
	return s
}

// findings collects what the answers of many states lack.
type findings struct {
	answers int
	// broken counts the answers that break each rule, and example has the first of them.
	broken  map[string]int
	example map[string]string
	// unserved counts the clients that reach no working machine although plain DNS has one, by exemption.
	unserved map[string]int
}

// judge applies the machines' state, and checks several answers, since short ones are drawn at random.
func (f *findings) judge(v *view) {
	if f.broken == nil {
		f.broken = map[string]int{}
		f.example = map[string]string{}
		f.unserved = map[string]int{}
	}
	v.apply()
	draws := 1
	if v.answers > 0 || v.kind == cname {
		draws = 3
	}
	for range draws {
		f.answers++
		v.query(uint64(f.answers) * 0x9e3779b97f4a7c15)
		for _, rule := range rules {
			if failed := rule.check(v); failed != "" {
				f.broken[rule.text]++
				if f.example[rule.text] == "" {
					f.example[rule.text] = failed + ":\n" + v.String()
				}
			}
		}
		for _, c := range clients {
			if v.unserved(c) && best(v.allowed(), c) >= flaky {
				f.unserved[v.exemption(c)]++
			}
		}
	}
}

func (f *findings) report(t *testing.T) {
	t.Helper()
	for _, text := range slices.Sorted(maps.Keys(f.broken)) {
		t.Errorf("%d of %d answers break the rule, want none: %s\nIt fails for %s", f.broken[text], f.answers, text, f.example[text])
	}
	percent := func(n int) float64 { return 100 * float64(n) / float64(f.answers*len(clients)) }
	t.Logf("%d answers; %.3f %% of the clients are unserved without an exemption", f.answers, percent(f.unserved[""]))
	for _, e := range exemptions {
		t.Logf("%.3f %% because %s", percent(f.unserved[e.text]), e.text)
	}
}
