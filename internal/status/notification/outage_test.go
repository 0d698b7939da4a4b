package notification

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

// The status advises to drain a lost site, and that does not repair it.
func TestDrainKeepsLostSiteOpen(t *testing.T) {
	tr, now := &tracker{self: "ns1", entries: map[string]*entry{}}, time.Now()
	for _, step := range []struct {
		incident control.Incident
		want     string
	}{
		{control.Incident{ID: "site-down:lon", Level: control.LevelWarning}, "site-down:lon open=true;"},
		{control.Incident{ID: "drain:lon", Level: control.LevelWarning, Continues: "site-down:lon"}, ""},
		{control.Incident{ID: "drain:lon", Level: control.LevelPlanned, Continues: "site-down:lon"}, ""},
		{control.Incident{ID: "drain:lon", Level: control.LevelPlanned}, "site-down:lon open=false;"},
		{control.Incident{ID: "drain:lon", Level: control.LevelPlanned, Continues: "site-down:lon"}, ""},
	} {
		got := ""
		for range 100 {
			now = now.Add(5 * time.Second)
			if id, r, ok := tr.next(view{now: now, wait: 30 * time.Second, incidents: []control.Incident{step.incident}}); ok {
				got += fmt.Sprintf("%s open=%v;", id, r.Open)
				tr.done(now, id, r, true)
			}
		}
		if got != step.want {
			t.Errorf("%s (%s): sent %q, want %q", step.incident.ID, step.incident.Level, got, step.want)
		}
	}
}

// Regression: nobody heard of an outage if the site was drained before the first message.
func TestQuickDrainStillReportsOutage(t *testing.T) {
	tr, now := &tracker{self: "ns1", entries: map[string]*entry{}}, time.Now()
	got := ""
	watch := func(rounds int, all ...control.Incident) {
		for range rounds {
			now = now.Add(5 * time.Second)
			if id, r, ok := tr.next(view{now: now, wait: 30 * time.Second, incidents: all}); ok {
				_, current := tr.compose(id, &r, tr.keepUnsent(all))
				got += fmt.Sprintf("%s open=%v;", r.Headline, r.Open)
				tr.done(now, id, r, current)
			}
		}
	}
	watch(1, control.Incident{ID: "site-down:lon", Level: control.LevelWarning, Headline: "lon is down."})
	watch(10, control.Incident{ID: "drain:lon", Level: control.LevelWarning, Continues: "site-down:lon"})
	watch(100, control.Incident{ID: "drain:lon", Level: control.LevelPlanned, Continues: "site-down:lon"})
	watch(100, control.Incident{ID: "drain:lon", Level: control.LevelPlanned})
	if want := "lon is down. open=true;lon is down. open=false;"; got != want {
		t.Errorf("sent %q, want %q", got, want)
	}
}

func TestMessageOmitsCountOfWarnings(t *testing.T) {
	m := message{Consequences: []control.Incident{{Headline: "ns1 is silent."}, {Kind: control.KindWarnings, Headline: "3 warnings."}}}
	if got, want := fmt.Sprint(m.lines()[1:]), "[ns1 is silent.]"; got != want {
		t.Errorf("the consequences are %s, want %s", got, want)
	}
}

// Regression: a restart with half a zone missing sent the same all-clear as a repair.
func TestEndOfRiskyChangeIsNoAllClear(t *testing.T) {
	for kind, want := range map[string]bool{control.KindRisky: true, "site-down": false} {
		m := ended("ns1", kind, record{Kind: kind}, nil)
		if got := strings.Join(m.lines(), "\n"); strings.Contains(got, "geodns zone history") != want {
			t.Errorf("the end of %s reads %q; want advice to check the zone: %t", kind, got, want)
		}
	}
}

// Regression: after the end of an outage, a node that only waited for its damping got a message of its own.
func TestRecoveryStartsNoMessage(t *testing.T) {
	tr, now := &tracker{self: "ns1", entries: map[string]*entry{}}, time.Now()
	failing := control.Incident{ID: "nodes-down", Kind: "nodes-down", Level: control.LevelNotice, NeedsPerson: true}
	recovering := failing
	recovering.Recovering = true
	critical := control.Incident{ID: "primary", Level: control.LevelCritical, Cause: failing.ID}
	for i, step := range []struct {
		incidents []control.Incident
		seconds   int
		want      string
	}{
		{[]control.Incident{recovering}, 500, ""},
		{[]control.Incident{failing}, 5, "open=true;"}, // a node in a crash loop never fails for long
		{[]control.Incident{recovering}, 500, ""},
		{nil, 500, "open=false;"},
		{[]control.Incident{recovering, critical}, 500, "open=true;"},
	} {
		got := ""
		for range step.seconds {
			now = now.Add(time.Second)
			if id, r, ok := tr.next(view{now: now, wait: 30 * time.Second, incidents: step.incidents}); ok {
				got += fmt.Sprintf("open=%v;", r.Open)
				tr.done(now, id, r, true)
			}
		}
		if got != step.want {
			t.Errorf("step %d: sent %q, want %q", i, got, step.want)
		}
	}
}

// Regression: the drain of a lost site resolved its alert, and no other took over the critical consequence.
func TestDrainOfLostSiteKeepsPaging(t *testing.T) {
	tr, now := &tracker{self: "ns1", entries: map[string]*entry{}}, time.Now()
	for _, cause := range []control.Incident{
		{ID: "site-down:lon", Level: control.LevelWarning},
		{ID: "drain:lon", Level: control.LevelWarning, Continues: "site-down:lon"},
	} {
		all := uncover([]control.Incident{cause, {ID: "primary", Level: control.LevelCritical, Cause: cause.ID}})
		for range 100 {
			now = now.Add(5 * time.Second)
			if id, r, ok := tr.next(view{now: now, wait: wait, lowest: critical, incidents: all}); ok {
				tr.done(now, id, r, true)
			}
		}
		var alerts []string
		for id, e := range tr.entries {
			if e.Last.Open && e.Last.Level == control.LevelCritical {
				alerts = append(alerts, id)
			}
		}
		if len(alerts) != 1 {
			t.Errorf("with the cause %s, the critical alerts are %q, want one", cause.ID, alerts)
		}
	}
}

// The next edit ends the problem, but does not bring the records back.
func TestDroppedUpdatesAreSentAfterTheirEnd(t *testing.T) {
	tr := &tracker{self: "ns1", entries: map[string]*entry{}}
	dropped := control.Incident{ID: control.KindDropped, Kind: control.KindDropped, Level: control.LevelNotice, NeedsPerson: true}
	v := view{now: time.Now(), wait: 30 * time.Second, incidents: []control.Incident{dropped}}
	var opens []bool
	for range 300 {
		if id, r, ok := tr.next(v); ok {
			tr.done(v.now, id, r, true)
			opens = append(opens, r.Open)
		}
		v.now = v.now.Add(time.Second)
		v.incidents = nil
	}
	if want := []bool{true, false}; !slices.Equal(opens, want) {
		t.Errorf("the records are open=%v, want %v", opens, want)
	}
}
