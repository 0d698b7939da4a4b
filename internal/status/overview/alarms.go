package overview

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/advice"
	"geodns/internal/steer/snapshot"
)

// Alarms finds lost steering and empty names, and counts the nodes of sites and zones. It caches its results, because every scrape needs
// them. The zero value is ready to use.
type Alarms struct {
	mu       sync.Mutex
	lost     snapshot.Summaries[[]lostZone]
	suspects snapshot.Summaries[suspects]

	inventory atomic.Pointer[takenInventory]
	routine   Routine
}

type lostZone struct {
	apex       wire.Domain
	lost, slip string
}

// Unsteered lists the zones that are not steered as their records intend, sorted by name. fromFiles
// holds the ones that were found while reading files.
func (a *Alarms) Unsteered(snap *snapshot.Snapshot, fromFiles []control.Unsteered, transferred func(apex wire.Domain) bool) []control.Unsteered {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := append([]control.Unsteered{}, fromFiles...)
	for zones := range a.lost.Each(snap.Zones, addLost) {
		for _, z := range *zones {
			if z.lost != "" || transferred(z.apex) {
				name := z.apex.String()
				list = append(list, control.Unsteered{
					Zone: name, Reason: "zone " + name + ": steering does not work as written: " + cmp.Or(z.lost, z.slip),
				})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b control.Unsteered) int { return cmp.Compare(a.Zone, b.Zone) })
	return slices.CompactFunc(list, func(a, b control.Unsteered) bool { return a.Zone == b.Zone })
}

func addLost(list *[]lostZone, s *snapshot.Served) {
	if s.Zone == nil {
		return
	}
	var p *steer.Program
	if s.Steering != nil {
		p = s.Steering.Program
	}
	if z := (lostZone{s.Domain(), advice.WhyUnsteered(s.Zone, p), advice.LikelyMistake(s.Zone, p)}); z.lost != "" || z.slip != "" {
		*list = append(*list, z)
	}
}
