package monitor

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
)

// anchorRTT is the response time of the fake anchors.
const anchorRTT = 20 * time.Millisecond

var anchorAddrs = []netip.Addr{netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("203.0.113.2")}

// anchored configures a Monitor with two anchors and a site.
func anchored(site string) func(*bench, *options) {
	return func(b *bench, o *options) {
		o.Site = site
		for _, a := range anchorAddrs {
			o.Anchors = append(o.Anchors, Anchor{Name: a.String(), Probe: func(ctx context.Context) probe.Result {
				r := b.probe(ctx, Key{Addr: a}, nil)
				if r.OK {
					time.Sleep(anchorRTT)
				}
				return r
			}})
		}
	}
}

// silence sets whether probes of the addresses time out.
func (b *bench) silence(on bool, addrs ...netip.Addr) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, a := range addrs {
		b.silent[a] = on
	}
}

// unaskable sets whether probes of the addresses fail locally.
func (b *bench) unaskable(on bool, addrs ...netip.Addr) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, a := range addrs {
		b.local[a] = on
	}
}

// steady checks that a slot has the wanted state in every publication from the given index on.
func (b *bench) steady(from int, slot uint32, want health.State) {
	b.t.Helper()
	for _, p := range b.publications()[from:] {
		if got := p.v.State(slot); got != want {
			b.t.Errorf("published at %s: slot %d is %s, want %s all the time", p.at.Format("15:04:05.000"), slot, got, want)
			return
		}
	}
}

// downAt returns when a slot was first published as down, searching from the given index.
func (b *bench) downAt(from int, slot uint32) time.Time {
	b.t.Helper()
	for _, p := range b.publications()[from:] {
		if p.v.State(slot) == health.Down {
			return p.at
		}
	}
	b.t.Fatalf("slot %d was never published as down", slot)
	return time.Time{}
}

// While the uplink is cut, remote verdicts do not change, but a local node that dies is still
// marked down. After the uplink is restored, a remote node that died goes down after the usual
// number of failures.
func TestUplinkCut(t *testing.T) { uplinkCut(t, false) }

// Like TestUplinkCut, but the anchors and site are set by a reload.
func TestUplinkCutReloaded(t *testing.T) { uplinkCut(t, true) }

func uplinkCut(t *testing.T, reloaded bool) {
	synctest.Test(t, func(t *testing.T) {
		var late options
		b := run(t, nil, func(b *bench, o *options) {
			anchored("lon")(b, &late)
			if !reloaded {
				o.Anchors, o.Site = late.Anchors, late.Site
			}
		})
		near, far, dying := addr(1), addr(2), addr(3)
		p := program(t, webCheck, near, far, dying)
		p.Sites = []steer.Site{
			{Name: "lon", Site: steertxt.Site{Nets: []netip.Prefix{netip.PrefixFrom(near, 32)}}},
			{Name: "nyc", Site: steertxt.Site{Nets: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}},
		}
		slots := b.m.Bind(p, nil)
		if late := b.serve(); late != 0 {
			t.Fatalf("%d targets had no first result at startup, want 0", late)
		}
		if reloaded {
			b.m.SetAnchors(late.Anchors)
			b.m.SetSite(late.Site)
			before := slots
			slots = b.m.Bind(p, nil)
			b.m.Unbind(before)
		}
		synctest.Sleep(10 * time.Second)
		if i := b.m.Isolation(); !i.Since.IsZero() || len(i.Anchors) != 2 || !i.Anchors[0].Last.OK {
			t.Fatalf("before the cut, Isolation = %+v, want no isolation and two anchors, the first up", i)
		}
		before := len(b.publications())

		outside := append([]netip.Addr{far, dying}, anchorAddrs...)
		b.silence(true, outside...)
		synctest.Sleep(5 * time.Second)
		i := b.m.Isolation()
		if i.Since.IsZero() || i.Until.Sub(i.Since) != health.HoldFor || i.Held != 2 {
			t.Fatalf("five seconds after the cut, Isolation = %+v, want 2 verdicts deferred for HoldFor", i)
		}
		if list, _ := b.m.Targets(0); !list[0].Held || list[0].Judged.State != health.Up || list[0].Judged.Fails < 3 {
			t.Errorf("during isolation, the target is %+v, want it up and deferred after 3 failures", list[0])
		}
		b.set(true, near)
		synctest.Sleep(5 * time.Second)
		b.want(slots[0], health.Down, "of the own site, and dead")
		synctest.Sleep(5 * time.Minute)
		b.steady(before, slots[1], health.Up)
		b.steady(before, slots[2], health.Up)

		ended := time.Now()
		b.silence(false, append(anchorAddrs, far)...)
		synctest.Sleep(2 * time.Second)
		if i := b.m.Isolation(); !i.Since.IsZero() || i.Held != 0 {
			t.Errorf("after the network returned, Isolation = %+v, want it ended", i)
		}
		b.want(slots[2], health.Up, "it has not failed three times since")
		synctest.Sleep(5 * time.Second)
		b.want(slots[1], health.Up, "it answers")
		b.want(slots[2], health.Down, "it is dead")
		b.steady(before, slots[1], health.Up)
		if s := b.m.Stats(); s.Down != 2 {
			t.Errorf("%d targets went down, want 2: one near, one after the cut", s.Down)
		}
		if took := b.downAt(before, slots[2]).Sub(ended); took < 5*time.Second || took > 7*time.Second {
			t.Errorf("down %v after the cut, want it once the network has settled", took)
		}
	})
}

