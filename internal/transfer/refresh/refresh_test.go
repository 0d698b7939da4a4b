package refresh

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

var apex = apexOf("example")

// one sets up a secondary with one zone and one primary at serial 5.
func one(t *testing.T) (*house, *server) {
	h := newHouse(t, Options{})
	s := h.server(1, 5)
	h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(s)}})
	return h, s
}

// A zone is fetched immediately, refreshed on schedule, and fetched again when its serial
// increases.
func TestLife(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.wantEvents("install example.")
		h.wantQuestions(s, 0, 0, 1)
		st := h.state(apex)
		if !st.Held || st.Serial != 5 || st.Primary != s.addr || st.Kind != "AXFR" || st.LastError != "" || st.Behind {
			t.Errorf("state after the first transfer = %+v, want serial 5 by AXFR from the primary, without an error", st)
		}
		if !st.Expires.Equal(time.Now().Add(expireTime * time.Second)) {
			t.Errorf("the copy expires at %v, want the SOA's expiry time from now", st.Expires)
		}
		// Up to a tenth early, never late.
		if in := time.Until(st.Next); in <= 0.9*refreshTime*time.Second || in > refreshTime*time.Second {
			t.Errorf("the next refresh is in %v, want 90 to 100 %% of the SOA's interval", in)
		}
		for range 20 {
			h.sleep(refreshTime * time.Second)
		}
		h.wantEvents()
		soa, ixfr, axfr := h.questions(s)
		if soa < 20 || soa > 23 || ixfr+axfr > 0 {
			t.Errorf("asked for SOA %d times, and for %d zones", soa, ixfr+axfr)
		}

		h.change(func() { s.serial = 6 })
		h.sleep(refreshTime * time.Second)
		h.wantEvents("install example.")
		if soa, ixfr, axfr := h.questions(s); soa < 1 || ixfr != 1 || axfr != 0 {
			t.Errorf("a new version took %d SOA queries, %d IXFRs and %d AXFRs, want at least 1, 1 and 0", soa, ixfr, axfr)
		}
		if st := h.state(apex); st.Serial != 6 || st.Kind != "IXFR" {
			t.Errorf("state after a new version = %+v, want serial 6 by IXFR", st)
		}
		if tm := h.timers[apex]; tm.Serial != 6 || tm.Primary != s.addr.String() || !tm.Expire.Equal(h.state(apex).Expires) || !tm.Refreshed.Equal(h.state(apex).LastOK) || tm.Refresh.IsZero() {
			t.Errorf("stored timers = %+v, want serial 6, the primary and the times of %+v", tm, h.state(apex))
		}
	})
}

// A zone without a copy is retried at increasing intervals.
func TestFirstRetries(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		s.dead = true
		h.start()
		h.sleep(time.Minute)
		_, _, first := h.questions(s)
		h.sleep(time.Hour)
		_, _, later := h.questions(s)
		if first < 3 || first > 5 || later < 6 || later > 10 {
			t.Errorf("asked %d times in the first minute, %d in the hour after it", first, later)
		}
		if st := h.state(apex); st.Held || !strings.Contains(st.LastError, "no answer") || st.Next.IsZero() || !st.Expires.IsZero() {
			t.Errorf("state while the primary is silent = %+v, want no copy, that error and a scheduled retry", st)
		}
		h.change(func() { s.dead = false })
		h.sleep(maxRetry)
		h.wantEvents("install example.")
		if st := h.state(apex); st.LastError != "" || !st.Held {
			t.Errorf("state after the primary returned = %+v, want a copy and no error", st)
		}
	})
}

// Regression test: a zone waited out its backoff even after its configuration was corrected.
func TestRetryFailed(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		s.dead = true
		h.start()
		h.sleep(time.Hour)
		h.change(func() { s.dead = false })
		h.questions(s)
		h.sleep(8 * time.Second) // let the current attempt finish
		h.RetryFailed()
		h.sleep(time.Second)
		h.wantEvents("install example.")
		h.RetryFailed() // nothing has failed
		h.sleep(time.Minute)
		if soa, _, _ := h.questions(s); soa > 0 {
			t.Errorf("asked %d times about a zone that is fresh", soa)
		}
	})
}

