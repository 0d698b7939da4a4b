package fleet

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

// These tests judge health by the requests that fail when ordinary events meet. With -v, they print the figures.

var (
	secondNode = v4At(1, 1)
	allDay     = period{0, dayLength}
)

func describeOutcomes(steered, plain outcome) string {
	return fmt.Sprintf("failed %4.1f %% (plain DNS %4.1f), distant %4.1f %% (%4.1f)", steered.failed, plain.failed, steered.distant, plain.distant)
}

// Plain DNS wins some days, because it spreads a local peak from its start. Steering must lose none badly, and win the sum.
func TestRandomDays(t *testing.T) {
	days := suite.Count(t, 8, 60)
	var steered, plain outcome
	for seed := range suite.Seeds(t, days) {
		d := drawDay(seed)
		got, without := d.play(t, seed)
		t.Logf("%s: seed %d, %s", describeOutcomes(got, without), seed, d)
		if behind := got.failed - without.failed; behind > 20 {
			t.Errorf("seed %d: steering is %.1f points behind plain DNS, want at most 20: %+v", seed, behind, *d)
		}
		steered.addShare(got, days)
		plain.addShare(without, days)
	}
	t.Logf("%s: the mean of %d days", describeOutcomes(steered, plain), days)
	if enough := days >= 8; enough && (steered.failed > plain.failed || steered.distant > plain.distant) {
		t.Error("steering does worse than plain DNS on average, want fewer failed and fewer distant requests")
	}
}

func (o *outcome) addShare(of outcome, days int) {
	o.failed += of.failed / float64(days)
	o.distant += of.distant / float64(days)
}

// On each of these days, a working node has room for all visitors, so requests may fail only for a short time.
func TestFixedDays(t *testing.T) {
	halfFails := ailment{defect: failing, spared: 0.5}
	withDeploy := func(d *day) *day { return d.afflict(period{60, 68}, ailment{defect: failing}, secondNode) }
	withPause := func(d *day) *day { return d.afflict(period{0, 20}, ailment{defect: slow}, d.addresses()...) }
	unequal := newDay(0.5, 1, 1)
	unequal.workers = 20
	unequal.secondWorkers = 5
	for _, c := range []struct {
		name string
		day  *day
		most outcome
	}{
		{"half broken, and a deploy", withDeploy(newDay(0.2, 1, 1).afflict(allDay, halfFails, firstNode)), outcome{12, 55}},
		{"a backup, and a deploy", withDeploy(newDay(0.35, 1, 1).afflict(allDay, ailment{defect: sluggish, slowdown: 10}, firstNode)), outcome{12, 55}},
		{"one dead, one half broken", newDay(0.2, 1, 1, 1).afflict(allDay, halfFails, firstNode).afflict(allDay, ailment{defect: stopped}, v4At(2, 1)), outcome{12, 70}},
		{"mostly 429", newDay(0.2, 1, 1).afflict(allDay, ailment{defect: limiting, spared: 0.3}, firstNode), outcome{8, 55}},
		{"a shared pause", withPause(newDay(0.35, 1, 1)), outcome{1, 25}},
		{"a shared pause of unequal nodes", withPause(unequal), outcome{5, 30}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, plain := c.day.play(t, suite.Seed(t))
			t.Log(describeOutcomes(got, plain))
			if got.failed > c.most.failed || got.distant > c.most.distant {
				t.Errorf("got %.1f %% failed and distant requests, want at most %v", got, c.most)
			}
		})
	}
}

func TestDeployedNodeServesBesideItsReplacement(t *testing.T) {
	withLoadRun(t, "502", guideSetting(3), func(t *testing.T, x *loadRun) {
		x.suffer(firstNode, failing, 8*time.Second)
		x.pass(10*time.Second, 0)
		if got := x.cluster.servers[0].lookUp(0, visitorAt(0, 0), 0); len(got) != 2 {
			t.Errorf("ten seconds after the deploy, the answer is %v, want both nodes", got)
		}
	})
}

