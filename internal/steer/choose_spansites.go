package steer

import (
	"maps"
	"slices"

	"geodns/internal/dns/steertxt"
)

// An answer that answers= shortens must not depend on one site: when that site is lost, the client has
// no address left to try, although plain DNS would have given it one. So where nothing prefers a site,
// an answer that would have only one site trades its last record for a record of another.

// recordSites holds the site of each record of an RRset. Records without a site count as one more site.
// It is nil if the rule's answers never need to span sites.
type recordSites []SiteID

// sitesToSpan returns sites, or nil if answers of that size cannot leave out a site that they could have.
func sitesToSpan(sites recordSites, answers int) recordSites {
	shortens := answers >= 2 && answers < len(sites)
	if !shortens || slices.Min(sites) == slices.Max(sites) {
		return nil
	}
	return sites
}

// SpansSites reports whether a short answer of addresses is meant to have several sites.
func (r *Rule) SpansSites() bool { return r.family[V4].sites != nil || r.family[V6].sites != nil }

// spanAddresses sets fam.sites. Weights say how the sites share the clients, so they rule out spanning.
func (b *ruleBuilder) spanAddresses(fam *family) {
	if b.spec.Pick == steertxt.PickWeighted || b.rule.answers == 0 {
		return
	}
	sites := make(recordSites, len(fam.members))
	for i := range fam.members {
		sites[i] = fam.members[i].site
	}
	fam.sites = sitesToSpan(sites, b.rule.answers)
}

// several reports whether the listed records are at more than one site.
func (s recordSites) several(list []uint16) bool {
	if s == nil {
		return false
	}
	if len(list) == len(s) {
		return true // sitesToSpan has checked the whole RRset
	}
	for _, i := range list {
		if s[i] != s[list[0]] {
			return true
		}
	}
	return false
}

// draw moves k random records of at least two sites to the front of list, which must have several sites.
// The first kept records stay. A rotation would not do: its trades would always hit the same records.
func (s recordSites) draw(list []uint16, kept, k int, draw uint64) {
	for at := kept; at < k; at++ {
		from := at + int(below(next(&draw), uint64(len(list)-at)))
		list[at], list[from] = list[from], list[at]
	}
	salt := next(&draw)
	s.span(list, k, func(record uint16) uint64 { return mix(salt + uint64(record)) })
}

// drawPair returns the two records that draw would move to the front of list, and leaves list as it is.
// It saves the common answers=2 the time for copying and shuffling the list.
func (s recordSites) drawPair(list []uint16, draw uint64) (first, second uint16) {
	n := uint64(len(list))
	firstAt := below(next(&draw), n)
	secondAt := 1 + below(next(&draw), n-1)
	if secondAt == firstAt {
		secondAt = 0 // draw's first swap puts list[0] there
	}
	first, second = list[firstAt], list[secondAt]
	site := s[first]
	if s[second] != site {
		return first, second
	}
	// Trade the second record as span does. No two records have the same score, so their order does not matter.
	salt := next(&draw)
	var highest uint64
	for _, record := range list {
		if s[record] == site {
			continue
		}
		if score := mix(salt + uint64(record)); score >= highest {
			second, highest = record, score
		}
	}
	return first, second
}

// span trades the last of the first k records for the record of another site with the highest score,
// if all k are at one site. s must not be nil.
func (s recordSites) span(list []uint16, k int, score func(record uint16) uint64) {
	if k < 2 || s.several(list[:k]) {
		return
	}
	best := -1
	var highest uint64
	for at := k; at < len(list); at++ {
		if s[list[at]] == s[list[0]] {
			continue
		}
		if n := score(list[at]); best < 0 || n > highest {
			best = at
			highest = n
		}
	}
	if best >= 0 {
		list[k-1], list[best] = list[best], list[k-1]
	}
}

// shares returns each listed record's share of the clients, if answers have k records that are drawn evenly
// and then span sites.
func (s recordSites) shares(list []uint16, k int) []float64 {
	n := len(list)
	shares := slices.Repeat([]float64{1 / float64(n)}, n)
	if k < 2 || k >= n || !s.several(list) {
		return shares
	}
	sizes := map[SiteID]int{}
	for _, i := range list {
		sizes[s[i]]++
	}
	for _, site := range slices.Sorted(maps.Keys(sizes)) {
		size := sizes[site]
		if size < k {
			continue
		}
		// The chance that all k records are at this site. One of them then gives its part to another site.
		alone := 1.0
		for drawn := range k {
			alone *= float64(size-drawn) / float64(n-drawn)
		}
		traded := alone / float64(k)
		for at, i := range list {
			if s[i] == site {
				shares[at] -= traded / float64(size)
			} else {
				shares[at] += traded / float64(n-size)
			}
		}
	}
	return shares
}
