package refresh

import (
	"bytes"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

var refreshEvent = regexp.MustCompile(`level=(\w+) .*event=(refresh-\S+)`)

// expectEvents compares the levels and events of the log's lines about refreshes.
func expectEvents(t *testing.T, log *bytes.Buffer, want ...string) {
	t.Helper()
	var got []string
	for _, line := range refreshEvent.FindAllStringSubmatch(log.String(), -1) {
		got = append(got, line[1]+" "+line[2])
	}
	if !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}

// failInTurns gives a primary's transfers another error every ten minutes for a night.
func (h *house) failInTurns(s *server, causes ...fetch.Cause) {
	for i := range 36 {
		err := &fetch.Error{Cause: causes[i%len(causes)], From: s.addr, Apex: apex, Problem: fmt.Sprint("wording ", i)}
		h.change(func() { s.broken = err })
		h.sleep(10 * time.Minute)
	}
}

// Regression: each new wording of an error was logged.
func TestLastingFailureIsLoggedByKind(t *testing.T) {
	run(t, func(t *testing.T) {
		var log bytes.Buffer
		h := newHouse(t, Options{})
		h.o.Log = slog.New(slog.NewTextHandler(&log, nil))
		a := h.server(1, 5)
		a.broken = &fetch.Error{Cause: fetch.Unreachable, From: a.addr, Apex: apex, Problem: syscall.ECONNREFUSED.Error()}
		h.SetZones(many(1, a))
		stop := h.begun()
		h.failInTurns(a, fetch.Unreachable, fetch.Stalled)
		h.change(func() {
			a.broken = &fetch.Error{Cause: fetch.Denied, From: a.addr, Apex: apex, Rcode: wire.RcodeRefused}
		})
		h.sleep(3 * time.Hour)
		h.change(func() { a.broken = nil })
		h.sleep(3 * time.Hour)
		stop()
		expectEvents(t, &log, "WARN refresh-failed", "WARN refresh-failed", "INFO refresh-recovered")
	})
}

func TestFailingPrimaryOfTwoIsLoggedOnce(t *testing.T) {
	run(t, func(t *testing.T) {
		var log bytes.Buffer
		h := newHouse(t, Options{})
		h.o.Log = slog.New(slog.NewTextHandler(&log, nil))
		a, b := h.server(1, 5), h.server(2, 5)
		zones := many(1, a, b)
		h.SetZones(zones)
		stop := h.begun()
		h.sleep(time.Minute)
		h.change(func() { a.dead = true })
		for serial := range uint32(5) {
			h.sleep(2 * time.Hour)
			// This round ends at b, and so does not show whether a is back.
			h.change(func() { b.serial = 6 + serial })
			h.Notified(zones[0].Apex, b.addr.Addr(), new(6+serial))
		}
		h.change(func() { a.dead, a.serial = false, b.serial })
		h.sleep(3 * time.Hour)
		stop()
		expectEvents(t, &log, "WARN refresh-degraded", "INFO refresh-recovered")
	})
}
