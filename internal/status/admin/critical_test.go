package admin

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/cluster/fleet/fleettest"
	"geodns/internal/control"
	"geodns/internal/status/overview"
)

// Servers of different releases exchange these bytes, so they must not change.
func TestCriticalOnTheWire(t *testing.T) {
	t.Parallel()
	p := fleettest.NewPair(t)
	at := time.Date(2026, 11, 20, 2, 14, 0, 0, time.UTC)
	sender := criticalExchange{fleet: p.Sender}
	report := overview.IncidentReport{ID: "a", Cause: "b", Headline: "c", Users: "d", Since: at, Deadline: at}
	p.ExpectBytes("critical", func() { sender.sendReports([]overview.IncidentReport{report}) }, map[string]string{
		"0":     `{"id":"a","cause":"b","headline":"c","users":"d","since":"2026-11-20T02:14:00Z","deadline":"2026-11-20T02:14:00Z"}`,
		"count": "1",
	})
	p.ExpectBytes("critical-wanted", func() { topicCriticalWanted.Set(p.Sender, 5) }, map[string]string{"at": "5"})
}

func TestCriticalIncidentsComeOnRequest(t *testing.T) {
	t.Parallel()
	p := fleettest.NewPair(t)
	var surveyed, repaired atomic.Bool
	survey := func() []control.Incident {
		surveyed.Store(true)
		if repaired.Load() {
			return nil
		}
		return []control.Incident{
			{ID: "dnssec-bogus", Level: control.LevelCritical},
			{ID: "writer", Level: control.LevelCritical, ReportedBy: "ns3"},
			{ID: "pull", Level: control.LevelWarning},
		}
	}
	sender := criticalExchange{fleet: p.Sender}
	receiver := criticalExchange{fleet: p.Receiver}
	var running sync.WaitGroup
	running.Go(func() { sender.run(t.Context(), survey) })
	t.Cleanup(running.Wait)

	p.ExpectBytes("route", func() { (&Routing{Fleet: p.Sender}).sendRoute(false) }, map[string]string{"route": ""})
	if surveyed.Load() {
		t.Error("the server has surveyed its zones, want no work before a request")
	}
	fleettest.ExpectRead(t, func() {}, receiver.fetchReports, []overview.IncidentReport{{Server: "ns1", ID: "dnssec-bogus"}})
	fleettest.ExpectRead(t, func() { repaired.Store(true) }, receiver.fetchReports, nil)
}
