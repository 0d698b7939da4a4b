package admin

import (
	"maps"
	"time"
	"weak"

	"geodns/internal/status/overview"
	"geodns/internal/steer/snapshot"
)

// drainPace decides when to survey the drains for the fleet. A survey visits all zones, and a drain may last for days.
type drainPace struct {
	// serials is the digest of the previous round.
	serials uint64
	// surveyed, reports and at describe the last survey.
	surveyed weak.Pointer[snapshot.Snapshot] // must not keep old zones in memory
	reports  map[string]overview.DrainReport
	at       time.Time
	// steady is true if the last survey found the same as the one before it.
	steady bool
	// renewal is when the next survey is due even without news.
	renewal time.Time
}

// isDue must be called in each round.
func (p *drainPace) isDue(now time.Time, snap *snapshot.Snapshot, serials uint64) bool {
	zonesArrive := serials != p.serials // the result would be out of date at once
	p.serials = serials
	mayHaveNews := snap != p.surveyed.Value() || !p.steady
	return !now.Before(p.renewal) || (mayHaveNews && !zonesArrive)
}

// note records a survey of snap that began at the given time.
func (p *drainPace) note(snap *snapshot.Snapshot, reports map[string]overview.DrainReport, at time.Time, took time.Duration) {
	passed := at.Sub(p.at)
	p.steady = maps.EqualFunc(p.reports, reports, func(before, now overview.DrainReport) bool {
		postponed := passed + time.Duration(now.CachedMillis-before.CachedMillis)*time.Millisecond
		return before.Needed == now.Needed && postponed < time.Second
	})
	p.surveyed = weak.Make(snap)
	p.reports = maps.Clone(reports)
	p.at = at
	p.renewal = at.Add(min(maxRest, restFactor*took))
}
