package steer

import (
	"slices"

	"geodns/internal/health"
)

// A mail server with a full queue passes its check, but defers all mail. With plain DNS, a sender would try the host's
// next address. So an answer that has only such servers also gets the best ones that receive mail. The former stay in the
// answer, because they may defer only the probe's mail.

// CanAddAddresses reports whether a rule's answers can lack live addresses or hosts that its clients may also use.
// Clients of a shared failover may not.
func (r *Rule) CanAddAddresses() bool {
	if r.Kind() == Targets {
		return r.answers > 0
	}
	choosesSite := (r.ranking != nil || r.def != NoSite) && len(r.sites) > 1
	leavesOut := choosesSite || len(r.steps) > 1 || r.answers > 0
	return leavesOut && r.Kind() == Addresses && !r.Shared() && !r.Spec.ByHand
}

// someDefers reports whether the rule has a mail server that defers mail.
func (in *Inputs) someDefers(r *Rule) bool {
	return in.Verdicts.Any(health.Deferring) && in.someHas(r, health.Deferring)
}

// addReceivers adds to a picked answer whose mail servers all defer mail. The added records come first, because
// SignedSet.Fit keeps the first record if it has no signature for all.
func (c *Chooser) addReceivers(in *Inputs, r *Rule, f Family, order []SiteID, res *Result, t *Trace) {
	if res.Pick == nil || !in.someDefers(r) || !res.Stage.IsLive() || !r.CanAddAddresses() || in.forced(r) {
		return
	}
	fam := &r.family[f]
	for _, i := range res.Pick {
		if x := &fam.members[i]; !in.hasMark(x, health.Deferring) || r.eligible(in, x, Receiving) == Eligible {
			return
		}
	}
	found := append(c.found[:0], c.candidates...)
	second := *res
	second.Pick = nil
	if !c.collectReceivers(in, r, f, order, &second) {
		c.candidates = append(c.candidates, found...) // Fit may need them
		return
	}
	c.pick(in, r, fam, &second, nil)
	both := c.reservePicks(len(second.Pick) + len(res.Pick))
	copy(both[copy(both, second.Pick):], res.Pick)
	res.Pick = both
	res.Scope = max(res.Scope, second.Scope)
	res.Widened = Receiving
	if second.Site != res.Site {
		res.Site = NoSite
	}
	if t.on() {
		t.candidates(slices.Compact(slices.Sorted(slices.Values(slices.Concat(found, c.candidates)))))
		t.picked(both, nil)
	}
}

// collectReceivers replaces the candidates with the client's best records that receive mail, and reports whether there
// are any. A failover's active step does not change.
func (c *Chooser) collectReceivers(in *Inputs, r *Rule, f Family, order []SiteID, res *Result) bool {
	p := pass{stage: Receiving}
	if r.steps == nil {
		return c.collect(in, r, f, p, order, res, nil)
	}
	c.candidates = c.candidates[:0]
	if c.stepRecords(in, r, f, &r.steps[c.chosenStep], p, res, nil) {
		return true // answers= has left them out
	}
	for i := range r.steps {
		if c.stepRecords(in, r, f, &r.steps[i], p, res, nil) {
			return true
		}
	}
	return false
}

// addReceivingHosts adds to a short MX or SRV answer, wherever all hosts that it has for a priority or a need defer mail.
// All subsets of such hosts are signed.
func (c *Chooser) addReceivingHosts(in *Inputs, r *Rule, answer []uint16, res *Result) []uint16 {
	if !in.someDefers(r) {
		return answer
	}
	for _, needs := range [...][]need{r.tiers, r.needs} {
		for i := range needs {
			if spare := c.spareReceivers(in, r, &needs[i]); len(spare) > 0 {
				drawn := below(mix(in.Draw), uint64(len(spare)))
				answer = append(answer, c.promote(spare[drawn:drawn+1], inAnswer)...)
				res.Widened = Receiving
			}
		}
	}
	return answer
}

// spareReceivers returns the candidates for a need that receive mail, or nil if the answer has such a host. The result uses
// c.candidates.
func (c *Chooser) spareReceivers(in *Inputs, r *Rule, n *need) []uint16 {
	spare := c.candidates[:0]
	for _, i := range n.hosts {
		if c.graded[i].place == leftOut || r.worksIn(in, &r.hosts[i], Receiving)&n.over == 0 {
			continue
		}
		if c.graded[i].place == inAnswer {
			return nil
		}
		spare = append(spare, i)
	}
	return spare
}
