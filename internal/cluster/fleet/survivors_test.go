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

	"geodns/internal/health"
	"geodns/internal/steer/conditions"
	"geodns/tests/harness/suite"
)

// survivors plays one seed's cuts and losses of sites against the failovers with failback=manual.
// A lost site has a dead node, and its servers reach nothing. They keep their memory, as a store would.
type survivors struct {
	*simulation
	judge *survivorsOracle
	// siteCount counts the sites with name servers, and places also those that have only a node.
	siteCount, places int

	dropped   map[[2]int]bool // from one site to another
	lostSites map[int]bool
	deadNodes map[int]bool // by site
}

const survivorRounds = 12

// TestSimulationOfSurvivors checks who may move a failover when sites are lost or cut off, and that the members agree.
func TestSimulationOfSurvivors(t *testing.T) {
	suite.Slow(t)
	judged := map[promise]int{}
	for seed := range suite.Seeds(t, suite.Count(t, 7, 40)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { drawSurvivors(t, seed, judged).play() })
		})
	}
	for _, p := range []promise{minorityStays, reconnectedStays, movesOnlyForMost, majorityLeavesDead, membersAgree, survivorsAgree} {
		t.Logf("%d judgements: %s", judged[p], p)
		if judged[p] == 0 {
			t.Errorf("nothing was judged, want some judgements for: %s", p)
		}
	}
}

// The reports of three sites end, and begin again, at different moments. While only one of them counts, the two
// other sites hear a majority, and outvote it. Random cuts seldom hit these moments.
func TestSimulationOfTwoCutOffSites(t *testing.T) {
	suite.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		seed := suite.Seed(t)
		x := startSurvivors(t, seed, rand.New(rand.NewPCG(seed, 0)), []int{1, 0, 2, 3, 4}, 2, map[promise]int{})
		for range suite.Count(t, 12, 40) {
			x.cutOff([]int{1, 2}, "both ways")
			x.watch(2*primaryLostAfter + x.upTo(time.Second))
			x.repairAll()
			x.watch(reconnectedFor + x.upTo(time.Second))
		}
	})
}

// drawSurvivors chooses the sites. Any eight seeds in a row have two to five, with and without a site that has two members.
func drawSurvivors(t *testing.T, seed uint64, judged map[promise]int) *survivors {
	random := rand.New(rand.NewPCG(seed, 0))
	sites := random.Perm(2 + int(seed%4))
	if seed/4%2 == 1 {
		sites = append(sites, random.IntN(len(sites)))
	}
	return startSurvivors(t, seed, random, sites, 2+random.IntN(2), judged)
}

// startSurvivors starts a server at each of sites. The first is the primary.
func startSurvivors(t *testing.T, seed uint64, random *rand.Rand, sites []int, fall int, judged map[promise]int) *survivors {
	x := &survivors{
		siteCount: slices.Max(sites) + 1,
		dropped:   map[[2]int]bool{}, lostSites: map[int]bool{}, deadNodes: map[int]bool{},
	}
	x.places = max(x.siteCount, len(siteNames))
	s := &setting{
		layout: "a node at each of three sites", servers: len(sites), hangs: random.IntN(2) == 0, machines: map[netip.Addr]*machine{},
		rule: health.Rule{Fall: fall, Rise: 1, Every: time.Second, Timeout: time.Second},
	}
	s.policies = slices.DeleteFunc(slices.Clone(nodePolicies), func(p policy) bool { return !p.shared })
	for site := range siteNames {
		s.addSite(site)
	}
	x.simulation = &simulation{t: t, seed: seed, random: random, setting: s, began: time.Now()}
	x.truth = newTruth(s.servers, s.hangs, s.machines)
	x.truth.sites = sites
	x.cluster = startCluster(t, x.truth, s.zone())
	for _, n := range x.cluster.servers {
		x.note(fmt.Sprintf("%s is at %s", n, nameSite(sites[n.number])))
		n.exchangeDue = time.Now().Add(x.upTo(time.Second))
	}
	for end := time.Now().Add(rosterGap); time.Now().Before(end); {
		synctest.Sleep(lookEvery)
		x.cluster.transfer()
	}
	x.judge = newSurvivorsOracle(x, judged)
	return x
}

func (x *survivors) play() {
	for range survivorRounds {
		x.randomAct()
		if x.random.IntN(4) == 0 {
			x.watch(x.upTo(primaryLostAfter)) // the next act comes before the servers have settled
		} else {
			x.watch(x.judge.leaveWithin + time.Second + x.upTo(5*time.Second))
		}
	}
	x.repairAll()
	x.watch(x.judge.leaveWithin)
}

// watch lets time pass under the oracle's eyes.
func (x *survivors) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && !x.t.Failed(); {
		synctest.Sleep(min(lookEvery, time.Until(end)))
		x.judge.judgeMoves() // before a transfer can hide a move
		x.cluster.transfer()
		x.judge.judgeMoves()
		x.judge.judgeAnswers()
	}
}

