package keymgr

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

func TestUnchangedDirectoryIsNotListedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, p := t.TempDir(), must(generate(example, 13, nil))
		must(0, os.Chtimes(dir, time.Time{}, time.Now().Add(-time.Hour)))
		f := OpenFiles(dir)
		listed, revision := f.listed, f.revision
		time.Sleep(2 * relistAfter)
		if f.poll(); !f.listed.Equal(listed) {
			t.Error("poll listed a directory that has not changed")
		}
		must(0, f.dir.write(&state{Zone: example}, p))
		time.Sleep(2 * relistAfter)
		if has := f.has(example, p.public); !has || f.revision == revision {
			t.Errorf("after a key file appeared: has = %t at revision %d, want true and a revision after %d", has, f.revision, revision)
		}
	})
}

func TestRevisionFollowsTheKeys(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		before := m.Revision()
		if n.pass(2 * time.Hour); m.Revision() != before {
			t.Errorf("Revision went from %d to %d while nothing changed", before, m.Revision())
		}
		if must(m.RollAlgorithm(example, "")); m.Revision() == before {
			t.Errorf("Revision is still %d after a new key, want another number", before)
		}
	})
}

func TestMirrorsAreNotAsked(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		for _, mirrors := range []bool{true, false} {
			m.stop()
			n.locked(func() { n.asked = nil })
			m.open()
			m.TrustMirrors(func(netip.AddrPort, *zone.Zone) bool { return mirrors })
			m.load()
			m.run()
			s := m.status(example)
			n.locked(func() {
				if slices.Contains(n.asked, secondaryAddr) == mirrors || s.State != control.KeysSecure {
					t.Errorf("mirrors=%t: state %s after queries to %v, want secure, and none to a mirror", mirrors, s.State, n.asked)
				}
			})
		}
	})
}

func TestSummaryOfManyZonesIsKeptUntilAChange(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		synctest.Wait()
		for i := range 200 {
			m.Publisher.Reserve(zonefile.Apex(fmt.Sprintf("z%d.test.", i)))
		}
		first, _ := m.Summary()
		if again, _ := m.Summary(); again != first {
			t.Error("Summary was computed again although nothing changed")
		}
		m.remove(m.keyFiles("*.private")...)
		m.status(example) // checks the files
		_, warnings := m.Summary()
		contains(t, warnings, "a restart would stop signing")
	})
}

// crowd adds enough idle entries to stretch the pause between routine checks to 100 seconds.
func (m *machine) crowd() {
	for i := range 2000 {
		m.state(fmt.Sprintf("z%d.test.", i))
	}
}

func TestManyZonesDoNotDelayTheWithdrawalOfAWrongKey(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.secure().stop()
		n.silent[resolverAddr], n.silent[secondaryAddr] = true, true
		m := n.newMachine(on)
		m.open()
		m.crowd()
		m.load()
		m.run()
		if time.Sleep(5 * time.Second); m.serving(example) == nil {
			t.Fatal("served zone after all queries timed out = nil, want it signed with a new key")
		}
		n.locked(func() { clear(n.silent) })
		if time.Sleep(30 * time.Second); m.serving(example) != nil {
			t.Error("the zone is still served 30 s after the resolver came back with another key's DS, want it withdrawn")
		}
	})
}

func TestRoutineChecksShareWakeUps(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(on)
		m.open()
		defer m.run() // only to have the store closed
		m.crowd()
		times := map[int64]bool{}
		for i := range 100 {
			e := m.zones.entry(zonefile.Apex(fmt.Sprintf("z%d.test.", i)))
			e.state.Phase = control.KeysAwaitingDS
			e.state.Keys = []key{{Role: csk}}
			m.zones.schedule(e, true)
			times[e.item.At.UnixNano()] = true
			m.zones.queue.Set(&e.item, time.Time{})
			time.Sleep(time.Millisecond)
		}
		if len(times) > 2 {
			t.Errorf("the next checks of 100 zones are due at %d different times, want at most 2", len(times))
		}
	})
}

func TestManyZonesDoNotDelayARollOver(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		m.crowd()
		must(m.RollAlgorithm(example, ""))
		n.observe()
		if time.Sleep(30 * time.Second); !m.state(example).Waiting {
			t.Error("the wait for caches has not begun 30 s after the secondary got the new key, want it running")
		}
	})
}

func TestFirstCheckDoesNotRepeatTheInquiry(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.silent[secondaryAddr] = true // so that the gate is not settled
		m := n.newMachine(on)
		m.open()
		m.load()
		defer m.run() // only to have the store closed
		e := m.zones.entry(zonefile.Apex(example))
		m.inquireFirst(t.Context(), e, func() {})
		// Each check asks the parent once for the state, and each inquiry once for the gate.
		if m.check(t.Context(), e, onSchedule); n.dsQueries != 2 {
			t.Errorf("the parent got %d queries from the first inquiry and check, want 2", n.dsQueries)
		}
		if m.check(t.Context(), e, onSchedule); n.dsQueries != 4 {
			t.Errorf("the parent had got %d queries after the second check, want 4", n.dsQueries)
		}
	})
}

func TestCommandAlwaysAsks(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.silent[secondaryAddr] = true // so that the gate is not settled
		m := n.newMachine(on)
		m.open()
		m.load()
		defer m.run() // only to have the store closed
		m.inquireFirst(t.Context(), m.zones.entry(zonefile.Apex(example)), func() {})
		before := n.dsQueries
		if _, err := m.Signing(example); err != nil {
			t.Fatal(err)
		}
		if got := n.dsQueries - before; got != 2 {
			t.Errorf("the parent got %d queries from the command, want one for the gate and one for the state", got)
		}
	})
}

func TestManyUnconfirmedZonesAreCheckedLessOften(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		const zones = 1000
		n.silent[resolverAddr], n.silent[secondaryAddr] = true, true
		m := n.newMachine(on)
		m.open()
		for i := range zones - 1 {
			e := m.zones.entry(zonefile.Apex(fmt.Sprintf("z%d.test.", i)))
			e.state.Doubt = unanswered
			m.zones.schedule(e, true)
		}
		m.load()
		m.run()
		queries := func() (count int) {
			n.locked(func() { count = n.dsQueries })
			return count
		}
		time.Sleep(firstPause / 2)
		first := queries()
		if time.Sleep(zones*pausePerZone - firstPause); queries() != first {
			t.Errorf("the parent got %d more queries within %v, want none", queries()-first, zones*pausePerZone)
		}
		if time.Sleep(maxPause); queries() == first {
			t.Errorf("the parent got no more queries within %v, want another check", maxPause)
		}
	})
}

func TestZonesThatAwaitTheirDSSpareTheParent(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.newMachine(on)
		m.open()
		defer m.run() // only to have the store closed
		m.crowd()
		e := m.zones.entry(zonefile.Apex("z1.test."))
		e.state.Phase = control.KeysAwaitingDS
		e.state.Keys = []key{{Role: csk}}
		for range 10 {
			m.zones.schedule(e, true)
		}
		if rate := float64(len(m.zones.byName)) / time.Until(e.item.At).Seconds(); rate > 3 {
			t.Errorf("%d such zones cause %.1f checks a second, want at most 3", len(m.zones.byName), rate)
		}
	})
}
