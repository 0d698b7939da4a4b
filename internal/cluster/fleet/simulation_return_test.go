package fleet

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
)

// startUnevenFleet starts three servers, with a node of both families at each site. The last server has no IPv6, so a vote on
// an IPv6 address can be tied.
func startUnevenFleet(t *testing.T) *firstStart {
	s := &setting{
		layout: dualStack, tied: true, servers: 3, hangs: true, machines: map[netip.Addr]*machine{},
		rule: health.Rule{Fall: 3, Rise: 30, Every: time.Second, Timeout: time.Second},
	}
	s.policies = slices.DeleteFunc(slices.Clone(nodePolicies), func(p policy) bool { return p.name != "all" && p.name != "mx" })
	for site := range siteNames {
		s.addSite(site)
	}
	facts := newTruth(s.servers, s.hangs, s.machines)
	facts.lacksIPv6 = map[int]bool{2: true}
	x := &firstStart{s, facts, startCluster(t, facts, s.zone())}
	x.pass(10*time.Second, func() {})
	return x
}

// loseUplink cuts the first site off for a while.
func (x *firstStart) loseUplink(d time.Duration) {
	x.truth.change(func() {
		for server := range x.servers {
			x.truth.cut(0, server)
			for _, a := range x.addresses {
				x.truth.blocked[path{server, a}] = (server == 0) != (siteOf(a) == 0)
			}
		}
	})
	x.pass(d, func() {})
	x.truth.change(func() {
		clear(x.truth.cutSince)
		clear(x.truth.blocked)
	})
}

// wantAnswersWith checks, for each server and name, which sites are in the answer.
func (x *firstStart) wantAnswersWith(t *testing.T, when string, want ...int) {
	t.Helper()
	for _, n := range x.cluster.servers {
		for _, q := range x.questions() {
			var got []int
			for _, a := range n.answer(q) {
				got = append(got, siteOf(a))
			}
			if got = slices.Compact(got); !slices.Equal(got, want) {
				t.Fatalf("%s, %s answers %s with the sites %v, want %v", when, n, q, got, want)
			}
		}
	}
}

// The other sites worked all the time, so no server may leave them out. The site that was lost must still prove itself.
func TestReturningServerTrustsTheOtherSites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startUnevenFleet(t)
		for _, outage := range []string{"after the first outage", "after the second outage", "after the third outage"} {
			x.loseUplink(20 * time.Second)
			x.pass(2*reportEvery, func() {})
			x.pass(20*time.Second, func() { x.wantAnswersWith(t, outage, 1, 2) })
			x.pass(15*time.Second, func() {})
		}
	})
}

func TestReturningServerLeavesOutWhatDiedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startUnevenFleet(t)
		setDead := func(dead bool) {
			x.truth.change(func() { x.machines[v4At(1, 1)].dead, x.machines[v6At(1, 1)].dead = dead, dead })
		}
		setDead(true)
		x.loseUplink(20 * time.Second)
		setDead(false)
		x.pass(2*reportEvery, func() {})
		x.pass(20*time.Second, func() { x.wantAnswersWith(t, "while the second site recovers", 2) })
	})
}