// A zone is retried at the SOA retry interval, expires once, and is then restored regardless of the
// primary's serial (RFC 1034 4.3.5).
func TestExpire(t *testing.T) {
	for _, serial := range []uint32{4, 5, 6} {
		run(t, func(t *testing.T) {
			h, s := one(t)
			h.start()
			h.wantEvents("install example.")
			h.change(func() { s.dead = true })
			h.sleep(expireTime*time.Second - time.Second)
			h.wantEvents()
			if soa, _, _ := h.questions(s); soa < (expireTime-refreshTime)/retryTime || soa > (expireTime-refreshTime)/(retryTime*9/10)+5 {
				t.Errorf("asked for SOA %d times", soa)
			}
			if h.state(apex).Expired {
				t.Error("the copy expired before its expiry time")
			}
			h.sleep(time.Second)
			h.wantEvents("expire example.")
			if st := h.state(apex); !st.Expired || st.Held || st.LastError == "" {
				t.Errorf("state after the expiry time = %+v, want an expired copy and an error", st)
			}
			h.sleep(3 * expireTime * time.Second)
			h.wantEvents()
			h.change(func() { s.dead, s.serial = false, serial })
			h.sleep((retryTime + 10) * time.Second) // a query in flight must time out first
			h.wantEvents("install example.")
			if st := h.state(apex); st.Serial != serial || st.Expired || !st.Expires.After(time.Now()) {
				t.Errorf("state after the primary returned = %+v, want a fresh copy of serial %d", st, serial)
			}
			h.change(func() { s.dead = true })
			h.sleep(expireTime * time.Second)
			h.wantEvents("expire example.")
		})
	}
}

// A copy's age is restored from the store. An expired copy is not served; a valid one is served and
// refreshed soon.
func TestRestart(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		s := h.server(1, 5)
		now := time.Now()
		old, young, lost, future := apexOf("old"), apexOf("young"), apexOf("lost"), apexOf("future")
		var zones []Zone
		for _, a := range []wire.Domain{old, young, lost, future} {
			h.copies[a] = version(a, 5)
			zones = append(zones, Zone{Apex: a, Primaries: primariesOf(s)})
		}
		h.timers[old] = Timers{Serial: 5, Expire: now.Add(-time.Second)}
		h.timers[young] = Timers{Serial: 5, Expire: now.Add(time.Hour), Refreshed: now.Add(-time.Minute), Primary: s.addr.String()}
		h.timers[future] = Timers{Serial: 5, Expire: now.Add(1000 * expireTime * time.Second)}
		h.SetZones(zones)
		h.wantEvents("expire old.")
		for a, want := range map[wire.Domain]time.Duration{old: -time.Second, young: time.Hour, lost: expireTime * time.Second, future: expireTime * time.Second} {
			if st := h.state(a); st.Expires.Sub(now) != want || st.Held == (a == old) || st.Serial != 5 || st.Expired != (a == old) {
				t.Errorf("state of %q after a restart = %+v, want serial 5, expiring in %v", string(a), st, want)
			}
		}
		if st := h.state(young); st.Primary != s.addr || !st.LastOK.Equal(now.Add(-time.Minute)) {
			t.Errorf("state after a restart = %+v, want the stored primary, and a refresh one minute ago", st)
		}
		h.start()
		h.sleep(time.Second)
		h.wantEvents("install old.")
		h.wantQuestions(s, 3, 0, 1)
	})
}

// A change of key forces a full transfer, and a pending full transfer survives a restart.
func TestOtherKey(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		supplier, other := h.server(1, 5), h.server(2, 5)
		with := func(s *server, key string) fetch.Primary { return fetch.Primary{Addr: s.addr, Key: key} }
		tests := []struct {
			name, key   string
			fullPending bool
			now         []fetch.Primary
			whole       bool
		}{
			{"the same", "a.", false, []fetch.Primary{with(other, "b."), with(supplier, "a.")}, false},
			{"another", "a.", false, []fetch.Primary{with(supplier, "b.")}, true},
			{"none any more", "a.", false, []fetch.Primary{with(supplier, "")}, true},
			{"one since", "-", false, []fetch.Primary{with(supplier, "a.")}, true},
			{"never one", "-", false, []fetch.Primary{with(supplier, "")}, false},
			{"unknown", "", false, []fetch.Primary{with(supplier, "a.")}, false},
			{"another giver", "a.", false, []fetch.Primary{with(other, "a.")}, false},
			{"another giver and key", "a.", false, []fetch.Primary{with(other, "b.")}, true},
			{"owed", "a.", true, []fetch.Primary{with(supplier, "a.")}, true},
		}
		var zones []Zone
		for i, test := range tests {
			a := apexOf(fmt.Sprint(i))
			h.copies[a] = version(a, 5)
			h.timers[a] = Timers{Serial: 5, Expire: time.Now().Add(time.Hour), Primary: supplier.addr.String(), Key: test.key, NeedsAXFR: test.fullPending}
			zones = append(zones, Zone{Apex: a, Primaries: test.now})
		}
		h.SetZones(zones)
		h.start()
		h.sleep(time.Second)
		for i, test := range tests {
			if whole := h.state(zones[i].Apex).Kind == fetch.KindAXFR; whole != test.whole {
				t.Errorf("%s: transferred by AXFR: %t, want %t", test.name, whole, test.whole)
			}
			if timers := h.timers[zones[i].Apex]; timers.NeedsAXFR || test.whole && timers.Key != keyOf(&test.now[0]) {
				t.Errorf("%s: stored timers = %+v, want the current key and no pending AXFR", test.name, timers)
			}
		}
	})
}

