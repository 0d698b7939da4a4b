package place

import (
	"math"
	"math/bits"
	"slices"
)

// builder builds a View from range start addresses (bounds), which must be added in ascending order
// within each family. Addresses before the first bound have class 0.
type builder struct {
	v View
	// The latest bound in each family is buffered, because another bound at the same address may
	// replace it.
	pending4 bound4
	pending6 pending6
	last     uint32 // class of the last IPv6 bound appended
	open     bool   // subranges are still being added to the last /64
}

type pending6 struct {
	Key
	class uint32
}

// add4 assigns a class to the addresses from start onwards.
func (b *builder) add4(start, class uint32) {
	if start != b.pending4.start {
		b.v.four.put(b.pending4)
	}
	b.pending4 = bound4{start, class}
}

// put appends a range unless the class is unchanged. Ranges must be added in address order.
func (f *four) put(b bound4) {
	if n := len(f.bounds); n == 0 || f.bounds[n-1].class != b.class {
		f.bounds = append(grow(f.bounds), b)
	}
}

// add6 is like add4, but for IPv6.
func (b *builder) add6(start Key, class uint32) {
	if start != b.pending6.Key {
		b.put6(b.pending6.Hi, b.pending6.Lo, b.pending6.class)
	}
	b.pending6 = pending6{start, class}
}

// put6 appends an IPv6 range unless the class is unchanged. Ranges must be added in address order.
func (b *builder) put6(hi, lo uint64, class uint32) {
	s := &b.v.six
	n := len(s.starts)
	if n > 0 && class == b.last {
		return
	}
	if b.open && hi > s.starts[n-1] {
		b.close(Key{hi, lo})
		n = len(s.starts)
	}
	if lo == 0 {
		s.starts, s.classes = append(grow(s.starts), hi), append(grow(s.classes), class)
		b.last = class
		return
	}
	if !b.open {
		list := divided | uint32(len(s.lists))
		s.lists = append(s.lists, uint32(len(s.subs)))
		s.subs = append(s.subs, bound6{0, b.last})
		if s.starts[n-1] == hi {
			s.classes[n-1] = list
		} else {
			s.starts = append(s.starts, hi)
			s.classes = append(s.classes, list)
		}
		b.open = true
	}
	s.subs = append(s.subs, bound6{lo, class})
	b.last = class
}

// close finishes the current /64's list of subranges. It starts a new range right after the /64,
// unless next is that address.
func (b *builder) close(next Key) {
	s := &b.v.six
	b.open = false
	if after := s.starts[len(s.starts)-1] + 1; next != (Key{after, 0}) {
		s.starts = append(s.starts, after)
		s.classes = append(s.classes, b.last)
	}
}

func (b *builder) finish() *View {
	b.v.four.put(b.pending4)
	b.put6(b.pending6.Hi, b.pending6.Lo, b.pending6.class)
	return b.seal()
}

// seal releases excess capacity, builds the search indexes and returns the View.
func (b *builder) seal() *View {
	if s := b.v.six.starts; b.open && s[len(s)-1] != math.MaxUint64 {
		b.close(Key{})
	}
	v := new(b.v) // Copy the View, because a pointer into the Builder would keep its maps alive.
	if len(v.six.lists) > 0 {
		v.six.lists = append(v.six.lists, uint32(len(v.six.subs)))
	}
	v.four.bounds = fit(v.four.bounds)
	v.six.starts, v.six.classes = fit(v.six.starts), fit(v.six.classes)
	v.six.lists, v.six.subs = fit(v.six.lists), fit(v.six.subs)
	v.four.makeIndex()
	v.six.makeIndex()
	return v
}

// grow doubles the capacity of a full slice. The built-in append grows large slices by only a
// quarter, so it copies them far more often.
func grow[T any](list []T) []T {
	if len(list) < cap(list) {
		return list
	}
	return append(make([]T, 0, 2*len(list)+1), list...)
}

