package steer_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// probedFailover is a failover among three sites, each with one address of each family. Its probes are always fresh.
type probedFailover struct {
	*cluster
	state *steer.RuleState
	now   time.Time
}

// newProbedFailover returns a failover whose addresses are all up. The check "fast" detects a failure in 4 seconds.
func newProbedFailover(t *testing.T, tags string) *probedFailover {
	text := top + `fast._check TXT "v=check2; type=tcp; port=80; every=1s; timeout=1s; fall=3"
slow._check TXT "v=check2; type=tcp; port=81; every=1m; timeout=1s; fall=3"
www._steer TXT "v=steer2; policy=failover; ` + tags + "\"\n"
	for i, site := range []string{"lon", "nyc", "ams"} {
		text += fmt.Sprintf("www A 192.0.2.%d\nwww AAAA 2001:db8::%[1]d\n", i+1)
		text += fmt.Sprintf("%s._site TXT \"v=site1; net=192.0.2.%d/32; net=2001:db8::%[2]d/128\"\n", site, i+1)
	}
	p := &probedFailover{cluster: serve(t, text, noWorld(t)), now: time.Unix(1_800_000_000, 0)}
	p.moment.Probes = &steer.ProbeResults{Last: func(uint32) (time.Time, health.Outcome) { return p.now, health.Passed }}
	p.down()
	p.after(0)
	return p
}

// after lets time pass, and evaluates the failover.
func (p *probedFailover) after(d time.Duration) {
	p.now = p.now.Add(d)
	state, now, _ := p.program.Rule(0).Next(&p.moment, p.state, p.now)
	p.state = state
	p.choose([]*steer.QueryState{now})
}

// addAndFail makes some addresses await their first verdict, and marks others down.
func (p *probedFailover) addAndFail(added []string, down ...string) {
	p.judge(func(a netip.Addr, _ string) health.State {
		switch {
		case slices.Contains(added, a.String()):
			return health.Joining
		case slices.Contains(down, a.String()):
			return health.Down
		}
		return health.Up
	})
}

// want compares the answers to A and AAAA queries. An answer without the name's own records is shown as its stage.
func (p *probedFailover) want(t *testing.T, when, want string) {
	t.Helper()
	var answers []string
	for f := range steer.Family(2) {
		p.ask(sceneClient, 1)
		res := p.chooser.Address(&p.moment, p.rule(t, "www", wire.TypeA), f, nil)
		if !res.Stage.HasOwnRecords() {
			answers = append(answers, res.Stage.String())
			continue
		}
		for _, a := range picked(p.addrs(t, "www", f), res) {
			answers = append(answers, a.String())
		}
	}
	if got := fmt.Sprint(answers); got != want {
		t.Errorf("%s, the answers are %s, want %s", when, got, want)
	}
}

func TestFirstIPv6AddressMovesNoClient(t *testing.T) {
	for _, order := range []string{"192.0.2.1+2001:db8::1,nyc", "lon,nyc"} {
		p := newProbedFailover(t, "check=fast; order="+order)
		p.addAndFail([]string{"2001:db8::1"})
		p.after(time.Second)
		p.want(t, "with order="+order+" and a new IPv6 address", "[192.0.2.1 2001:db8::1]")
	}
}

func TestDrainSplitsFamiliesAtOnce(t *testing.T) {
	for drained, want := range map[string]string{"192.0.2.1": "[192.0.2.3 2001:db8::1]", "lon": "[192.0.2.3 2001:db8::2]"} {
		p := newProbedFailover(t, "check=fast; order=lon,nyc,ams")
		p.down("192.0.2.2", "2001:db8::3")
		p.after(time.Minute)
		p.moment.Drained, _ = p.program.DrainedBy(steer.IndexDrains(health.Drains{{Name: drained}}, p.now))
		for range 2 {
			p.after(time.Second)
			p.want(t, "after a drain of "+drained, want)
		}
	}
}

func TestSplitWaitsForTheCheckThatFailed(t *testing.T) {
	for failed, want := range map[string]string{"fast": "[192.0.2.2 2001:db8::1]", "slow": "[192.0.2.1 2001:db8::1]"} {
		p := newProbedFailover(t, "check=fast,slow; order=lon,nyc")
		p.judge(func(a netip.Addr, check string) health.State {
			if check == failed && (a.String() == "192.0.2.1" || a.String() == "2001:db8::2") {
				return health.Down
			}
			return health.Up
		})
		p.after(time.Second)
		p.after(4 * time.Second)
		p.want(t, "4 seconds after the "+failed+" check failed", want)
	}
}

// Regression: the wait had run out while IPv6 worked nowhere, so the first step to regain IPv6 got its clients for a moment.
func TestSplitWaitsWhenFamilyReturns(t *testing.T) {
	p := newProbedFailover(t, "check=fast; order=lon,nyc")
	p.down("2001:db8::1", "2001:db8::2", "192.0.2.2")
	p.after(time.Second)
	p.after(time.Minute)
	p.down("2001:db8::1", "192.0.2.2")
	p.after(time.Second)
	p.want(t, "just after nyc has regained IPv6", "[192.0.2.1 2001:db8::1]")
	p.after(time.Minute)
	p.want(t, "a minute later", "[192.0.2.1 2001:db8::2]")
}

func TestLastResortDoesNotWaitForSplit(t *testing.T) {
	p := newProbedFailover(t, "check=fast; order=lon,nyc; empty="+lastResorts)
	p.down("192.0.2.1", "192.0.2.2")
	p.after(time.Second)
	p.want(t, "after all steps lost IPv4", "[last-resort 2001:db8::1]")
}

func TestFailbackDoesNotDelaySplitAgain(t *testing.T) {
	p := newProbedFailover(t, "check=fast; order=lon,nyc; failback=10m")
	p.down("192.0.2.1", "2001:db8::2")
	p.after(time.Second)
	p.after(time.Minute)
	p.state = p.program.Rule(0).AfterCommand(p.state, steer.FailoverState{Step: "nyc", By: steer.ByCommand})
	p.after(0)
	p.want(t, "after the command", "[192.0.2.2 2001:db8::1]")
}

func TestSplitDoesNotPinJoiningStep(t *testing.T) {
	p := newProbedFailover(t, "check=fast; order=lon,nyc,ams")
	p.addAndFail([]string{"192.0.2.1", "2001:db8::1"}, "192.0.2.2", "2001:db8::3")
	p.moment.Probes.Last = func(uint32) (time.Time, health.Outcome) { return time.Time{}, health.Failed }
	p.after(time.Second)
	p.want(t, "while the active step awaits its first verdict", "[192.0.2.3 2001:db8::2]")
}
