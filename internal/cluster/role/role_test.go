package role

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// trio runs a test on three servers, of which the first is the primary and has replicated an update.
func trio(t *testing.T, test func(t *testing.T, f *fleet, a, b, c *server)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		time.Sleep(time.Minute)
		if slices.ContainsFunc(f.servers, (*server).update) {
			t.Fatal("a server writes before the first promotion")
		}
		mustPromote(t, f.servers[0], First)
		f.servers[0].update()
		time.Sleep(5 * time.Second)
		test(t, f, f.servers[0], f.servers[1], f.servers[2])
	})
}

// settled waits, and checks who the primary is and how many copies were exported.
func (f *fleet) settled(primary *server, term uint64, exports int) {
	f.t.Helper()
	time.Sleep(10 * time.Second)
	got := f.wantAgreement(nil)
	f.locked(func() {
		if got != primary || got.state.Term != term || len(f.exports) != exports {
			f.t.Errorf("got %s in term %d and %d exports, want %s, %d and %d", got.name, got.state.Term, len(f.exports), primary.name, term, exports)
		}
	})
}

func TestIdleMembersRestUntilAReportChanges(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, b, _ *server) {
		f.locked(func() { a.looks, b.looks = 0, 0 })
		time.Sleep(time.Minute + stepEvery) // this ends between two announcements
		f.locked(func() {
			const most = 2*int(time.Minute/announceEvery) + 2 // for each announcement, and one step with it
			if max(a.looks, b.looks) > most {
				t.Errorf("in an idle minute, the primary read the reports %d times and a member %d times, want at most %d", a.looks, b.looks, most)
			}
		})
		begin := time.Now()
		mustPromote(t, b, Switchover)
		if took := time.Since(begin); took >= announceEvery {
			t.Errorf("the switchover took %v of simulated time, want less than %v", took, announceEvery)
		}
	})
}

func TestSwitchoverLosesNothing(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, b, _ *server) {
		var updates sync.WaitGroup
		updates.Go(func() {
			for range 300 {
				time.Sleep(10 * time.Millisecond)
				_ = a.update() || b.update()
			}
		})
		time.Sleep(time.Second)
		mustPromote(t, b, Switchover)
		updates.Wait()
		f.settled(b, 2, 0)
		if !b.state.Exact {
			t.Error("the term after a switchover is not exact, so its serials jump")
		}
		mustPromote(t, b, None)
	})
}

func TestPrimaryResumesWithoutTheCandidate(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, b, _ *server) {
		go b.promote(false)
		for a.update() {
			time.Sleep(10 * time.Millisecond)
		}
		b.crash()
		time.Sleep(HeardFor + time.Second)
		if !a.update() {
			t.Error("the primary has not resumed")
		}
		b.start()
		f.settled(a, 1, 0)
	})
}

func TestTakeoverUsesTheNewestCopy(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, b, c *server) {
		f.setLink(a, b, false)
		a.update() // reaches only c
		time.Sleep(time.Second)
		a.isolate(true)
		a.update() // reaches nobody
		a.crash()
		p := mustPromote(t, b, Takeover)
		if len(p.Copies) != 1 || p.Copies[0].Member != c.name || !slices.Equal(p.Unheard, []string{a.name}) {
			t.Errorf("promotion = %+v, want one copy from the third member, and the former primary unheard", p)
		}
		a.start()
		if time.Sleep(10 * time.Minute); a.update() {
			t.Error("the former primary accepts an update before it has heard a member")
		}
		a.isolate(false)
		f.settled(b, 2, 1)
	})
}

func TestPromotionIsRefusedWhileOthersHearThePrimary(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, b, c *server) {
		f.setLink(a, b, false)
		time.Sleep(5 * time.Second)
		if p, err := b.promote(false); err != nil || !strings.Contains(p.Refused, "it reaches "+c.name) || !a.update() {
			t.Fatalf("promotion = %+v, %v, want a refusal that names the member which hears the primary", p, err)
		}
		time.Sleep(time.Second)
		if p, err := b.promote(true); err != nil || p.Refused != "" || a.update() {
			t.Fatalf("with force: got %+v, %v, or the former primary still writes", p, err)
		}
		f.setLink(a, b, true)
		f.settled(b, 2, 0)
	})
}

