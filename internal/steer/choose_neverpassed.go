package steer

import (
	"slices"

	"geodns/internal/health"
)

// A node that has never passed a probe counts as live, because a firewall must move nobody. But it may be dead. So
// clients that have to leave their first choice skip such a step or site, if another one is known to be up.

// evidence is what probes have shown of the live records of a step or site.
type evidence uint8

const (
	noEvidence  evidence = iota
	neverPassed          // a target fails, and none is up
	knownUp
)

// evidenceOf returns the best evidence of a record's targets. A record that is not live has none.
func (r *Rule) evidenceOf(in *Inputs, x *member) (e evidence) {
	if r.eligible(in, x, PartlyLive) != Eligible {
		return noEvidence
	}
	for i := range x.addresses() {
		e = max(e, r.evidenceOf(in, &x.alias.addresses[i]))
	}
	for _, local := range x.targets {
		switch slot := in.Slots[local]; {
		case in.Verdicts.State(slot) == health.Up:
			return knownUp
		case in.Verdicts.Has(health.NeverPassed, slot):
			e = max(e, neverPassed)
		}
	}
	return e
}

// evidenceAt returns the best evidence of a step's records.
func (r *Rule) evidenceAt(in *Inputs, s *step) (e evidence) {
	r.eachOf(s, func(x *member) { e = max(e, r.evidenceOf(in, x)) })
	return e
}

// weighsEvidence reports whether a pass may skip a step or site.
func (in *Inputs) weighsEvidence(p pass) bool {
	return in.Verdicts.Any(health.NeverPassed) && in.Slots != nil && p.stage.mayWork()
}

// skips reports whether a move leaves out step i in a pass.
func (fo failover) skips(i int, p pass) bool {
	if !fo.in.weighsEvidence(p) || fo.evidenceAt(fo.in, &fo.steps[i]) != neverPassed {
		return false
	}
	needed := fo.familiesOf(&fo.steps[i])
	var isFallback, replaced bool
	for j := range fo.steps {
		s := &fo.steps[j]
		has := fo.familiesOf(s) & needed
		isFallback = isFallback || (j < i && has != 0)
		replaced = replaced || (has == needed && fo.evidenceAt(fo.in, s) == knownUp && fo.stepEligible(s, p))
	}
	return isFallback && replaced
}

// mayMoveTo reports whether step i is eligible in a pass, and is not skipped.
func (fo failover) mayMoveTo(i int, p pass) bool {
	return fo.stepEligible(&fo.steps[i], p) && !fo.skips(i, p)
}

// takeOrSkip is like take for order[at], but gives the client a later site if it skips that one.
func (c *Chooser) takeOrSkip(in *Inputs, r *Rule, f Family, order []SiteID, at int, p pass, res *Result, t *Trace) bool {
	evidenceAt := func(s SiteID) evidence { return r.evidenceAt(in, &step{site: s}) }
	isChoice := func(s SiteID) bool { g := &r.family[f].bySite[s]; return len(g.members) > 0 && g.whole }
	if !in.weighsEvidence(p) || evidenceAt(order[at]) != neverPassed || !slices.ContainsFunc(order[:at], isChoice) {
		return c.take(in, r, f, order[at], p, res, t)
	}
	if c.reach.Partial {
		if c.beyond == nil {
			c.beyond = c.allSites(in, c.ranking, res)
		}
		order = c.beyond
		t.ranked(order, res.Scope)
	}
	steps, skips := t.stepCount(), c.skips
	for _, s := range order[at:] {
		if e := evidenceAt(s); e == neverPassed {
			t.site(s, whyNeverPassed)
		} else if e == knownUp && c.take(in, r, f, s, p, res, t) {
			return true
		}
	}
	t.keepSteps(steps)
	c.skips = skips
	return c.take(in, r, f, order[at], p, res, t)
}
