package steer

import (
	"fmt"
	"slices"

	"geodns/internal/dns/steertxt"
)

// step is one entry of a failover's order=. It is a site, one record per address
// family, or several such parts.
type step struct {
	name   string
	site   SiteID // NoSite unless the step is a site
	record [families]int
	parts  []step
}

func emptyStep(name string) step {
	return step{name: name, site: NoSite, record: [families]int{-1, -1}}
}

// order compiles the steps of a failover.
func (b *ruleBuilder) order() {
	r := b.rule
	if b.spec.Policy.Sequence() != steertxt.InSteps {
		return
	}
	for _, what := range b.spec.Order {
		whole := emptyStep(what)
		names := steertxt.Parts(what)
		for _, name := range names {
			if s, ok := b.step(name); ok {
				whole.parts = append(whole.parts, s)
			}
		}
		// whole.parts lacks the names that had an error, and the step is then left out.
		switch {
		case len(names) > 1 && r.needsWriter != nil:
			b.problemAtValue(steertxt.RuleTogether, "order", what, what+" could return two writable nodes, which role=writable rules out",
				"separate the choices with commas", false)
		case len(names) == 1:
			r.steps = append(r.steps, whole.parts...)
		case len(whole.parts) == len(names):
			r.steps = append(r.steps, whole.flat())
		}
	}
	dualStack := r.family[V4].present && r.family[V6].present
	joinsFamilies := func(s step) bool { return s.hasSite() || (r.holdsFamily(&s, V4) && r.holdsFamily(&s, V6)) }
	r.orderPerFamily = r.needsWriter == nil && dualStack && !slices.ContainsFunc(r.steps, joinsFamilies)
	if b.spec.ByHand {
		b.restrictToCommands()
	}
}

// step compiles one name in order=.
func (b *ruleBuilder) step(what string) (s step, ok bool) {
	s = emptyStep(what)
	first, answered := b.find(what)
	if s, ok := b.aliasStep(what, answered); ok {
		return s, true
	}
	switch site := b.names.site(what); {
	case site != nil:
		s.site = b.localSite(site)
		if !answered {
			b.problemAtValue(RuleSiteEmpty, "order", what, fmt.Sprintf("the name has no record at site %q", what),
				"add a record at that site, or remove the site from order=", true)
		}
	case b.rule.perSite: // with cname=, every step must be a site
		b.problemAtValue(RuleStepUnknown, "order", what, fmt.Sprintf("site %q not found", what),
			"declare the site, or correct the name", false)
		return s, false
	case !answered && b.rule.aliases:
		b.problemAtValue(RuleStepUnknown, "order", what, fmt.Sprintf("%q is neither a site nor a node in pool=", what),
			"correct the entry in order=, or add the node to pool=", false)
		return s, false
	case !answered && b.awaits(what): // only a warning, because an update may add the record
		b.problemAtValue(RuleSiteEmpty, "order", what, fmt.Sprintf("the name has no record for %q", what),
			"add the record, or remove the entry from order=", true)
	case !answered:
		b.problemAtValue(RuleStepUnknown, "order", what, fmt.Sprintf("site, node or address %q not found in the records of this name",
			what), "correct the entry in order=, or declare the site or node", false)
		return s, false
	default:
		s.record = b.withWholeNode(first) // a node or an address
	}
	return s, true
}

// flat returns the step with the addresses of an alias's nodes as its own parts.
func (s step) flat() step {
	parts := s.parts
	s.parts = nil
	for _, p := range parts {
		if p.parts == nil {
			s.parts = append(s.parts, p)
		}
		s.parts = append(s.parts, p.parts...)
	}
	return s
}

// hasSite reports whether the step, or a part of it, is a site.
func (s *step) hasSite() bool {
	return s.site != NoSite || slices.ContainsFunc(s.parts, func(p step) bool { return p.site != NoSite })
}

