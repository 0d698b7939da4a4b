package refresh

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"geodns/internal/transfer/fetch"
)

// Regression test: while a primary was dead, its zones' error text grew with each query, reaching
// megabytes within a day.
func TestErrorOfDeadPrimaryIsShort(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a := h.server(1, 5)
		a.dead = true
		h.SetZones(many(5, a))
		h.start()
		h.sleep(3 * time.Hour)
		for _, st := range h.Status(anyState) {
			if st.LastError == "" || len(st.LastError) > 1000 {
				t.Errorf("the error has %d octets: %.300s", len(st.LastError), st.LastError)
			}
		}
	})
}

// Regression: each forged NOTIFY revived a dead primary. That logged two lines, and added an entry
// to the round of every waiting zone.
func TestForgedNotifiesForDeadPrimary(t *testing.T) {
	run(t, func(t *testing.T) {
		var log bytes.Buffer
		h := newHouse(t, Options{})
		h.o.Log = slog.New(slog.NewTextHandler(&log, nil))
		a := h.server(1, 5)
		a.broken = &fetch.Error{Cause: fetch.Unreachable, From: a.addr, Apex: apex, Problem: "connection refused"}
		zones := many(100, a)
		h.SetZones(zones)
		stop := h.begun()
		for i := range 600 {
			h.Notified(zones[i%10].Apex, a.addr.Addr(), new(uint32(9)))
			h.sleep(100 * time.Millisecond)
		}
		stop()
		if n := strings.Count(log.String(), "primary-recovered"); n > 6 {
			t.Errorf("the primary recovered %d times in a minute", n)
		}
	})
}

// Regression: when a zone's only primary returned, the zone warned that some primaries had failed.
func TestNoWarningAfterOutage(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a := h.server(1, 5)
		a.dead = true
		zones := many(100, a)
		for _, z := range zones {
			h.copies[z.Apex] = version(z.Apex, 5)
		}
		h.SetZones(zones)
		h.start()
		h.sleep(time.Minute)
		h.mu.Lock()
		a.dead = false
		h.mu.Unlock()
		h.sleep(2 * retryTime * time.Second)
		for _, st := range h.Status(anyState) {
			if st.LastOK.IsZero() || st.LastError+st.Warning != "" {
				t.Fatalf("state after the outage = %+v, want a refresh without an error or warning", st)
			}
		}
	})
}

// Regression: if a zone that waited for a dead primary then failed for another reason, it retried
// without a pause, and the error was not logged.
func TestOtherErrorAfterOutage(t *testing.T) {
	for _, failure := range []error{&fetch.Error{Cause: fetch.Local, Apex: apex, Problem: "unknown key"}, errRefused} {
		run(t, func(t *testing.T) {
			var log bytes.Buffer
			h := newHouse(t, Options{})
			h.o.Log = slog.New(slog.NewTextHandler(&log, nil))
			a := h.server(1, 5)
			a.dead = true
			zones := many(10, a)
			h.SetZones(zones)
			stop := h.begun()
			h.sleep(5 * time.Minute)
			h.questions(a)
			h.change(func() { a.dead, a.broken, a.after = false, failure, 10*time.Millisecond })
			h.sleep(time.Minute)
			stop()
			if _, _, n := h.questions(a); n > 10*len(zones) {
				t.Errorf("%v: %d transfers in a minute", failure, n)
			}
			if n := strings.Count(log.String(), failure.Error()); n < len(zones) {
				t.Errorf("%v: logged %d times for %d zones", failure, n, len(zones))
			}
		})
	}
}

// Regression: a zone that one primary confirmed forgot the dead primary that its round had skipped.
// If that one had a newer version and sent no NOTIFY, the zone got it a refresh interval later.
func TestSkippedPrimaryIsAwaited(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a, b := h.server(1, 5), h.server(2, 5)
		b.dead, b.after = true, time.Millisecond
		zones := many(4, a, b)
		for _, z := range zones {
			h.copies[z.Apex] = version(z.Apex, 5)
		}
		h.SetZones(zones)
		h.start()
		h.sleep(time.Minute)
		for _, st := range h.Status(anyState) {
			if st.LastOK.IsZero() || time.Until(st.Next) < refreshTime/2*time.Second {
				t.Errorf("a confirmed zone must show its next refresh: %+v", st)
			}
		}
		h.questions(a)
		h.questions(b)
		h.sleep(700 * time.Second)
		h.wantQuestions(a, 0, 0, 0)
		if n, _, _ := h.questions(b); n > int(700*time.Second/maxBackOff) {
			t.Errorf("the dead primary got %d queries in 700 s", n)
		}
		h.change(func() { b.dead, b.serial = false, 6 })
		for _, z := range zones {
			if err := h.Retransfer(z.Apex, false); err != nil {
				t.Fatal(err)
			}
		}
		h.sleep(8*time.Second + maxBackOff + time.Second) // a query to the dead primary may have just begun
		for _, st := range h.Status(anyState) {
			if st.Serial != 6 {
				t.Errorf("%q still has serial %d, want 6", []byte(st.Apex), st.Serial)
			}
		}
	})
}
