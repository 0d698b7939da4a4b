package steer

import (
	"cmp"
	"time"

	"geodns/internal/health"
)

// A busy node that is removed passes its clients to the next one, which then fails too, and the first node to return
// gets them all. This file recognises such a cascade, and widen.go ends it.

const (
	// CascadeLasts is how long clients stay spread after the last sign of a cascade. Spreading removes the sign, so
	// its absence does not show that the peak is over.
	CascadeLasts = 5 * time.Minute
	// cascadeRecheck is how often a cascade that is over looks whether its nodes are back.
	cascadeRecheck = 10 * time.Second
)

// Cascade is a rule's memory of cascading failures. The zero value means that there are none.
type Cascade struct {
	// Since is when the clients were spread. Until is the earliest end, or zero while the sign lasts.
	Since, Until time.Time
}

// Cascade returns a rule's cascade.
func (lp *LiveProgram) Cascade(r *Rule) Cascade {
	if r.Number >= lp.States.Len() || lp.States.At(r.Number) == nil {
		return Cascade{}
	}
	return lp.States.At(r.Number).cascade
}

// nextCascade returns a rule's next Cascade, and when to look again.
func (r *Rule) nextCascade(in *Inputs, was Cascade, at time.Time) (next Cascade, again time.Time) {
	if !r.widens() || in.Slots == nil {
		return next, again
	}
	sign, returning := r.surveyCascade(in)
	if sign {
		return Cascade{Since: cmp.Or(was.Since, at)}, again
	}
	if was.Since.IsZero() {
		return next, again
	}
	next = Cascade{Since: was.Since, Until: cmp.Or(was.Until, at.Add(CascadeLasts))}
	switch {
	case at.Before(next.Until):
		return next, next.Until
	case returning: // damping can last longer, and without those nodes the cascade would start again
		return next, at.Add(cascadeRecheck)
	}
	return Cascade{}, again
}

// surveyCascade reports whether the records of some type show the sign of a cascade, and whether a busy one is on its way back.
func (r *Rule) surveyCascade(in *Inputs) (sign, returning bool) {
	if !in.Verdicts.Any(health.Busy) {
		return false, false
	}
	var counts [ofTargets + 1]outageCount
	for f := range Family(families) {
		for i := range r.family[f].members {
			if x := in.Member(r, f, i); !x.Stray() {
				counts[f].add(in, r, x.member, x.SiteID)
			}
		}
	}
	for i := range r.hosts {
		if h := &r.hosts[i]; !h.foreign() {
			counts[ofTargets].add(in, r, &h.member, h.addresses()[0].site)
		}
	}
	for i := range counts {
		sign = sign || counts[i].showsCascade()
		returning = returning || counts[i].returning
	}
	return sign, returning
}

// outageCount counts the undrained records of one type.
type outageCount struct {
	all, out        siteCount
	busy, returning bool // true of some record that is out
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
	if r.isBusy(in, x) {
		c.busy = true
		c.returning = c.returning || (in.hasMark(x, health.Reached) && !in.hasMark(x, health.Flaky))
	}
}

// showsCascade reports whether load is the likely cause. Fewer failures, or those of one site, are more often real faults.
func (c *outageCount) showsCascade() bool {
	mostAreOut := c.out.records > 1 && 2*c.out.records > c.all.records
	return c.busy && mostAreOut && c.out.several == c.all.several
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