// The node hangs whether it has clients or not, so each return costs requests.
func TestNodeThatKeepsHangingStaysOut(t *testing.T) {
	for _, c := range []struct {
		servers int
		calm    time.Duration
		tries   int
	}{
		{1, 25 * time.Second, 1},
		{3, 25 * time.Second, 1},
		{3, 40 * time.Second, 2}, // long enough for an ordinary return as well
	} {
		s := newDay(0, 1, 1).loadSetting
		s.servers = c.servers
		withLoadRun(t, c.calm.String(), &s, func(t *testing.T, x *loadRun) {
			returns := 0
			for range 8 {
				x.suffer(firstNode, slow, 15*time.Second)
				x.pass(c.calm, 0)
				if slices.Contains(x.cluster.servers[0].lookUp(0, visitorAt(0, 0), 0), firstNode) {
					returns++
				}
			}
			if returns > c.tries {
				t.Errorf("the node got clients again after %d of 8 hangs, want at most %d", returns, c.tries)
			}
		})
	}
}

func TestMaintenancePageWaitsForARestart(t *testing.T) {
	for _, policy := range []string{"policy=failover; order=lon,nyc", nearestSite, "empty=hold"} {
		s := guideSetting(3)
		s.policy = policy
		withLoadRun(t, policy, s, func(t *testing.T, x *loadRun) {
			x.setDefect(secondNode, failing)
			x.pass(time.Minute, 0)
			x.setDefect(firstNode, stopped)
			for range 25 {
				x.pass(time.Second, 0)
				x.await(t, firstNode, 0, 0, 1)
			}
			x.await(t, secondNode, 15*time.Second, 0, 1) // a page is better than a node that stays dead
		})
	}
}

func TestMistypedCheckIsOnTrialOnBusyNodes(t *testing.T) {
	s := guideSetting(1)
	withLoadRun(t, "path", s, func(t *testing.T, x *loadRun) {
		x.setDefect(firstNode, slow)
		x.setDefect(secondNode, slow)
		x.pass(20*time.Second, 0)
		n := x.cluster.servers[0]
		x.cluster.records = parseZone(t, s.zone()+`http._check TXT "v=check2; type=http; path=`+missingPage+"\"\n")
		x.cluster.serve(n, nil)
		x.pass(20*time.Second, 0)
		if got := n.monitor.Trials(); len(got) != 1 {
			t.Errorf("the failing edits are %v, want one", got)
		}
		x.setDefect(firstNode, failing)
		x.setDefect(secondNode, "")
		x.await(t, secondNode, 15*time.Second, 0, 1)
	})
}

func TestSlowFirstPageIsPartOfARestart(t *testing.T) {
	s := newDay(0, 1, 1).loadSetting
	s.servers = 1
	withLoadRun(t, "cold start", &s, func(t *testing.T, x *loadRun) {
		x.suffer(firstNode, stopped, 10*time.Second)
		x.suffer(firstNode, slow, time.Second)
		x.pass(9*time.Second, 0)
		if got := x.cluster.servers[0].lookUp(0, visitorAt(0, 0), 0); len(got) != 2 {
			t.Errorf("ten seconds after the restart, the answer is %v, want both nodes", got)
		}
	})
}

// Regression: an application that always failed borrowed the late replies of other names, and was reported as a cascade.
func TestBrokenNameIsNotBusyAfterAPause(t *testing.T) {
	s := newDay(0, 1, 1).loadSetting
	s.servers = 1
	s.names = 20
	withLoadRun(t, "pause", &s, func(t *testing.T, x *loadRun) {
		breakName := func(d defect) {
			x.steered.change(func() {
				x.steered.broken = func(name string, a netip.Addr) defect { return map[bool]defect{true: d}[isSecondName(name, a)] }
			})
		}
		breakName(failing)
		x.pass(time.Minute, 0)
		breakName(hung)
		x.setDefect(firstNode, slow)
		x.setDefect(secondNode, slow)
		x.pass(20*time.Second, 0)
		program := x.cluster.servers[0].keeper.Snapshot().Zones.Get([]byte(simulatedApex)).Steering
		for _, rule := range program.Rules() {
			name := string(rule.Owner[1:])
			if got, want := !program.Cascade(rule).Since.IsZero(), name != "n1"; got != want {
				t.Errorf("%s has a cascade: got %t, want %t", name, got, want)
			}
		}
	})
}
