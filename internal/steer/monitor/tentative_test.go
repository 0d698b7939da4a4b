package monitor

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// runOwn returns a bench whose zones are the operator's own, and that has no allowlist.
func runOwn(t *testing.T) *bench {
	return run(t, egress.New(nil).MayProbe, func(_ *bench, o *options) { o.unlisted = netip.Addr.IsPrivate })
}

func (b *bench) wantNeverPassed(slot uint32, when string) {
	b.t.Helper()
	b.want(slot, health.Unknown, when)
	if _, outcome := b.m.LastProbe(slot); outcome != health.Passed {
		b.t.Errorf("%s: a failover gets the outcome %v, want a pass", when, outcome)
	}
	if got, want := b.m.NeverPassed(), b.m.Target(slot).Node(); !slices.Contains(got, want) {
		b.t.Errorf("%s: NeverPassed() = %v, want %s", when, got, want)
	}
}

func TestFailuresCountAfterAPass(t *testing.T) {
	balancer := program(t, webCheck, netip.MustParseAddr("2600::1"))
	balancer.Targets[0].Tentative = true
	for name, p := range map[string]*steer.Program{"unlisted": program(t, webCheck, privateNode), "balancer": balancer} {
		synctest.Test(t, func(t *testing.T) {
			b := runOwn(t)
			a := p.Targets[0].Addr
			b.set(true, a)
			slot := b.m.Bind(p, nil)[0]
			if late := b.serve(); late != 0 {
				t.Errorf("%s: the start has waited in vain for %d verdicts, want none", name, late)
			}
			synctest.Sleep(time.Minute)
			b.wantNeverPassed(slot, name+", behind a firewall")
			if !b.m.Verdicts().Quiet() {
				t.Errorf("%s: the verdicts are troubled, want the usual TTL", name)
			}
			b.set(false, a)
			synctest.Sleep(2 * time.Second)
			b.want(slot, health.Up, name+", without the firewall")
			b.set(true, a)
			synctest.Sleep(5 * time.Second)
			b.want(slot, health.Down, name+", dead")
		})
	}
}

func TestPassIsRemembered(t *testing.T) {
	const edited = "v=check2; type=tcp; port=80; every=1s; timeout=400ms; fall=3; rise=2"
	walled := privateNode.Next()
	for name, check := range map[string]string{"a restart": webCheck, "an edit while stopped": edited} {
		var saved []SavedVerdict
		synctest.Test(t, func(t *testing.T) {
			b := runOwn(t)
			b.set(true, walled)
			b.m.Export()
			b.m.Bind(program(t, webCheck, privateNode, walled), nil)
			b.serve()
			saved = b.m.ExportChanged()
		})
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(24 * time.Hour)
			b := runOwn(t)
			b.set(true, privateNode, walled)
			b.m.Restore(saved)
			slots := b.m.Bind(program(t, check, privateNode, walled), nil)
			b.m.resumeTrials()
			b.serve()
			synctest.Sleep(10 * time.Second)
			b.want(slots[0], health.Down, "dead after "+name)
			b.wantNeverPassed(slots[1], "after "+name)
		})
	}
}

func TestServerBehindAFirewallFollowsTheVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := runOwn(t)
		b.m.EnableVoting(false)
		b.set(true, privateNode)
		slot := b.m.Bind(program(t, webCheck, privateNode), nil)[0]
		b.serve()
		for _, peers := range []health.State{health.Up, health.Down, health.Up, health.Unknown} {
			b.tell(slot, peers)
			synctest.Sleep(10 * time.Second)
			b.wantVote(slot, peers, health.Unknown, "the peers report "+peers.String())
			if _, disputes := b.m.Disputes(1); disputes > 0 {
				t.Errorf("the peers report %v: the servers disagree, want an abstention", peers)
			}
		}
	})
}

