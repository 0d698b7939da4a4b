package steer

import (
	"encoding/binary"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// FilterHosts filters an MX or SRV set. It omits records whose target has no live address, and applies
// answers= to each priority. Choosing between priorities is left to the client.
func (c *Chooser) FilterHosts(in *Inputs, r *Rule, t *Trace) Result {
	res := Result{Site: NoSite, Unsteady: r.unsteady(in)}
	t.begin(r, V4)
	for stage := Normal; stage <= AsIfUndrained; stage++ {
		if stage == BelowFloor {
			continue // floors do not apply to MX and SRV
		}
		if stage == Held && r.Spec.Empty == steertxt.EmptyNone {
			t.note("empty", "nothing is live")
			res.Stage = Nothing
			return res
		}
		if stage == Held && !in.hasHeld(r, ofTargets) {
			continue
		}
		res.Stage = stage
		t.stage(stage)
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
	t.candidates(c.candidates)
	c.byPriority(in, r)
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

// byPriority limits each priority to the number of records in answers=, using weighted random
// selection.
func (c *Chooser) byPriority(in *Inputs, r *Rule) {
	if r.answers == 0 {
		return
	}
	all := c.candidates
	scores := c.scores[:len(all)]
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
		for ; end < len(all) && r.hosts[all[end]].priority == r.hosts[all[at]].priority; end++ {
		}
		same := all[at:end]
		if len(same) > r.answers {
			weights, sum := scores[at:end], uint64(0)
			for i := range same {
				weights[i] = r.hosts[same[i]].weight
				sum += weights[i]
			}
			same = same[:weighted(same, weights, r.answers, sum, next(&draw))]
		}
		kept += copy(all[kept:], same)
		at = end
	}
	c.candidates = all[:kept]
}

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
		h.priority, h.weight = binary.BigEndian.Uint16(data), 1
		if t == wire.TypeSRV {
			// A record of weight 0 still has a very small chance of being selected (RFC 2782).
			h.weight = max(1, uint64(binary.BigEndian.Uint16(data[2:]))<<16)
		}
		r.hosts = append(r.hosts, h)
	}
	if b.affordable() && b.withinLimit(len(r.hosts), MaxMembers, "records") {
		b.add()
	}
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