// Primaries are queried in order. A dead or outdated one does not prevent a transfer from another.
func TestPrimaries(t *testing.T) {
	tests := []struct {
		name                string
		first, second       uint32
		firstDead           bool
		serial              uint32 // expected serial; the copy starts at 5
		asksSecond          bool
		lastError, complain string
	}{
		{"both the same", 5, 5, false, 5, true, "", ""},
		{"the first is newer", 6, 7, false, 6, false, "", ""},
		{"the second is newer", 5, 6, false, 6, true, "", ""},
		{"the first is dead", 9, 6, true, 6, true, "", "no answer"},
		{"the first is older", 4, 6, false, 6, true, "", "serial 4"},
		{"the first is older, the second the same", 4, 5, false, 5, true, "", "serial 4"},
		{"both are older", 4, 3, false, 5, true, "geodns zone retransfer", ""},
		{"one is dead, one older", 4, 3, true, 5, true, "serial 3", ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			run(t, func(t *testing.T) {
				h := newHouse(t, Options{})
				a, b := h.server(1, test.first), h.server(2, test.second)
				a.dead = test.firstDead
				h.copies[apex] = version(apex, 5)
				h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(a, b)}})
				h.start()
				h.sleep(10 * time.Second)
				st := h.state(apex)
				if st.Serial != test.serial || !strings.Contains(st.LastError, test.lastError) || (st.LastError == "") != (test.lastError == "") ||
					!strings.Contains(st.Warning, test.complain) || (st.Warning == "") != (test.complain == "") {
					t.Errorf("state = %+v, want serial %d, error %q and warning %q", st, test.serial, test.lastError, test.complain)
				}
				if soa, _, _ := h.questions(a); soa != 1 {
					t.Errorf("the first was asked %d times", soa)
				}
				if soa, _, _ := h.questions(b); (soa == 1) != test.asksSecond {
					t.Errorf("the second was asked %d times", soa)
				}
			})
		})
	}
}

// A primary with an older serial does not keep the copy fresh. Once the copy expires, the older
// version is fetched.
func TestOlderExpires(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.happened()
		h.change(func() { s.serial = 4 })
		h.sleep(expireTime * time.Second)
		h.wantEvents("expire example.", "install example.")
	})
}

// A NOTIFY is accepted only from a primary of a known zone, and triggers a refresh only for a newer
// serial.
func TestNotifyIsHeard(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a, b := h.server(1, 5), h.server(2, 5)
		h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(a, b)}})
		h.start()
		h.sleep(time.Second)
		h.questions(a)
		h.questions(b)
		h.happened()
		equal, higher := uint32(5), uint32(6)
		if h.Notified(apexOf("other"), a.addr.Addr(), nil) {
			t.Error("a NOTIFY for an unknown zone was accepted")
		}
		if stranger := h.server(3, 6); h.Notified(apex, stranger.addr.Addr(), &higher) {
			t.Error("a NOTIFY from a server that is not a primary was accepted")
		}
		if !h.Notified(apex, a.addr.Addr(), &equal) {
			t.Error("a NOTIFY from the first primary was refused")
		}
		h.sleep(time.Second)
		h.wantQuestions(a, 0, 0, 0)
		h.wantQuestions(b, 0, 0, 0)

		// The second primary sends the NOTIFY, so it is queried first and the other is skipped.
		h.change(func() { a.serial, b.serial = 6, 6 })
		if !h.Notified(apex, b.addr.Addr(), &higher) {
			t.Error("a NOTIFY from the second primary was refused")
		}
		synctest.Wait()
		h.wantEvents("install example.")
		h.wantQuestions(a, 0, 0, 0)
		h.wantQuestions(b, 1, 1, 0)

		// A NOTIFY without a serial always triggers a query.
		h.sleep(time.Second)
		h.Notified(apex, a.addr.Addr(), nil)
		synctest.Wait()
		h.wantQuestions(a, 1, 0, 0)
		h.wantQuestions(b, 1, 0, 0)
	})
}

