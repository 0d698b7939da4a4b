package conditions

import (
	"maps"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// Extent is the set of records that a site, node or address stands for. Drains with other names can apply to them.
type Extent struct {
	// parts is indexed by each Drain.Zone that can reach a part, so that a drain for one zone costs no pass over all.
	parts    map[string][]extentPart
	declared map[Place]bool
}

// extentPart holds the units that can drain the extent's records in one zone.
type extentPart struct {
	program *steer.Program
	units   map[uint32]bool
}

// FindExtent returns the extent of a command's arguments. It is empty if they are invalid.
func (k *SnapshotKeeper) FindExtent(zone, name string, owners []string) *Extent {
	e := &Extent{parts: map[string][]extentPart{}, declared: map[Place]bool{}}
	names, _ := parseOwners(owners) // the command itself reports the error
	if len(owners) == 0 {
		names = []string{""}
	}
	snap := k.Snapshot()
	for z := range snap.Zones.Each {
		if z.Steering == nil {
			continue
		}
		named := map[uint32]bool{}
		for _, owner := range names {
			d := health.Drain{Zone: absolute(zone), Name: unitName(name), Owner: owner}
			z.Steering.Covered(&d, func(unit uint32) { named[unit] = true })
		}
		if len(named) > 0 {
			in := &steer.Inputs{LiveProgram: z.Steering, Verdicts: snap.Verdicts}
			e.addMembers(in.Program, findMembers(in, named))
		}
	}
	return e
}

// findMembers returns the members that have one of the units. A host brings its addresses, and an address its host.
func findMembers(in *steer.Inputs, units map[uint32]bool) (found []steer.Member) {
	hasUnit := func(x *steer.Member) bool {
		return slices.ContainsFunc(listUnits(in.Program, x), func(unit uint32) bool { return units[unit] })
	}
	for _, r := range in.Rules() {
		for _, x := range in.AllMembers(r) {
			if hasUnit(&x) {
				found = append(found, x)
				found = append(found, x.Addresses()...)
			} else if slices.ContainsFunc(x.Addresses(), func(a steer.Member) bool { return hasUnit(&a) }) {
				found = append(found, x)
			}
		}
	}
	return found
}

// listUnits returns the units through which a command can drain a member.
func listUnits(p *steer.Program, x *steer.Member) []uint32 {
	if x.Site == nil {
		return []uint32{x.Own, x.Unit}
	}
	return []uint32{x.Own, x.Unit, p.SiteUnit(x.SiteIndex)}
}

func (e *Extent) addMembers(p *steer.Program, members []steer.Member) {
	part := extentPart{program: p, units: map[uint32]bool{}}
	zones := map[string]bool{"": true, wire.NameString(p.Zone().Apex()): true}
	addPlace := func(at Place) {
		zones[at.Zone] = true
		if at.Declared {
			e.declared[at] = true
		}
	}
	for i := range members {
		x := &members[i]
		for _, unit := range listUnits(p, x) {
			part.units[unit] = true
		}
		if x.Node != nil {
			addPlace(Place{Zone: x.Node.Zone, Name: x.Node.Name, Node: true, Declared: x.Node.Drain})
		}
		if x.Site != nil {
			addPlace(Place{Zone: x.Site.Zone, Name: x.Site.Name, Declared: x.Site.Drain})
		}
	}
	for zone := range zones {
		zone = strings.ToLower(zone)
		e.parts[zone] = append(e.parts[zone], part)
	}
}

// Overlaps reports whether a drain applies to any record of the extent, whether or not the drain is active.
func (e *Extent) Overlaps(d health.Drain) bool {
	return slices.ContainsFunc(e.parts[strings.ToLower(d.Zone)], func(part extentPart) (found bool) {
		part.program.Covered(&d, func(unit uint32) { found = found || part.units[unit] })
		return found
	})
}

// ListDeclared returns the sites and nodes whose drain=yes applies to any record of the extent, without their counts.
func (e *Extent) ListDeclared() []Place {
	return slices.SortedFunc(maps.Keys(e.declared), func(a, b Place) int { return comparePairs(a.Name, a.Zone, b.Name, b.Zone) })
}
