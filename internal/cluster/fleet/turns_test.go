package fleet

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/tests/harness/suite"
)

// These tests judge the probes as a node's owner does: by their number, and by how soon the answers follow the node.

var firstNode = v4At(0, 1)

func withLoadRun(t *testing.T, name string, s *loadSetting, test func(*testing.T, *loadRun)) {
	t.Run(fmt.Sprintf("%d servers, %d names, %s", s.servers, s.names, name), func(t *testing.T) {
		seed := suite.Rand(t, 0).Uint64()
		synctest.Test(t, func(t *testing.T) { test(t, startLoadRun(t, s, seed)) })
	})
}

// expectProbeRate fails if the first node gets more probes in the next half minute than the rate allows.
func (x *loadRun) expectProbeRate(t *testing.T, least, most float64) {
	t.Helper()
	const window = 30 * time.Second
	node := x.steered.servers[firstNode]
	x.steered.change(func() { node.probes = 0 })
	x.pass(window, x.load)
	x.steered.change(func() {
		if rate := float64(node.probes) / window.Seconds(); rate < least || rate > most {
			t.Errorf("the node gets %.2f probes a second, want %v to %v", rate, least, most)
		}
	})
}

// await fails unless all servers soon give London's visitors of the names only the wanted node.
func (x *loadRun) await(t *testing.T, want netip.Addr, limit time.Duration, names ...int) {
	t.Helper()
	began := time.Now()
	for _, n := range x.cluster.servers {
		for _, name := range names {
			for !slices.Equal(n.lookUp(name, visitorAt(0, 0), 0), []netip.Addr{want}) {
				if time.Since(began) >= limit {
					t.Fatalf("after %v, %s answers n%d with %v, want %v", limit, n, name, n.lookUp(name, visitorAt(0, 0), 0), want)
				}
				x.pass(loadTick, x.load)
			}
		}
	}
	t.Logf("%v answered after %v", want, time.Since(began))
}

func removalLimit(servers int) time.Duration {
	if servers == 1 {
		return 7100 * time.Millisecond
	}
	return 10100 * time.Millisecond
}

func TestTurnsKeepTheTimesOfAMachine(t *testing.T) {
	for _, servers := range []int{1, 3} {
		for _, d := range []defect{stopped, hung, failing} {
			for names, rate := range map[int]float64{2: 1, 9: 4} {
				s := guideSetting(servers)
				s.names = names
				s.workers = 10
				withLoadRun(t, string(d), s, func(t *testing.T, x *loadRun) {
					x.expectProbeRate(t, 0.8*rate, 1.1*rate)
					x.setDefect(firstNode, d)
					x.await(t, v4At(1, 1), removalLimit(servers), 0, 1, names-1)
					x.pass(10*time.Second, 0)
					x.expectProbeRate(t, 0.4*rate, 1.1*rate)
					x.setDefect(firstNode, "")
					x.await(t, firstNode, 40*time.Second, 0, 1, names-1)
				})
			}
		}
	}
}

func TestTurnsKeepTheTimesWithoutOneServer(t *testing.T) {
	for _, goneFor := range []time.Duration{0, 20 * time.Second} {
		withLoadRun(t, goneFor.String(), guideSetting(3), func(t *testing.T, x *loadRun) {
			x.truth.change(func() {
				x.truth.cutSince[[2]int{0, 2}] = time.Now()
				x.truth.cutSince[[2]int{1, 2}] = time.Now()
			})
			x.pass(goneFor, 0)
			x.setDefect(firstNode, hung)
			x.await(t, v4At(1, 1), removalLimit(3), 0, 1)
		})
	}
}

// breakPart gives the first node a defect for the matching names and addresses.
func (x *loadRun) breakPart(d defect, matches func(name string, a netip.Addr) bool) {
	x.steered.change(func() {
		x.steered.broken = func(name string, a netip.Addr) defect {
			if siteOf(a) == 0 && matches(name, a) {
				return d
			}
			return ""
		}
	})
}

func isSecondName(name string, _ netip.Addr) bool { return name == "n1.sim.example" }

func TestTurnsFindAFaultOfOnePart(t *testing.T) {
	withLoadRun(t, "name", guideSetting(3), func(t *testing.T, x *loadRun) {
		x.breakPart(hung, isSecondName)
		x.await(t, v4At(1, 1), 20*time.Second, 1)
		x.pass(20*time.Second, 0)
		x.await(t, firstNode, 0, 0)
		x.setDefect(firstNode, hung) // the broken name must not delay this verdict
		x.await(t, v4At(1, 1), removalLimit(3), 0)
	})
	withLoadRun(t, "family", guideSetting(3), func(t *testing.T, x *loadRun) {
		x.breakPart(hung, func(_ string, a netip.Addr) bool { return a.Is6() })
		x.await(t, v4At(1, 1), 20*time.Second, 0, 1)
		x.breakPart("", isSecondName)
		x.await(t, firstNode, 50*time.Second, 0, 1)
	})
	withLoadRun(t, "half of the requests", guideSetting(3), func(t *testing.T, x *loadRun) {
		x.breakPart(failing, func(string, netip.Addr) bool { return x.steered.random.IntN(2) == 0 })
		x.await(t, v4At(1, 1), 90*time.Second, 0, 1)
	})
}

