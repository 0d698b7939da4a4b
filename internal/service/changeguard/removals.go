package changeguard

import (
	"maps"
	"math"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/change/publish"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// DescribePointers says which names point into each of the zones whose removal is held, and which names its
// delegation would hide. Each text continues a sentence about the missing file. zones still has those zones.
// refused has the zones whose files are refused, each with the removal whose confirmation applies that file, or "".
func (j *Judge) DescribePointers(
	zones *snapshot.Table, leaving []wire.Domain, refused map[wire.Domain]wire.Domain, locate func(*publish.Record) string,
) map[wire.Domain]string {
	if len(leaving) == 0 {
		return nil
	}
	j.neighbours.mu.Lock()
	defer j.neighbours.mu.Unlock()
	j.neighbours.catchUp(zones)
	isLeaving := setOf(leaving)
	gone := newWorld(zones, j.Settings).with(snapshot.Change{Remove: leaving})
	texts := map[wire.Domain]string{}
	for _, apex := range leaving {
		switch names := j.neighbours.listPointing(zones, apex, isLeaving); {
		case len(names) == 1:
			texts[apex] = "; records of " + names[0] + " point into the zone"
		case len(names) > 1:
			texts[apex] = "; records of " + countNames(names) + " point into the zone"
		}
		texts[apex] += gone.describeLeftDelegation(apex, refused, locate)
	}
	return texts
}

// describeLeftDelegation says which of a parent's records stay hidden by its delegation of a removed zone, or returns "".
func (w *world) describeLeftDelegation(child wire.Domain, refused map[wire.Domain]wire.Domain, locate func(*publish.Record) string) string {
	parent, _ := w.findAuthority([]byte(child))
	if parent == nil || w.findLameCut(parent, []byte(child)) != child {
		return "" // the zone moves to other servers, or is not delegated
	}
	hidden := map[string]bool{}
	for owner, s := range parent.Each {
		isDelegation := string(owner) == string(child) && (s.Type == wire.TypeNS || s.Type == wire.TypeDS)
		if wire.Below(owner, []byte(child)) && !isDelegation && !dnssec.Generated(parent, owner, s.Type) {
			hidden[wire.NameString(nameOfOwner(parent.Domain(), owner))] = true
		}
	}
	names := slices.Sorted(maps.Keys(hidden))
	awaited, isRefused := refused[parent.Domain()]
	if len(names) == 0 && !isRefused {
		return "" // locating reads the file
	}
	place := locateDelegation(parent, child, locate)
	if isRefused && place == "" { // the parent's file ends the delegation
		if awaited == child {
			return ""
		}
		return "; the removal would leave its names without an answer while the edit of " + parent.Domain().String() + " is not served"
	}
	if len(names) == 0 {
		return ""
	}
	victims := names[0]
	if len(names) > 1 {
		victims = countNames(names)
	}
	text := "; the removal would leave " + victims + " without an answer, so first delete the zone's NS records from " + parent.Domain().String()
	if place == "" {
		return text // no file has them, so they come from an update or a rollback
	}
	return text + " (see " + place + ")"
}

// locateDelegation returns the file and line of one of a parent's NS records for a child, or "".
func locateDelegation(parent *zone.Zone, child wire.Domain, locate func(*publish.Record) string) string {
	delegation := parent.Set([]byte(child), wire.TypeNS)
	for _, rr := range delegation.AppendTo(nil, []byte(child)) {
		if place := locate(&publish.Record{Zone: parent.Domain(), RR: rr}); place != "" {
			return place
		}
	}
	return ""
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
