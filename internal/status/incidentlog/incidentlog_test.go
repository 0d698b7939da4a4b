package incidentlog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/status/record"
)

// phase is a time during which the status lists the same incidents.
type phase struct {
	lasts     time.Duration
	incidents []control.Incident
}

func during(seconds int, incidents ...control.Incident) phase {
	return phase{time.Duration(seconds) * time.Second, incidents}
}

func newIncident(id string, level control.Level, headline string) control.Incident {
	kind, _, _ := strings.Cut(id, ":")
	return control.Incident{ID: id, Kind: kind, Level: level, Headline: headline}
}

// server plays phases from its start, on a simulated clock.
type server struct {
	surveyTakes time.Duration
	unannounced bool // no phase counts as a change
	surveys     int
	sights      []*record.Sight
}

func (s *server) play(t *testing.T, phases ...phase) (lines []string) {
	var log bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		var current atomic.Pointer[phase]
		var changed atomic.Pointer[time.Time]
		changed.Store(&time.Time{})
		time.Sleep(time.Second / 3) // the phases change between two surveys
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			Run(ctx, Uses{
				Log: slog.New(slog.NewJSONHandler(&log, nil)), Stopping: new(atomic.Bool),
				LastChange: func() time.Time { return *changed.Load() },
				See:        func(sight *record.Sight) { s.sights = append(s.sights, sight) },
				Survey: func() ([]control.Incident, *record.Sight) {
					s.surveys++
					time.Sleep(s.surveyTakes)
					return current.Load().incidents, record.NewSight(record.TimeOf(time.Now()))
				},
			})
		})
		for _, p := range phases {
			current.Store(&p)
			if !s.unannounced {
				changed.Store(new(time.Now()))
			}
			time.Sleep(p.lasts)
		}
		stop()
		running.Wait()
	})
	for text := range bytes.Lines(log.Bytes()) {
		var line struct{ Level, Msg, Incident string }
		if err := json.Unmarshal(text, &line); err != nil || line.Level != "WARN" || line.Incident == "" {
			t.Errorf("got the line %s (%v), want a warning with the incident's ID", text, err)
		}
		lines = append(lines, line.Msg)
	}
	return lines
}

