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
)

// The primary is the only judge of the zones in a commit, so it also applies the rules that hold for commits alone.

// policyFor returns the policy by which a change is judged.
func (j *Judge) policyFor(p *publish.Proposal) riskychange.Policy {
	policy := j.Settings.Config().Mistakes()
	if p.Gate != publish.Unpulled {
		policy.Level = max(policy.Level, riskychange.Commits)
	}
	return policy
}

// limitPointers returns how many pointers to one name are examined. No sample suffices for a commit, which must pass each zone's
// expectations, or beside a held zone, which may be the only one that has not followed the change.
func limitPointers(p *publish.Proposal) int {
	if p.Gate != publish.Unpulled || len(p.Held) > 0 {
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
	c.After.Flaws = slices.Concat(j.inspector.Flaws(p.After, fileOf(p), scope), j.findEmptied(p, names), findHidden(p))
	policy := j.policyFor(p)
	faults := findFaults(policy, riskychange.Decide(c, policy).Flaws)
	if len(faults) == 0 {
		return nil
	}
	return &publish.RiskError{
		Harm: describeFlaws(faults), Summary: faults[0].Summary, Remedy: j.adviseOnFile(z.Domain()),
		Faulty: true, Awaits: listUsedZones(p.After.Others(), z),
	}
}

func (j *Judge) adviseOnFile(apex wire.Domain) string {
	return publish.FileRemedy(j.Settings.Workflows().Zones, apex)
}

// eachTarget calls f with each name that a zone's records point to. f must not keep its arguments.
func eachTarget(z *zone.Zone, f func(owner []byte, t wire.Type, target []byte)) {
	targets := readTargets(z)
	for owner, set := range z.Each {
		targets.each(owner, set, func(target []byte) { f(owner, kindOf(z, owner, set.Type), target) })
	}
}
