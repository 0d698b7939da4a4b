package steer

import (
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// The ladder finds the best records, but an answer with only those can overload them. So three stages widen what it has
// found: Serving or Passing during a cascade, and otherwise Restarted. None moves a failover.

// widens reports whether the rule's answers can be widened. A name has only one writer.
func (r *Rule) widens() bool { return r.Spec.Widens && r.usesService && r.needsWriter == nil }

// SpreadOver returns the stage whose records share a rule's clients during a Cascade, or Normal.
func (in *Inputs) SpreadOver(r *Rule) Stage {
	if n := in.now(r); n != nil {
		return n.SpreadOver
	}
	return Normal
}

// cascades reports whether the rule's clients are spread: see Cascade.
func (in *Inputs) cascades(r *Rule) bool { return in.SpreadOver(r) != Normal }

// widerStage returns the stage whose records join the rule's answers, or Normal if none do.
func (in *Inputs) widerStage(r *Rule) Stage {
	switch {
	case in.cascades(r):
		return in.SpreadOver(r)
	// ramp= asks for a slow return.
	case in.Verdicts.Any(health.Restarted) && in.Slots != nil && r.widens() && r.Spec.Ramp == 0:
		return Restarted
	}
	return Normal
}

// IsSpread reports whether a cascade has widened the answer.
func (res *Result) IsSpread() bool { return res.Widened == Serving || res.Widened == Passing }

// widensAt reports whether a wider stage applies to what the ladder has found.
func widensAt(wider, found Stage) bool {
	if wider == Restarted {
		return found.IsLive()
	}
	return wider != Normal && found.HasOwnRecords()
}

// widen replaces the candidates that the ladder has found with those of the wider stage. spread is as in pass.
func (c *Chooser) widen(in *Inputs, r *Rule, f Family, spread bool, order []SiteID, res *Result) {
	stage := in.widerStage(r)
	if len(c.candidates) == 0 || !widensAt(stage, res.Stage) {
		return
	}
	found := append(c.found[:0], c.candidates...)
	wider := *res
	p := pass{stage: stage, floors: stage == Restarted && res.Stage == Normal, spread: spread}
	c.candidates = c.candidates[:0]
	switch {
	case r.steps != nil:
		c.stepRecords(in, r, f, &r.steps[c.chosenStep], p, &wider, nil)
	case stage == Restarted:
		c.collect(in, r, f, p, order, &wider, nil)
	default:
		c.collectServing(in, r, f, spread, order, &wider)
	}
	if len(c.candidates) == 0 || (stage == Restarted && c.hasOnlySteady(in, r, f)) {
		c.candidates = append(c.candidates[:0], found...)
		return
	}
	if stage == Restarted {
		c.candidates = append(c.candidates, found...)
	}
	slices.Sort(c.candidates) // restore zone order, which rotation relies on
	c.candidates = slices.Compact(c.candidates)
	res.Scope = wider.Scope
	if stage == Restarted && slices.Equal(c.candidates, found) {
		return
	}
	res.Widened = stage
	for _, i := range c.candidates {
		if r.family[f].members[i].site != res.Site {
			res.Site = NoSite
		}
	}
}

// hasOnlySteady reports whether no candidate needs a wider stage.
func (c *Chooser) hasOnlySteady(in *Inputs, r *Rule, f Family) bool {
	for _, i := range c.candidates {
		if r.eligible(in, &r.family[f].members[i], Steady) != Eligible {
			return false
		}
	}
	return true
}

// collectServing collects the records of a cascade's stage at all sites that the client may use.
func (c *Chooser) collectServing(in *Inputs, r *Rule, f Family, spread bool, order []SiteID, res *Result) {
	stage := in.widerStage(r)
	switch {
	case r.pick == steertxt.PickSticky && !in.NoClient && c.collectHome(in, r, f, spread, order, res):
		return
	case c.reach.Only:
		if c.reach.Partial {
			order = c.allSites(in, c.ranking, res)
		}
		for _, s := range order {
			c.take(in, r, f, s, pass{stage: stage}, res, nil)
		}
	default:
		for i := range r.family[f].members {
			// A located client gets records without a site only if no site is up.
			if order == nil || r.family[f].members[i].site != NoSite {
				c.candidate(in, r, f, i, stage, nil)
			}
		}
	}
	if spread {
		c.filterAdmitted(in, r, f, nil)
	}
}

// collectHome keeps a sticky client on the nodes that it gets when all are up, and reports whether one of them serves.
// If only live nodes kept their clients, each node that returns would get more than its share, and fail again.
func (c *Chooser) collectHome(in *Inputs, r *Rule, f Family, spread bool, order []SiteID, res *Result) bool {
	if !c.collect(in, r, f, pass{stage: AsIfLive, floors: true, spread: spread}, order, res, nil) {
		return false
	}
	usual := min(max(r.answers, 1), len(c.candidates))
	c.sticky(in, &r.family[f], c.candidates, usual)
	home := c.candidates
	c.candidates = c.candidates[:0]
	for at, i := range home {
		c.candidate(in, r, f, int(i), in.widerStage(r), nil)
		if at+1 == usual && len(c.candidates) == 0 {
			return false // none of the client's own nodes serves
		}
	}
	return true
}

// widenHosts adds the MX or SRV hosts of the wider stage to the candidates. It removes none, so every need stays met.
func (c *Chooser) widenHosts(in *Inputs, r *Rule, res *Result) {
	stage := in.widerStage(r)
	if stage == Normal {
		return
	}
	for i := range r.hosts {
		if r.worksIn(in, &r.hosts[i], stage) == 0 {
			continue
		}
		h := &c.graded[i]
		if h.place == leftOut || stage != Restarted {
			res.Widened = stage
		}
		h.place = candidate
		h.grade[bothFamilies] = Steady // a short answer draws among the best of each priority
	}
}
