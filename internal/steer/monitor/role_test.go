package monitor

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// database is a server whose role and state a test sets.
type database struct {
	mu   sync.Mutex
	role steertxt.Role
	dead bool
}

func (d *database) set(role steertxt.Role, dead bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.role, d.dead = role, dead
}

// install makes d answer all probes.
func (d *database) install(_ *bench, o *options) {
	o.Probe = func(context.Context, Key, *steertxt.Check) probe.Result {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.dead {
			return probe.Result{Reason: "refused", Weight: -1}
		}
		return probe.Result{OK: d.role == steertxt.RoleWritable, Role: d.role, Reason: "logged in", Weight: -1}
	}
}

// Regression: repeated role swaps counted as flapping, so the writer's name pointed to a read-only
// database for 32 successful probes.
func TestRolesAreNotDamped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writer = "v=check2; type=mysql; port=80; use=db; role=writable; every=1s; timeout=500ms; fall=3; rise=2"
		db := &database{role: steertxt.RoleWritable}
		b := run(t, nil, db.install)
		slots := b.m.Bind(program(t, writer, addr(1)), nil)
		b.serve()
		want := func(when string, s health.State) {
			t.Helper()
			if got := b.m.Verdicts().State(slots[0]); got != s {
				t.Errorf("%s it is %v, want %v", when, got, s)
			}
		}
		synctest.Sleep(10 * time.Second)
		for range 6 {
			want("writable,", health.Up)
			db.set(steertxt.RoleReplica, false)
			synctest.Sleep(1100 * time.Millisecond)
			want("a probe after it became read-only,", health.Down)
			db.set(steertxt.RoleWritable, false)
			synctest.Sleep(1100 * time.Millisecond)
		}
		want("writable again,", health.Up)
		// A database that stops responding must meet the rise threshold, whichever role it returns
		// in.
		db.set(steertxt.RoleWritable, true)
		synctest.Sleep(4 * time.Second)
		want("dead,", health.Down)
		db.set(steertxt.RoleReplica, false)
		synctest.Sleep(1100 * time.Millisecond)
		db.set(steertxt.RoleWritable, false)
		want("back as a replica,", health.Down)
		synctest.Sleep(10 * time.Second)
		want("promoted,", health.Up)
	})
}

// Regression: a database promoted after a restart had to meet the rise threshold as if it had been
// down.
func TestRolesOutliveProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writer = "v=check2; type=mysql; port=80; use=db; role=writable; every=1s; timeout=500ms; fall=3; rise=5"
		db := &database{}
		for _, dead := range []bool{false, true} {
			db.set(steertxt.RoleReplica, dead)
			b := run(t, nil, db.install)
			b.m.Bind(program(t, writer, addr(1)), nil)
			b.serve()
			synctest.Sleep(10 * time.Second)
			var kept []SavedVerdict
			for _, k := range b.m.Export() {
				x := &k.Target // keep only the fields that the store saves
				kept = append(kept, SavedVerdict{Key: k.Key, Target: health.Target{State: x.State, Fails: x.Fails, Successes: x.Successes, Since: x.Since, Seen: x.Seen, LastTransition: x.LastTransition, Damping: x.Damping}})
			}
			db.set(steertxt.RoleWritable, false)
			b = run(t, nil, db.install)
			b.m.Restore(kept)
			slots := b.m.Bind(program(t, writer, addr(1)), nil)
			b.serve()
			synctest.Sleep(100 * time.Millisecond)
			if up := b.m.Verdicts().State(slots[0]) == health.Up; up == dead {
				t.Errorf("dead before: %t; up at the first answer: %t", dead, up)
			}
		}
	})
}

const quickWriterCheck = "v=check2; type=mysql; port=80; use=db; role=writable; every=1s; timeout=500ms; fall=1; rise=3"

// A standby that has been restarted several times is promoted as soon as it responds again.
func TestPromotionIsNotDamped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &database{role: steertxt.RoleReplica}
		b := run(t, nil, db.install)
		slot := b.m.Bind(program(t, quickWriterCheck, addr(1)), nil)[0]
		b.serve()
		for range 4 {
			synctest.Sleep(30 * time.Second)
			db.set(steertxt.RoleReplica, true)
			synctest.Sleep(2 * time.Second)
			db.set(steertxt.RoleReplica, false)
		}
		synctest.Sleep(1100 * time.Millisecond)
		db.set(steertxt.RoleWritable, false)
		synctest.Sleep(1100 * time.Millisecond)
		if got := b.m.Verdicts().State(slot); got != health.Up {
			t.Errorf("one probe after its promotion the database is %v, want up", got)
		}
	})
}

func TestVoteOnWriter(t *testing.T) {
	const writable, readOnly = steertxt.RoleWritable, steertxt.RoleReplica
	const up, down, silent = health.Up, health.Down, health.Unknown
	const probe = 1100 * time.Millisecond
	type moment struct {
		role  steertxt.Role // as seen from here; RoleAny if there is no reply
		peers health.State
		lasts time.Duration
		want  health.State
	}
	for name, moments := range map[string][]moment{
		"a reply beats older ballots": {{writable, up, time.Minute, up}, {readOnly, up, probe, down}, {writable, down, probe, up}},
		"only this server reaches it": {{readOnly, down, time.Minute, down}, {writable, down, probe, up}, {writable, down, 6 * time.Second, down}},
		"only the peers reach it":     {{readOnly, down, time.Minute, down}, {0, down, time.Minute, down}, {0, up, 0, up}, {0, down, 0, down}},
		"the peers fall silent":       {{0, up, time.Minute, up}, {0, silent, 2 * time.Second, up}, {0, silent, 3 * time.Second, down}},
		"they vanish with the writer": {{writable, up, time.Minute, up}, {0, up, 2500 * time.Millisecond, up}, {0, silent, 0, down}},
	} {
		synctest.Test(t, func(t *testing.T) {
			db := &database{role: writable}
			b := run(t, nil, db.install)
			b.m.EnableVoting(false)
			slot := b.m.Bind(program(t, quickWriterCheck, addr(1)), nil)[0]
			b.serve()
			for i, m := range moments {
				db.set(m.role, m.role == steertxt.RoleAny)
				b.tell(slot, m.peers)
				synctest.Sleep(m.lasts)
				if got := b.m.Verdicts().State(slot); got != m.want {
					t.Errorf("%s, moment %d: the database is %v, want %v", name, i, got, m.want)
				}
			}
		})
	}
}
