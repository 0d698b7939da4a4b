package admin

import (
	"time"
	"weak"

	"geodns/internal/health"
	"geodns/internal/status/overview"
	"geodns/internal/steer/snapshot"
)

// drainInputs changes whenever a survey of the drains may find something new. It omits the Snapshot's clock, which
// ticks throughout a drain that has an end.
type drainInputs struct {
	zones    weak.Pointer[snapshot.Table] // must not keep old zones in memory
	verdicts weak.Pointer[health.Verdicts]
	// drainsChanged is needed because a drain can begin or end without any effect on the Snapshot.
	drainsChanged time.Time
	// seenElsewhere counts the answers of other name servers that were added to the record.
	seenElsewhere uint64
}

// drainWatch surveys the drains only after a change. A survey visits all zones, and a drain may last for days.
type drainWatch struct {
	findings overview.DrainFindings
	surveyed drainInputs
	// serials is the digest of the previous round.
	serials uint64
	// patience is how long a survey may wait for zones that keep arriving, and deadline is when that wait ends.
	patience time.Duration
	deadline time.Time
}

// update must be called in each round. It reports whether the findings are up to date.
func (w *drainWatch) update(inputs drainInputs, serials uint64, survey func() overview.DrainFindings) bool {
	start := time.Now()
	zonesArrive := serials != w.serials
	w.serials = serials
	if inputs != w.surveyed || w.findings.Provisional {
		if zonesArrive && start.Before(w.deadline) {
			return false // the result would be out of date at once
		}
		w.findings = survey()
		w.surveyed = inputs
		w.patience = min(maxRest, restFactor*time.Since(start))
	}
	w.deadline = start.Add(w.patience)
	return true
}