// Responsive anchors delay the detection of a real outage by at most their response time.
func TestSiteLoss(t *testing.T) {
	for _, tt := range []struct {
		name, check string
		silent      bool // time out instead of refusing
	}{
		{"silent", webCheck, true},
		{"refuses", webCheck, false},
		{"at the first failure", "v=check2; type=tcp; port=80; every=1s; timeout=500ms; fall=1; rise=2", false},
		{"fast", "v=check2; type=tcp; port=80; every=200ms; timeout=150ms; fall=2; rise=2", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := run(t, nil, anchored(""))
				// These are the only remote hosts apart from the anchors.
				p := program(t, tt.check, addr(1), addr(2))
				slots := b.m.Bind(p, nil)
				b.serve()
				synctest.Sleep(20 * time.Second)
				before, lost := len(b.publications()), time.Now()
				if tt.silent {
					b.silence(true, addr(1), addr(2))
				} else {
					b.set(true, addr(1), addr(2))
				}
				synctest.Sleep(10 * time.Second)
				rule := p.Checks[0].Check
				most := time.Duration(rule.Fall)*rule.Every + anchorRTT + quiet
				if tt.silent {
					most += rule.Timeout
				}
				for i, s := range slots {
					if took := b.downAt(before, s).Sub(lost); took > most {
						t.Errorf("node %d is down after %v, want %v at most", i, took, most)
					}
				}
				if i := b.m.Isolation(); !i.Since.IsZero() || i.Held != 0 {
					t.Errorf("Isolation = %+v, want none", i)
				}
			})
		})
	}
}

