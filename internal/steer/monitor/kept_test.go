package monitor

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// A saved verdict is restored for the same target. If it is older than three intervals, startup
// waits for a fresh result.
func TestRecall(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	key := Key{Addr: netip.MustParseAddr("192.0.2.1"), Check: "v=check2; type=tcp; port=80"}
	other := Key{Addr: key.Addr, Check: "v=check2; type=tcp; port=81"}
	tests := []struct {
		name  string
		state health.State
		age   time.Duration
		key   Key
		known bool
		met   bool
	}{
		{"young and down", health.Down, 29 * time.Second, key, true, true},
		{"young and up", health.Up, 30 * time.Second, key, true, true},
		{"old", health.Up, 31 * time.Second, key, true, false},
		{"unknown", health.Unknown, time.Second, key, false, false},
		{"from the future", health.Up, -time.Second, key, false, false},
		{"another check's", health.Up, time.Second, other, false, false},
	}
	for _, tt := range tests {
		kept := newKeptVerdicts(newStartup())
		kept.restore([]SavedVerdict{{Key: tt.key, Target: health.Target{State: tt.state, Seen: now.Add(-tt.age), Damping: 2}}})
		to := &target{key: key, rule: health.Rule{Every: 10 * time.Second}}
		if known, met := kept.recall(to, now); known != tt.known || met != tt.met {
			t.Errorf("%s: recall = %t, %t; want %t, %t", tt.name, known, met, tt.known, tt.met)
		}
		if tt.known && (to.judged.State != tt.state || to.judged.Damping != 2) {
			t.Errorf("%s: the restored verdict is %+v, want state %v and damping 2", tt.name, to.judged, tt.state)
		}
	}
}

// After a crash, only the names that had their own probe lately have a recent verdict in the store.
func TestPassingNamesShareTheAgeOfTheirNode(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	keyOf := func(addr, host string) Key {
		return Key{Addr: netip.MustParseAddr(addr), Check: "v=check2; type=http; host=" + host}
	}
	old := now.Add(-time.Hour)
	saved := []SavedVerdict{
		{Key: keyOf("192.0.2.1", "probed"), Target: health.Target{State: health.Up, Seen: now}},
		{Key: keyOf("192.0.2.1", "bundled"), Target: health.Target{State: health.Up, Seen: old}},
		{Key: keyOf("192.0.2.1", "failing"), Target: health.Target{State: health.Up, Fails: 1, Seen: old}},
		{Key: keyOf("192.0.2.2", "bundled"), Target: health.Target{State: health.Up, Seen: old}},
	}
	kept := newKeptVerdicts(newStartup())
	kept.restore(saved)
	for i, want := range []bool{true, true, false, false} {
		if _, fresh := kept.recall(&target{key: saved[i].Key, rule: health.Rule{Every: 10 * time.Second}}, now); fresh != want {
			t.Errorf("%v is fresh: %t, want %t", saved[i].Key, fresh, want)
		}
	}
}

// Regression: removing and re-adding a zone reset its nodes to unknown, so dead ones got clients
// until the next probe.
func TestReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.set(true, addr(2))
		p := program(t, webCheck, addr(1), addr(2))
		slots := b.m.Bind(p, nil)
		b.serve()
		synctest.Sleep(10 * time.Second)
		for _, tt := range []struct {
			away time.Duration
			want health.State
		}{{time.Second, health.Down}, {time.Minute, health.Unknown}} {
			b.m.Unbind(slots)
			synctest.Sleep(tt.away)
			b.silence(true, addr(2)) // otherwise the first result could arrive before the check
			slots = b.m.Bind(p, nil)
			if got := b.m.Verdicts().State(slots[1]); got != tt.want {
				t.Errorf("a dead node that was away for %v is %v, want %v", tt.away, got, tt.want)
			}
			b.silence(false, addr(2))
			synctest.Sleep(10 * time.Second)
		}
		b.m.Unbind(slots)
		synctest.Sleep(time.Minute)
		if len(b.m.kept.verdicts)+len(b.m.kept.expiry) > 0 {
			t.Error("the verdicts of removed targets did not expire")
		}
	})
}

