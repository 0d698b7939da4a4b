package monitor

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// An agent's request applies until its next reply. Results from other check types are never treated
// as requests.
func TestAgent(t *testing.T) {
	m := New(Options{Prober: fakeProber{&options{}}, Log: slog.New(slog.DiscardHandler)})
	agent := &target{slot: 1, key: Key{Addr: netip.MustParseAddr("192.0.2.1")}, check: steertxt.Check{Type: steertxt.CheckAgent}}
	other := &target{slot: 2, key: Key{Addr: netip.MustParseAddr("192.0.2.2")}, check: steertxt.Check{Type: steertxt.CheckTCP}}
	m.targets.bySlot = []*target{nil, agent, other}
	say := func(to *target, r probe.Result) { m.agents.apply(to, &r); m.recorder.record(to, time.Now()) }
	wants := func(what string, drained bool, share uint8) {
		t.Helper()
		v := m.Verdicts()
		if v.Drained(1) != drained || v.Share(1) != share {
			t.Errorf("%s: drained %t with a share of %d, want %t and %d", what, v.Drained(1), v.Share(1), drained, share)
		}
		if v.Drained(0) || v.Drained(2) || v.Share(0) != health.WholeShare || v.Share(2) != health.WholeShare {
			t.Errorf("%s: an agent's request changed the slot of another target", what)
		}
	}
	wants("nothing said", false, 100)
	say(agent, probe.Result{OK: true, Weight: 30})
	wants("30 %", false, 30)
	if !m.agents.sharesChanged || len(m.dirty) != 0 {
		t.Error("a new weight was lost or published at once, want it to wait for the sweep")
	}
	m.agents.publishShares()
	if m.agents.sharesChanged || len(m.dirty) != 1 {
		t.Error("the sweep did not publish the new weight")
	}
	<-m.dirty
	say(agent, probe.Result{Weight: -1})
	wants("a failure says nothing", false, 30)
	say(agent, probe.Result{OK: true, Weight: -1, Drain: true})
	wants("drain", true, 100)
	if len(m.dirty) != 1 {
		t.Error("a drain is not published at once")
	}
	say(agent, probe.Result{OK: true, Weight: 250})
	wants("more than the whole", false, 100)
	say(other, probe.Result{OK: true, Weight: 0, Drain: true})
	wants("no agent", false, 100)
}

// Regression: editing a check cancelled its agent's drain until the next probe.
func TestAgentsDrainOutlivesEdit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const agent = "v=check2; type=agent; port=80; timeout=500ms; fall=3; rise=2; every="
		b := run(t, nil, func(_ *bench, o *options) {
			o.Probe = func(context.Context, Key, *steertxt.Check) probe.Result {
				time.Sleep(20 * time.Millisecond)
				return probe.Result{OK: true, Reason: "maint", Weight: -1, Drain: true}
			}
		})
		before := b.m.Bind(program(t, agent+"1s", addr(1)), nil)
		b.serve()
		synctest.Sleep(10 * time.Second)
		if !b.m.Verdicts().Drained(before[0]) {
			t.Fatal("the agent's drain is not in the verdicts")
		}
		edited := b.m.Bind(program(t, agent+"2s", addr(1)), func() []steer.Arrival { return []steer.Arrival{steer.Served} })
		if !b.m.Verdicts().Drained(edited[0]) {
			t.Error("editing the check cancelled the agent's drain")
		}
	})
}
