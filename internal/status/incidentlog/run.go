package incidentlog

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/status/record"
)

// This file decides when to look for incidents. That takes a survey of all zones, which an idle server must seldom pay for.

// pace sets the pause between two surveys: a multiple of their cost, within limits.
type pace struct {
	factor      int
	least, most time.Duration
}

var (
	afterChange = pace{factor: 50, most: 20 * time.Second}
	whileIdle   = pace{factor: 2000, least: 10 * time.Second, most: 5 * time.Minute}
)

// changeLasts is how long the effects of a change may take to show.
const changeLasts = 10 * time.Second

func (p pace) pauseAfter(cost time.Duration) time.Duration {
	return min(p.most, max(p.least, time.Duration(p.factor)*cost))
}

// Uses holds what Run uses of the server.
type Uses struct {
	Log      *slog.Logger
	Stopping *atomic.Bool
	// Survey returns the incidents, and what else the server sees. See gets that sight, with the logged incidents.
	Survey func() ([]control.Incident, *record.Sight)
	See    func(*record.Sight)
	// LastChange returns when a verdict, a member or the like last changed. It must be cheap.
	LastChange func() time.Time
}

// Run logs incidents until ctx is done, or the server begins to stop.
func Run(ctx context.Context, u Uses) {
	r := recorder{log: u.Log, started: time.Now(), entries: map[string]*entry{}}
	var surveyed time.Time // the record needs a first sight at once
	isUnsettled := false
	var cost, tookBefore time.Duration
	for due.Rest(ctx, time.Second) && !u.Stopping.Load() {
		p := whileIdle
		if isUnsettled || r.needsCloseWatch(surveyed) || surveyed.Before(u.LastChange().Add(changeLasts)) {
			p = afterChange
		}
		if time.Since(surveyed) < p.pauseAfter(cost) {
			continue
		}
		began := time.Now()
		incidents, sight := u.Survey()
		surveyed = time.Now()
		took := surveyed.Sub(began)
		cost = min(took, tookBefore) // a single slow survey may only have waited for the disk
		tookBefore = took
		r.record(surveyed, incidents)
		r.addTo(sight)
		isUnsettled = sight.Unsettled
		u.See(sight)
	}
}