// Anchors are probed in parallel with a probe that could mark a node down, so their results are
// ready when it fails. Otherwise they get no extra probes.
func TestAskedAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored(""))
		b.m.Bind(program(t, webCheck, addr(1)), nil)
		b.serve()
		anchor := Key{Addr: anchorAddrs[0]}
		before := b.count(anchor)
		synctest.Sleep(10 * time.Second) // later, jitter could move a routine probe into the steps below
		if n := b.count(anchor) - before; n < 2 || n > 3 {
			t.Errorf("an anchor was asked %d times in 10 s, want each %v", n, anchorEvery)
		}
		b.silence(true, addr(1))
		one := func() Target {
			list, _ := b.m.Targets(0)
			return list[0]
		}
		for one().Judged.Fails < 2 {
			synctest.Sleep(time.Millisecond)
		}
		before = b.count(anchor)
		next := one().Next
		synctest.Sleep(time.Until(next) - time.Millisecond)
		if n := b.count(anchor); n > before+1 {
			t.Errorf("asked %d times before the third probe", n-before)
		}
		before = b.count(anchor)
		synctest.Sleep(2 * time.Millisecond)
		if n := b.count(anchor); n != before+1 {
			t.Errorf("asked %d times when the third probe began, want once", n-before)
		}
		synctest.Sleep(495 * time.Millisecond)
		if x := one(); x.Judged.State != health.Up || x.Held {
			t.Errorf("before the third probe ends, the target is %+v, want up and not deferred", x)
		}
		synctest.Sleep(5 * time.Millisecond)
		if x := one(); x.Judged.State != health.Down {
			t.Errorf("after the third failure, the target is %+v, want down at once", x)
		}
	})
}

// Unresponsive anchors do not imply isolation if a remote node responds. A down verdict waits for
// that response.
func TestSilentAnchors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored(""))
		b.silence(true, anchorAddrs...)
		slots := b.m.Bind(program(t, webCheck, addr(1), addr(2)), nil)
		b.serve()
		synctest.Sleep(20 * time.Second)
		before, died := len(b.publications()), time.Now()
		b.set(true, addr(1))
		synctest.Sleep(10 * time.Second)
		if took := b.downAt(before, slots[0]).Sub(died); took > 4*time.Second+quiet {
			t.Errorf("down after %v: the other node answers each second", took)
		}
		b.want(slots[1], health.Up, "it answers")
		if i := b.m.Isolation(); !i.Since.IsZero() {
			t.Errorf("Isolation = %+v, want none", i)
		}
	})
}

// A failed probe that was in flight when isolation ended does not mark a node down, even with
// fall=1.
func TestUnderWayAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored(""))
		slot := b.m.Bind(program(t, "v=check2; type=tcp; port=80; every=5s; timeout=4500ms; fall=1; rise=1", addr(1)), nil)[0]
		b.serve()
		synctest.Sleep(20 * time.Second)
		before := len(b.publications())
		b.silence(true, append(anchorAddrs, addr(1))...)
		synctest.Sleep(30 * time.Second)
		if b.m.Isolation().Since.IsZero() {
			t.Fatal("the server is cut off, but no isolation is reported")
		}
		b.silence(false, append(anchorAddrs, addr(1))...)
		synctest.Sleep(30 * time.Second)
		if !b.m.Isolation().Since.IsZero() {
			t.Fatal("the isolation has not ended")
		}
		b.steady(before, slot, health.Up)
	})
}

// After ten minutes, deferred and new failures take effect. The server stays isolated until a
// remote host responds.
func TestTenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored(""))
		slots := b.m.Bind(program(t, webCheck, addr(1), addr(2)), nil)
		b.serve()
		synctest.Sleep(10 * time.Second)
		before := len(b.publications())
		b.silence(true, append(anchorAddrs, addr(1), addr(2))...)
		synctest.Sleep(10 * time.Second)
		since := b.m.Isolation().Since
		if since.IsZero() {
			t.Fatal("the server is cut off, but no isolation is reported")
		}
		synctest.Sleep(time.Until(since.Add(health.HoldFor - time.Second)))
		b.steady(before, slots[0], health.Up)
		synctest.Sleep(3 * time.Second)
		b.want(slots[0], health.Down, "after ten minutes")
		b.want(slots[1], health.Down, "after ten minutes")
		if i := b.m.Isolation(); !i.Since.Equal(since) || i.Held != 0 {
			t.Errorf("after ten minutes, Isolation = %+v, want the same start and nothing deferred", i)
		}
		b.silence(false, anchorAddrs...)
		synctest.Sleep(3 * time.Second)
		if i := b.m.Isolation(); !i.Since.IsZero() {
			t.Errorf("after an anchor responded, Isolation = %+v, want it ended", i)
		}
		b.want(slots[0], health.Down, "it is silent still")
	})
}

