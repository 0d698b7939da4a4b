package steer_test

import (
	"slices"
	"testing"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// This file continues the specification, for machines that are down in different ways.

// ailment says why a machine is down. Without one, it is dead.
type ailment string

const (
	erring    ailment = "replies with errors"
	busy      ailment = "replies late"
	restarted ailment = "is back from a restart"
)

var marksOf = map[ailment][]health.Mark{
	erring:    {health.Accepting},
	busy:      {health.Accepting, health.Serving, health.Busy},
	restarted: {health.Reached, health.Serving, health.Restarted},
}

func (m machine) suffers(a ailment) bool { return !m.drained && m.ailment == a }
func (m machine) serves() bool           { return m.sound() || m.suffers(busy) || m.suffers(restarted) }
func (m machine) accepts() bool          { return m.serves() || m.suffers(erring) }

// loadRules lists what answers must satisfy, and when.
var loadRules = []struct {
	text           string
	applies, holds func(v *view) bool
}{
	{
		"in a cascade, a client gets every serving machine that it may use",
		func(v *view) bool { return v.cascades() && v.getsAllCandidates() && v.steps == "" && v.hasOwnAnswer() },
		func(v *view) bool { return v.answersAll(v.allowed(), machine.serves) },
	},
	{
		"a machine that does not serve is not answered while another does",
		func(v *view) bool { return v.mayChoose() && slices.ContainsFunc(v.allowed(), machine.serves) },
		func(v *view) bool { return v.answersOnly(machine.serves) },
	},
	{
		"a machine that refuses connections is not answered while another accepts them",
		func(v *view) bool { return v.mayChoose() && slices.ContainsFunc(v.allowed(), machine.accepts) },
		func(v *view) bool { return v.answersOnly(machine.accepts) },
	},
	{
		"without a cascade, a busy machine is not answered while another is sound",
		func(v *view) bool {
			return !v.cascades() && v.mayChoose() && slices.ContainsFunc(v.allowed(), machine.sound)
		},
		func(v *view) bool { return v.answersOnly(func(m machine) bool { return !m.suffers(busy) }) },
	},
	{
		"some minutes after a cascade began, a client gets only its nearest site, if that is sound",
		func(v *view) bool {
			atHome := func(m machine) bool { return m.site == 0 && m.sound() }
			byPlace := v.kind == addresses && v.nearest && v.floor == 0 && v.getsAllCandidates()
			return v.lasted >= 10*time.Minute && byPlace && slices.ContainsFunc(v.machines, atHome)
		},
		func(v *view) bool { return v.answersOnly(func(m machine) bool { return m.site == 0 }) },
	},
	{
		"a restarted machine is not answered without a sound one",
		func(v *view) bool {
			return v.getsAllCandidates() && v.mayChoose() && slices.ContainsFunc(v.allowed(), machine.sound)
		},
		func(v *view) bool { return slices.ContainsFunc(v.answered(both), machine.sound) },
	},
	{
		"a restarted machine at the client's site is answered",
		func(v *view) bool {
			return !v.version1 && v.getsAllCandidates() && v.steps == "" && v.floor == 0 && v.hasOwnAnswer()
		},
		func(v *view) bool {
			return v.answersAll(v.machines, func(m machine) bool { return m.site == 0 && m.suffers(restarted) })
		},
	},
	{
		"an answer never crosses only=yes",
		func(v *view) bool { return v.confined },
		func(v *view) bool { return v.answersOnly(func(m machine) bool { return m.site == 0 }) },
	},
	{
		"an answer never has two steps of a failover",
		func(v *view) bool { return v.steps != "" && !v.ordersEachFamily() },
		func(v *view) bool {
			return v.answersOnly(func(m machine) bool { return v.stepOf(m) == v.stepOf(v.answered(both)[0]) })
		},
	},
	{
		"answers= holds",
		func(v *view) bool { return v.kind == addresses && v.answers > 0 },
		func(v *view) bool { return len(v.answered(onlyIPv4)) <= v.answers },
	},
	{
		"an empty= with its own answer wins if nothing is live",
		func(v *view) bool { return !v.hasOwnAnswer() },
		func(v *view) bool { return len(v.answered(both)) == 0 },
	},
	{
		"the way in which hosts fail does not shorten an MX answer",
		func(v *view) bool { return v.kind == mx && v.answers == 0 && v.more == "" && v.nonePasses() },
		func(v *view) bool { return v.answersAll(v.machines, func(m machine) bool { return !m.drained }) },
	},
	{
		"the way in which machines fail does not move a failover's active step",
		func(v *view) bool { return v.steps != "" && v.nonePasses() },
		func(v *view) bool { return v.states[0].Serves().Step == v.stepBefore },
	},
	{
		"a sticky client of a live machine stays",
		func(v *view) bool {
			return v.more == "pick=sticky" && v.floor == 0 && v.machines[v.machineBefore].sound()
		},
		func(v *view) bool {
			return v.answersAll(v.machines, func(m machine) bool { return m.number == v.machineBefore })
		},
	},
}

func (v *view) answersOnly(right func(machine) bool) bool {
	return v.firstHost(func(m machine) bool { return !right(m) }) == ""
}

func (v *view) answersAll(of []machine, wanted func(machine) bool) bool {
	return !slices.ContainsFunc(of, func(m machine) bool { return wanted(m) && !slices.Contains(v.answered(both), m) })
}

func (v *view) getsAllCandidates() bool {
	return v.kind != cname && v.answers == 0 && (v.more == "" || v.more == "empty=hold")
}

func (v *view) hasOwnAnswer() bool {
	return v.empty == "" || slices.ContainsFunc(v.allowed(), machine.sound)
}

// mayChoose reports whether only health decides. Mail needs even dead hosts, and a manual failover stays where it is.
func (v *view) mayChoose() bool { return v.kind != mx && !v.manual }

func (v *view) nonePasses() bool {
	return !slices.ContainsFunc(v.machines, func(m machine) bool { return m.sound() || m.suffers(restarted) })
}

// cascades is the manual's definition.
func (v *view) cascades() bool {
	inService := scene{machines: slices.DeleteFunc(slices.Clone(v.machines), func(m machine) bool { return m.drained })}
	out := scene{machines: slices.DeleteFunc(slices.Clone(inService.machines), machine.sound)}
	most := len(out.machines) > max(1, len(inService.machines)/2)
	widespread := len(out.sites()) >= min(2, len(inService.sites()))
	someCopes := v.lasted >= time.Minute && !v.nonePasses()
	return !v.version1 && !someCopes && most && widespread && slices.ContainsFunc(out.machines, func(m machine) bool { return m.suffers(busy) })
}

// ail gives a machine an ailment in all its families. With isUp, it has none.
func (m *machine) ail(a ailment, isUp bool) {
	is := down
	if m.ailment = a; isUp {
		is = up
		m.ailment = ""
	}
	for f := range m.families {
		m.is[f] = is
	}
}

func TestSpecificationUnderLoad(t *testing.T) {
	world := rankings(tableOf(t, t.TempDir(), sceneWorld))
	random := suite.Rand(t, 0)
	judged := make([]int, len(loadRules))
	for range suite.Count(t, 400, 10_000) {
		s := randomScene(random)
		s.version1 = random.IntN(4) == 0
		families := oneOf(random, [2]condition{up, absent}, [2]condition{up, up})
		for i := range s.machines {
			s.machines[i].is = families
		}
		v := newView(t, s, world)
		v.apply()
		v.query(1)
		calm := v.states
		v.machineBefore = v.answered(onlyIPv4)[0].number
		if s.steps != "" {
			v.stepBefore = calm[0].Serves().Step
		}
		for range 8 {
			for i := range s.machines {
				s.machines[i].drained = random.IntN(8) == 0
				s.machines[i].ail(oneOf(random, "", erring, busy, busy, restarted), random.IntN(4) == 0)
			}
			v.states = slices.Clone(calm)
			v.lasted = oneOf(random, 20*time.Second, 20*time.Second, 3*time.Minute, 10*time.Minute)
			if hasSpares := v.confined || v.kind == mx || v.kind == srv; hasSpares {
				v.lasted = 20 * time.Second // see TestMachineWithoutClientsDoesNotCope
			}
			v.applyFor(v.lasted)
			v.query(random.Uint64())
			for i, rule := range loadRules {
				if !rule.applies(v) {
					continue
				}
				judged[i]++
				if !rule.holds(v) {
					t.Fatalf("this answer breaks the rule that %s:\n%s", rule.text, v)
				}
			}
		}
	}
	if i := slices.Index(judged, 0); i >= 0 {
		t.Errorf("no answer was judged, want some for: %s", loadRules[i].text)
	}
}

// cascadeAtTwoSites returns a name whose four machines are busy.
func cascadeAtTwoSites(t *testing.T, more string) *view {
	s := &scene{nearest: true, more: more}
	for n := range 4 {
		s.machines = append(s.machines, machine{number: n, site: n / 2, is: [2]condition{down, absent}, ailment: busy})
	}
	v := newView(t, s, rankings(tableOf(t, t.TempDir(), sceneWorld)))
	v.apply()
	return v
}

func TestClientsStaySpreadAfterACascade(t *testing.T) {
	v := cascadeAtTwoSites(t, "")
	v.down()
	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 4}, {steer.CascadeLasts - time.Second, 4}, {steer.CascadeLasts, 2}} {
		v.states, _ = v.follow(v.states, v.now.Add(c.after))
		if v.query(1); len(v.answered(both)) != c.want {
			t.Errorf("%v after all machines came up, the answer has %d, want %d", c.after, len(v.answered(both)), c.want)
		}
	}
}

