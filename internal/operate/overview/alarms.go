package overview

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/advice"
	"geodns/internal/steer/world"
)

// Alarms finds lost steering and empty names, and counts the nodes of sites and zones. It caches its results, because every scrape needs
// them. The zero value is ready to use.
type Alarms struct {
	mu       sync.Mutex
	lost     world.Summaries[[]lostZone]
	suspects world.Summaries[suspects]

	inventory atomic.Pointer[takenInventory]
	routine   Routine
}

type lostZone struct {
	apex       []byte
	lost, slip string
}

// Unsteered lists the zones that are not steered as their records intend, sorted by name. fromFiles
// holds the ones that were found while reading files.
func (a *Alarms) Unsteered(w *world.World, fromFiles []control.Unsteered, transferred func(apex []byte) bool) []control.Unsteered {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := append([]control.Unsteered{}, fromFiles...)
	for zones := range a.lost.Each(w.Zones, addLost) {
		for _, z := range *zones {
			if z.lost != "" || transferred(z.apex) {
				name := wire.NameString(z.apex)
				list = append(list, control.Unsteered{
					Zone: name, Reason: "zone " + name + ": steering does not work as written: " + cmp.Or(z.lost, z.slip),
				})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b control.Unsteered) int { return cmp.Compare(a.Zone, b.Zone) })
	return slices.CompactFunc(list, func(a, b control.Unsteered) bool { return a.Zone == b.Zone })
}

func addLost(list *[]lostZone, s *world.Served) {
	if s.Zone == nil {
		return
	}
	var p *steer.Program
	if s.Steering != nil {
		p = s.Steering.Program
	}
	if z := (lostZone{s.Apex(), advice.WhyUnsteered(s.Zone, p), advice.LikelyMistake(s.Zone, p)}); z.lost != "" || z.slip != "" {
		*list = append(*list, z)
	}
}

// With more than fewNames steered names, an Inventory is reused for inventoryReused, unless the World changes.
// With more than manyNames, it is reused even then.
const (
	fewNames        = 300
	manyNames       = 20_000
	inventoryReused = time.Minute
)

// findUnsteered reports lost steering. Nothing else would, because such names have no nodes that fail.
func findUnsteered(s *survey) []finding {
	zones := lists.Map(s.Status.Unsteered, func(u control.Unsteered) string { return u.Zone })
	if len(zones) == 0 {
		return nil
	}
	f := newFinding(kindUnsteered, time.Time{})
	f.Hides = s.ids.hiddenWithSteering()
	f.Failed = lists.Map(zones, short)
	f.FailedTruncated = s.Status.UnsteeredAll > len(zones)
	f.onlyNonCritical = s.areNonCritical(zones...)
	f.describe = func(x *control.Incident) { describeUnsteered(s.Status, x) }
	return []finding{f}
}

func describeUnsteered(st *control.Status, x *control.Incident) {
	which := x.Failed[0]
	if st.UnsteeredAll > 1 {
		which = fmt.Sprintf("%d zones", st.UnsteeredAll)
	}
	x.Headline = "Steering does not work as written in " + which + "."
	x.Advice = []control.Advice{
		users("Possibly.", "They can be sent to dead, drained or distant nodes, and no failure there is reported."),
		done("It serves the records that it could read.", ""),
		todo(redirect(st.Workflows.Zones, "Fix the steering records."), st.Unsteered[0].Reason),
	}
}
