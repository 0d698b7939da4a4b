package steer

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/health"
)

// A cascade gives every serving node a share of the clients. If one node copes with its share, load does not explain why
// the others still fail. This file finds out when that is so.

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
