package admin

import (
	"slices"
	"testing"
	"time"

	"geodns/internal/status/overview"
	"geodns/internal/steer/snapshot"
)

func TestDrainPace(t *testing.T) {
	const rounds = 7
	never := func(int) bool { return false }
	tests := []struct {
		title string
		took  time.Duration
		// zonesChange and healthChanges say what has happened before a round.
		zonesChange, healthChanges func(round int) bool
		// lags makes the last old answer expire later with each round.
		lags bool
		want []int
	}{
		{"few zones", time.Millisecond, func(int) bool { return true }, never, false, []int{0, 1, 2, 3, 4, 5, 6}},
		{"no news", time.Second, never, never, false, []int{0, 1, 6}},
		{"a node fails", time.Second, never, func(r int) bool { return r == 3 }, false, []int{0, 1, 3}},
		{"zones arrive", time.Second, func(r int) bool { return r < 4 }, never, false, []int{0, 4}},
		{"zones never rest", time.Second, func(int) bool { return true }, never, false, []int{0, 5}},
		{"a secondary lags", time.Second, never, never, true, []int{0, 1, 2, 3, 4, 5, 6}},
	}
	for _, tt := range tests {
		var pace drainPace
		var serials uint64
		var got []int
		snap := new(snapshot.Snapshot)
		expires := time.Unix(100, 0)
		for round := range rounds {
			now := time.Unix(0, 0).Add(time.Duration(round) * shareEvery)
			if tt.zonesChange(round) {
				serials++
			}
			if tt.zonesChange(round) || tt.healthChanges(round) {
				snap = new(snapshot.Snapshot)
			}
			if tt.lags {
				expires = expires.Add(shareEvery)
			}
			if pace.isDue(now, snap, serials) {
				got = append(got, round)
				pace.note(snap, map[string]overview.DrainReport{"lon": {CachedMillis: expires.Sub(now).Milliseconds()}}, now, tt.took)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: surveys in the rounds %v, want %v", tt.title, got, tt.want)
		}
	}
}
