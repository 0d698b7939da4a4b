package overview

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

// The name servers never notice a change at the same moment. That is not a dispute, and the newest
// change must be the verdict in force.
func TestChangesListOnlyRealDisputes(t *testing.T) {
	type step struct {
		after             time.Duration
		event, here, vote string
	}
	const own, overruled, agreed = "node-health-changed", "vote-overruled", "vote-agreed"
	const atOnce = time.Millisecond
	for name, tt := range map[string]struct {
		steps []step
		want  string // newest first
	}{
		"this server sees a stop first": {
			[]step{{0, own, "down", ""}, {atOnce, overruled, "down", "up"}, {time.Second, agreed, "down", "down"}},
			"down",
		},
		"this server sees a start last": {
			[]step{{0, overruled, "down", "up"}, {time.Second, own, "up", ""}, {atOnce, agreed, "up", "up"}},
			"up",
		},
		"the others follow much later": {
			[]step{{0, own, "down", ""}, {atOnce, overruled, "down", "up"}, {time.Minute, agreed, "down", "down"}},
			"down, no longer overruled; up by vote, though down from here; down",
		},
		"this server is briefly wrong": {
			[]step{{0, own, "down", ""}, {atOnce, overruled, "down", "up"}, {time.Second, own, "up", ""}, {atOnce, agreed, "up", "up"}},
			"up, no longer overruled; up; up by vote, though down from here; down",
		},
		"the others are briefly wrong": {
			[]step{{0, overruled, "up", "down"}, {time.Second, agreed, "up", "up"}},
			"up, no longer overruled; down by vote, though up from here",
		},
	} {
		journal, at := &Journal{}, time.Now()
		for _, s := range tt.steps {
			at = at.Add(s.after)
			journal.add(s.event, at, []slog.Attr{
				slog.String("event", s.event), slog.String("address", "192.0.2.1"),
				slog.String("to", s.here), slog.String("here", s.here), slog.String("voted", s.vote),
			})
		}
		var texts []string
		for _, e := range journal.newest() {
			texts = append(texts, describe(&survey{topology: &topology{}}, e).Text)
		}
		if got := strings.Join(texts, "; "); got != tt.want {
			t.Errorf("%s: the changes are %q, want %q", name, got, tt.want)
		}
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
