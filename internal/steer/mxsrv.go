package steer

import (
	"encoding/binary"
	"maps"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// FilterHosts filters an MX or SRV set. It omits records whose target has no live address, and applies
// answers= to each priority. Choosing between priorities is left to the client.
func (c *Chooser) FilterHosts(in *Inputs, r *Rule, t *Trace) Result {
	res := Result{Site: NoSite, Unsteady: r.unsteady(in)}
	t.begin(r, V4)
	// Use the first stage that leaves a record.
	for stage := Steady; stage <= AsIfUndrained; stage++ {
		if stage == BelowFloor {
			continue // floors do not apply to MX and SRV
		}
		if !in.tries(r, stage) {
			continue
		}
		if stage == Held && r.Spec.Empty == steertxt.EmptyNone {
			t.note("empty", "nothing is live")
			res.Stage = Nothing
			return res
		}
		if stage == Held && !in.hasHeld(r, ofTargets) {
			continue
		}
		res.Stage = max(stage, Normal)
		t.stage(res.Stage)
		c.candidates = c.candidates[:0]
		for i := range r.hosts {
			w := r.reachable(in, &r.hosts[i], stage)
			if stage == Held && !in.wasLive(r, ofTargets, i) {
				w = wasNotLive
			}
			t.member(V4, i, w)
			if w == Eligible {
				c.candidates = append(c.candidates, uint16(i))
			}
		}
		if len(c.candidates) > 0 {
			break
		}
	}
	eligible := hostSetOf(c.candidates)
	if c.keepNeeded(in, r) {
		slices.Sort(c.candidates) // restore zone order
	}
	t.candidates(c.candidates)
	if r.answers > 0 {
		fit := hostSetOf(c.candidates)
		c.byPriority(in, r, &eligible)
		c.keepOneNeeded(in, r, &fit)
	}
	if res.Pick = c.reservePicks(len(c.candidates)); res.Pick != nil {
		copy(res.Pick, c.candidates)
	}
	t.picked(res.Pick, nil)
	return res
}

// reachable returns a target's eligibility. A target is eligible if any of its addresses is, or if
// it has none in this zone.
func (r *Rule) reachable(in *Inputs, h *host, stage Stage) Eligibility {
	if h.foreign {
		return Eligible
	}
	why := Down
	for i := range h.members {
		w := r.eligible(in, &h.members[i], stage)
		if w == Eligible {
			return Eligible
		}
		if w == Drained {
			why = Drained
		}
	}
	return why
}

// keepsNextHops reports whether the rule has MX hosts that forward mail to better priorities.
func (r *Rule) keepsNextHops() bool {
	return r.filteredType == wire.TypeMX && r.Spec.Backup == steertxt.BackupForwards
}

// hostSet is a set of indexes into Rule.hosts.
type hostSet [MaxMembers / 64]uint64

func hostSetOf(list []uint16) (s hostSet) {
	for _, i := range list {
		s.add(i)
	}
	return s
}

func (s *hostSet) add(i uint16)      { s[i/64] |= 1 << (i % 64) }
func (s *hostSet) has(i uint16) bool { return bit(s[:], uint32(i)) }

// keepNeeded gives each set in r.needed its best records back, if the candidates have none of them. It
// reports whether it added any.
func (c *Chooser) keepNeeded(in *Inputs, r *Rule) bool {
	if r.needed == nil {
		return false
	}
	chosen := hostSetOf(c.candidates)
	had := len(c.candidates)
	for _, set := range r.needed {
		// Prefer live hosts, then undrained ones, then any.
		for _, stage := range [...]Stage{Normal, AsIfLive, AsIfUndrained} {
			if slices.ContainsFunc(set, chosen.has) {
				break
			}
			for _, i := range set {
				if r.reachable(in, &r.hosts[i], stage) == Eligible {
					c.candidates = append(c.candidates, i)
					chosen.add(i)
				}
			}
		}
	}
	return len(c.candidates) > had
}

// keepOneNeeded gives a short answer one record of each set in r.needed that it lacks. fit holds the candidates before
// the answer was shortened, and the extra record comes from those.
func (c *Chooser) keepOneNeeded(in *Inputs, r *Rule, fit *hostSet) {
	chosen := hostSetOf(c.candidates)
	for _, set := range r.needed {
		if slices.ContainsFunc(set, chosen.has) {
			continue
		}
		had := len(c.candidates)
		for _, i := range set {
			if fit.has(i) {
				c.candidates = append(c.candidates, i)
			}
		}
		if added := c.candidates[had:]; len(added) > 0 {
			c.candidates = append(c.candidates[:had], added[below(mix(in.Draw), uint64(len(added)))])
		}
	}
}

// byPriority limits each priority to the number of records in answers=. eligible holds the candidates without those that
// keepNeeded has added.
func (c *Chooser) byPriority(in *Inputs, r *Rule, eligible *hostSet) {
	all := c.candidates
	scores := c.scores[:len(all)]
	// Sort the candidates by priority, and then by index.
	for at, i := range all {
		scores[at] = uint64(r.hosts[i].priority)<<16 | uint64(i)
	}
	slices.Sort(scores)
	for at := range all {
		all[at] = uint16(scores[at])
	}
	kept := 0
	draw := in.Draw
	for at := 0; at < len(all); {
		end := at
		for end < len(all) && r.hosts[all[end]].priority == r.hosts[all[at]].priority {
			end++
		}
		same := all[at:end]
		if slices.ContainsFunc(same, eligible.has) { // a failed host must not take the place of a working one
			same = slices.DeleteFunc(same, func(i uint16) bool { return !eligible.has(i) })
		}
		// Two backups that each find only the other at their priority would pass a message to and fro.
		backups := at > 0 && r.keepsNextHops()
		if len(same) > r.answers && !backups {
			same = c.shorten(r, same, next(&draw))
		}
		kept += copy(all[kept:], same)
		at = end
	}
	c.candidates = all[:kept]
}

// shorten returns answers= of the records of one priority: by their weights if these differ, and otherwise
// as pick=rotate chooses addresses.
func (c *Chooser) shorten(r *Rule, same []uint16, draw uint64) []uint16 {
	switch {
	case !r.evenWeights(same):
		weights := c.scores[:len(same)]
		var sum uint64
		for at, i := range same {
			weights[at] = r.hosts[i].weight
			sum += weights[at]
		}
		weighted(same, weights, r.answers, sum, draw)
	case r.hostSites.several(same):
		r.hostSites.draw(same, 0, r.answers, draw)
	default:
		rotate(same, int(below(draw, uint64(len(same)))))
	}
	return same[:r.answers]
}

// rotate moves the first n entries of list to its end.
func rotate(list []uint16, n int) {
	slices.Reverse(list[:n])
	slices.Reverse(list[n:])
	slices.Reverse(list)
}

// evenWeights reports whether the listed MX or SRV records all have the same weight.
func (r *Rule) evenWeights(list []uint16) bool {
	return !slices.ContainsFunc(list, func(i uint16) bool { return r.hosts[i].weight != r.hosts[list[0]].weight })
}

// srvWeightUnit is an SRV weight of 1. It is large, because a record of weight 0 keeps a very small
// chance of being selected (RFC 2782).
const srvWeightUnit = 1 << 16

// buildHosts builds the rule for MX or SRV.
func (b *ruleBuilder) buildHosts(t wire.Type) {
	name := wire.TypeString(t)
	s, ok := b.node.Set(t)
	if !ok {
		b.vacant("type", "the name has no "+name+" records", "add the records, or remove "+name+" from type=")
		return
	}
	if b.spec.Policy.Sequence() != steertxt.Together {
		b.problem(steertxt.RuleTogether, "policy", name+" records can only be filtered by health, not chosen by site",
			"omit policy=", false)
		return
	}
	r := b.begin()
	r.filteredType = t
	checks := b.checkIDs()
	for data := range wire.Records(s.Records) {
		if b.rule.targetCount > MaxTargets {
			break
		}
		h := b.host(wire.Target(t, data), checks)
		h.priority = binary.BigEndian.Uint16(data)
		h.weight = 1
		if t == wire.TypeSRV {
			h.weight = max(1, uint64(binary.BigEndian.Uint16(data[2:]))*srvWeightUnit)
		}
		r.hosts = append(r.hosts, h)
	}
	if b.affordable() && b.withinLimit(len(r.hosts), MaxMembers, "records") {
		r.arrangeHosts()
		b.add()
	}
}

// arrangeHosts sets r.tiers, r.needed and r.hostSites. A host is at the site of its first address.
func (r *Rule) arrangeHosts() {
	byPriority := map[uint16][]uint16{}
	sites := make(recordSites, len(r.hosts))
	for i, h := range r.hosts {
		byPriority[h.priority] = append(byPriority[h.priority], uint16(i))
		sites[i] = NoSite
		if !h.foreign {
			sites[i] = h.members[0].site
		}
	}
	for _, priority := range slices.Sorted(maps.Keys(byPriority)) {
		r.tiers = append(r.tiers, byPriority[priority])
	}
	r.hostSites = sitesToSpan(sites, r.answers)
	if r.filteredType == wire.TypeMX {
		r.needed = r.neededForMail()
	}
}

// neededForMail returns the sets of MX records without which some server would bounce mail (RFC 5321 5.1).
func (r *Rule) neededForMail() (sets [][]uint16) {
	// A backup must find a better priority than its own.
	if r.keepsNextHops() {
		sets = slices.Clone(r.tiers[:len(r.tiers)-1])
	}
	// Many senders have no IPv6, and must find a host with an IPv4 address.
	var withIPv4 []uint16
	for i, h := range r.hosts {
		if h.foreign || slices.ContainsFunc(h.members, func(x member) bool { return x.addr.Is4() }) {
			withIPv4 = append(withIPv4, uint16(i))
		}
	}
	if len(withIPv4) > 0 && len(withIPv4) < len(r.hosts) {
		sets = append(sets, withIPv4)
	}
	return sets
}

// BackupMayBounce reports whether an MX policy can leave out a whole priority above another, and does not
// say what the worse priorities do with mail.
func (r *Rule) BackupMayBounce() bool {
	if r.filteredType != wire.TypeMX || r.Spec.Backup != steertxt.BackupUnknown {
		return false
	}
	return slices.ContainsFunc(r.tiers[:len(r.tiers)-1], func(tier []uint16) bool {
		return !slices.ContainsFunc(tier, func(i uint16) bool { return r.hosts[i].foreign })
	})
}

// host compiles the target of an MX or SRV record.
func (b *ruleBuilder) host(target []byte, checks []int) host {
	b.readHost(target)
	h := host{name: slices.Clone(target)}
	for _, a := range hostNode(b.z, target).Addresses() {
		h.members = append(h.members, b.member(a, checks, nil))
	}
	h.foreign = len(h.members) == 0
	return h
}
