package explain

import (
	"cmp"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// sites returns a site selection step for each fallback stage that was tried and had candidates.
// live is the number of live records.
func (ch *chain) sites(live int) []Step {
	if ch.choice.Result.Widened != steer.Normal {
		return []Step{ch.widenedSites()}
	}
	var steps []Step
	last := ch.stage()
	for st := steer.Normal; st < min(last, steer.LastResort); st++ {
		tried := slices.ContainsFunc(ch.choice.Steps, func(x steer.TraceStep) bool { return x.Stage == st })
		if st == steer.PartlyLive || st == steer.Reached {
			// Each of them repeats the step before it, unless it found the active step.
			tried = slices.ContainsFunc(ch.choice.Steps, func(x steer.TraceStep) bool { return x.Stage == st && x.Why == steer.Serves })
		}
		shown := st.IsLive() && live > 0
		if last == steer.OtherFamily {
			shown = tried
		}
		if shown {
			steps = append(steps, ch.pass(st))
		}
	}
	if last.HasOwnRecords() {
		steps = append(steps, ch.pass(last))
	}
	return steps
}

func (ch *chain) pass(st steer.Stage) Step {
	s := newStep("sites", "policy="+ch.r.PolicyName())
	if st == steer.BelowFloor {
		s.Note += "; " + ch.retryWhy()
	}
	if st == steer.AsIfLive && !ch.servedOverIPv4() {
		s.Note += "; no allowed site is live, so nodes that are down count as live (empty=" + emptyName(ch.r.Spec) + ")"
	}
	switch {
	case len(ch.r.Order()) > 0:
		ch.failover(&s, st)
	case ch.choice.Ranked != nil:
		ch.inOrder(&s, st)
	default:
		ch.unranked(&s, st)
	}
	return s
}

// retryWhy says why the sites are tried a second time, and what is no longer asked of them.
func (ch *chain) retryWhy() string {
	what := "no site is up"
	if stays := ch.r.Shared() || ch.m.ActiveStep(ch.r).Unproven; stays && ch.m.ActiveIndex(ch.r) >= 0 {
		what = "the active choice is not up"
	}
	liveOverIPv4 := func(m steer.Member) bool { return m.At(steer.BelowFloor) != m.At(steer.Normal) }
	dualStack := len(ch.m.Members(ch.r, wire.TypeA)) > 0 && len(ch.m.Members(ch.r, wire.TypeAAAA)) > 0
	switch {
	case ch.r.Spec.Floor != steertxt.Floor{}:
		return what + "; retrying without a minimum number of live nodes (floor=)"
	case slices.ContainsFunc(ch.members, liveOverIPv4):
		return what + " in both address families; retrying with IPv4 alone"
	case dualStack:
		return what + " in both address families; retrying with " + ch.typ() + " alone"
	}
	return what
}

// considered returns the last trace entry in stage st that satisfies match, or nil.
func (ch *chain) considered(st steer.Stage, match func(*steer.TraceStep) bool) *steer.TraceStep {
	for i := len(ch.choice.Steps) - 1; i >= 0; i-- {
		if x := &ch.choice.Steps[i]; x.Stage == st && match(x) {
			return ch.withFlakyReason(*x)
		}
	}
	return nil
}

func (ch *chain) site(st steer.Stage, id steer.SiteID) *steer.TraceStep {
	return ch.considered(st, func(x *steer.TraceStep) bool { return x.Member < 0 && x.Site == id })
}

// siteItem returns the report item for a site, including its live and required record counts.
func (ch *chain) siteItem(id steer.SiteID) Item {
	it := Item{Name: ch.m.SiteName(ch.r, id)}
	if len(ch.r.Spec.CNAMEs) > 0 {
		return it
	}
	if live, of, need := ch.m.Floor(ch.r, ch.f, id); of > 0 {
		it.Floor = &Floor{Live: live, Of: of, Need: need}
	}
	return it
}

// inOrder lists the sites by rank and marks the first that is up.
func (ch *chain) inOrder(s *Step, st steer.Stage) {
	var list []tried
	for _, k := range ch.r.Rank(ch.m.Located(&ch.choice.Result)) {
		list = append(list, tried{Item: ch.siteItem(k.Site), TraceStep: ch.site(st, k.Site), step: k.Step})
	}
	if !s.addCandidates(list, false) && len(ch.choice.Candidates) > 0 && st == ch.stage() {
		s.Note += "; no site is up: using records that belong to no site"
	}
	for id := range steer.SiteID(ch.r.Sites()) {
		if it := ch.siteItem(id); ch.only && !slices.ContainsFunc(list, func(x tried) bool { return x.Name == it.Name }) {
			it.Why = "is not allowed for this client (only=yes)"
			s.Out = append(s.Out, it)
		}
	}
}

// tried is a site or failover step with its trace entry, which is nil if it was not considered.
type tried struct {
	Item
	*steer.TraceStep
	step int // equal for the parts of a+b
	// unused is why a failover step gets no clients if a later step is active.
	unused string
}

// addCandidates sorts the candidates into s.In and s.Out and reports whether one was chosen. If exclusive
// is set, all candidates after the chosen step go into s.Out.
func (s *Step) addCandidates(list []tried, exclusive bool) bool {
	winner, step := "", 0
	for _, x := range list {
		excluded := exclusive && x.step != step
		switch {
		case winner != "" && exclusive && x.step < step:
			x.Item.Why = x.unused
		case winner != "" && (excluded || x.TraceStep == nil):
			x.Item.After, x.Item.Why = winner, winner+" comes first"
		case x.TraceStep == nil:
			x.Item.Why = "was not considered"
		case x.TraceStep.Why == "":
			winner, step = cmp.Or(winner, x.Name), x.step
			s.In = append(s.In, x.Item)
			continue
		default:
			if x.Item.Why = x.TraceStep.Why; x.Item.Why == steer.Serves {
				winner, step = cmp.Or(winner, x.Name), x.step
			}
		}
		s.Out = append(s.Out, x.Item)
	}
	return winner != ""
}

// failover lists the failover steps, starting with the active one, and marks the first that is
// up.
func (ch *chain) failover(s *Step, st steer.Stage) {
	names := ch.r.Order()
	var list []tried
	for i, step := range ch.r.Steps(ch.f) {
		parts := step.Parts
		if parts == nil {
			parts = []steer.Step{step}
		}
		for _, p := range parts {
			if p.Empty && p.Site == steer.NoSite && !step.Empty {
				continue // a part of the other family, such as one half of an address pair
			}
			it := Item{Name: p.Name}
			if p.Site != steer.NoSite {
				it = ch.siteItem(p.Site)
			}
			entry := ch.considered(st, func(x *steer.TraceStep) bool {
				if x.Member >= 0 {
					return p.Site == steer.NoSite && x.Member == p.Record
				}
				sameSite := p.Site != steer.NoSite && x.Site == p.Site
				return x.What == p.Name || x.What == names[i] || sameSite
			})
			if ofWholeStep := entry != nil && step.Parts != nil && entry.What == names[i]; ofWholeStep && entry.Why != steer.Serves {
				entry.Why = names[i] + " " + entry.Why // the part itself may be in order
			}
			list = append(list, tried{Item: it, TraceStep: entry, step: i, unused: ch.unusedReason(p, it.Floor)})
		}
	}
	if active := ch.m.ActiveIndex(ch.r); active >= 0 {
		s.Note += "; the active choice is " + names[active]
		if ch.m.ActiveStep(ch.r).By == steer.ByForce {
			s.Note += " (forced)"
		}
		if ch.r.Spec.ByHand {
			s.Note += ", and failover=manual allows no other"
		}
		other := func(x tried) bool { return x.step != active }
		list = append(slices.DeleteFunc(slices.Clone(list), other), slices.DeleteFunc(list, func(x tried) bool { return !other(x) })...)
	}
	s.addCandidates(list, true)
}

// bypassedStep returns the active failover step if it has no live record of the family, so that another step answers.
func (ch *chain) bypassedStep() string {
	if report.StandIn(ch.m, ch.r, ch.f, ch.choice.Candidates) == "" {
		return ""
	}
	for i := range ch.members {
		m := &ch.members[i]
		inActiveStep := !m.Stray() && report.StandIn(ch.m, ch.r, ch.f, []uint16{uint16(i)}) == ""
		if inActiveStep && m.At(steer.Normal) == steer.Eligible {
			return "" // the step is passed over for another reason, such as its load
		}
	}
	return report.ActiveName(ch.m, ch.r)
}

// unusedReason says why a failover step gets no clients while a later step is active. The trace has no reason, because
// the active step is tried first.
func (ch *chain) unusedReason(p steer.Step, floor *Floor) string {
	isRecord := p.Site == steer.NoSite && p.Record >= 0
	switch {
	case isRecord && ch.avoided(p.Record), p.Site != steer.NoSite && ch.siteAvoided(p.Site):
		return isFlaky
	case isRecord && ch.members[p.Record].At(steer.Normal) != steer.Eligible:
		return ch.members[p.Record].At(steer.Normal).String()
	case floor != nil && floor.Live < floor.Need:
		return "has too few live nodes"
	}
	return "another choice is active"
}

// unranked adds the sites to s when there is no ranking, in which case the answer may include
// several sites.
func (ch *chain) unranked(s *Step, st steer.Stage) {
	if ch.r.Ranks() {
		s.Note += ", client location unknown"
	}
	byDefault := ch.choice.Result.Site != steer.NoSite && st == ch.stage()
	for id := range steer.SiteID(ch.r.Sites()) {
		it := ch.siteItem(id)
		x := ch.site(st, id)
		switch {
		case x != nil && x.Why != "":
			it.Why = x.Why
		case len(ch.r.Spec.CNAMEs) > 0 && ch.choice.Result.Pick == nil && x == nil:
			it.Why = "the client location is unknown"
		case byDefault && id != ch.choice.Result.Site:
			it.Why = "default=" + ch.m.SiteName(ch.r, ch.choice.Result.Site)
		case st == ch.stage() && !ch.hasCandidate(id), st != ch.stage() && x == nil:
			it.Why = ch.emptySiteReason(id)
		default:
			s.In = append(s.In, it)
			continue
		}
		s.Out = append(s.Out, it)
	}
	if slices.ContainsFunc(ch.choice.Candidates, func(i uint16) bool { return ch.members[i].Site == nil }) {
		s.In = append(s.In, Item{Name: "", Why: "records without a site"})
	}
}

func (ch *chain) hasCandidate(id steer.SiteID) bool {
	name := ch.m.SiteName(ch.r, id)
	return slices.ContainsFunc(ch.choice.Candidates, func(i uint16) bool { return ch.members[i].SiteName() == name })
}

func (ch *chain) emptySiteReason(id steer.SiteID) string {
	if _, of, _ := ch.m.Floor(ch.r, ch.f, id); of == 0 {
		return "has no " + ch.typ() + " record"
	}
	if ch.siteAvoided(id) {
		return isFlaky
	}
	return "has no live record"
}
