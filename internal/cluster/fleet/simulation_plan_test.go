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

	"geodns/internal/analyze/drill"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

// TestPlanComesTrue takes a plan from any server, cuts a site off with its name server, and asks the others.
func TestPlanComesTrue(t *testing.T) {
	suite.Slow(t)
	for seed := range suite.Seeds(t, suite.Count(t, 4, 36)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playBlackout(t, seed) })
		})
	}
}

func playBlackout(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	x := &simulation{t: t, seed: seed, random: random, setting: drawSetting(seed, random), began: time.Now()}
	x.truth = newTruth(x.servers, x.hangs, x.machines)
	x.cluster = startCluster(t, x.truth, x.zone())
	x.oracle = newOracle(x, map[promise]int{})
	x.pass(rosterGap + x.oracle.detection + x.upTo(5*time.Second))

	site := random.IntN(4) % len(siteNames) // mostly the first, which has the clients
	lostServer := random.IntN(x.servers + 1)
	if x.servers == 1 {
		lostServer = 1 // none, so that one is left to ask
	}
	plan := x.makePlan(site, lostServer)
	x.setDead(siteNames[site]+" dies", true, x.atSite(site))
	x.apply(fmt.Sprintf("with ns%d, if there is one", lostServer+1), func() {
		for other := range x.servers {
			x.truth.cut(lostServer, other)
		}
	})
	for began := time.Now(); time.Since(began).Seconds() < plan.Worst.Server+10; {
		synctest.Sleep(50 * time.Millisecond)
		x.cluster.transfer()
		for _, n := range x.cluster.servers {
			if n.number != lostServer {
				x.compareWithPlan(n, plan, site, time.Since(began))
			}
		}
	}
}

func (x *simulation) makePlan(site, lostServer int) *drill.Plan {
	cfg := new(config.Config)
	cfg.Fleet.Primary = "ns1"
	for _, n := range x.cluster.servers {
		m := config.Member{Name: n.String(), Site: n.String()}
		if n.number == lostServer {
			m.Site = siteNames[site]
		}
		cfg.Fleet.Servers = append(cfg.Fleet.Servers, m)
	}
	in := drill.Input{
		Snapshot: x.cluster.servers[x.random.IntN(x.servers)].keeper.Snapshot(), Table: x.cluster.rankings.Table(),
		Refused: func(netip.Addr, bool) bool { return false }, Now: time.Now(), Servers: x.servers,
	}
	plan, err := drill.Make(&drill.Options{Input: in, Site: drill.Site{Name: siteNames[site]}, Deployment: &drill.Deployment{Config: cfg}})
	if err != nil {
		x.t.Fatal(err)
	}
	return plan
}

func (x *simulation) compareWithPlan(n *nameServer, plan *drill.Plan, site int, elapsed time.Duration) {
	for _, q := range x.questions() {
		at := slices.IndexFunc(plan.Names, func(p drill.Name) bool { return p.Name == q.name+".sim.example." && p.Type == wire.TypeString(q.rtype) })
		if at < 0 {
			x.t.Fatalf("the plan omits %v, want every name\n%s", q, x.report())
		}
		planned := &plan.Names[at]
		if elapsed.Seconds() < planned.Converge.Server {
			continue
		}
		got, want := n.answer(q), x.listPlanned(planned, site)
		stays := slices.ContainsFunc(got, func(a netip.Addr) bool { return siteOf(a) == site })
		slices.SortFunc(got, netip.Addr.Compare)
		agrees := slices.Equal(got, want)
		if q.name == "sticky" { // the plan has the pick of one client, and got all candidates
			agrees = len(want) == 1 && slices.Contains(got, want[0])
		}
		// The addresses of a name that waits are found dead one by one.
		agrees = agrees || (planned.Waits != "" && elapsed < x.oracle.detection)
		if !agrees || (!planned.Lost && stays != (planned.Waits != "")) {
			x.t.Fatalf("%s answers %v with %v, want %v after %.1f s (waits for %q)\n%s",
				n, q, got, want, planned.Converge.Server, planned.Waits, x.report())
		}
	}
}

// listPlanned returns the sorted addresses to which a plan sends clients. The simulation's clients are all alike.
func (x *simulation) listPlanned(planned *drill.Name, site int) []netip.Addr {
	return slices.DeleteFunc(slices.SortedFunc(slices.Values(x.nodes), netip.Addr.Compare), func(a netip.Addr) bool {
		leadsThere := func(record string) bool {
			return record == a.String() || strings.HasPrefix(record, siteNames[siteOf(a)]+"-host.")
		}
		if planned.Type == "MX" {
			return siteOf(a) == site && !slices.ContainsFunc(planned.Kept, leadsThere)
		}
		return !slices.ContainsFunc(planned.Moves[0].To.Records, leadsThere)
	})
}
