package steer

import (
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
)

// This file implements empty=hold for policies other than failover. It remembers all records that
// were live shortly before the last one failed. Each server detects simultaneous failures in a
// different order, so holding only the very last record would be arbitrary. Time alone does not separate
// two outages either, because a busy server finds simultaneous failures far apart.

// LastLiveSet marks the records to return when nothing is live. It has one bitset each for A, AAAA, and MX
// or SRV (ofTargets).
type LastLiveSet [3][]uint64

func (k LastLiveSet) equal(o LastLiveSet) bool {
	return slices.EqualFunc(k[:], o[:], slices.Equal)
}

// keptSet is a comparable form of LastLiveSet that stays valid across zone versions. Each string
// concatenates fixed-length addresses or target names in wire form.
type keptSet [3]string

// losses holds the time at which each recently live record became unavailable.
type losses [3]map[string]time.Time

func (l *losses) equal(o *losses) bool {
	return slices.EqualFunc(l[:], o[:], maps.Equal)
}

// keeps reports whether the rule must track its last live records for empty=hold. Rules without
// checks need not, because their records never go down.
func (r *Rule) keeps() bool {
	if r.Spec.Empty != steertxt.EmptyHold || r.steps != nil {
		return false
	}
	probed := false
	r.each(func(x *member) { probed = probed || len(x.targets) > 0 })
	return probed
}

// lastLive returns the records to hold: the live ones, plus those that failed recently enough to be
// part of the same outage. held reports whether some record type has no live records.
func (r *Rule) lastLive(in *Inputs, was *RuleState, at time.Time) (now keptSet, lost losses, held bool) {
	if !r.keeps() {
		return now, lost, false
	}
	before := r.bits(&was.kept)
	sameOutage := r.failureSpan(in)
	// note fills in now[of] and lost[of] from the n records of one type.
	note := func(of, n int, record func(i int) (id string, live bool)) {
		outlived := map[time.Time]bool{} // cached, because many records fail at the same time
		someLive := false
		var kept strings.Builder
		lost[of] = map[string]time.Time{}
		for i := range n {
			id, live := record(i)
			if live {
				someLive = true
				kept.WriteString(id)
				continue
			}
			if !bit(before[of], uint32(i)) {
				continue // it was not among the last live records before either
			}
			since, timed := was.lost[of][id]
			if !timed {
				since = at
			}
			if _, known := outlived[since]; !known {
				outlived[since] = at.Sub(since) > sameOutage && r.outlives(in, of, since)
			}
			// Keep a failed record until another one has proved that it did not fail at the same time.
			if !outlived[since] {
				lost[of][id] = since
				kept.WriteString(id)
			}
		}
		now[of] = kept.String()
		if !someLive && n > 0 {
			lost[of] = nil // the timers restart once a record is live again
			held = true
		}
	}
	for f := range r.family {
		members := r.family[f].members
		note(f, len(members), func(i int) (string, bool) {
			return members[i].id(), r.eligible(in, &members[i], BelowFloor) == Eligible
		})
		held = in.holdConfined(r, &r.family[f], lost[f]) || held
	}
	note(ofTargets, len(r.hosts), func(i int) (string, bool) {
		return r.hosts[i].id(), r.eligible(in, &r.hosts[i].member, BelowFloor) == Eligible
	})
	return now, lost, held
}

// outlives reports whether some record of a type has passed a probe that began after the given time, even
// if it has failed since. of is the family, or ofTargets.
func (r *Rule) outlives(in *Inputs, of int, since time.Time) bool {
	passed := func(x member) bool { return r.passedAfter(in, &x, since) }
	switch {
	case !in.probes() || in.Probes.LastPassed == nil:
		return true
	case of == ofTargets:
		return slices.ContainsFunc(r.hosts, func(h host) bool { return passed(h.member) })
	}
	return slices.ContainsFunc(r.family[of].members, passed)
}

func (r *Rule) passedAfter(in *Inputs, x *member, since time.Time) bool {
	if list := x.addresses(); list != nil {
		return slices.ContainsFunc(list, func(a member) bool { return r.passedAfter(in, &a, since) })
	}
	for q := range x.quorums() {
		targets, missing := x.quorum(q, Normal)
		for _, local := range targets {
			if in.Probes.LastPassed(in.Slots[local]).After(since) {
				missing--
			}
		}
		if missing > 0 {
			return false
		}
	}
	return true
}

// holdConfined stops the timers in lost for the sites of each only=yes that has nothing live, so that
// their last live records are kept. It reports whether there are any.
func (in *Inputs) holdConfined(r *Rule, fam *family, lost map[string]time.Time) (held bool) {
	if !r.Confines() {
		return false
	}
	for _, sites := range r.mapping.Confined {
		var members []uint16
		for _, s := range sites {
			members = append(members, fam.bySite[s].members...)
		}
		if slices.ContainsFunc(members, func(i uint16) bool { return r.eligible(in, &fam.members[i], BelowFloor) == Eligible }) {
			continue
		}
		for _, i := range members {
			delete(lost, fam.members[i].id())
			held = true
		}
	}
	return held
}

// failureSpan returns the longest FailureSpan of the rule's checks.
func (r *Rule) failureSpan(in *Inputs) (most time.Duration) {
	r.EachTarget(func(local uint32) {
		most = max(most, in.Checks[in.Targets[local].Check].FailureSpan())
	})
	return most
}

// bits converts a keptSet to bitsets over the rule's records.
func (r *Rule) bits(kept *keptSet) (k LastLiveSet) {
	for f := range r.family {
		members := r.family[f].members
		if kept[f] == "" || len(members) == 0 {
			continue
		}
		was := map[string]bool{}
		size := len(members[0].id())
		for at := 0; at+size <= len(kept[f]); at += size {
			was[kept[f][at:at+size]] = true
		}
		k[f] = bitsOf(len(members), func(i int) bool { return was[members[i].id()] })
	}
	if kept[ofTargets] != "" {
		was := map[string]bool{}
		for rest := kept[ofTargets]; rest != ""; {
			n := nameLen(rest)
			was[rest[:n]] = true
			rest = rest[n:]
		}
		k[ofTargets] = bitsOf(len(r.hosts), func(i int) bool { return was[r.hosts[i].id()] })
	}
	return k
}

// nameLen returns the length of the wire-form name at the start of s.
func nameLen(s string) int {
	n := 0
	for n < len(s) && s[n] != 0 {
		n += 1 + int(s[n])
	}
	return min(n+1, len(s))
}

func bitsOf(n int, has func(i int) bool) []uint64 {
	set := make([]uint64, (n+63)/64)
	for i := range n {
		if has(i) {
			set[i/64] |= 1 << (i % 64)
		}
	}
	return set
}

// wasLive reports whether record i was among the last live ones. of is its family, or ofTargets.
func (in *Inputs) wasLive(r *Rule, of, i int) bool {
	n := in.now(r)
	return n != nil && bit(n.Kept[of], uint32(i))
}

// hasHeld reports whether the rule has remembered records to return under empty=hold.
func (in *Inputs) hasHeld(r *Rule, of int) bool {
	n := in.now(r)
	return n != nil && n.Kept[of] != nil
}
