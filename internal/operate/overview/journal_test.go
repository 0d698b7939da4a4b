package overview

import (
	"log/slog"
	"testing"
	"time"
)

// Regression: if this server saw a node fail before the others did, the newest change said "up by vote".
func TestChangesEndWithTheVerdictInForce(t *testing.T) {
	for own, other := range map[string]string{"down": "up", "up": "down"} {
		journal, at := &Journal{}, time.Now()
		for _, e := range [][2]string{{"node-health-changed", ""}, {"vote-overruled", other}, {"vote-agreed", own}} {
			at = at.Add(time.Second)
			journal.add(e[0], at, []slog.Attr{
				slog.String("event", e[0]), slog.String("address", "192.0.2.1"), slog.String("to", own), slog.String("here", own), slog.String("voted", e[1]),
			})
		}
		s := &survey{}
		if got := describe(s, journal.newest()[0]); got.Text != own+", no longer overruled" {
			t.Errorf("the node is %s, and the newest change is %+v", own, got)
		}
	}
}