// A NOTIFY during a transfer triggers another refresh, unless the transfer delivered the announced
// version.
func TestNotifyMeanwhile(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.sleep(time.Second)
		h.questions(s)
		h.happened()
		six, seven := uint32(6), uint32(7)
		h.change(func() { s.serial, s.after = 6, 10*time.Second })
		h.Notified(apex, s.addr.Addr(), &six)
		h.sleep(5 * time.Second)
		for range 10 {
			h.Notified(apex, s.addr.Addr(), &six)
		}
		h.sleep(time.Minute)
		h.wantEvents("install example.")
		h.wantQuestions(s, 1, 1, 0)

		h.change(func() { s.serial = 7 })
		h.Notified(apex, s.addr.Addr(), &seven)
		h.sleep(15 * time.Second)
		eight := uint32(8)
		h.Notified(apex, s.addr.Addr(), &eight)
		h.Notified(apex, s.addr.Addr(), &seven)
		h.sleep(time.Minute)
		h.wantEvents("install example.")
		h.wantQuestions(s, 2, 1, 0)
	})
}

// A flood of NOTIFYs causes only a few queries.
func TestNotifyFlood(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.sleep(time.Second)
		h.questions(s)
		for range 1000 {
			h.Notified(apex, s.addr.Addr(), nil)
			h.sleep(time.Millisecond)
		}
		if soa, _, _ := h.questions(s); soa > 11 {
			t.Errorf("asked %d times in a second", soa)
		}
	})
}

// Retransfer starts immediately. A full transfer ignores serials and is retried if it fails.
func TestRetransfer(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.sleep(time.Second)
		h.questions(s)
		h.happened()
		if err := h.Retransfer(apexOf("other"), true); err == nil || !strings.Contains(err.Error(), "other.") {
			t.Errorf("Retransfer of an unknown zone = %v, want an error that names it", err)
		}
		if err := h.Retransfer(apex, false); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		h.wantQuestions(s, 1, 0, 0)
		h.change(func() { s.serial = 3; s.dead = true })
		if err := h.Retransfer(apex, true); err != nil {
			t.Fatal(err)
		}
		h.sleep(time.Minute)
		h.wantQuestions(s, 0, 0, 1)
		h.wantEvents()
		h.change(func() { s.dead = false })
		h.sleep(retryTime * time.Second)
		h.wantQuestions(s, 0, 0, 1)
		h.wantEvents("install example.")
		if st := h.state(apex); st.Serial != 3 {
			t.Errorf("state after a forced transfer = %+v, want serial 3", st)
		}
	})
}

// If a transfer is rejected, the old copy is kept, the error is reported and the next primary is
// tried.
func TestRefused(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a, b := h.server(1, 5), h.server(2, 5)
		h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(a, b)}})
		h.start()
		h.happened()
		h.refuse = func(_ wire.Domain, got *fetch.Result) error {
			if got.Serial == 6 {
				return errRefused
			}
			return nil
		}
		h.change(func() { a.serial, b.serial = 6, 7 })
		h.Notified(apex, a.addr.Addr(), nil)
		h.sleep(time.Second)
		h.wantEvents("install example.")
		if st := h.state(apex); st.Serial != 7 || !strings.Contains(st.Warning, errRefused.Error()) {
			t.Errorf("state after one primary's copy was refused = %+v, want serial 7 and a warning", st)
		}

		h.refuse = func(wire.Domain, *fetch.Result) error { return errRefused }
		h.change(func() { a.serial, b.serial = 8, 8 })
		h.Notified(apex, a.addr.Addr(), nil)
		h.sleep(time.Second)
		st := h.state(apex)
		if st.Serial != 7 || !st.Behind || st.SeenSerial != 8 || !strings.Contains(st.LastError, errRefused.Error()) {
			t.Errorf("state after serial 8 was refused = %+v, want serial 7, behind 8, with the refusal as its error", st)
		}
		// Both primaries roll back, so neither has a newer version.
		h.change(func() { a.serial, b.serial = 7, 7 })
		h.sleep(retryTime * time.Second)
		if st := h.state(apex); st.Behind || st.LastError != "" {
			t.Errorf("state after the primaries went back to serial 7 = %+v, want it in sync, without an error", st)
		}
	})
}

