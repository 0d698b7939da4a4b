package history

import (
	"cmp"
	"slices"
	"sort"

	"geodns/internal/status/record"
)

// span is the time from one moment until before another.
type span struct{ from, to record.Time }

func (s span) length() record.Time { return s.to - s.from }

func (s span) widen(before, after record.Time) span { return span{s.from - before, s.to + after} }

func (s span) has(at record.Time) bool { return s.from <= at && at <= s.to }

func (s span) touches(other span) bool { return s.from <= other.to && other.from <= s.to }

// spans is a set of moments. Its spans are sorted, not empty, and apart.
type spans []span

// unite returns the moments that are in any of the lists, which may be in any order.
func unite(lists ...[]span) (all spans) {
	list := slices.Concat(lists...)
	slices.SortFunc(list, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for _, s := range list {
		if last := len(all) - 1; last >= 0 && s.from <= all[last].to {
			all[last].to = max(all[last].to, s.to)
		} else if s.length() > 0 {
			all = append(all, s)
		}
	}
	return all
}

// after returns the spans that end after a moment.
func (ss spans) after(at record.Time) spans {
	return ss[sort.Search(len(ss), func(i int) bool { return ss[i].to > at }):]
}

func (ss spans) has(at record.Time) bool {
	rest := ss.after(at)
	return len(rest) > 0 && rest[0].from <= at
}

// within returns the moments that are also in some spans.
func (ss spans) within(others ...span) (both spans) {
	for _, o := range others {
		for _, s := range ss.after(o.from) {
			if s.from >= o.to {
				break
			}
			if part := (span{max(s.from, o.from), min(s.to, o.to)}); part.length() > 0 {
				both = append(both, part)
			}
		}
	}
	return both
}

// without returns the moments that are not in others.
func (ss spans) without(others spans) (rest spans) {
	if len(others) == 0 {
		return ss
	}
	for _, s := range ss {
		for _, hole := range others.within(s) {
			if hole.from > s.from {
				rest = append(rest, span{s.from, hole.from})
			}
			s.from = hole.to
		}
		if s.length() > 0 {
			rest = append(rest, s)
		}
	}
	return rest
}

func (ss spans) length() (sum record.Time) {
	for _, s := range ss {
		sum += s.length()
	}
	return sum
}

// bridge joins neighbours if the gap between them has at most a little of the time in apart.
func (ss spans) bridge(apart spans, little record.Time) (joined spans) {
	for _, s := range ss {
		if last := len(joined) - 1; last >= 0 && apart.within(span{joined[last].to, s.from}).length() <= little {
			joined[last].to = s.to
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}