// fit trims excess capacity.
func fit[T any](list []T) []T {
	if cap(list)-len(list) > len(list)/16 {
		return slices.Clone(list)
	}
	return list
}

// makeIndex sizes the index by the number of bounds, so that a small View stays
// small.
func (f *four) makeIndex() {
	size := min(bits.Len(uint(len(f.bounds)))-1, indexBits4)
	f.shift = uint8(32 - size)
	f.index = make([]uint32, 1<<size+1)
	i := 0
	for h := range f.index {
		for i+1 < len(f.bounds) && uint64(f.bounds[i+1].start) <= uint64(h)<<f.shift {
			i++
		}
		f.index[h] = uint32(i)
	}
}

func (s *six) makeIndex() {
	// Use at least one bit, so that the shift is less than the word size.
	size := min(max(bits.Len(uint(len(s.starts)))-1, 1), indexBits6)
	s.shift = uint8(64 - size)
	s.index = make([]uint32, 1<<size+1)
	i := 0
	for h := range s.index {
		first := 1<<61 + uint64(h)<<(s.shift-3)
		for i+1 < len(s.starts) && s.starts[i+1] <= first {
			i++
		}
		s.index[h] = uint32(i)
	}
}

// Builder builds a Table from address ranges, which must be added in ascending order within each
// family. Addresses before the first range have place 0, the unknown place.
type Builder struct {
	*gazetteer
	bounds    builder
	four, six blocks
	edges     []Key  // boundaries of IPv4-embedding prefixes not yet added
	below     uint32 // place number of the last IPv6 range added
}

// NewBuilder returns an empty Builder.
func NewBuilder() *Builder { return newBuilder(32, 128, nil) }

// NewBlockBuilder returns a Builder for a Table used to answer queries. The Table has one place per
// block (/24 or /56), and looks up 6to4, Teredo and NAT64 addresses by their embedded IPv4 address.
func NewBlockBuilder() *Builder { return newBuilder(BlockBits4, BlockBits6, embeddedEdges()) }

func newBuilder(bits4, bits6 int, edges []Key) *Builder {
	b := &Builder{gazetteer: newGazetteer(), edges: edges}
	b.four = newBlocks(ipv4(), bits4, func(start Key, place uint32) { b.bounds.add4(uint32(start.Lo), place) })
	b.six = newBlocks(ipv6(), bits6, b.mark)
	return b
}

// Reserve makes room for a number of ranges in each family, so that adding them copies nothing.
func (b *Builder) Reserve(four, six int) {
	b.bounds.reserve(four, six+2*len(b.edges)) // the prefixes that embed IPv4 add ranges of their own
}

func (b *builder) reserve(four, six int) {
	b.v.four.bounds = slices.Grow(b.v.four.bounds, four)
	b.v.six.starts = slices.Grow(b.v.six.starts, six)
	b.v.six.classes = slices.Grow(b.v.six.classes, six)
}

// Len returns the number of places, including the unknown place.
func (b *Builder) Len() int { return len(b.places) }

// AddIPv4 assigns a place to the IPv4 addresses from start onwards.
func (b *Builder) AddIPv4(start, place uint32) { b.four.add(Key{Lo: uint64(start)}, place) }

// AddIPv6 assigns a place to the IPv6 addresses from start onwards.
func (b *Builder) AddIPv6(start Key, place uint32) { b.six.add(start, place) }

// Add calls AddIPv4 if four is set, and otherwise AddIPv6.
func (b *Builder) Add(four bool, start Key, place uint32) {
	if four {
		b.AddIPv4(uint32(start.Lo), place)
	} else {
		b.AddIPv6(start, place)
	}
}

// Table returns the finished Table, with infos as its source metadata.
func (b *Builder) Table(infos ...Info) *Table {
	b.four.flush()
	b.six.flush()
	for len(b.edges) > 0 {
		b.passEdge()
	}
	return b.table(b.bounds.finish(), infos)
}