// A primary that is itself a secondary reports its copy's remaining lifetime (RFC 7314).
func TestExpireOption(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.sleep(time.Second)
		rest := uint32(100)
		h.change(func() { s.serial, s.expire = 6, &rest })
		h.Notified(apex, s.addr.Addr(), nil)
		synctest.Wait()
		if st := h.state(apex); time.Until(st.Expires) != 100*time.Second {
			t.Errorf("state after a new version = %+v, want it to expire in 100 s", st)
		}
		// A confirmation never shortens the copy's lifetime.
		h.sleep(time.Second)
		rest = 50
		h.Notified(apex, s.addr.Addr(), nil)
		synctest.Wait()
		if st := h.state(apex); time.Until(st.Expires) != 99*time.Second {
			t.Errorf("state after a confirmation with a shorter EXPIRE = %+v, want the remaining 99 s", st)
		}
		rest = 1000
		h.sleep(time.Second)
		h.Notified(apex, s.addr.Addr(), nil)
		synctest.Wait()
		if st := h.state(apex); time.Until(st.Expires) != 1000*time.Second {
			t.Errorf("state after a confirmation with a longer EXPIRE = %+v, want it to expire in 1000 s", st)
		}
		rest = 1 << 31
		h.sleep(time.Second)
		h.Notified(apex, s.addr.Addr(), nil)
		synctest.Wait()
		if st := h.state(apex); time.Until(st.Expires) != expireTime*time.Second {
			t.Errorf("longer than the SOA says: %+v", st)
		}
	})
}

// SOA timers are clamped.
func TestBounds(t *testing.T) {
	const week = 7 * 24 * time.Hour
	tests := []struct {
		soa  []uint32
		want times
	}{
		{[]uint32{1, 60, 30, 3600}, times{time.Minute, 30 * time.Second, time.Hour}},
		{[]uint32{1, 0, 0, 0}, times{time.Second, time.Second, 2 * time.Second}},
		{[]uint32{1, 1 << 31, 1 << 31, 60}, times{week, week, 2 * week}},
		{[]uint32{1, 60, 60, 1<<32 - 1}, times{time.Minute, time.Minute, (1<<32 - 1) * time.Second}},
	}
	for _, test := range tests {
		if got := timesOf(versionWith(apex, test.soa...)); got != test.want {
			t.Errorf("%v: %v, want %v", test.soa, got, test.want)
		}
	}
}

// A copy does not expire while its replacement is being installed.
func TestExpireDuringInstall(t *testing.T) {
	run(t, func(t *testing.T) {
		h, s := one(t)
		h.start()
		h.sleep(time.Second)
		h.happened()
		h.change(func() { s.dead = true })
		h.sleep(time.Until(h.state(apex).Expires) - 20*time.Second)
		h.change(func() { s.dead, s.serial = false, 6 })
		h.refuse = func(wire.Domain, *fetch.Result) error {
			time.Sleep(time.Minute)
			return nil
		}
		h.Notified(apex, s.addr.Addr(), nil)
		h.sleep(2 * time.Minute)
		h.wantEvents("install example.")
		if h.state(apex).Expired {
			t.Error("the zone expired although a new version was being installed")
		}
	})
}

