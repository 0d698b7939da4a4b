package fleet

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/tests/harness/suite"
)

// simulation plays one seed's faults against a cluster, while the oracle judges every answer.
type simulation struct {
	*setting
	t       *testing.T
	seed    uint64
	random  *rand.Rand
	truth   *truth
	cluster *cluster
	oracle  *oracle
	began   time.Time
	history []string
}

const (
	faultRounds = 6
	lookEvery   = 200 * time.Millisecond
	// flakyWithin is the number of probes after which a node with any of flakyPatterns has failed flakyFailures that count.
	flakyWithin   = 17
	flakyFailures = 8
)

// flakyPatterns are values of machine.pattern. With fall= from 2 to 4, some keep a node up, some keep it down,
// and some make it flap.
var flakyPatterns = []string{"-+", "--+", "--++", "----+", "----+++"}

// TestSimulation checks the promises in docs/fleet.md. A seed repeats the faults, but not the jitter of probes.
func TestSimulation(t *testing.T) {
	suite.Slow(t)
	judged := map[promise]int{}
	for seed := range suite.Seeds(t, suite.Count(t, 8, 24)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { play(t, seed, judged) })
		})
	}
	for _, p := range []promise{avoidsDeadNodes, keepsWriter, followsWriter, ignoresCommonFault, prefersFlakyToDead, avoidsFlakyNodes} {
		t.Logf("%d answers judged: %s", judged[p], p)
		if judged[p] == 0 {
			t.Errorf("no answer was judged, want some for: %s", p)
		}
	}
}

func play(t *testing.T, seed uint64, judged map[promise]int) {
	random := rand.New(rand.NewPCG(seed, 0))
	x := &simulation{t: t, seed: seed, random: random, setting: drawSetting(seed, random), began: time.Now()}
	x.truth = newTruth(x.servers, x.hangs, x.machines)
	x.cluster = startCluster(t, x.truth, x.zone())
	x.oracle = newOracle(x, judged)
	x.pass(rosterGap + x.oracle.detection)
	if random.IntN(2) == 0 {
		x.moveOffFirstSite()
	}
	x.commonFault()
	rounds := faultRounds
	if x.layout == databases {
		rounds *= 4 // they are cheap, and few of them test a promise
	} else {
		x.onlyFlakyNodeSurvives()
		if !suite.Random.Chosen() {
			rounds -= 2 // they take as long, and a quick run must stay cheap
		}
	}
	for range rounds {
		for range 1 + random.IntN(3) {
			x.randomChange()
			x.pass(x.upTo(x.oracle.detection / 2))
		}
		x.pass(x.oracle.settling + x.upTo(x.oracle.detection))
	}
	x.pass(x.oracle.recovery)
}

func (x *simulation) upTo(most time.Duration) time.Duration {
	return time.Duration(x.random.Int64N(int64(most)))
}

// pass lets time pass under the oracle's eyes.
func (x *simulation) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		synctest.Sleep(min(lookEvery, time.Until(end)))
		x.cluster.transfer()
		x.oracle.judge()
	}
}

// apply makes a change, and notes it for the report of a failure.
func (x *simulation) apply(what string, change func()) {
	x.truth.change(change)
	x.note(what)
}

// note adds a line to the report of a failure.
func (x *simulation) note(what string) {
	x.history = append(x.history, fmt.Sprintf("%8.2fs  %s", time.Since(x.began).Seconds(), what))
}

func (x *simulation) report() string {
	return fmt.Sprintf("GEODNS_TEST_SEED=%d: %d servers, %s, %+v, %d names, turns: %t, version 1: %t, tied: %t, flaky=out: %t, dead nodes hang: %t\n%s\n%8.2fs  now",
		x.seed, x.servers, x.layout, x.rule, len(x.policies), x.turns, x.version1, x.tied, x.flakyOut, x.hangs, strings.Join(x.history, "\n"), time.Since(x.began).Seconds())
}

func (x *simulation) setDead(what string, dead bool, list []netip.Addr) {
	x.apply(what, func() {
		for _, a := range list {
			x.machines[a].dead = dead
		}
	})
}

func (x *simulation) addressesWhere(keep func(netip.Addr) bool) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(x.addresses), func(a netip.Addr) bool { return !keep(a) })
}

func (x *simulation) atSite(site int) []netip.Addr {
	return x.addressesWhere(func(a netip.Addr) bool { return siteOf(a) == site })
}

// moveOffFirstSite leaves the failovers that do not fail back on their second step. The first site's
// nodes are then damped more than the others.
func (x *simulation) moveOffFirstSite() {
	x.setDead("lon dies", true, x.atSite(0))
	x.pass(x.oracle.settling)
	x.setDead("lon returns", false, x.atSite(0))
	x.pass(x.oracle.recovery + 20*time.Second) // the shortest failback= is over
}

// commonFault makes the same addresses at every site fail and return at the same instants. An outage that
// is shorter than one round of probes can miss some nodes' probes, and then looks like a fault of the others.
func (x *simulation) commonFault() {
	hit := x.addresses
	if x.random.IntN(2) == 0 {
		hit = nil
		for i := range x.atSite(0) {
			if x.random.IntN(3) == 0 {
				continue
			}
			for site := range siteNames {
				hit = append(hit, x.atSite(site)[i])
			}
		}
	}
	x.oracle.beginCommonFault()
	x.setDead(fmt.Sprint(hit, " die"), true, hit)
	shortest := x.rule.Every
	if x.turns {
		shortest = x.oracle.detection
	}
	x.pass(shortest + x.upTo(3*x.oracle.detection))
	x.setDead("all of them return", false, hit)
	x.pass(x.oracle.recovery)
	x.oracle.endCommonFault()
}