func TestLonePrimaryNeedsForce(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, _, _ *server) {
		a.crash()
		a.isolate(true)
		a.start()
		if p, err := a.promote(false); err != nil || p.Kind != Release || p.Refused == "" || a.update() {
			t.Fatalf("promotion without force = %+v, %v, want a refused release", p, err)
		}
		if _, err := a.promote(true); err != nil || !a.update() {
			t.Fatalf("promotion with force returned %v, want updates to be accepted", err)
		}
		a.isolate(false)
		f.settled(a, 1, 0)
	})
}

func TestRestartKeepsTheTerm(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, _, _ *server) {
		a.update()
		a.crash()
		a.start()
		f.settled(a, 1, 0)
	})
}

func TestLostOrRestoredStore(t *testing.T) {
	for _, restore := range []bool{false, true} {
		trio(t, func(t *testing.T, f *fleet, a, _, _ *server) {
			f.locked(func() { a.backup = new(a.disk) })
			a.update()
			time.Sleep(time.Second)
			a.replaceDisk(restore, map[string]bool{})
			a.start()
			f.settled(a, 2, 0)
		})
	}
}

// A restored primary hears only a member that is behind, and passes the serial of the one that is ahead.
func TestMemberThatIsAheadReturnsLate(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, b, c *server) {
		f.locked(func() { a.backup = new(a.disk) })
		c.crash()
		a.update()
		time.Sleep(time.Second)
		b.crash()
		a.replaceDisk(true, map[string]bool{})
		a.start()
		c.start()
		time.Sleep(10 * time.Second)
		if !a.update() {
			t.Fatal("the primary does not write")
		}
		b.start() // has another version under the same serial
		f.settled(a, 2, 1)
	})
}

func TestEqualTermsGoToTheFirstName(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, b, c *server) {
		a.crash()
		f.setLink(b, c, false)
		mustPromote(t, c, Takeover)
		mustPromote(t, b, Takeover)
		c.update()
		f.setLink(b, c, true)
		time.Sleep(5 * time.Second) // otherwise a may follow c first, and then export its copy too
		a.start()
		f.settled(b, 2, 1)
	})
}

func TestPromotionWaitsForAHeardMember(t *testing.T) {
	for _, force := range []bool{false, true} {
		trio(t, func(t *testing.T, f *fleet, a, b, c *server) {
			f.setLink(a, b, false)
			a.update() // reaches only c
			time.Sleep(time.Second)
			a.crash()
			f.locked(func() { c.deaf = true })
			time.Sleep(5 * time.Second)
			if p, _ := b.keeper.Promote(b.alive, false, true); !strings.Contains(p.Refused, "cannot ask "+c.name) {
				t.Errorf("the dry run gives %+v, want it to name %s", p, c.name)
			}
			if _, err := b.promote(false); err == nil || !strings.Contains(err.Error(), "cannot ask "+c.name) || b.update() {
				t.Fatalf("promote = %v, want it to wait for %s and take no update", err, c.name)
			}
			exports := 0
			if force {
				if p, err := b.promote(true); err != nil || !slices.Contains(p.Unheard, c.name) {
					t.Errorf("promote --force = %+v, %v; want it to name %s", p, err, c.name)
				}
				exports = 2
			}
			f.locked(func() { c.deaf = false })
			f.setLink(a, b, true)
			a.start()
			f.settled(b, 2, exports)
		})
	}
}

func TestDamagedZoneIsTakenFromAMember(t *testing.T) {
	trio(t, func(t *testing.T, f *fleet, a, _, _ *server) {
		a.damage(nil)
		a.start()
		f.settled(a, 2, 0)
	})
}

// A restored primary passes the members' serial with drains and signatures alone.
func TestGeneratedVersionsLoseToUpdates(t *testing.T) {
	for _, force := range []bool{false, true} {
		trio(t, func(t *testing.T, f *fleet, a, _, _ *server) {
			f.locked(func() { a.backup = new(a.disk) })
			a.update()
			time.Sleep(time.Second)
			a.isolate(true)
			a.replaceDisk(true, nil)
			for range 3 {
				a.crash()
				a.start()
				a.renew()
			}
			_, _ = a.promote(force)
			a.isolate(false)
			f.settled(a, 2, 1)
			f.locked(func() {
				if !has(a.zone, f.acked[1]) {
					t.Errorf("force %t: %s is not served, want the members' copy", force, f.acked[1])
				}
			})
		})
	}
}
