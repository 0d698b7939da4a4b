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
