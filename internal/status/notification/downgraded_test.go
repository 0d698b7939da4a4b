package notification

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

func TestPagesForRecoveringNodes(t *testing.T) {
	// Each letter lasts a sixth of the wait: the nodes fail (x), only wait for more probes (w), or are up (.).
	states := map[rune][]control.Incident{
		'x': deadNames("www"),
		'w': {{ID: "name-down", Level: control.LevelWarning, Failed: []string{"www"}, Downgraded: true, Recovering: true}},
	}
	damped := strings.Repeat("w", 100)
	onePage := []string{"critical, open: true", "critical, open: false"}
	for _, tt := range []struct {
		name, course string
		want         []string
	}{
		{"deploys", strings.Repeat("xx"+damped, 6), nil},
		{"an outage", "xxxxxxxx" + damped, onePage},
		{"crashes", strings.Repeat("xxwww", 6), onePage},
	} {
		for _, lowest := range []severity{info, critical} {
			tr := &tracker{self: "ns1", entries: map[string]*entry{}}
			now := time.Now()
			var got []string
			for _, state := range tt.course + "........" {
				now = now.Add(wait / 6)
				if id, r, ok := tr.next(view{now: now, wait: wait, incidents: states[state], lowest: lowest}); ok {
					got = append(got, fmt.Sprint(r.Level, ", open: ", r.Open))
					tr.done(now, id, r, true)
				}
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("%s, from the level %s: got %q, want %q", tt.name, lowest, got, tt.want)
			}
		}
	}
}