func TestLines(t *testing.T) {
	const critical, warning = control.LevelCritical, control.LevelWarning
	site := newIncident("site-down:lon", warning, "London is down.")
	worse := newIncident(site.ID, critical, "London is lost.")
	worse.Advice = []control.Advice{{Question: control.UsersQuestion, Short: "Yes."}}
	node := newIncident("nodes-down", warning, "web1 is down.")
	minor := newIncident(node.ID, control.LevelNotice, "web1 is down.")
	silent := newIncident("fleet-silent:ns2", warning, "ns2 is silent.")
	noZones := newIncident("zone-down:ns1", critical, "No zone is served.")
	drain := newIncident("drain:lon", control.LevelPlanned, "London is drained.")
	drain.Continues = site.ID
	switchedOff := silent
	switchedOff.Cause = drain.ID
	hearsay := noZones
	hearsay.ReportedBy = "ns1"
	hiding := newIncident("drill", control.LevelPlanned, "")
	hiding.Hides = []string{site.ID}
	returning := site
	returning.Recovering = true
	otherDrain := newIncident("drain:web9", control.LevelPlanned, "web9 is drained.")
	failingDrain := drain
	failingDrain.Level = warning
	longDead := site
	longDead.Since = time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC)
	silent.Subjects = []string{"ns2"}
	bothSilent := newIncident("fleet-silent:ns2,ns3", warning, "Both are silent.")
	bothSilent.Subjects = []string{"ns2", "ns3"}
	bothSilent.Hides = []string{silent.ID}
	calm := during(100)
	siteFor40s := []string{"Began (warning): London is down.", "Ended after 40 seconds: London is down."}

	for name, c := range map[string]struct {
		phases []phase
		want   []string
	}{
		"a lost site":                 {[]phase{calm, during(40, site), calm}, siteFor40s},
		"its nodes fail in turn":      {[]phase{calm, during(2, node), during(40, site), calm}, siteFor40s},
		"it is missing for a moment":  {[]phase{calm, during(20, site), during(1), during(19, site), calm}, siteFor40s},
		"it is drained, and repaired": {[]phase{calm, during(10, site), during(30, drain), calm}, siteFor40s},
		"it is hidden":                {[]phase{calm, during(10, site), during(30, hiding), calm}, siteFor40s},
		"it is lost at the start":     {[]phase{during(40, site), calm}, []string{siteFor40s[0], "Ended after at least 40 seconds: London is down."}},
		"it gets worse": {[]phase{calm, during(10, site), during(10, worse), during(10, site), calm}, []string{
			"Began (warning): London is down.",
			"Changed to critical after 10 seconds: London is lost. Are users affected? Yes.",
			"Changed to warning after 20 seconds: London is down.",
			"Ended after 30 seconds: London is lost.",
		}},
		"a warning becomes minor": {[]phase{calm, during(10, node), during(30, minor), calm}, []string{
			"Began (warning): web1 is down.", "Changed to notice after 10 seconds: web1 is down.", "Ended after 40 seconds: web1 is down.",
		}},
		"a silent server":                 {[]phase{calm, during(40, silent), calm}, []string{"Began (warning): ns2 is silent.", "Ended after 40 seconds: ns2 is silent."}},
		"a failed start":                  {[]phase{during(100, noZones)}, []string{"Began (critical): No zone is served."}},
		"an ordinary start":               {[]phase{during(50, noZones, silent), calm}, nil},
		"a new zone":                      {[]phase{calm, during(10, noZones), calm}, nil},
		"maintenance":                     {[]phase{calm, during(600, switchedOff, drain), calm}, nil},
		"an undrain right after a deploy": {[]phase{calm, during(60, drain), during(8, site), during(300, returning), calm}, nil},
		"an undrain of a dead site":       {[]phase{calm, during(60, drain), during(40, site), calm}, siteFor40s},
		"a slow recovery": {[]phase{calm, during(20, site), during(300, returning), calm}, []string{
			"Began (warning): London is down.", "Ended after 5m20s (probes passed again after 20 seconds): London is down.",
		}},
		"a short loss beside an old drain": {
			[]phase{during(100, otherDrain), during(10, site, otherDrain), during(100, otherDrain)},
			[]string{"Began (warning): London is down.", "Ended after 10 seconds: London is down."},
		},
		"a short drain beside a dead node":     {[]phase{during(100, minor), during(6, node, otherDrain), during(100, minor)}, nil},
		"the drain of a lost site has caches":  {[]phase{calm, during(10, site), during(30, failingDrain), during(100, otherDrain)}, siteFor40s},
		"an edit leaves only a long-dead node": {[]phase{during(5), during(39, longDead), calm}, siteFor40s},
		"one of two servers returns": {[]phase{calm, during(40, silent), during(40, bothSilent), during(40, silent)}, []string{
			"Began (warning): ns2 is silent.", "Began (warning): Both are silent.",
			"Ended after 40 seconds: Both are silent. Still open: ns2 is silent.",
		}},
		"a notice":                  {[]phase{calm, during(600, minor), calm}, nil},
		"another server's incident": {[]phase{calm, during(600, hearsay), calm}, nil},
	} {
		if got := new(server).play(t, c.phases...); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the lines %q, want %q", name, got, c.want)
		}
	}
}

func TestIdleServerSeldomLooks(t *testing.T) {
	s := server{surveyTakes: 20 * time.Millisecond, unannounced: true}
	lines := s.play(t, during(3500), during(100, newIncident("disk:ns1", control.LevelWarning, "The disk is full.")))
	if got := fmt.Sprint(lines); got != "[Began (warning): The disk is full.]" || s.surveys > 200 {
		t.Errorf("got the lines %s from %d surveys in an hour, want the full disk from at most 200", got, s.surveys)
	}
}

func TestRecordGetsTheIncidentsThatItLacks(t *testing.T) {
	full := newIncident("disk:ns1", control.LevelWarning, "The disk is full.")
	lost := newIncident("site-down:lon", control.LevelWarning, "London is down.")
	behind := newIncident("secondary:ns2", control.LevelWarning, "ns2 is behind.")
	behind.Cause = lost.ID
	var s server
	s.play(t, during(100), during(100, full, lost, behind), during(100))
	subject := record.Subject{Kind: record.Incident, ID: full.ID}
	var began, ended record.Time
	for _, sight := range s.sights {
		for other := range sight.Faults {
			if other != subject {
				t.Fatalf("a sight has %v, want only the full disk", other)
			}
		}
		began, ended = max(began, sight.Faults[subject].Since), max(ended, sight.Recovered[subject])
	}
	if ended-began != 100*record.Second {
		t.Errorf("the full disk lasted %d ms, want 100 s", ended-began)
	}
}