func TestWideningDoesNotAllocate(t *testing.T) {
	for _, more := range []string{"", "pick=sticky", "pick=weighted; weight=0@s0"} {
		v := cascadeAtTwoSites(t, more)
		v.query(1)
		if more == "pick=weighted; weight=0@s0" && v.answered(both)[0].site != 1 {
			t.Errorf("the answer has a machine of weight 0, want one of the other site:\n%s", v)
		}
		if n := v.countAllocations(); n != 0 {
			t.Errorf("a choice with %q allocates %v times, want 0", more, n)
		}
	}
}

func TestRestartElsewhereWidensNothing(t *testing.T) {
	s := &scene{nearest: true, floor: 2}
	for n, is := range []condition{up, flaky, up, up, down} {
		s.machines = append(s.machines, machine{number: n, site: n / 2, is: [2]condition{is, absent}})
	}
	s.machines[4].ailment = restarted
	v := newView(t, s, rankings(tableOf(t, t.TempDir(), sceneWorld)))
	v.apply()
	if v.query(1); !v.answersOnly(func(m machine) bool { return m.site == 0 }) {
		t.Errorf("the answer has another site, want only the nearest:\n%s", v)
	}
}

// Regression: a client lost the live node of its usual answer, because the other one was dead.
func TestStickyClientKeepsAnyUsualNodeInACascade(t *testing.T) {
	for live := range 2 {
		s := &scene{nearest: true, answers: 2, more: "pick=sticky"}
		for n := range 30 {
			s.machines = append(s.machines, machine{number: n, site: min(n/2, 1+n%2), is: [2]condition{down, absent}, ailment: busy})
		}
		s.machines[live].ail("", true)
		s.machines[1-live].ailment = erring
		v := newView(t, s, rankings(tableOf(t, t.TempDir(), sceneWorld)))
		v.applyFor(0)
		if v.query(1); !v.answersAll(v.machines, machine.sound) {
			t.Errorf("the answer lacks m%d, want the client to keep it:\n%s", live, v)
		}
	}
}

