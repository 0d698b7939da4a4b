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
	text := top + `fast._check TXT "v=check1; type=tcp; port=80; every=1s; timeout=1s; fall=3"
slow._check TXT "v=check1; type=tcp; port=81; every=1m; timeout=1s; fall=3"
www._steer TXT "v=steer1; policy=failover; ` + tags + "\"\n"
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
