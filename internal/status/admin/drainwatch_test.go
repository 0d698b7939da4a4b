package admin

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/status/overview"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// Regression: a drain with an end replaces the Snapshot every second, and each round then surveyed all zones.
func TestOnlyNewsChangesDrainInputs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served := snapshot.NewCurrent()
		tracker := cacheexpiry.New(nil, nil)
		rp := fleetReporter{
			Snapshot: served, Conditions: conditions.New(served, conditions.Options{}), meter: &overview.Meter{CacheTracker: tracker},
		}
		go rp.Conditions.Run(t.Context())
		start := time.Now()
		drain := health.Drain{Zone: "example.", Name: "lon", From: start.Add(time.Minute), Until: start.Add(time.Hour)}
		for _, step := range []struct {
			title  string
			act    func()
			isNews bool
		}{
			{"a drain is scheduled", func() { rp.Conditions.SetForeign(drain.Zone, health.Drains{drain}) }, true},
			{"the drain starts", func() { time.Sleep(2 * time.Minute) }, true},
			{"the drain lasts", func() { time.Sleep(2 * time.Minute) }, false},
			{"a secondary gives an old answer", func() { tracker.Seen(cacheexpiry.Offer{}) }, true},
			{"a zone changes", func() {
				rp.Conditions.Serve(snapshot.Change{Put: []*snapshot.Served{snapshot.Unavailable("\x07example\x00")}})
			}, true},
			{"the drain ends", func() { time.Sleep(time.Hour) }, true},
		} {
			before := rp.readDrainInputs()
			step.act()
			if changed := rp.readDrainInputs() != before; changed != step.isNews {
				t.Errorf("%s: the inputs changed: %v, want %v", step.title, changed, step.isNews)
			}
		}
	})
}

func TestDrainWatch(t *testing.T) {
	all := []int{0, 1, 2, 3, 4, 5, 6}
	tests := []struct {
		title string
		took  time.Duration
		// zonesChange and drainsChange list the rounds that follow such a change.
		zonesChange, drainsChange []int
		provisional               bool
		surveys, reports          []int
	}{
		{title: "no news", took: time.Second, surveys: []int{0}, reports: all},
		{title: "few zones", took: time.Millisecond, zonesChange: all, surveys: all, reports: all},
		{title: "another drain", took: time.Second, drainsChange: []int{3}, surveys: []int{0, 3}, reports: all},
		{title: "zones arrive", took: time.Second, zonesChange: all[:4], surveys: []int{0, 4}, reports: []int{0, 4, 5, 6}},
		{title: "zones never rest", took: time.Second, zonesChange: all, surveys: []int{0, 5}, reports: []int{0, 5}},
		{title: "a secondary lags", took: time.Second, provisional: true, surveys: all, reports: all},
	}
	for _, tt := range tests {
		synctest.Test(t, func(t *testing.T) {
			var watch drainWatch
			var serials uint64
			var surveys, reports []int
			inputs := drainInputs{drainsChanged: time.Now()}
			for _, round := range all {
				next := time.After(shareEvery)
				if slices.Contains(tt.zonesChange, round) {
					serials++
				}
				if slices.Contains(tt.zonesChange, round) || slices.Contains(tt.drainsChange, round) {
					inputs.drainsChanged = time.Now()
				}
				survey := func() overview.DrainFindings {
					surveys = append(surveys, round)
					time.Sleep(tt.took)
					return overview.DrainFindings{Provisional: tt.provisional}
				}
				if watch.update(inputs, serials, survey) {
					reports = append(reports, round)
				}
				<-next
			}
			if !slices.Equal(surveys, tt.surveys) {
				t.Errorf("%s: surveys in the rounds %v, want %v", tt.title, surveys, tt.surveys)
			}
			if !slices.Equal(reports, tt.reports) {
				t.Errorf("%s: reports in the rounds %v, want %v", tt.title, reports, tt.reports)
			}
		})
	}
}
