package steer

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
)

// A busy node that is removed passes its clients to the next one, which then fails too, and the first node to return
// gets them all. This file recognises such a cascade, and choose_widen.go ends it.

const (
	// CascadeLasts is how long clients stay spread after the last sign of a cascade. Spreading removes the sign, so
	// its absence does not show that the peak is over.
	CascadeLasts = 2 * time.Minute
	// cascadeRecheck is how often a cascade that is over looks whether its nodes are back.
	cascadeRecheck = 10 * time.Second
)

// Cascade is the time for which a rule's clients are spread. The zero value means that they are not.
type Cascade struct {
	// Since is when the clients were spread. Until is the earliest end, or zero while the sign lasts.
	Since, Until time.Time
}

// cascadeMemory is a rule's memory of cascading failures. It is not stored, so a restarted server spreads no clients
// until it sees the sign again.
type cascadeMemory struct {
	Cascade
	// copesAt outlasts the cascade while most records are out, or the same failures would begin the next one.
	copesAt copingTimes
}

func (m *cascadeMemory) isEmpty() bool { return m.Since.IsZero() && len(m.copesAt) == 0 }

func (m *cascadeMemory) equal(o *cascadeMemory) bool {
	return m.Cascade == o.Cascade && maps.Equal(m.copesAt, o.copesAt)
}

// Cascade returns a rule's cascade.
func (lp *LiveProgram) Cascade(r *Rule) Cascade { return lp.recallCascade(r).Cascade }

func (lp *LiveProgram) recallCascade(r *Rule) cascadeMemory {
	if r.Number >= lp.States.Len() || lp.States.At(r.Number) == nil {
		return cascadeMemory{}
	}
	return lp.States.At(r.Number).cascade
}

// nextCascade returns a rule's next memory, the value of QueryState.SpreadOver, and when to look again.
func (r *Rule) nextCascade(in *Inputs, was cascadeMemory, at time.Time) (next cascadeMemory, over Stage, again time.Time) {
	if !r.widens() || in.Slots == nil || (was.isEmpty() && !in.Verdicts.Any(health.Busy)) {
		return next, Normal, again
	}
	records := r.listOwnRecords(in)
	found := r.surveyOutage(in, records)
	if was.isEmpty() && !found.sign {
		return next, Normal, again
	}
	next.copesAt = r.nextCopingTimes(in, records, was.copesAt, at)
	copesAt := r.findCopingTime(in, records, next.copesAt)
	someCopes := !copesAt.IsZero() && !at.Before(copesAt)
	if !someCopes || found.canSpread {
		next.Cascade, again = was.advance(found.sign && !someCopes, found.returning, at)
	}
	switch {
	case next.Since.IsZero() && found.mostAreOut:
		return next, Normal, again
	case next.Since.IsZero():
		return cascadeMemory{}, Normal, again
	case someCopes:
		return next, Passing, again
	}
	return next, Serving, due.First(again, copesAt)
}

// advance begins, continues or ends a cascade, and returns when to look again.
func (c Cascade) advance(sign, returning bool, at time.Time) (next Cascade, again time.Time) {
	if sign {
		return Cascade{Since: cmp.Or(c.Since, at)}, again
	}
	if c.Since.IsZero() {
		return next, again
	}
	next = Cascade{Since: c.Since, Until: cmp.Or(c.Until, at.Add(CascadeLasts))}
	switch {
	case at.Before(next.Until):
		return next, next.Until
	case returning: // damping can last longer, and without those nodes the cascade would start again
		return next, at.Add(cascadeRecheck)
	}
	return Cascade{}, again
}

// outage is what holds for the records of some type of a rule.
type outage struct {
	mostAreOut bool
	sign       bool // they show the sign of a cascade
	returning  bool // most are out, and a busy one is on its way back
	canSpread  bool // the stage Passing has more than a single record that is up
}

func (r *Rule) surveyOutage(in *Inputs, records []ownRecord) (found outage) {
	var counts [ofTargets + 1]outageCount
	for _, x := range records {
		counts[x.of].add(in, r, x.member, x.site)
	}
	for i := range counts {
		found.mostAreOut = found.mostAreOut || counts[i].mostAreOut()
		found.canSpread = found.canSpread || counts[i].passes || counts[i].all.records-counts[i].out.records > 1
		found.sign = found.sign || counts[i].showsCascade()
		found.returning = found.returning || (counts[i].mostAreOut() && counts[i].returning)
	}
	return found
}

// outageCount counts the undrained records of one type.
type outageCount struct {
	all, out                siteCount
	busy, passes, returning bool // true of some record that is out
}

// siteCount counts records, and notices whether they are at more than one site.
type siteCount struct {
	records int
	last    SiteID
	several bool
}

