package steer

import (
	"fmt"
	"slices"

	"geodns/internal/dns/steertxt"
)

// step is a failover target, that is, one entry of order=. It is either a site or one record per
// address family.
type step struct {
	name   string
	site   SiteID // NoSite if the step is a node or an address
	record [families]int
}

// order compiles the steps of a failover.
func (b *ruleBuilder) order() {
	r := b.rule
	if b.spec.Policy.Sequence() != steertxt.InSteps {
		return
	}
	for _, what := range b.spec.Order {
		s := step{name: what, site: NoSite, record: [families]int{-1, -1}}
		first, answered := b.find(what)
		switch site := b.names.site(what); {
		case site != nil:
			s.site = b.localSite(site)
			if r.cnames == nil && !answered {
				b.problemAtValue(RuleSiteEmpty, "order", what, fmt.Sprintf("the name has no record at site %q", what), "add a record at that site, or remove the site from order=", true)
			}
		case r.cnames != nil:
			b.problemAtValue(RuleStepUnknown, "order", what, fmt.Sprintf("site %q not found", what), "declare the site, or correct the name", false)
			continue
		case !answered:
			b.problemAtValue(RuleStepUnknown, "order", what, fmt.Sprintf("site, node or address %q not found in the records of this name", what), "correct the entry in order=, or declare the site or node", false)
			continue
		default:
			s.record = first // a node or an address
		}
		r.steps = append(r.steps, s)
	}
	r.orderPerFamily = r.needsWriter == nil && r.family[V4].present && r.family[V6].present && !slices.ContainsFunc(r.steps, func(s step) bool {
		return s.site != NoSite || s.record[V4] >= 0 && s.record[V6] >= 0
	})
}

// inSteps selects the first step that is up, starting with the active one.
func (c *Chooser) inSteps(m *Inputs, r *Rule, f Family, p pass, res *Result, t *Trace) bool {
	if active := r.active(m); active >= 0 {
		if c.step(m, r, f, &r.steps[active], p, res, t) {
			return true
		}
		if (r.Shared() || m.forced(r)) && (!r.orderPerFamily || r.holdsFamily(&r.steps[active], f)) {
			// Keep a forced or shared step until a new decision is made. Otherwise clients could
			// reach a second writer, and name servers would disagree.
			return false
		}
	}
	steps := r.steps
	if r.needsWriter != nil {
		// No writer was ever known, so only the first step qualifies.
		steps = steps[:1]
	}
	for i := range steps {
		if c.step(m, r, f, &r.steps[i], p, res, t) {
			return true
		}
	}
	return false
}

// step collects a failover target's records of family f. The target is selected even if only the
// other address family is available, because A and AAAA must not point to different nodes.
func (c *Chooser) step(m *Inputs, r *Rule, f Family, s *step, p pass, res *Result, t *Trace) bool {
	if c.stepRecords(m, r, f, s, p, res, t) {
		return true
	}
	if r.orderPerFamily || !r.stepEligible(m, s, p) {
		return false
	}
	if s.site != NoSite {
		t.site(s.site, Serves)
	} else {
		t.note(s.name, Serves)
	}
	if r.needsWriter == nil && m.revives(r) && r.holdsFamily(s, f) {
		// This address family may be unreachable only from this server, so return the records
		// anyway.
		t.stage(AsIfLive)
		res.Stage = AsIfLive
		c.stepRecords(m, r, f, s, pass{stage: AsIfLive}, res, t)
	}
	return true
}

func (c *Chooser) stepRecords(m *Inputs, r *Rule, f Family, s *step, p pass, res *Result, t *Trace) bool {
	if s.site != NoSite {
		return c.take(m, r, f, s.site, p, res, t)
	}
	i := s.record[f]
	if i < 0 {
		t.note(s.name, whyNoRecord)
		return false
	}
	if p.floors {
		// A and AAAA must point to the same node.
		if o := s.record[1-f]; o >= 0 && !r.eligible(m, &r.family[1-f].members[o], p.stage).counts() {
			t.note(s.name, whyOther)
			return false
		}
	}
	c.candidate(m, r, f, i, p.stage, t)
	if len(c.candidates) == 0 {
		return false
	}
	res.Site = r.family[f].members[i].site
	return true
}

// active returns the step activated by a command or an earlier failure, or -1.
func (r *Rule) active(m *Inputs) int {
	if n := m.now(r); n != nil && int(n.Active) <= len(r.steps) {
		return int(n.Active) - 1
	}
	return -1
}

// forced reports whether the active step is used regardless of its verdict.
func (m *Inputs) forced(r *Rule) bool {
	n := m.now(r)
	return n != nil && n.Forced
}

// revives reports whether down records may be returned when nothing is live.
func (m *Inputs) revives(r *Rule) bool {
	return m.forced(r) || r.Spec.Empty == steertxt.EmptyAll || r.Spec.Empty == steertxt.EmptyHold
}

// neverHadWriter reports whether the rule needs a writer but has never seen one.
func (r *Rule) neverHadWriter(m *Inputs) bool {
	return r.needsWriter != nil && r.steps != nil && r.active(m) < 0
}

func (r *Rule) holdsFamily(s *step, f Family) bool {
	if s.site != NoSite {
		return len(r.family[f].bySite[s.site].members) > 0
	}
	return s.record[f] >= 0
}

// reached reports whether a record can ever be returned.
func (r *Rule) reached(f Family, i int) bool {
	if r.steps == nil {
		return true
	}
	for j := range r.steps {
		s := &r.steps[j]
		if s.site != NoSite && s.site == r.family[f].members[i].site || s.site == NoSite && s.record[f] == i {
			return true
		}
	}
	return false
}

// adviseSteps warns about records that are in no failover step.
func (b *ruleBuilder) adviseSteps() {
	var stray []string
	for f := range b.rule.family {
		for i, m := range b.rule.family[f].members {
			if !b.rule.reached(Family(f), i) {
				stray = append(stray, m.addr.String())
			}
		}
	}
	if len(stray) > 0 {
		b.problem(RuleStray, "order", some(stray)+" not covered by order= and will never be returned", "add the site, node or address to order=, or remove the record", true)
	}
}