// Editing a check creates new targets, which inherit the old state until enough results arrive to
// change it. A check that requires a writable role does not inherit from a plain liveness check.
func TestInherit(t *testing.T) {
	const (
		other  = "v=check2; type=tcp; port=81; every=1s; timeout=500ms; fall=3; rise=2"
		writer = "v=check2; type=mysql; port=80; use=db; role=writable; every=1s; timeout=500ms; fall=3; rise=2"
	)
	tests := []struct {
		name, check, label, zone string
		up, down                 health.State // states right after the edit
	}{
		{"another port", other, "web", "example.", health.Up, health.Down},
		{"another label", other, "new", "example.", health.Unknown, health.Joining},
		{"another zone's", other, "web", "example.net.", health.Unknown, health.Joining},
		{"a role", writer, "web", "example.", health.Unknown, health.Joining},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := run(t, nil)
				live, dead := addr(1), addr(2)
				b.set(true, dead)
				// Another zone added the targets first.
				alien := program(t, webCheck, live, dead)
				alien.Checks[0].Zone = "alien."
				b.m.Bind(alien, nil)
				before := b.m.Bind(program(t, webCheck, live, dead), nil)
				b.serve()
				synctest.Sleep(10 * time.Second)

				p := program(t, tt.check, live, dead)
				p.Checks[0].Name, p.Checks[0].Zone = tt.label, tt.zone
				b.silence(true, live, dead)
				after := b.m.Bind(p, func() []steer.Arrival { return []steer.Arrival{steer.Served, steer.Joins} })
				b.m.Unbind(before)
				b.want(after[0], tt.up, "answered before")
				b.want(after[1], tt.down, "was dead before")
				synctest.Sleep(2 * time.Second)
				b.want(after[0], tt.up, "has not failed three times")
				synctest.Sleep(2 * time.Second)
				b.want(after[0], health.Down, "has failed three times")
			})
		})
	}
}

// Regression: after a restart with verdicts older than three intervals, one lost packet marked a
// node down and flap damping was reset.
func TestRecallAfterLong(t *testing.T) {
	check := program(t, webCheck, addr(1)).Checks[0].Check.String()
	const up, down = health.Up, health.Down
	tests := []struct {
		name   string
		before health.Target
		gap    time.Duration
		first  bool // first result after the restart; later ones are the opposite
		always bool // repeat the first result instead
		// served is the state when serving starts; later is the state ten seconds after that.
		served, later health.State
	}{
		{"one lost packet", health.Target{State: up}, time.Minute, false, false, up, up},
		{"died meanwhile", health.Target{State: up}, time.Minute, false, true, down, down},
		{"still dead", health.Target{State: down}, time.Minute, false, true, down, down},
		{"back for long", health.Target{State: down}, time.Minute, true, true, up, up},
		{"flapping", health.Target{State: down, Damping: 4}, 5 * time.Second, true, true, down, down},
		{"flapping, nearly back", health.Target{State: down, Damping: 4, Successes: 20}, 5 * time.Second, true, true, down, up},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := run(t, nil)
				tt.before.Seen, tt.before.LastTransition = time.Now().Add(-tt.gap), time.Now().Add(-tt.gap)
				b.m.Restore([]SavedVerdict{{Key: Key{Addr: addr(1), Check: check}, Target: tt.before}})
				b.set(!tt.first, addr(1))
				b.m.o.Prober.(fakeProber).o.Probe = func(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
					defer b.set(tt.first != tt.always, k.Addr)
					return b.probe(ctx, k, c)
				}
				slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
				if late := b.serve(); late > 0 {
					t.Error("startup timed out waiting for the first results")
				}
				b.want(slot, tt.served, "when answers begin")
				if !b.m.Verdicts().Troubled(slot) {
					t.Error("Troubled = false after a recent change of health, want a short TTL")
				}
				synctest.Sleep(10 * time.Second)
				b.want(slot, tt.later, "after ten seconds")
			})
		})
	}
}

// Regression: startup stopped waiting once the number of pending targets first reached zero, so a
// zone added after another was removed had dead nodes in its first answers.
func TestStartWaitsForAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.Unbind(b.m.Bind(program(t, webCheck, addr(1)), nil))
		b.set(true, addr(2))
		slots := b.m.Bind(program(t, webCheck, addr(2)), nil)
		if late := b.serve(); late > 0 || b.m.Verdicts().State(slots[0]) != health.Down {
			t.Errorf("%d nodes have no verdict when the server begins to answer", late)
		}
	})
}