// A monitored zone's primary is polled continuously, and link changes are reported.
func TestPulse(t *testing.T) {
	run(t, func(t *testing.T) {
		turns := 0
		h := newHouse(t, Options{Copies: &hooks{monitored: func(wire.Domain) bool { return true }}, OnLinkChange: func(...wire.Domain) { turns++ }})
		s := h.server(1, 5)
		h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(s)}})
		if h.Heard(apex) {
			t.Error("the primary counts as connected before the first query")
		}
		h.installing = func() {
			if !h.Heard(apex) {
				t.Error("the primary does not count as connected after a transfer")
			}
		}
		h.start()
		h.wantEvents("install example.")
		h.sleep(time.Minute)
		if soa, _, _ := h.questions(s); soa < 28 || soa > 35 || !h.Heard(apex) {
			t.Errorf("%d polls in a minute, connected: %t; want 28 to 35, and true", soa, h.Heard(apex))
		}
		for range 3 {
			before := turns
			h.change(func() { s.dead = true })
			h.sleep(pulse + pulseWait)
			if h.Heard(apex) || turns != before+1 {
				t.Errorf("after the primary died: connected %t, %d changes reported; want false and 1", h.Heard(apex), turns-before)
			}
			if text := h.state(apex).LastError; !strings.Contains(text, "no response within 4s") {
				t.Errorf("the error is %q, want no response within 4s", text)
			}
			h.sleep(time.Hour)
			h.change(func() { s.dead, s.serial = false, s.serial+1 })
			h.sleep(pulseWait + pulseRetry)
			if !h.Heard(apex) || turns != before+2 {
				t.Errorf("after the primary returned: connected %t, %d changes reported; want true and 2", h.Heard(apex), turns-before)
			}
			h.wantEvents("install example.")
		}
		if h.Heard("\x05other\x00") {
			t.Error("an unknown zone counts as connected")
		}
	})
}

// An unmonitored zone follows the SOA timers, and link changes are not reported.
func TestNoPulse(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{OnLinkChange: func(...wire.Domain) { t.Error("OnLinkChange was called for a zone that is not monitored") }})
		s := h.server(1, 5)
		h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(s)}})
		h.start()
		h.change(func() { s.dead = true })
		h.sleep(2 * refreshTime * time.Second)
		if soa, _, _ := h.questions(s); soa < 4 || soa > 10 {
			t.Errorf("a zone that is not monitored got %d SOA queries, want 4 to 10", soa)
		}
		// Skip past the next retry, which jitter could otherwise put in flight below.
		h.sleep(max(0, time.Until(h.state(apex).Next)) + time.Minute)
		h.questions(s)
		// Reading the link state schedules a query.
		h.Heard(apex)
		h.sleep(pulse + 8*time.Second)
		if soa, _, _ := h.questions(s); h.Heard(apex) || soa != 1 {
			t.Errorf("connected: %t after %d SOA queries, want false after 1", h.Heard(apex), soa)
		}
	})
}

// Regression test: a copy obtained from another secondary shortly before expiry was not refreshed
// early, so the zone returned SERVFAIL until the refresh interval ended.
func TestAskedWhenExpired(t *testing.T) {
	for _, dead := range []bool{false, true} {
		run(t, func(t *testing.T) {
			h := newHouse(t, Options{})
			a := h.server(1, 6)
			rest := uint32(600)
			a.expire = &rest
			h.copies[apex] = version(apex, 5)
			h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(a)}})
			h.start()
			h.sleep(time.Minute)
			if st := h.state(apex); st.Serial != 6 {
				t.Fatalf("state a minute after the start = %+v, want serial 6", st)
			}
			whole := uint32(expireTime)
			h.change(func() { a.expire, a.dead = &whole, dead }) // the upstream secondary has refreshed its copy
			h.sleep(8 * time.Minute)
			h.change(func() { a.dead = false })
			h.sleep(2 * time.Minute)
			if st := h.state(apex); !st.Held {
				t.Errorf("expired %v ago, asked again in %v", time.Since(st.Expires), time.Until(st.Next))
			}
			if events := h.happened(); !dead && len(events) != 1 {
				t.Errorf("events with a responding primary = %q, want one", events)
			}
		})
	}
}

// A primary that returns without a new version must not be blamed until the next retry.
func TestNotifyOfSameSerialEndsFailure(t *testing.T) {
	for _, outage := range []time.Duration{time.Second, 20 * time.Second} { // the first ends with a query in flight
		run(t, func(t *testing.T) {
			h, s := one(t)
			h.start()
			h.wantEvents("install example.")
			h.change(func() { s.dead = true })
			h.sleep(time.Until(h.state(apex).Next) + outage)
			h.change(func() { s.dead = false })
			back := time.Now()
			h.Notified(apex, s.addr.Addr(), new(uint32(5)))
			h.sleep(10 * time.Second)
			if st := h.state(apex); st.LastError != "" || st.LastOK.Before(back) {
				t.Errorf("NOTIFY after an outage of %v: got %+v, want a refreshed zone", outage, st)
			}
		})
	}
}