// If the server starts isolated, all targets are unknown and count as live, and startup takes no
// longer than usual.
func TestIsolatedStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The anchors are probed as soon as the Monitor runs.
		b := run(t, nil, anchored(""), func(b *bench, _ *options) { b.silence(true, append(anchorAddrs, addr(1))...) })
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		began := time.Now()
		if late := b.serve(); late != 0 || time.Since(began) > anchorTimeout+500*time.Millisecond {
			t.Errorf("startup lacked %d results after %v, want all within the time of an anchor's probe", late, time.Since(began))
		}
		b.want(slot, health.Unknown, "nothing is known of it")
		synctest.Sleep(time.Minute)
		b.want(slot, health.Unknown, "nothing is known of it yet")
		b.silence(false, anchorAddrs...)
		synctest.Sleep(11 * time.Second)
		b.want(slot, health.Down, "it is dead, and that is known now")
	})
}

// If the anchors respond, a node that is dead at startup is marked down before serving begins.
func TestDeadAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored(""))
		b.set(true, addr(1))
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		began := time.Now()
		if late := b.serve(); late != 0 || time.Since(began) > 2*anchorRTT {
			t.Errorf("startup lacked %d results after %v, want all within the time of an anchor's probe", late, time.Since(began))
		}
		b.want(slot, health.Down, "it was dead at the start")
	})
}

// If the server loses its link and routes, every probe fails locally. Verdicts do not expire while
// previously working anchors are failing too.
func TestNothingCanBeAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored(""))
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		b.serve()
		synctest.Sleep(10 * time.Second)
		before := len(b.publications())
		b.unaskable(true, append(anchorAddrs, addr(1))...)
		synctest.Sleep(5 * time.Minute)
		b.steady(before, slot, health.Up)
		if i := b.m.Isolation(); i.Since.IsZero() {
			t.Error("the server is cut off, but no isolation is reported")
		}
		b.unaskable(false, append(anchorAddrs, addr(1))...)
		synctest.Sleep(10 * time.Second)
		b.steady(before, slot, health.Up)
		if i := b.m.Isolation(); !i.Since.IsZero() {
			t.Errorf("Isolation = %+v, want none", i)
		}
	})
}

// Verdicts do not expire just because the process was paused.
func TestStoodStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		b.serve()
		synctest.Sleep(10 * time.Second)
		b.unaskable(true, addr(1))
		// Simulate a one-minute pause right after the last sweep.
		b.m.mu.Lock()
		b.m.pauses.swept = time.Now().Add(-time.Minute)
		b.m.targets.bySlot[slot].judged.Seen = time.Now().Add(-time.Minute)
		b.m.mu.Unlock()
		synctest.Sleep(2 * sweep)
		b.want(slot, health.Up, "it stood still, and no result has come since")
		synctest.Sleep(5 * time.Second)
		b.want(slot, health.Unknown, "it runs again, and no result comes")
	})
}

