package admin

import (
	"fmt"
	"strings"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/snapshot"
)

// status=301 would stop the probe at the first redirect, which usually leads to HTTPS.
func TestRedirectNoteSuggestsNoStatus(t *testing.T) {
	got := fmt.Sprint(redirectNotes([]monitor.Redirected{{Check: "web", Zone: "example.", Follows: true}}))
	if !strings.Contains(got, "path= or host=") || strings.Contains(got, "status=") {
		t.Errorf("got %s, want path= or host=, and no status=", got)
	}
}

func TestOldMemberNote(t *testing.T) {
	for _, c := range []struct {
		policy  string
		servers []string
		noted   bool
	}{
		{"v=steer2; check=none", []string{"ns3"}, true},
		{"v=steer1", []string{"ns3"}, false},
		{"v=steer2; check=none", nil, false},
	} {
		k := conditions.New(snapshot.NewCurrent(), conditions.Options{})
		serveText(t, publish.New(k, publish.Options{}), "a.example.", "www A 192.0.2.1\nwww._steer TXT \""+c.policy+"\"")
		got := fmt.Sprint(oldMemberNote(unableToSteer(c.servers, k.Snapshot())))
		if noted := strings.Contains(got, "ns3") && strings.Contains(got, "dead nodes"); noted != c.noted {
			t.Errorf("with %s and the old servers %v, got %s, want a note: %t", c.policy, c.servers, got, c.noted)
		}
	}
}
