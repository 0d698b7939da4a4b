package monitor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// Regression: repeated role swaps counted as flapping, so the writer's name pointed to a read-only
// database for 32 successful probes.
func TestRolesAreNotDamped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writer = "v=check1; type=mysql; port=80; use=db; role=writable; every=1s; timeout=500ms; fall=3; rise=2"
		role, dead := steertxt.RoleWritable, false
		b := run(t, nil, func(_ *bench, o *options) {
			o.Probe = func(context.Context, Key, *steertxt.Check) probe.Result {
				if dead {
					return probe.Result{Reason: "refused", Weight: -1}
				}
				return probe.Result{OK: role == steertxt.RoleWritable, Role: role, Reason: "logged in", Weight: -1}
			}
		})
		slots := b.m.Bind(program(t, writer, addr(1)), nil)
		b.serve()
		want := func(when string, s health.State) {
			t.Helper()
			if got := b.m.Verdicts().State(slots[0]); got != s {
				t.Errorf("%s it is %v, want %v", when, got, s)
			}
		}
		sleep(10 * time.Second)
		for range 6 {
			want("writable,", health.Up)
			role = steertxt.RoleReplica
			sleep(1100 * time.Millisecond)
			want("a probe after it became read-only,", health.Down)
			role = steertxt.RoleWritable
			sleep(1100 * time.Millisecond)
		}
		want("writable again,", health.Up)
		// A database that stops responding must meet the rise threshold, whichever role it returns
		// in.
		dead = true
		sleep(4 * time.Second)
		want("dead,", health.Down)
		dead, role = false, steertxt.RoleReplica
		sleep(1100 * time.Millisecond)
		role = steertxt.RoleWritable
		want("back as a replica,", health.Down)
		sleep(10 * time.Second)
		want("promoted,", health.Up)
	})
}

// Regression: a database promoted after a restart had to meet the rise threshold as if it had been
// down.
func TestRolesOutliveProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writer = "v=check1; type=mysql; port=80; use=db; role=writable; every=1s; timeout=500ms; fall=3; rise=5"
		role, dead := steertxt.RoleReplica, false
		with := func(_ *bench, o *options) {
			o.Probe = func(context.Context, Key, *steertxt.Check) probe.Result {
				if dead {
					return probe.Result{Reason: "refused", Weight: -1}
				}
				return probe.Result{OK: role == steertxt.RoleWritable, Role: role, Reason: "logged in", Weight: -1}
			}
		}
		for _, dead = range []bool{false, true} {
			role = steertxt.RoleReplica
			b := run(t, nil, with)
			b.m.Bind(program(t, writer, addr(1)), nil)
			b.serve()
			sleep(10 * time.Second)
			var kept []SavedVerdict
			for _, k := range b.m.Export() {
				x := &k.Target // keep only the fields that the store saves
				kept = append(kept, SavedVerdict{Key: k.Key, Target: health.Target{State: x.State, Fails: x.Fails, Successes: x.Successes, Since: x.Since, Seen: x.Seen, Turned: x.Turned, Damping: x.Damping}})
			}
			was := dead
			role, dead = steertxt.RoleWritable, false
			b = run(t, nil, with)
			b.m.Restore(kept)
			slots := b.m.Bind(program(t, writer, addr(1)), nil)
			b.serve()
			sleep(100 * time.Millisecond)
			if up := b.m.Verdicts().State(slots[0]) == health.Up; up == was {
				t.Errorf("dead before: %t; up at the first answer: %t", was, up)
			}
		}
	})
}