func (c *siteCount) add(site SiteID) {
	c.several = c.several || (c.records > 0 && site != c.last)
	c.last = site
	c.records++
}

func (c *outageCount) add(in *Inputs, r *Rule, x *member, site SiteID) {
	w := r.eligible(in, x, Steady)
	if w == Drained {
		return
	}
	c.all.add(site)
	if w != Down {
		return
	}
	c.out.add(site)
	passes := r.eligible(in, x, Passing) == Eligible
	c.passes = c.passes || passes
	if r.isBusy(in, x) {
		c.busy = true
		c.returning = c.returning || passes
	}
}

func (c *outageCount) mostAreOut() bool { return c.out.records > 1 && 2*c.out.records > c.all.records }

// showsCascade reports whether load is the likely cause. Fewer failures, or those of one site, are more often real faults.
func (c *outageCount) showsCascade() bool {
	return c.busy && c.mostAreOut() && c.out.several == c.all.several
}

// isBusy reports whether a member is out only because of failures that look like load.
func (r *Rule) isBusy(in *Inputs, x *member) bool {
	return in.hasMark(x, health.Busy) && r.eligible(in, x, Serving) == Eligible
}

// hasMark reports whether some target of a member, or of its host's addresses, has a mark.
func (in *Inputs) hasMark(x *member, mark health.Mark) (some bool) {
	x.eachAddress(func(a *member) { some = some || in.hasMark(a, mark) })
	for _, local := range x.targets {
		some = some || in.Verdicts.Has(mark, in.Slots[local])
	}
	return some
}

// A cascade gives every serving node a share of the clients. If one node copes with its share, load does not explain why
// the others still fail. The functions below find out when that is so.

const (
	// copesAfter is how long a node must pass its probes during a cascade. Cached answers first delay its share of the
	// clients, so it has then borne that share for about half a minute.
	copesAfter = 40 * time.Second
	// copesAfterVerdicts is the same for slow checks, in multiples of the time for a verdict.
	copesAfterVerdicts = 5
)

// ownRecord is a record that answers can have, and whose health counts.
type ownRecord struct {
	*member
	of    int // a Family, or ofTargets
	site  SiteID
	spare bool // its weight or priority gives it no share of the clients
}

func (r *Rule) listOwnRecords(in *Inputs) (list []ownRecord) {
	for f := range Family(families) {
		for i := range r.family[f].members {
			if x := in.Member(r, f, i); !x.Stray() {
				isWeightless := r.family[f].weights != nil && x.Weight == 0
				list = append(list, ownRecord{x.member, int(f), x.SiteID, isWeightless})
			}
		}
	}
	for i := range r.hosts {
		if h := &r.hosts[i]; !h.foreign() {
			isBackup := slices.ContainsFunc(r.hosts, func(other host) bool { return other.priority < h.priority })
			list = append(list, ownRecord{&h.member, ofTargets, h.addresses()[0].site, isBackup})
		}
	}
	return list
}

// copingTimes holds when each record that passes its probes will have done so for long enough, by its ID.
type copingTimes map[string]time.Time

func (r *Rule) nextCopingTimes(in *Inputs, records []ownRecord, was copingTimes, at time.Time) copingTimes {
	next := copingTimes{}
	usual := max(copesAfter, copesAfterVerdicts*r.failureSpan(in))
	for _, x := range records {
		if x.spare || r.eligible(in, x.member, Passing) != Eligible {
			continue
		}
		wait := usual
		if in.hasMark(x.member, health.Busy) {
			wait *= 2 // it has just emptied its queue, which takes a while to fill again
		}
		next[x.id()] = cmp.Or(was[x.id()], at.Add(wait))
	}
	return next
}

// findCopingTime returns from when all clients have a record that copes. It is zero if some clients are spread over
// records of which none passes. The clients of each type and of each only=yes have records of their own.
func (r *Rule) findCopingTime(in *Inputs, records []ownRecord, times copingTimes) (latest time.Time) {
	groups := [][]SiteID{nil}
	if r.Confines() {
		groups = append(groups, r.mapping.Confined...)
	}
	for _, sites := range groups {
		var serving [ofTargets + 1]int
		var earliest [ofTargets + 1]time.Time
		for _, x := range records {
			allowed := sites == nil || slices.Contains(sites, x.site)
			if allowed && r.eligible(in, x.member, Serving) == Eligible {
				serving[x.of]++
				earliest[x.of] = due.First(earliest[x.of], times[x.id()])
			}
		}
		for of, copesAt := range earliest {
			if serving[of] > 1 && copesAt.IsZero() {
				return time.Time{}
			}
			latest = due.Later(latest, copesAt)
		}
	}
	return latest
}
