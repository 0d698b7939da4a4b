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
)

const writerCheck = "v=check2; type=mysql; port=80; use=db; role=writable; every=1s; timeout=500ms; fall=3; rise=2"

// replicas makes every node that responds a read-only database.
func replicas(b *bench, o *options) {
	o.Probe = func(ctx context.Context, k Key, c *steertxt.Check) probe.Result {
		r := b.probe(ctx, k, c)
		if r.OK {
			r.OK, r.Role = false, steertxt.RoleReplica
		}
		return r
	}
}

func (b *bench) verdict(slot uint32, want, when string) {
	b.t.Helper()
	if got := b.m.Target(slot).Judged; got.Verdict() != want {
		b.t.Errorf("%s: the verdict is %s, want %s", when, got.Verdict(), want)
	}
}

// stored returns the verdicts with only the fields that the store saves.
func (b *bench) stored() []SavedVerdict {
	list := b.m.Export()
	for i := range list {
		t := &list[i].Target
		t.Demoted, t.Served, t.Stale = false, false, false
	}
	return list
}

func uplink(far ...netip.Addr) []netip.Addr { return append(far, anchorAddrs...) }

// A replica keeps its verdict during isolation, and needs fall new failures afterwards.
func TestReplicaWhileIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored("lon"), replicas)
		slot := b.m.Bind(program(t, writerCheck, addr(1)), nil)[0]
		b.serve()
		b.silence(true, uplink(addr(1))...)
		synctest.Sleep(time.Minute)
		b.verdict(slot, "ineligible", "during isolation")
		if i := b.m.Isolation(); i.Held != 1 {
			t.Errorf("the replica's failures are not deferred: %+v", i)
		}
		b.silence(false, anchorAddrs...)
		synctest.Sleep(3 * time.Second)
		b.verdict(slot, "ineligible", "just after isolation")
		synctest.Sleep(10 * time.Second)
		b.verdict(slot, "down", "when it stays silent")
	})
}

// A healthy replica does not shorten the TTL. Its death and recovery are verdict changes.
func TestReplicaChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, replicas)
		slot := b.m.Bind(program(t, writerCheck, addr(1)), nil)[0]
		b.serve()
		for _, tt := range []struct {
			dead     bool
			wait     time.Duration
			verdict  string
			troubled bool
		}{
			{false, time.Second, "ineligible", false},
			{true, health.DampingWindow + time.Minute, "down", true},
			{false, time.Minute, "ineligible", true},
			{false, health.DampingWindow, "ineligible", false},
		} {
			was, began := b.m.Target(slot).Judged, time.Now()
			b.set(tt.dead, addr(1))
			synctest.Sleep(tt.wait)
			b.verdict(slot, tt.verdict, "after "+tt.wait.String())
			if since := b.m.Target(slot).Judged.Since; since.After(began) != (was.Verdict() != tt.verdict) {
				t.Errorf("%s since %v, %s at %v", tt.verdict, since, was.Verdict(), began)
			}
			if list := b.publications(); list[len(list)-1].v.Troubled(slot) != tt.troubled {
				t.Errorf("%+v: the TTL is wrong", tt)
			}
		}
		if s := b.m.Stats(); s.Down != 1 {
			t.Errorf("%d changes to down were counted", s.Down)
		}
	})
}

func TestReplicaAfterRestart(t *testing.T) {
	for _, tt := range []struct {
		name          string
		failing, stop time.Duration // how long the replica has been dead at shutdown; the length of the stop
		dead          bool          // after the restart
		loaded, first string        // the verdict before any probe, and when answers begin
	}{
		{"lost probes", 1500 * time.Millisecond, 0, false, "ineligible", "ineligible"},
		{"died meanwhile", 0, time.Minute, true, "ineligible", "down"},
		{"recovered meanwhile", time.Minute, time.Minute, false, "down", "ineligible"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := program(t, writerCheck, addr(1))
				b := run(t, nil, replicas)
				b.m.Bind(p, nil)
				b.serve()
				b.set(true, addr(1))
				synctest.Sleep(tt.failing)
				kept := b.stored()
				synctest.Sleep(tt.stop)
				for range 2 { // these runs end before their first result
					b = run(t, nil, replicas)
					b.silence(true, addr(1))
					b.m.Restore(kept)
					b.verdict(b.m.Bind(p, nil)[0], tt.loaded, "before the first probe")
					kept = b.stored()
				}
				b = run(t, nil, replicas)
				b.set(tt.dead, addr(1))
				b.m.Restore(kept)
				slot := b.m.Bind(p, nil)[0]
				b.serve()
				b.verdict(slot, tt.first, "when answers begin")
			})
		})
	}
}

// A node that had no verdict during isolation was in the answers, so it needs fall new failures.
func TestStartedWhileIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored("lon"))
		b.silence(true, uplink(addr(1))...)
		synctest.Sleep(time.Second) // the first anchor probes may have begun before the cut
		slot := b.m.Bind(program(t, "v=check2; type=tcp; port=80; every=10s; timeout=1s; fall=3", addr(1)), nil)[0]
		b.serve()
		synctest.Sleep(time.Minute)
		b.silence(false, anchorAddrs...)
		synctest.Sleep(17 * time.Second)
		b.verdict(slot, "unknown", "after at most two new failures")
		synctest.Sleep(20 * time.Second)
		b.verdict(slot, "down", "after three")
	})
}

// A server that restarts after a long isolation is still isolated, although no node is left to go down.
func TestRestartedWhileIsolated(t *testing.T) {
	for _, cut := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := run(t, nil, anchored("lon"))
			p := program(t, webCheck, addr(1))
			b.silence(true, addr(1))
			b.silence(cut, anchorAddrs...)
			synctest.Sleep(time.Second) // the first anchor probes may have begun before the cut
			b.m.Restore([]SavedVerdict{{Key: Key{Addr: addr(1), Check: p.Checks[0].Check.String()}, Target: health.Target{State: health.Down, Fails: 9, Seen: time.Now().Add(-time.Second)}}})
			b.m.Bind(p, nil)
			b.serve()
			synctest.Sleep(10 * time.Second)
			if i := b.m.Isolation(); i.Since.IsZero() == cut {
				t.Errorf("with the server cut off (%t), Isolation disagrees: %+v", cut, i)
			}
		})
	}
}