// members returns the indexes of a step's records in family f, in order.
func (s *step) members(fam *family, f Family) (list []uint16) {
	switch {
	case s.site != NoSite:
		return fam.bySite[s.site].members
	case s.record[f] >= 0:
		return []uint16{uint16(s.record[f])}
	}
	for i := range s.parts {
		list = append(list, s.parts[i].members(fam, f)...)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// inSteps selects the first step that is up, starting with the active one.
func (c *Chooser) inSteps(in *Inputs, r *Rule, f Family, p pass, res *Result, t *Trace) bool {
	if active := r.active(in); active >= 0 {
		if c.step(in, r, f, &r.steps[active], p, res, t) {
			c.chosenStep = active
			if r.Spec.ByHand && p.stage == AsIfUndrained {
				c.preferLive(in, r, f)
			}
			return true
		}
		// With an order for each family, an active step of the other family does not bind this one.
		if in.binds(r) && (!r.orderPerFamily || r.holdsFamily(&r.steps[active], f)) {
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
		if !r.under(in).skips(i, p) && c.step(in, r, f, &r.steps[i], p, res, t) {
			c.chosenStep = i
			return true
		}
	}
	return false
}

// binds reports whether all clients must use the active step, even if it does not work for them.
func (in *Inputs) binds(r *Rule) bool { return r.Shared() || in.forced(r) }

// step collects a failover step's records of family f. A step that works only in the other family is selected
// too, so that A and AAAA point to the same nodes, unless the clients of f can be served further down the ladder.
func (c *Chooser) step(in *Inputs, r *Rule, f Family, s *step, p pass, res *Result, t *Trace) bool {
	if c.stepRecords(in, r, f, s, p, res, t) {
		return true
	}
	if r.orderPerFamily || c.borrows || !r.under(in).stepEligible(s, p) {
		return false
	}
	if p.stage.within(Late, Accepting) && r.holdsFamily(s, f) {
		return false // an open port in the other family is no reason to answer with a closed one
	}
	// A name with a writer has no other place for its clients, not even the last resort.
	lost := r.needsWriter == nil && r.holdsFamily(s, f)
	leftToEmpty := lost && f == V4 && !in.revives(r) // for IPv6, see servedOverIPv4
	if c.borrows = leftToEmpty || r.under(in).servesElsewhere(s, f); c.borrows {
		return false
	}
	if s.site != NoSite {
		t.site(s.site, Serves)
	} else {
		t.note(s.name, Serves)
	}
	if lost && in.revives(r) {
		// This address family may be unreachable only from this server, so return the records
		// anyway.
		t.stage(AsIfLive)
		res.Stage = AsIfLive
		c.stepRecords(in, r, f, s, pass{stage: AsIfLive}, res, t)
	}
	return true
}

// servesElsewhere reports whether clients of family f can get working records, although a pass has none for them in
// the step that serves the other family.
func (fo failover) servesElsewhere(s *step, f Family) bool {
	// Clients prefer IPv6. With a standby's AAAA records, most would leave a step that works as it was meant to.
	if meantForIPv4 := f == V6 && !fo.expectsFamily(s, V6); meantForIPv4 {
		return false
	}
	weakest := pass{stage: Reached, without: bothFamilies &^ f.set()}
	if fo.in.binds(fo.Rule) {
		return fo.stepEligible(s, weakest)
	}
	return fo.firstIn(weakest) >= 0
}

// stepRecords adds a step's eligible records of family f, and reports whether there are any.
func (c *Chooser) stepRecords(in *Inputs, r *Rule, f Family, s *step, p pass, res *Result, t *Trace) bool {
	if s.site != NoSite {
		return c.take(in, r, f, s.site, p, res, t)
	}
	if s.parts != nil {
		for i := range s.parts {
			c.stepRecords(in, r, f, &s.parts[i], p, res, t)
			slices.Sort(c.candidates) // a node may also be in one of the step's sites
			c.candidates = slices.Compact(c.candidates)
		}
		res.Site = NoSite
		if len(c.candidates) > 0 && p.floors && !r.under(in).stepEligible(s, p) {
			t.note(s.name, whyOther)
			c.candidates = c.candidates[:0]
		}
		return len(c.candidates) > 0
	}
	i := s.record[f]
	if i < 0 {
		t.note(s.name, whyNoRecord)
		return false
	}
	if p.floors {
		// A and AAAA must point to the same node.
		if o := s.record[1-f]; o >= 0 && !r.eligible(in, &r.family[1-f].members[o], p.stage).counts() {
			t.note(s.name, whyOther)
			return false
		}
	}
	c.candidate(in, r, f, i, p.stage, t)
	if len(c.candidates) == 0 {
		return false
	}
	res.Site = r.family[f].members[i].site
	return true
}

// active returns the step activated by a command or an earlier failure, or -1.
func (r *Rule) active(in *Inputs) int {
	if n := in.now(r); n != nil && n.Active > 0 && int(n.Active) <= len(r.steps) {
		return int(n.Active) - 1
	}
	if r.Spec.ByHand && r.FailsOver() {
		return 0 // even before the first decision, health must not choose the step
	}
	return -1
}

// forced reports whether the active step is used regardless of its verdict.
func (in *Inputs) forced(r *Rule) bool {
	n := in.now(r)
	return n != nil && n.Forced
}

// revives reports whether down records may be returned when nothing is live.
func (in *Inputs) revives(r *Rule) bool {
	return in.forced(r) || r.Spec.Empty == steertxt.EmptyAll || r.Spec.Empty == steertxt.EmptyHold
}

// neverHadWriter reports whether the rule needs a writer but has never seen one.
func (r *Rule) neverHadWriter(in *Inputs) bool {
	return r.needsWriter != nil && r.steps != nil && r.active(in) < 0
}

// familiesOf returns the families in which a step has records.
func (r *Rule) familiesOf(s *step) (set familySet) {
	for f := range Family(families) {
		if r.holdsFamily(s, f) {
			set |= f.set()
		}
	}
	return set
}

// expectsFamily reports whether a step has a record of family f that does not await its first verdict. Until then,
// a family that was just added to the step cannot count as lost.
func (fo failover) expectsFamily(s *step, f Family) bool {
	if s.site != NoSite {
		for _, i := range fo.family[f].bySite[s.site].members {
			if fo.established(f, int(i)) {
				return true
			}
		}
		return false
	}
	for i := range s.parts {
		if fo.expectsFamily(&s.parts[i], f) {
			return true
		}
	}
	return s.record[f] >= 0 && fo.established(f, s.record[f])
}

// established reports whether a record does not await its first verdict. As a closure, it would make queries allocate.
func (fo failover) established(f Family, record int) bool {
	return fo.eligible(fo.in, &fo.family[f].members[record], Normal) != Awaited
}

func (r *Rule) holdsFamily(s *step, f Family) bool {
	if s.site != NoSite {
		return len(r.family[f].bySite[s.site].members) > 0
	}
	for i := range s.parts {
		if r.holdsFamily(&s.parts[i], f) {
			return true
		}
	}
	return s.record[f] >= 0
}
