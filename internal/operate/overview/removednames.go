package overview

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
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
type steeredName struct{ owner, apex string }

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
	name := steeredName{string(s.Rule.Owner), string(s.Program.Zone().Apex())}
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

// removedNames reports the names that were removed together with their policies while they were in demand.
func removedNames(s *survey) []control.Incident {
	empty := map[string]bool{}
	for _, n := range s.Empty {
		empty[n.Name] = true
	}
	var names []string
	var last time.Time
	for n, at := range s.Meter.demand.wanted(s.Now) {
		name := []byte(n.owner + n.apex)
		zoneRemains := s.World.Zones.Get([]byte(n.apex)) != nil // a removed zone has its own warning
		if zoneRemains && s.World.LacksAddress(name) && !empty[wire.NameString(name)] {
			names = append(names, short(wire.NameString(name)))
			last = due.Later(last, at)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return []control.Incident{{
		Kind: kindNameRemoved, Subjects: names,
		Headline: clause(names, "was", "were") + " removed while still in use.",
		Detail:   fmt.Sprintf("The last answer was at %s. This notice ends at %s.", s.clock.format(last), s.clock.deadline(last.Add(demandKept))),
		Advice: []control.Advice{
			users("Yes, if they still ask.", "Queries since the removal are not counted."),
			todo("If the removal was a mistake, undo it.", "Otherwise there is nothing to do."),
		},
	}}
}
