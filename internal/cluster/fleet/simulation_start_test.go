package fleet

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
)

// firstStart is a cluster that starts without verdicts, while the first step's node fails.
type firstStart struct {
	*setting
	truth   *truth
	cluster *cluster
}

// eachFirstStart runs a test on a lone server and on a fleet, with failures that are refused and that hang.
func eachFirstStart(t *testing.T, first machine, test func(*testing.T, *firstStart)) {
	for _, servers := range []int{1, 3} {
		for _, hangs := range []bool{false, true} {
			s := &setting{
				servers: servers, hangs: hangs, machines: map[netip.Addr]*machine{},
				rule: health.Rule{Fall: 4, Rise: 2, Every: 2 * time.Second, Timeout: 2 * time.Second},
			}
			for _, p := range nodePolicies {
				if p.name == "timed" || p.name == "manual" {
					s.policies = append(s.policies, p)
				}
			}
			for site := range siteNames {
				s.addSite(site)
			}
			*s.machines[v4At(0, 1)] = first
			t.Run(fmt.Sprintf("%d servers, hangs: %t", servers, hangs), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					facts := newTruth(servers, hangs, s.machines)
					test(t, &firstStart{s, facts, startCluster(t, facts, s.zone())})
				})
			})
		}
	}
}

// pass lets time pass, and calls look after each step.
func (x *firstStart) pass(d time.Duration, look func()) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		look()
		synctest.Sleep(20 * time.Millisecond) // shorter than a round trip to another site
		x.cluster.transfer()
	}
}

func (x *firstStart) wantSite(t *testing.T, site int) {
	for _, n := range x.cluster.servers {
		for _, q := range x.questions() {
			if got, want := n.answer(q), v4At(site, 1); !slices.Equal(got, []netip.Addr{want}) {
				t.Fatalf("%s answers %s with %v, want %v", n, q, got, want)
			}
		}
	}
}

func TestFewFailuresAtFirstStartMoveNothing(t *testing.T) {
	eachFirstStart(t, machine{pattern: "---" + strings.Repeat("+", 100)}, func(t *testing.T, x *firstStart) {
		x.pass(10*time.Second, func() {})
		x.wantSite(t, 0)
	})
}

func TestDeadAtFirstStartGetsNoClients(t *testing.T) {
	eachFirstStart(t, machine{dead: true}, func(t *testing.T, x *firstStart) {
		x.pass(10*time.Second, func() { x.wantSite(t, 1) })
		x.truth.change(func() { x.machines[v4At(0, 1)].dead = false })
		x.pass(10*time.Second, func() { x.wantSite(t, 1) })
	})
}
