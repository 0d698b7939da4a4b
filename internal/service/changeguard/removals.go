package changeguard

import (
	"maps"
	"math"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
)

// DescribePointers says which names point into each of the zones whose removal is held. Each text continues a sentence about the
// missing file. zones still has those zones.
func (j *Judge) DescribePointers(zones *snapshot.Table, leaving []wire.Domain) map[wire.Domain]string {
	if len(leaving) == 0 {
		return nil
	}
	j.neighbours.mu.Lock()
	defer j.neighbours.mu.Unlock()
	j.neighbours.catchUp(zones)
	isLeaving := setOf(leaving)
	texts := map[wire.Domain]string{}
	for _, apex := range leaving {
		switch names := j.neighbours.listPointing(zones, apex, isLeaving); {
		case len(names) == 1:
			texts[apex] = "; records of " + names[0] + " point into the zone"
		case len(names) > 1:
			texts[apex] = "; records of " + countNames(names) + " point into the zone"
		}
	}
	return texts
}

// listPointing returns the names of the zones that stay whose records point into one zone, sorted.
func (n *neighbours) listPointing(zones *snapshot.Table, apex wire.Domain, isLeaving map[wire.Domain]bool) []string {
	names := map[string]bool{}
	for _, target := range append(n.pointers.below(string(apex)), string(apex)) {
		if s := closestZone(zones, []byte(target)); s == nil || s.Domain() != apex {
			continue
		}
		n.eachPointer(zones, apex, target, math.MaxInt, func(p pointer, _ wire.Type) {
			isDelegation := p.owner == string(apex)
			if p.owner != "" && !isDelegation && !isLeaving[p.apex] { // the hold has its own words for a with=
				names[wire.NameString(nameOfOwner(p.apex, []byte(p.owner)))] = true
			}
		})
	}
	return slices.Sorted(maps.Keys(names))
}

// countNames returns a text such as "4 names (a., b., c. and 1 more)".
func countNames(names []string) string {
	return humanize.Count(len(names), "name") + " (" + humanize.List(names, maxVictims) + ")"
}
