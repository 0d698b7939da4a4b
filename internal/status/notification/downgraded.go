package notification

import (
	"slices"
	"time"

	"geodns/internal/control"
)

// An incident is only a warning while its nodes pass their probes again. This file keeps it critical for a receiver
// that has been paged, and if the nodes keep crashing. The status cannot, because it has no memory.

// relapseWindow is how far apart short outages may be to count as one.
const relapseWindow = 5 * time.Minute

// downtime adds up the times for which an incident was critical.
type downtime struct {
	total    time.Duration
	observed time.Time
	last     time.Time // when it was last critical
}

func (d *downtime) note(isCritical bool, now time.Time) {
	if now.Sub(d.last) > relapseWindow {
		d.total = 0
	} else if d.last.Equal(d.observed) {
		d.total += now.Sub(d.last)
	}
	d.observed = now
	if isCritical {
		d.last = now
	}
}

// noteDowntimes finds the incidents that have been critical for the wait, if only with interruptions.
func (t *tracker) noteDowntimes(v view) {
	levels := map[string]control.Level{}
	for _, x := range v.incidents {
		if x.ReportedBy == "" {
			levels[x.ID] = worseOf(levels[x.ID], x.Level)
		}
	}
	for id, e := range t.entries {
		if levels[id] == "" {
			e.downtime = downtime{}
		}
		e.downtime.note(levels[id] == control.LevelCritical, v.now)
		e.wasDownLong = e.downtime.total >= v.wait
	}
}

// restoreLevels returns the incidents without the downgrades that do not apply to this receiver.
func (t *tracker) restoreLevels(all []control.Incident) []control.Incident {
	staysCritical := func(id string) bool {
		e := t.entries[id]
		return e != nil && (e.wasDownLong || (e.Last.Open && e.Last.Level == control.LevelCritical))
	}
	all = slices.Clone(all)
	for i := range all {
		if x := &all[i]; x.Downgraded && (staysCritical(x.ID) || staysCritical(x.Cause)) {
			x.Level = control.LevelCritical
			x.Downgraded = false
		}
	}
	return all
}