// Among many overloaded machines, there is always one that passes for a moment.
func TestMachinesThatTakeTurnsAtPassingDoNotCope(t *testing.T) {
	v := cascadeAtTwoSites(t, "")
	for turn := range 4 {
		for i := range v.machines {
			v.machines[i].ail(busy, i == turn)
		}
		v.applyFor(0)
		if v.query(1); !v.answersAll(v.machines, machine.serves) {
			t.Fatalf("a busy machine is left out, want all:\n%s", v)
		}
	}
}

func TestRankingFailuresDoesNotAllocate(t *testing.T) {
	v := cascadeAtTwoSites(t, "")
	for i := range v.machines {
		v.machines[i].ail(erring, false)
	}
	v.apply()
	v.query(1)
	if n := v.countAllocations(); n != 0 {
		t.Errorf("a choice allocates %v times, want 0", n)
	}
}

func (v *view) countAllocations() float64 {
	return testing.AllocsPerRun(10, func() {
		v.chooser.Reset()
		v.chooser.Address(&v.moment, v.program.Rule(0), steer.V4, nil)
	})
}

func TestMachineWithoutClientsDoesNotCope(t *testing.T) {
	for _, s := range []*scene{{nearest: true, confined: true}, {kind: srv}, {kind: mx}, {more: "pick=weighted; weight=0@s1"}} {
		for n, a := range []ailment{busy, busy, busy, "", ""} {
			s.machines = append(s.machines, machine{number: n, site: n / 3, priority: n / 3, is: [2]condition{down, absent}, ailment: a})
		}
		s.machines[4].ail("", true)
		v := newView(t, s, rankings(tableOf(t, t.TempDir(), sceneWorld)))
		v.apply()
		if v.query(1); v.moment.SpreadOver(v.program.Rule(0)) != steer.Serving {
			t.Errorf("the idle m4 has ended the cascade, want it to go on:\n%s", v)
		}
		s.machines[0].ail("", true)
		v.apply()
		if v.query(1); !v.answersOnly(machine.sound) {
			t.Errorf("the answer has a failing machine although m0 copes, want only sound ones:\n%s", v)
		}
	}
}
