package overview

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// The outage must stay in the list, whatever follows it.
func TestChangesKeepOutage(t *testing.T) {
	journal := &Journal{}
	at := time.Now()
	log := func(event, message, address, verdict string) {
		at = at.Add(50 * time.Millisecond)
		journal.add(event, message, at, []slog.Attr{slog.String("event", event), slog.String("address", address), slog.String("to", verdict)})
	}
	list := func() []string {
		events := listChanges(&survey{topology: &topology{Input: &Input{Journal: journal}}}, nil)
		return lists.Map(events, func(e control.Event) string { return strings.TrimSpace(e.Subject + " " + e.Text) })
	}
	log(EventIncidentStarted, "London is down.", "", "")
	for _, verdict := range []string{"down", "up"} {
		for range 600 { // names
			for _, event := range []string{healthEvent, "vote-overruled", "vote-agreed"} {
				log(event, "", "192.0.2.1", verdict)
			}
		}
	}
	if got, want := list(), []string{"192.0.2.1 up", "192.0.2.1 down", "London is down."}; !slices.Equal(got, want) {
		t.Errorf("the changes are %q, want %q", got, want)
	}
	for range 600 {
		log(healthEvent, "", "192.0.2.2", "down")
		log(healthEvent, "", "192.0.2.2", "up")
	}
	if got := list(); !slices.Contains(got, "London is down.") {
		t.Errorf("after a node has flapped, the changes are %q, want the outage among them", got)
	}
}

// A promotion changes the settings that follow from the role, but the operator has edited nothing.
func TestPromotionIsNoChangeOfConfiguration(t *testing.T) {
	journal := &Journal{}
	log := slog.New(journal.Tap(slog.DiscardHandler))
	log.Warn("", "event", "primary-changed", "primary", "ns2", "term", 2, "was", "ns1")
	log.Info("", "event", "config-changed", "keys", "catalog.consume", "cause", "role")
	log.Info("", "event", "config-changed", "keys", "shrink-limit", "cause", "reload")
	var got []string
	for _, e := range journal.newest() {
		change := describe(&survey{topology: &topology{}}, e)
		got = append(got, change.Subject+" "+change.Text)
	}
	slices.Sort(got)
	if want := []string{"Configuration changed: shrink-limit", "Primary is now ns2 (term 2)"}; !slices.Equal(got, want) {
		t.Errorf("the changes are %q, want %q", got, want)
	}
}

func TestWorstIncidentIsPinnedForADay(t *testing.T) {
	journal := &Journal{}
	at := time.Now()
	log := func(event, id, cause string, level control.Level) {
		at = at.Add(time.Second)
		journal.add(event, event+" "+id, at, []slog.Attr{
			slog.String("event", event), slog.String("incident", id), slog.String("cause", cause), slog.Any("severity", level),
		})
	}
	expect := func(when string, want ...string) {
		t.Helper()
		events := listChanges(&survey{topology: &topology{Input: &Input{Journal: journal, Now: at}}}, nil)
		got := lists.Map(where(events, func(e control.Event) bool { return e.Pinned }), func(e control.Event) string { return e.Text })
		if !slices.Equal(got, want) {
			t.Errorf("%s, the pinned changes are %q, want %q", when, got, want)
		}
	}
	log(EventIncidentStarted, "site", "", control.LevelWarning)
	expect("during a warning", "incident-started site")
	log(EventIncidentChanged, "site", "", control.LevelCritical)
	log(EventIncidentStarted, "name", "site", control.LevelCritical)
	log(EventIncidentEnded, "site", "", control.LevelCritical)
	log(EventIncidentEnded, "name", "site", control.LevelCritical)
	at = at.Add(time.Hour)
	for range maxEvents {
		log(EventIncidentStarted, "site", "", control.LevelWarning)
		log(EventIncidentEnded, "site", "", control.LevelWarning)
	}
	expect("after many warnings", "incident-ended site", "incident-changed site")
	at = at.Add(pinLasts - time.Hour)
	expect("a day after the critical incident", "incident-ended site", "incident-started site")
	at = at.Add(2 * time.Hour)
	expect("a day after the last warning")
}