func TestTurnsVisitManyNames(t *testing.T) {
	s := guideSetting(3)
	s.names = 60
	if suite.Random.Chosen() {
		s.names = 500
	}
	s.workers = 20
	round := time.Duration(s.names) * time.Second / 4
	withLoadRun(t, "one fails", s, func(t *testing.T, x *loadRun) {
		x.pass(2*round, 0)
		x.expectProbeRate(t, 3.6, 4.2)
		x.breakPart(failing, isSecondName)
		x.await(t, v4At(1, 1), round+removalLimit(3), 1)
		x.await(t, firstNode, 0, 0, 2, 3)
		x.breakPart("", isSecondName)
		x.await(t, firstNode, 45*time.Second, 1)
	})
}

func TestWrittenIntervalTakesNoTurns(t *testing.T) {
	for _, check := range []string{"v=check2; type=http; every=1s", "v=check1; type=http; every=1s; host=www"} {
		s := guideSetting(3)
		s.names = 1
		s.records = `http._check TXT "` + check + "\"\n"
		withLoadRun(t, check, s, func(t *testing.T, x *loadRun) { x.expectProbeRate(t, 5.9, 6.7) })
	}
}

// The nodes render 12 pages a second, which is what the guide's zone would ask for without turns.
func TestSmallSiteBearsItsProbes(t *testing.T) {
	s := guideSetting(3)
	s.load = 0.6
	withLoadRun(t, "peak", s, func(t *testing.T, x *loadRun) {
		for range 60 {
			x.pass(time.Second, s.load)
			x.await(t, firstNode, 0, 0, 1)
		}
		if _, afterwards := x.judge(func(x *loadRun) { x.pass(time.Minute, 1.3) }); afterwards < 98 {
			t.Errorf("after the peak, %.1f %% of the visitors are served, want 98 %%", afterwards)
		}
		x.await(t, firstNode, 10*time.Minute, 0, 1)
	})
}

func TestFailedMachineWithManyNamesGetsNoBurst(t *testing.T) {
	s := guideSetting(3)
	s.names = 60
	s.workers = 20
	withLoadRun(t, "502", s, func(t *testing.T, x *loadRun) {
		x.setDefect(firstNode, failing)
		x.expectProbeRate(t, 3, 8)
	})
}

func TestOnlyNameWithIPv6GetsItsTurns(t *testing.T) {
	s := guideSetting(3)
	s.names = 60
	s.workers = 20
	s.dualStack = false
	s.records = fmt.Sprintf("n1 AAAA %s\nn1 AAAA %s\n", v6At(0, 1), v6At(1, 1))
	withLoadRun(t, "family", s, func(t *testing.T, x *loadRun) {
		x.breakPart(hung, func(_ string, a netip.Addr) bool { return a.Is6() })
		x.await(t, v4At(1, 1), removalLimit(3), 1)
		x.breakPart("", isSecondName)
		x.await(t, firstNode, 40*time.Second, 1)
	})
}

func TestLoginPageFailsOverInTime(t *testing.T) {
	withLoadRun(t, "power cut", guideSetting(3), func(t *testing.T, x *loadRun) {
		x.setDefect(firstNode, failing)
		x.setDefect(v4At(1, 1), failing)
		x.pass(time.Minute, 0)
		x.await(t, firstNode, 0, 0, 1)
		x.setDefect(firstNode, unplugged)
		x.await(t, v4At(1, 1), 13*time.Second, 0, 1)
	})
}

func TestUnroutedFamilyDelaysNoRecovery(t *testing.T) {
	withLoadRun(t, "no IPv6", guideSetting(3), func(t *testing.T, x *loadRun) {
		x.breakPart(unrouted, func(_ string, a netip.Addr) bool { return a.Is6() })
		x.pass(time.Minute, 0)
		x.suffer(firstNode, failing, 20*time.Second)
		x.await(t, v4At(1, 1), 0, 0, 1)
		x.await(t, firstNode, 42*time.Second, 0, 1)
	})
}

func TestOneLuckyProbeDoesNotFavourADeadNode(t *testing.T) {
	withLoadRun(t, "errors, then death", guideSetting(3), func(t *testing.T, x *loadRun) {
		x.setDefect(v4At(1, 1), failing)
		x.suffer(firstNode, failing, 20*time.Second)
		x.pass(time.Second, 0)
		x.setDefect(firstNode, stopped)
		x.pass(30*time.Second, 0)
		for range 30 {
			x.await(t, v4At(1, 1), 0, 0, 1)
			x.pass(time.Second, 0)
		}
	})
}

