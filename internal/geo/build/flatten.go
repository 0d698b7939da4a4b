package build

import (
	"cmp"
	"container/heap"
	"slices"

	"geodns/internal/geo/place"
)

// span is an inclusive address range with its location and origin.
type span struct {
	first, last place.Key
	place       uint32 // index into Data.places, or 0 if unknown
	layer       uint32 // index of the source; higher layers override lower ones
	line        uint32 // line number in the source
}

func (s *span) size() place.Key { return s.last.Minus(s.first) }

// overrides reports whether s overrides t where they overlap. The later source wins, then the narrower
// range, then the later line.
func (s *span) overrides(t *span) bool {
	return cmp.Or(cmp.Compare(s.layer, t.layer), t.size().Compare(s.size()), cmp.Compare(s.line, t.line)) > 0
}

// spanHeap is a heap of spans with the highest priority first.
type spanHeap []*span

func (t spanHeap) Len() int           { return len(t) }
func (t spanHeap) Less(i, j int) bool { return t[i].overrides(t[j]) }
func (t spanHeap) Swap(i, j int)      { t[i], t[j] = t[j], t[i] }
func (t *spanHeap) Push(x any)        { *t = append(*t, x.(*span)) }
func (t *spanHeap) Pop() any {
	old := *t
	last := old[len(old)-1]
	*t = old[:len(old)-1]
	return last
}

// flatten resolves overlaps. It sorts its argument in place and returns disjoint, sorted spans,
// merging adjacent spans that have the same place.
func flatten(all []span) []span {
	slices.SortFunc(all, func(a, b span) int { return a.first.Compare(b.first) })
	f := flattener{}
	for i := range all {
		s := &all[i]
		f.emitUntil(s.first)
		f.at = s.first
		heap.Push(&f.open, s)
	}
	f.drain()
	return f.out
}

type flattener struct {
	open spanHeap  // spans that have started; finished ones are removed lazily
	at   place.Key // the first address not yet emitted
	out  []span
}

func (f *flattener) emitUntil(end place.Key) {
	for len(f.open) > 0 && f.at.Less(end) {
		s := f.open[0]
		if s.last.Less(f.at) {
			heap.Pop(&f.open)
			continue
		}
		last := s.last
		if !last.Less(end) {
			last = end.Minus(place.Key{Lo: 1})
		}
		f.emit(last, s.place)
	}
}

// drain emits the remaining spans. It stops if f.at wraps around to 0 after the last address.
func (f *flattener) drain() {
	for len(f.open) > 0 {
		s := f.open[0]
		if s.last.Less(f.at) {
			heap.Pop(&f.open)
			continue
		}
		last := s.last
		f.emit(last, s.place)
		if f.at == (place.Key{}) {
			return
		}
	}
}

// emit outputs the range from f.at to last.
func (f *flattener) emit(last place.Key, at uint32) {
	first := f.at
	f.at = last.Next()
	if at == 0 {
		return
	}
	if n := len(f.out); n > 0 && f.out[n-1].place == at && f.out[n-1].last.Next() == first {
		f.out[n-1].last = last
		return
	}
	f.out = append(f.out, span{first: first, last: last, place: at})
}
