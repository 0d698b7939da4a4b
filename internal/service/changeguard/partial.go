package changeguard

import (
	"bytes"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// An edit may delete a name that another zone points to, or point to a name that does not exist yet, because the other
// zone is usually edited too. But that fails if the other zone is held, so the edit then waits for it.

// partial finds the changes that must wait.
type partial struct {
	*Judge
	before, after snapshot.Snapshot
	changed, held map[wire.Domain]bool
	waiting       map[wire.Domain]*publish.RiskError
}

// ReviewPartial implements publish.Judge.
func (j *Judge) ReviewPartial(p *publish.Partial) map[wire.Domain]*publish.RiskError {
	x := &partial{
		Judge: j, before: snapshot.Snapshot{Zones: p.Before}, after: snapshot.Snapshot{Zones: p.After},
		changed: setOf(p.Changed), held: setOf(p.Held), waiting: map[wire.Domain]*publish.RiskError{},
	}
	for _, apex := range slices.Concat(p.Held, p.Changed) {
		if z := versionIn(p.After, apex); z != nil {
			x.checkPointers(z)
		} else {
			x.checkParent(apex)
		}
	}
	return x.waiting
}

func setOf(apexes []wire.Domain) map[wire.Domain]bool {
	set := make(map[wire.Domain]bool, len(apexes))
	for _, apex := range apexes {
		set[apex] = true
	}
	return set
}

// versionIn returns a zone's records, or nil.
func versionIn(zones *snapshot.Table, apex wire.Domain) *zone.Zone {
	if s := zones.Named(apex); s != nil {
		return s.Zone
	}
	return nil
}

// closestZone returns the entry whose zone contains a name, or nil.
func closestZone(zones *snapshot.Table, name []byte) *snapshot.Served {
	var n wire.Name
	if !n.Set(name) {
		return nil
	}
	s, _ := zones.Find(&n, false)
	return s
}

// listUsedZones returns the other zones into which a zone's records point.
func listUsedZones(zones *snapshot.Table, z *zone.Zone) (apexes []wire.Domain) {
	eachTarget(z, func(_ []byte, _ wire.Type, target []byte) {
		if s := closestZone(zones, target); s != nil && s.Domain() != z.Domain() {
			apexes = lists.AppendNew(apexes, s.Domain())
		}
	})
	return apexes
}

// checkPointers holds the changes by which a record of z would lead nowhere, if a held zone is on its way.
func (x *partial) checkPointers(z *zone.Zone) {
	var old nameSet // the targets of the previous version, once they are needed
	eachTarget(z, func(owner []byte, t wire.Type, target []byte) {
		if t == wire.TypeDNAME || bytes.HasPrefix(target, []byte(siteLabel)) { // they point to no single name
			return
		}
		_, end := x.after.Records(target, wire.TypeA)
		way := []wire.Domain{z.Domain(), x.zoneOf(target), x.zoneOf(end)}
		held := slices.IndexFunc(way, func(apex wire.Domain) bool { return x.held[apex] })
		isInternal := way[0] == way[1] // if it leaves the zone, it does so by another record
		if held < 0 || isInternal || !x.isLost(t, target, way[2]) {
			return
		}
		if old == nil {
			old = listTargets(versionIn(x.before.Zones, z.Domain()))
		}
		if old[string(target)] && x.wasLost(t, target, way[2]) {
			return
		}
		harm := "would leave " + nameOfPointer(z, owner) + " without its target " + wire.NameString(target)
		for _, apex := range way {
			x.hold(apex, way[held], harm)
		}
	})
}

func listTargets(z *zone.Zone) nameSet {
	targets := nameSet{}
	if z != nil {
		eachTarget(z, func(_ []byte, _ wire.Type, target []byte) { targets[string(target)] = true })
	}
	return targets
}

// nameOfPointer returns the name by which people know a record's owner. An ALIAS is stored below that name.
func nameOfPointer(z *zone.Zone, owner []byte) string {
	if name, ok := alias.OwnerOf(z.Relative(owner), steertxt.AliasLabels); ok {
		return wire.NameString(slices.Concat(name, z.Apex()))
	}
	return wire.NameString(owner)
}

// zoneOf returns the closest zone that is served or held and contains a name, or "".
func (x *partial) zoneOf(name []byte) wire.Domain {
	for ; name != nil; name = wire.Parent(name) {
		if apex := wire.Domain(name); x.held[apex] || x.after.Zones.Named(apex) != nil {
			return apex
		}
	}
	return ""
}

// isLost reports whether a target lacks what a pointer of some type needs. last is the zone in which its CNAMEs end.
func (x *partial) isLost(t wire.Type, target []byte, last wire.Domain) bool {
	losesAddresses := x.after.LacksAddress(target) && !x.before.LacksAddress(target)
	isInRefusedNewZone := x.held[last] && versionIn(x.after.Zones, last) == nil && closestZone(x.after.Zones, []byte(last)) == nil
	return losesAddresses || isInRefusedNewZone || leadsNowhere(&x.after, t, target)
}

// wasLost is like isLost for the zones before the change.
func (x *partial) wasLost(t wire.Type, target []byte, last wire.Domain) bool {
	return closestZone(x.before.Zones, []byte(last)) == nil || leadsNowhere(&x.before, t, target)
}

// checkParent holds a change that gives names to a new zone, because that zone is held.
func (x *partial) checkParent(child wire.Domain) {
	parent := closestZone(x.after.Zones, []byte(child))
	if parent == nil || !x.changed[parent.Domain()] {
		return
	}
	was := versionIn(x.before.Zones, parent.Domain())
	if was == nil {
		return
	}
	for name := range changedBetween(was, parent.Zone) {
		isLost := HasOwnRecords(was, []byte(name)) && !HasOwnRecords(parent.Zone, []byte(name))
		if wire.Below([]byte(name), []byte(child)) && (isLost || redirects(parent.Zone, []byte(name))) {
			x.hold(parent.Domain(), child, "hands names to "+child.String())
		}
	}
}

// hold makes the change of a zone, if it has one, wait for a zone that is held.
func (x *partial) hold(apex, held wire.Domain, harm string) {
	if !x.changed[apex] {
		return
	}
	if x.waiting[apex] == nil {
		x.waiting[apex] = &publish.RiskError{
			Harm: harm + ", while " + held.String() + " is held", Summary: "needs a zone that is held", Partial: true,
			Remedy: "correct " + held.String() + " first, or accept this change alone with " + publish.ConfirmCommand(apex.String()),
		}
	}
	x.waiting[apex].Awaits = lists.AppendNew(x.waiting[apex].Awaits, held)
}
