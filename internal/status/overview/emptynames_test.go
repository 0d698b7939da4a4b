package overview

import (
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/status/cacheexpiry"
)

func TestEmptyNameExplainsOnlyItsOwnChange(t *testing.T) {
	lost := time.Now().Add(-time.Hour)
	for _, tt := range []struct {
		name, zone string
		since      time.Time
		want       bool
	}{
		{"the same change", "example.", lost.Add(-time.Second), true},
		{"a later change", "example.", lost.Add(time.Minute), false},
		{"an earlier change", "example.", lost.Add(-time.Minute), false},
		{"a change of unknown time", "example.", time.Time{}, false},
		{"a change to another zone", "other.", lost, false},
	} {
		s := assembleSurvey(&topology{Input: &Input{Status: &control.Status{}}})
		s.Empty = []EmptyName{{Gap: cacheexpiry.Gap{Zone: "example.", Name: "www.example."}, loss: cacheexpiry.Loss{At: lost}}}
		s.Status = &control.Status{Problems: []problem.Problem{{Code: problem.RiskyChange, Zone: tt.zone, Since: tt.since}}}
		if got := emptiedBy(s, &control.Incident{Subjects: []string{"www.example"}}, []problem.Code{problem.RiskyChange}); got != tt.want {
			t.Errorf("%s: got a link %t, want %t", tt.name, got, tt.want)
		}
	}
}