func TestNodesThatShedHalfOfTheirLoadStayInAnswers(t *testing.T) {
	s := guideSetting(3)
	s.sites = []int{2, 2}
	withLoadRun(t, "errors", s, func(t *testing.T, x *loadRun) {
		x.steered.change(func() {
			x.steered.broken = func(string, netip.Addr) defect { return []defect{"", failing}[x.steered.random.IntN(2)] }
		})
		x.pass(time.Minute, 0)
		const answers = 200
		whole := 0
		for range answers {
			x.pass(time.Second, 0)
			if len(x.cluster.servers[0].lookUp(0, visitorAt(0, 0), 0)) == len(s.addresses()) {
				whole++
			}
		}
		if whole < answers*4/5 {
			t.Errorf("%d of %d answers have all nodes, want four fifths", whole, answers)
		}
	})
}

func TestEditedCheckKeepsClientsSpread(t *testing.T) {
	s := guideSetting(1)
	s.names = 4
	s.sites = []int{2, 2}
	withLoadRun(t, "on trial", s, func(t *testing.T, x *loadRun) {
		x.steered.change(func() {
			x.steered.broken = func(name string, a netip.Addr) defect {
				if name == "n0.sim.example" && siteOf(a) == 0 && a.As16()[15] == 1 {
					return ""
				}
				return slow
			}
		})
		x.pass(30*time.Second, 0)
		x.cluster.records = parseZone(t, s.zone()+"http._check TXT \"v=check2; type=http; path=/new\"\n")
		n := x.cluster.servers[0]
		x.cluster.serve(n, nil)
		for second := range 30 {
			x.pass(time.Second, 0)
			if got := n.lookUp(1, visitorAt(0, 0), 0); len(got) != len(s.addresses()) {
				t.Fatalf("%d s after the edit, the answer is %v, want all nodes", second+1, got)
			}
		}
	})
}

// Without machines.callWitnesses, the last of a machine's eight targets waits too long for its turn.
func TestFourNamesLeaveADeadMachineTogether(t *testing.T) {
	s := guideSetting(3)
	s.names = 4
	for delay := time.Duration(0); delay < 4*time.Second; delay += time.Second {
		withLoadRun(t, delay.String(), s, func(t *testing.T, x *loadRun) {
			x.pass(delay, 0)
			x.setDefect(firstNode, hung)
			x.await(t, v4At(1, 1), removalLimit(3), 0, 1, 2, 3)
		})
	}
}

// Without machines.followPeers, the vote waits until a second server has come round to the name.
func TestOneServersFindingIsSoonConfirmed(t *testing.T) {
	s := guideSetting(3)
	s.names = 60
	s.workers = 20
	s.dualStack = false
	withLoadRun(t, "one fails", s, func(t *testing.T, x *loadRun) {
		x.pass(30*time.Second, 0)
		met := false
		x.breakPart(failing, func(name string, a netip.Addr) bool {
			met = met || isSecondName(name, a)
			return isSecondName(name, a)
		})
		for waits, began := true, time.Now(); waits && time.Since(began) < time.Minute; {
			x.pass(loadTick, 0)
			x.steered.change(func() { waits = !met })
		}
		x.await(t, v4At(1, 1), removalLimit(3), 1)
	})
}

// Without machines.examine, eight failures take over a minute of turns.
func TestScatteredFailuresAreSoonFound(t *testing.T) {
	s := guideSetting(3)
	s.names = 1
	s.dualStack = false
	withLoadRun(t, "one second in three", s, func(t *testing.T, x *loadRun) {
		x.breakPart(failing, func(string, netip.Addr) bool { return time.Now().Unix()%3 == 0 })
		x.await(t, v4At(1, 1), 50*time.Second, 0)
	})
}

// A drill promises this time, in which each server goes by its own probes.
func TestDetectionIncludesTurns(t *testing.T) {
	for servers := 1; servers <= 3; servers++ {
		withLoadRun(t, "power cut", guideSetting(servers), func(t *testing.T, x *loadRun) {
			check := x.cluster.servers[0].keeper.Snapshot().Zones.Get([]byte(simulatedApex)).Steering.Checks[0]
			promised := check.Detection(servers) + loadTick
			if promised > removalLimit(servers) {
				t.Errorf("the check promises %v, want at most the manual's %v", promised, removalLimit(servers))
			}
			x.setDefect(firstNode, unplugged)
			x.pass(promised, 0)
			for _, n := range x.cluster.servers {
				targets, _ := n.monitor.Targets(0)
				for _, target := range targets {
					if siteOf(target.Addr) == 0 && !target.Judged.Dead() {
						t.Errorf("after %v, %s finds %s %s, want down", promised, n, target.Addr, target.Judged.State)
					}
				}
			}
		})
	}
}