// randomAct breaks or repairs something. Repairs become more likely as faults add up.
func (x *survivors) randomAct() {
	r := x.random
	faults := len(x.lostSites) + len(x.deadNodes) + min(len(x.dropped), 2)
	if r.IntN(4) < faults {
		x.repairSome()
		return
	}
	order := r.Perm(x.places)
	active := x.judge.randomActiveSite()
	switch r.IntN(12) {
	case 0, 1, 2:
		x.cutOff(order[:1+r.IntN(x.places/2)], "both ways")
	case 3:
		x.cutOff(order[:1+r.IntN(x.places/2)], oneOf(r, "inbound", "outbound"))
	case 4:
		x.cutLinks()
	case 5:
		x.loseSite(oneOf(r, active, order[0]))
	case 6:
		x.loseSite(x.truth.sites[0])
	case 7, 8:
		x.act(siteNames[active]+"'s node dies", func() { x.deadNodes[active] = true })
	case 9:
		x.returnWithoutPrimary()
	default:
		x.command()
	}
}

func (x *survivors) loseSite(site int) {
	x.act(nameSite(site)+" is lost", func() { x.lostSites[site] = true })
}

// cutOff separates some sites from all others.
func (x *survivors) cutOff(group []int, direction string) {
	var names []string
	for _, site := range group {
		names = append(names, nameSite(site))
	}
	x.act(fmt.Sprintf("%s is cut off %s", strings.Join(names, "+"), direction), func() {
		for _, inside := range group {
			for outside := range x.places {
				if slices.Contains(group, outside) {
					continue
				}
				if direction != "inbound" {
					x.dropped[[2]int{inside, outside}] = true
				}
				if direction != "outbound" {
					x.dropped[[2]int{outside, inside}] = true
				}
			}
		}
	})
}

// cutLinks cuts a few links between pairs of sites, each in one or both directions.
func (x *survivors) cutLinks() {
	for range 1 + x.random.IntN(x.places) {
		pair := x.random.Perm(x.places)
		bothWays := x.random.IntN(2) == 0
		x.act(fmt.Sprintf("packets from %s to %s are dropped (both ways: %t)", nameSite(pair[0]), nameSite(pair[1]), bothWays), func() {
			x.dropped[[2]int{pair[0], pair[1]}] = true
			if bothWays {
				x.dropped[[2]int{pair[1], pair[0]}] = true
			}
		})
	}
}

// returnWithoutPrimary lets a member miss a command, and return after the primary's site is lost.
func (x *survivors) returnWithoutPrimary() {
	away := x.truth.sites[1+x.random.IntN(x.siteCount-1)]
	x.loseSite(away)
	x.watch(x.upTo(2 * primaryLostAfter))
	x.commandOn(x.cluster.servers[0])
	x.watch(x.upTo(primaryLostAfter))
	x.loseSite(x.truth.sites[0])
	x.watch(x.upTo(2 * primaryLostAfter))
	x.act(nameSite(away)+" returns", func() { delete(x.lostSites, away) })
}

func (x *survivors) repairSome() {
	for _, site := range x.random.Perm(x.places) {
		if x.lostSites[site] && x.random.IntN(2) == 0 {
			x.act(nameSite(site)+" returns", func() { delete(x.lostSites, site) })
			return
		}
	}
	if len(x.dropped) > 0 {
		x.act("all links return", func() { clear(x.dropped) })
	} else {
		x.repairAll()
	}
}

func (x *survivors) repairAll() {
	x.act("all is repaired", func() {
		clear(x.dropped)
		clear(x.lostSites)
		clear(x.deadNodes)
	})
}

// command runs failback --to on a random member, which passes it to the primary if it can.
func (x *survivors) command() {
	n := x.cluster.servers[x.random.IntN(x.servers)]
	if x.truth.apartFor(0, n.number) == 0 {
		n = x.cluster.servers[0]
	}
	x.commandOn(n)
}

func (x *survivors) commandOn(n *nameServer) {
	if x.isLost(n.number) {
		return
	}
	to := oneOf(x.random, siteNames...)
	for _, p := range x.policies {
		out, err := n.keeper.Failback(conditions.FailbackOrder{Name: p.name + ".sim.example.", To: to})
		if err != nil {
			x.t.Fatalf("failback on %s: %v\n%s", n, err, x.report())
		}
		x.note(fmt.Sprintf("failback %s --to %s on %s (refused: %t)", p.name, to, n, out.Refused))
	}
	x.judge.acceptCommand(n)
}

func (x *survivors) isLost(server int) bool { return x.lostSites[x.truth.sites[server]] }

// carries reports whether packets from one site arrive at another.
func (x *survivors) carries(from, to int) bool {
	return !x.lostSites[from] && !x.lostSites[to] && !x.dropped[[2]int{from, to}]
}

// connects reports whether two sites can complete a probe or a transfer, which needs both directions.
func (x *survivors) connects(a, b int) bool { return x.carries(a, b) && x.carries(b, a) }

// act changes the sites, and derives the truth of all servers and nodes from them.
func (x *survivors) act(what string, change func()) {
	x.apply(what, func() {
		change()
		x.truth.oneWay = map[[2]int]bool{}
		for server, site := range x.truth.sites {
			for peer, peerSite := range x.truth.sites {
				x.truth.oneWay[[2]int{server, peer}] = x.carries(site, peerSite)
				if x.connects(site, peerSite) {
					delete(x.truth.cutSince, [2]int{server, peer})
				} else {
					x.truth.cut(server, peer)
				}
			}
			for _, node := range x.nodes {
				x.truth.blocked[path{server, node}] = !x.connects(site, siteOf(node))
			}
		}
		for node, m := range x.machines {
			m.dead = x.deadNodes[siteOf(node)] || x.lostSites[siteOf(node)]
		}
	})
	x.judge.noteTruth()
}
