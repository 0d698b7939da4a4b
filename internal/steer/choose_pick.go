package steer

import (
	"math/bits"

	"geodns/internal/dns/steertxt"
	"geodns/internal/steer/ranking"
)

// Prefix lengths that identify a client for sticky picks. They match what resolvers send (RFC 7871
// 11.1) and the range in which a user's address may change.
const (
	stickyV4 = 24
	stickyV6 = 56
)

// next advances the random state and returns a value (splitmix64).
func next(draw *uint64) uint64 {
	*draw += 0x9e3779b97f4a7c15
	return mix(*draw)
}

func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// below maps draw to a uniform value in [0, n), with a bias of at most 2^-64.
func below(draw uint64, n uint64) uint64 {
	hi, _ := bits.Mul64(draw, n)
	return hi
}

// pick orders the candidates and keeps as many as answers= allows.
func (c *Chooser) pick(in *Inputs, r *Rule, fam *family, res *Result, t *Trace) {
	t.candidates(c.candidates)
	n := len(c.candidates)
	c.among = c.candidates
	if n == 0 {
		// The failover step has only the other address family; see Chooser.step.
		res.Stage = OtherFamily
		res.Scope = 0
		return
	}
	k := n
	if r.answers > 0 {
		k = min(n, r.answers)
	}
	if r.pick == steertxt.PickSticky && !in.NoClient && len(fam.members) > 1 {
		// Narrow the scope even with one candidate left. If the scope depended on health, resolvers
		// would reuse this answer for other networks.
		res.Scope = max(res.Scope, StickyScope(&in.Client))
	}
	draw := in.Draw
	switch {
	case n <= 1: // nothing to choose
	case r.pick == steertxt.PickWeighted:
		weights := c.scores[:n]
		k = weighted(c.candidates, weights, k, fam.weigh(c.candidates, weights, c.sums[:]), draw)
	case r.pick == steertxt.PickSticky && !in.NoClient:
		c.sticky(in, fam, c.candidates, k)
	case k < n && fam.sites.several(c.candidates):
		fam.sites.draw(c.candidates, 0, k, draw)
	default: // rotate the candidates
		start := int(below(mix(draw), uint64(n)))
		if n == len(fam.members) && k == n {
			// A rotation of all records needs no pick list.
			res.First = start
			t.picked(c.candidates[start:], c.candidates[:start])
			return
		}
		res.Pick = c.reservePicks(k)
		if res.Pick == nil {
			return
		}
		for j := range res.Pick {
			res.Pick[j] = c.candidates[start]
			start++
			if start == n {
				start = 0
			}
		}
		t.picked(res.Pick, nil)
		return
	}
	// The chosen records are now the first k candidates.
	if res.Pick = c.reservePicks(k); res.Pick != nil {
		copy(res.Pick, c.candidates)
		t.picked(res.Pick, nil)
	}
}

// reservePicks reserves room for n picks. The answer to one question always fits. If a response needs more
// room, the result is nil and all records are used.
func (c *Chooser) reservePicks(n int) []uint16 {
	at := len(c.picks)
	if at+n > cap(c.picks) {
		return nil
	}
	c.picks = c.picks[:at+n]
	return c.picks[at : at+n : at+n]
}

func (c *Chooser) copyPicks(list []uint16) []uint16 {
	picks := c.reservePicks(len(list))
	copy(picks, list)
	return picks
}

// sticky moves the k records that score highest for the client's network to the front (rendezvous
// hashing, Thaler and Ravishankar 1998). When a record is removed, only its clients move, each to
// its next choice.
func (c *Chooser) sticky(in *Inputs, fam *family, left []uint16, k int) {
	network := mix(stickyNetwork(&in.Client))
	scores := c.scores[:len(left)]
	for at, i := range left {
		scores[at] = mix(network ^ fam.keys[i])
	}
	moveBestToFront(left, scores, k)
	if fam.sites != nil && k < len(left) {
		fam.sites.span(left, k, func(record uint16) uint64 { return mix(network ^ fam.keys[record]) })
	}
}

// stickyOfTwo returns the position of the record that sticky would put first, of the two in pair.
func (f *family) stickyOfTwo(c *Client, pair []uint16) int {
	network := mix(stickyNetwork(c))
	first := sortKey(mix(network^f.keys[pair[0]]), pair[0])
	second := sortKey(mix(network^f.keys[pair[1]]), pair[1])
	// Each outcome is equally likely, so a branch would be mispredicted for half of the clients.
	_, secondIsLess := bits.Sub64(second, first, 0)
	return int(secondIsLess)
}

// indexMask selects the record's index in a sortKey.
const indexMask = MaxMembers - 1

// sortKey packs a record's index into the low bits of its score. The highest score gives the lowest key.
func sortKey(score uint64, record uint16) uint64 { return ^score&^indexMask | uint64(record) }

// moveBestToFront moves the k highest-scoring records to the front, in order. The lower index wins a tie.
func moveBestToFront(left []uint16, scores []uint64, k int) {
	for at, i := range left {
		scores[at] = sortKey(scores[at], i)
	}
	ranking.Least(scores, k)
	for at := range left {
		left[at] = uint16(scores[at] & indexMask)
	}
}

func stickyNetwork(c *Client) uint64 {
	if c.V4 {
		return c.Lo >> (32 - stickyV4)
	}
	return c.Hi>>(64-stickyV6) | 1<<63
}

// StickyScope returns the length of the prefix whose addresses get the same sticky pick.
func StickyScope(c *Client) uint8 {
	if c.V4 {
		return stickyV4
	}
	return stickyV6
}
