package changeguard

import (
	"maps"
	"math"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// The primary is the only judge of the zones in a commit, so it also applies the rules that hold for commits alone.

// policyFor returns the policy by which a change is judged.
func (j *Judge) policyFor(p *publish.Proposal) riskychange.Policy {
	return j.policyOf(p.Gate)
}

func (j *Judge) policyOf(gate publish.Gate) riskychange.Policy {
	policy := j.Settings.Config().Mistakes()
	if gate.IsPulled() {
		policy.Level = max(policy.Level, riskychange.Commits)
	}
	return policy
}

// limitPointers returns how many pointers to one name are examined. No sample suffices for a commit, which must pass each zone's
// expectations, or beside a held zone, which may be the only one that has not followed the change. Nor does one for
// an edited SPF record, which may take only one of the domains that include it over the limit of look-ups.
func limitPointers(p *publish.Proposal, names nameSet) int {
	editsSPF := p.Kind != publish.KindUpdate && changesSPF(p.Before.Zone, p.After.Zone, names)
	if p.Gate.IsPulled() || len(p.Held) > 0 || editsSPF {
		return math.MaxInt
	}
	return maxPointers
}

// findFaults returns the flaws that a policy refuses, and that no operator can intend.
func findFaults(policy riskychange.Policy, flaws []riskychange.Flaw) []riskychange.Flaw {
	return lists.Filter(flaws, func(f riskychange.Flaw) bool { return !f.Confirmable && policy.Refuses(f.RefusedFrom) })
}

// ReviewNew implements publish.Judge.
func (j *Judge) ReviewNew(p *publish.Proposal) error {
	z := p.After.Zone
	names := nameSet{}
	for owner := range z.Each {
		names[string(owner)] = true
	}
	scope := Scope{Names: slices.Sorted(maps.Keys(names)), AllAnswers: true}
	var c riskychange.Change
	c.After.Sizes = records(z.Records())
	c.After.Flaws = j.inspector.Flaws(p.After, fileOf(p), scope)
	if p.Before.Zone != nil { // its names were served, so it is judged like an edit of its parent
		c.Before.Sizes = c.After.Sizes
		c.Before.Flaws = j.inspector.Flaws(p.Before, "", Scope{Names: scope.Names})
	}
	policy := j.policyFor(p)
	faults := findFaults(policy, riskychange.Decide(c, policy).Flaws)
	if len(faults) == 0 {
		return nil
	}
	e := &publish.RiskError{
		Summary: faults[0].Summary, Remedy: j.adviseOnFile(z.Domain()),
		Record: findCause(faults[0], scope), Faulty: true, Awaits: listUsedZones(p.After.Others(), z),
	}
	e.AddEffect(describeFlaws(faults))
	return e
}

func (j *Judge) adviseOnFile(apex wire.Domain) string {
	return publish.FileRemedy(j.Settings.Workflows().Zones, apex)
}

// listUsedZones returns the other zones into which a zone's records point.
func listUsedZones(zones *snapshot.Table, z *zone.Zone) (apexes []wire.Domain) {
	targets := readTargets(z)
	for owner, set := range z.Each {
		targets.each(owner, set, func(target []byte) {
			if s := closestZone(zones, target); s != nil && s.Domain() != z.Domain() {
				apexes = lists.AppendNew(apexes, s.Domain())
			}
		})
	}
	return apexes
}

// spareNeighbours leaves out the records of other zones that the author of a file or a rollback cannot correct.
func (j *Judge) spareNeighbours(p *publish.Proposal, list []Neighbour) {
	for i := range list {
		n := &list[i]
		if p.Kind != publish.KindUpdate && j.Settings.Zones().Secondary(n.Apex) {
			n.Names, n.Borrows = nil, false
		}
		if slices.Contains(p.Missing, n.Apex) { // the change only waits for that removal, as findLosses says
			n.Names = nil
		}
	}
}