// makeFlaky lets a node fail a part of its probes.
func (x *simulation) makeFlaky(node netip.Addr) {
	pattern := flakyPatterns[x.random.IntN(len(flakyPatterns))]
	if x.turns {
		pattern = oneOf(x.random, "-+", "-++") // rare turns cannot tell longer runs from a death: see docs/fleet.md
	}
	x.apply(fmt.Sprintf("%s becomes flaky: %s", node, pattern), func() { x.machines[node].pattern = pattern })
}

// onlyFlakyNodeSurvives makes a node flaky, and then lets all others die for a while. It begins with all nodes
// and links in order, and leaves the node flaky.
func (x *simulation) onlyFlakyNodeSurvives() {
	node := v4At(x.random.IntN(len(siteNames)), 1)
	x.makeFlaky(node)
	x.pass(flakyWithin*x.rule.Every + heardFor)
	if overrun := x.rule.Timeout - x.rule.Every; x.hangs && overrun > 0 {
		x.pass(flakyFailures * overrun) // a probe that takes longer than the interval delays the next one
	}
	if x.turns {
		x.pass(time.Minute) // each name and address needs failures of its own
	}
	x.oracle.judgeFlakyAmongSteady(node)

	others := x.addressesWhere(func(a netip.Addr) bool { return a != node && !slices.Contains(x.machines[node].behind, a) })
	x.setDead("all other nodes die", true, others)
	x.pass(x.oracle.settling)
	x.oracle.judgeFlakyAmongDead(node)
	x.setDead("all of them return", false, others)
}

// randomChange breaks or repairs something.
func (x *simulation) randomChange() {
	r := x.random
	server, other, site := r.IntN(x.servers), r.IntN(x.servers), r.IntN(len(siteNames))
	one := x.addresses[r.IntN(len(x.addresses))]
	blind := func(server int, list []netip.Addr) {
		for _, a := range list {
			x.truth.blocked[path{server, a}] = true
		}
	}
	switch draw := r.IntN(16); {
	case x.layout == databases && r.IntN(4) > 0:
		x.changeDatabases(site)
	case x.layout == dualStack && r.IntN(8) == 0:
		x.setDead("IPv6 dies everywhere", true, x.addressesWhere(netip.Addr.Is6))
	case x.layout != databases && r.IntN(12) == 0:
		x.makeFlaky(x.nodes[r.IntN(len(x.nodes))])
	case draw < 3:
		x.setDead(one.String()+" dies", true, []netip.Addr{one})
	case draw < 5:
		x.setDead(siteNames[site]+" dies", true, x.atSite(site))
	case draw < 7:
		x.apply(siteNames[site]+" is no longer flaky", func() {
			for _, a := range x.atSite(site) {
				x.machines[a].pattern = ""
			}
		})
		x.setDead(siteNames[site]+" returns", false, x.atSite(site))
	case draw < 10:
		x.apply(fmt.Sprintf("ns%d loses %s", server+1, siteNames[site]), func() { blind(server, x.atSite(site)) })
	case draw == 10:
		x.apply(fmt.Sprintf("ns%d loses all nodes", server+1), func() { blind(server, x.addresses) })
	case draw == 11:
		x.apply(fmt.Sprintf("the link between ns%d and ns%d fails", server+1, other+1), func() { x.truth.cut(server, other) })
	case draw == 12:
		x.apply(siteNames[server]+" is cut off with its name server", func() {
			for peer := range x.servers {
				if peer != server {
					x.truth.cut(server, peer)
					blind(peer, x.atSite(server))
				}
			}
			blind(server, x.addressesWhere(func(a netip.Addr) bool { return siteOf(a) != server }))
		})
	case draw == 13:
		x.apply("the links between name servers return", func() { clear(x.truth.cutSince) })
	default:
		x.apply("all links return", func() {
			clear(x.truth.cutSince)
			clear(x.truth.blocked)
		})
	}
}

// changeDatabases makes the changes that matter most for a writer: new roles, and paths that fail while
// the name servers still hear each other.
func (x *simulation) changeDatabases(site int) {
	database := v4At(site, 1)
	server := x.random.IntN(x.servers) * x.random.IntN(2) // usually the primary
	switch x.random.IntN(4) {
	case 0:
		x.apply("switchover to "+siteNames[site], func() {
			for a, m := range x.machines {
				m.readOnly = a != database
			}
		})
	case 1:
		x.apply(siteNames[site]+" is up and writable, whatever the others are", func() { *x.machines[database] = machine{} })
	case 2:
		x.apply(fmt.Sprintf("all links return, but ns%d loses %s", server+1, siteNames[site]), func() {
			clear(x.truth.cutSince)
			clear(x.truth.blocked)
			x.truth.blocked[path{server, database}] = true
		})
	case 3:
		x.apply(fmt.Sprintf("only ns%d reaches %s", server+1, siteNames[site]), func() {
			for other := range x.servers {
				x.truth.blocked[path{other, database}] = other != server
			}
		})
	}
}
