package changeguard

import (
	"slices"
	"strings"

	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/acme"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// This file finds the names that a file empties without deleting them. One such typo in a shared include would take
// down every zone that has it.

// emptiesName is the Summary of these flaws.
const emptiesName = "empties a name"

// leadsNowhere reports whether the served zones prove that a target has nothing for a pointer of some type. A CNAME or an
// SPF record may need other records than addresses.
func leadsNowhere(zones *snapshot.Snapshot, t wire.Type, target []byte) bool {
	if !zones.LacksAddress(target) {
		return false
	}
	if t != wire.TypeCNAME && t != wire.TypeSPF {
		return true
	}
	texts, end := zones.Records(target, wire.TypeTXT) // they may come from a wildcard
	s := closestZone(zones.Zones, end)
	return texts == nil && (s == nil || !HasOwnRecords(s.Zone, end))
}

// findEmptied returns the flaws of the CNAMEs and aliases among some names that a file points to a missing name, or from a host
// to a name without addresses. A new name may have a CNAME that waits for its target.
// check.Names finds an ALIAS whose target is missing from its own zone.
func (j *Judge) findEmptied(p *publish.Proposal, names nameSet) (flaws []riskychange.Flaw) {
	z, was := p.After.Zone, p.Before.Zone
	targets := readTargets(z)
	names.each(z, func(owner []byte, set *zone.RRset) {
		isRetargeted := set.Type == wire.TypeCNAME && was != nil && HasOwnRecords(was, owner) && !isSteering(z, owner)
		isAlias := set.Type == wire.TypeTXT && isSteering(z, owner) && steertxt.IsAlias(set.First())
		isChallenge := acme.IsChallengeName(z.Relative(owner), owner) // its target exists only while a certificate is issued
		if (!isRetargeted && !isAlias) || isChallenge {
			return
		}
		targets.each(owner, set, func(target []byte) {
			zones := &snapshot.Snapshot{Zones: p.After.Others()}
			isKnown := (isAlias && z.Contains(target)) || pointsTo(was, owner, target)
			if isKnown || !zones.LacksAddress(target) || j.mayAppear(zones, target) {
				return
			}
			if leadsNowhere(zones, set.Type, target) || p.Former().LeadsToAddress(owner) {
				text := nameOfPointer(z, owner) + " would lead to " + wire.NameString(target) + ", which has no address"
				flaws = append(flaws, riskychange.Flaw{Summary: emptiesName, ID: text, Text: text, AcrossZones: true, RefusedFrom: riskychange.Strict})
			}
		})
	})
	slices.SortFunc(flaws, compareFlaws)
	return flaws
}

func compareFlaws(a, b riskychange.Flaw) int { return strings.Compare(a.ID, b.ID) }

// pointsTo reports whether the records of a name in z, which may be nil, point to a target.
func pointsTo(z *zone.Zone, owner, target []byte) (found bool) {
	if z == nil {
		return false
	}
	nameSet{string(owner): true}.each(z, func(owner []byte, set *zone.RRset) {
		readTargets(z).each(owner, set, func(to []byte) { found = found || string(to) == string(target) })
	})
	return found
}

// mayAppear reports whether someone other than the author of the files can add a missing target.
func (j *Judge) mayAppear(zones *snapshot.Snapshot, target []byte) bool {
	_, end := zones.Records(target, wire.TypeA)
	s := closestZone(zones.Zones, end)
	return s == nil || j.Settings.ZoneSettings(s.Domain()).Copy || j.grantsAddressesOf(s.Zone, end)
}

// findHidden returns the flaws of the names that a new zone takes from its parent, and has no address for.
func findHidden(p *publish.Proposal) (flaws []riskychange.Flaw) {
	apex := p.After.Zone.Apex()
	after := snapshot.Snapshot{Zones: p.After.Others()}
	parent := closestZone(after.Zones, wire.Parent(apex))
	if parent == nil || parent.Zone == nil || !exists(parent.Zone, apex) || redirects(parent.Zone, apex) {
		return nil
	}
	for owner, set := range parent.Zone.Each {
		leadsToHost := set.Type == wire.TypeA || set.Type == wire.TypeAAAA || set.Type == wire.TypeCNAME
		if leadsToHost && wire.Below(owner, apex) && leadsNowhere(&after, set.Type, owner) {
			text := "the zone hides " + wire.NameString(owner) + " of " + parent.Domain().String() + ", and has no address for it"
			flaws = append(flaws, riskychange.Flaw{Summary: emptiesName, ID: text, Text: text, AcrossZones: true, RefusedFrom: riskychange.Commits})
		}
	}
	slices.SortFunc(flaws, compareFlaws)
	return slices.CompactFunc(flaws, func(a, b riskychange.Flaw) bool { return a.ID == b.ID })
}