func TestDrillIsNoPass(t *testing.T) {
	for _, peers := range []health.State{health.Unknown, health.Up} {
		synctest.Test(t, func(t *testing.T) {
			b := runOwn(t)
			b.m.EnableVoting(false)
			b.set(true, privateNode)
			slot := b.m.Bind(program(t, webCheck, privateNode), nil)[0]
			b.serve()
			b.tell(slot, peers)
			b.drilled.Store(true)
			synctest.Sleep(10 * time.Second)
			if got, want := b.m.Verdicts().State(slot) == health.Down, peers == health.Up; got != want {
				t.Errorf("the peers report %v: the drill moves clients: %t, want %t as in an outage", peers, got, want)
			}
			b.drilled.Store(false)
			b.tell(slot, health.Unknown)
			synctest.Sleep(10 * time.Second)
			b.wantNeverPassed(slot, "after the drill")
		})
	}
}

// renamed gives a program's check another name, so that its targets have no predecessors.
func renamed(p *steer.Program) *steer.Program {
	p.Checks[0].Name += "2"
	return p
}

func TestPassCountsForTheAddressAndPort(t *testing.T) {
	const page = "v=check2; type=http; every=1s; rise=2"
	for _, when := range []string{"beside", "instead", "while stopped", "after a restart", "after a pause"} {
		synctest.Test(t, func(t *testing.T) {
			b := runOwn(t)
			walled := privateNode.Next()
			live := walled.Next()
			b.set(true, walled)
			first := func() *steer.Program { return forName(program(t, page, privateNode, walled, live), "app.example") }
			old := b.m.Bind(first(), nil)
			b.serve()
			b.set(true, privateNode, walled)
			synctest.Sleep(10 * time.Second)
			restart := func(programs ...*steer.Program) (slots [][]uint32) {
				saved := b.m.Export()
				for i := range saved {
					saved[i].Key = saved[i].stored()
				}
				b = b.successor()
				b.m.Restore(saved)
				for _, p := range programs {
					slots = append(slots, b.m.Bind(p, nil))
				}
				go b.m.Run(t.Context())
				b.serve()
				return slots
			}
			same := renamed(forName(program(t, page, privateNode, walled, live), "api.example"))
			var slots []uint32
			switch when {
			case "while stopped":
				slots = restart(same)[0]
			case "after a restart":
				slots = restart(same, first())[0]
			case "after a pause":
				b.m.Unbind(old)
				synctest.Sleep(time.Minute)
				fallthrough
			default:
				slots = b.m.Bind(same, nil)
			}
			if when == "instead" {
				b.m.Unbind(old)
			}
			other := program(t, onPort("81"), privateNode)
			other.Checks[0].Name = "other"
			otherPort := b.m.Bind(other, nil)[0]
			synctest.Sleep(10 * time.Second)
			b.want(slots[0], health.Down, "another name, "+when)
			b.wantNeverPassed(slots[1], "another address, "+when)
			b.wantNeverPassed(otherPort, "another port, "+when)
		})
	}
}

func TestReplyProvesThatNoFirewallBlocks(t *testing.T) {
	for name, tt := range map[string]struct {
		result   probe.Result
		balancer bool
		want     health.State
	}{
		"503":                   {result: probe.Result{Connected: true, Status: 503}, want: health.Down},
		"a hung service":        {result: probe.Result{Connected: true, Silent: true}, want: health.Down},
		"SERVFAIL":              {result: probe.Result{Replied: true}, want: health.Down},
		"a closed port":         {result: probe.Result{Closed: true}, want: health.Unknown},
		"a balancer's own page": {result: probe.Result{Connected: true, Status: 404}, balancer: true, want: health.Unknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := run(t, egress.New(nil).MayProbe, func(_ *bench, o *options) {
				o.unlisted = netip.Addr.IsPrivate
				o.Probe = func(context.Context, Key, *steertxt.Check) probe.Result { return tt.result }
			})
			p := program(t, webCheck, privateNode, netip.MustParseAddr("fd00::1"))
			for i := range p.Targets {
				p.Targets[i].Tentative = tt.balancer
			}
			slots := b.m.Bind(p, nil)
			b.serve()
			synctest.Sleep(10 * time.Second)
			for _, slot := range slots {
				b.want(slot, tt.want, name)
			}
		})
	}
}