// A zone's site assignments apply only to its own targets and cannot fake connectivity.
//
// Regression, on a server in London with its uplink cut: if a zone assigned another zone's New York
// node to London, the node went down for both zones and a second writer was served. If it assigned
// a London node to New York, that node's replies hid the isolation.
func TestForeignClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil, anchored("lon"))
		near, far := addr(1), addr(2)
		sites := func(lon, nyc netip.Addr) []steer.Site {
			return []steer.Site{
				{Name: "lon", Site: steertxt.Site{Nets: []netip.Prefix{netip.PrefixFrom(lon, 32)}}},
				{Name: "nyc", Site: steertxt.Site{Nets: []netip.Prefix{netip.PrefixFrom(nyc, 32)}}},
			}
		}
		victim, tenant := program(t, webCheck, near, far), program(t, webCheck, near, far)
		victim.Sites, tenant.Sites = sites(near, far), sites(far, near)
		slots, theirs := b.m.Bind(victim, nil), b.m.Bind(tenant, nil)
		b.serve()
		synctest.Sleep(10 * time.Second)
		before := len(b.publications())
		b.silence(true, append(anchorAddrs, far)...)
		synctest.Sleep(time.Minute)
		b.steady(before, slots[1], health.Up)
		b.want(theirs[1], health.Down, "as they say, a neighbour")
		b.m.Unbind(theirs)
		b.set(true, near)
		synctest.Sleep(5 * time.Second)
		b.want(slots[0], health.Down, "a neighbour")
		b.steady(before, slots[1], health.Up)
	})
}

// Each program determines its local addresses by longest prefix match. A reply from an address that
// any program considers local does not prove connectivity.
func TestVicinity(t *testing.T) {
	site := func(name string, nets ...string) steer.Site {
		s := steer.Site{Name: name}
		for _, n := range nets {
			s.Nets = append(s.Nets, netip.MustParsePrefix(n))
		}
		return s
	}
	addrs := func(list ...string) (out []netip.Addr) {
		for _, a := range list {
			out = append(out, netip.MustParseAddr(a))
		}
		return out
	}
	one := &steer.Program{Sites: []steer.Site{site("lon", "10.0.0.0/8", "2001:db8::/32"), site("nyc", "10.2.0.0/16")}}
	two := &steer.Program{
		Sites: []steer.Site{site("ams", "192.0.2.0/24"), site("lon", "198.51.100.0/24")},
		Nodes: []steer.Node{
			{Name: "a", Node: steertxt.Node{Addrs: addrs("192.0.2.7"), Site: "lon"}},
			{Name: "b", Node: steertxt.Node{Addrs: addrs("10.1.0.1"), Site: "ams"}},
			{Name: "vip", Node: steertxt.Node{Addrs: addrs("198.51.100.9"), Probes: addrs("172.16.0.1")}},
		},
	}
	all := addrs("10.1.0.1", "10.1.0.2", "10.2.0.1", "2001:db8::1", "192.0.2.7", "192.0.2.8", "198.51.100.9", "172.16.0.1", "203.0.113.1")
	check := func(what string, holds func(netip.Addr) bool, own ...string) {
		t.Helper()
		for _, a := range all {
			if got := holds(a); got != slices.Contains(own, a.String()) {
				t.Errorf("%s: %s is at the own site: %t", what, a, got)
			}
		}
	}
	check("one", neighbours(one, "lon"), "10.1.0.1", "10.1.0.2", "2001:db8::1")
	check("two", neighbours(two, "lon"), "192.0.2.7", "198.51.100.9", "172.16.0.1")
	check("a server at no site", neighbours(one, ""))

	m := New(Options{Prober: fakeProber{&options{}}, Site: "lon"})
	v := &m.bindings.vicinity
	bind := func(p *steer.Program) []uint32 {
		probing := program(t, "v=check2; type=tcp; port=80", all...)
		probing.Sites, probing.Nodes = p.Sites, p.Nodes
		return m.Bind(probing, nil)
	}
	check("nothing is bound", v.holds)
	first, again, second := bind(one), bind(one), bind(two)
	both := []string{"10.1.0.1", "10.1.0.2", "10.2.0.1", "2001:db8::1", "192.0.2.7", "198.51.100.9", "172.16.0.1"}
	check("all", v.holds, both...)
	m.Unbind(first)
	check("one of the same", v.holds, both...)
	m.Unbind(again)
	check("two alone", v.holds, "192.0.2.7", "198.51.100.9", "172.16.0.1")
	if m.Unbind(second); len(*v)+len(m.bindings.byFirstSlot) != 0 {
		t.Errorf("after Unbind, bindings or networks remain: %+v", v)
	}
}
