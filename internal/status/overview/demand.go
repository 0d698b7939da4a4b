package overview

import (
	"maps"
	"sync"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

const (
	// demandKept is how long a name is remembered after its last steered answer.
	demandKept = 30 * time.Minute
	// minDemand is the number of answers below which they may be an operator's tests.
	minDemand = 10
	// maxDemanded limits the names that are remembered.
	maxDemanded = 10_000
)

// demand remembers which steered names are asked for. It reads the samples that the workers take anyway. Those cover
// only steered answers, so the queries for a name are not counted after its removal.
type demand struct {
	mu     sync.Mutex
	names  map[steeredName]asked
	pruned time.Time
}

// steeredName is in wire form. owner is relative to apex.
type steeredName struct {
	owner string
	apex  wire.Domain
}

type asked struct {
	answers int
	last    time.Time
}

// count adds a sample that stands for a number of answers.
func (d *demand) count(now time.Time, s *steer.Sample, answers int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.names == nil {
		d.names = map[steeredName]asked{}
	}
	if now.Sub(d.pruned) >= time.Minute {
		d.pruned = now
		maps.DeleteFunc(d.names, func(_ steeredName, a asked) bool { return now.Sub(a.last) >= demandKept })
	}
	name := steeredName{string(s.Rule.Owner), s.Program.Zone().Domain()}
	if a, known := d.names[name]; known || len(d.names) < maxDemanded {
		d.names[name] = asked{a.answers + answers, now}
	}
}

// wanted returns the names that are in demand, with the time of the last answer for each.
func (d *demand) wanted(now time.Time) map[steeredName]time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	names := map[steeredName]time.Time{}
	for name, a := range d.names {
		if a.answers >= minDemand && now.Sub(a.last) < demandKept {
			names[name] = a.last
		}
	}
	return names
}
