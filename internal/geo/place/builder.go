package place

import (
	"math"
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
	last4    uint32 // class of the last IPv4 bound appended
	last     uint32 // the same for IPv6
	open     bool   // subranges are still being added to the last /64
}

type bound4 struct{ start, class uint32 }

type pending6 struct {
	Key
	class uint32
}

// newViewBuilder begins with the layouts of the built-in data. Growing into them would copy a large list several times.
func newViewBuilder() *builder {
	const usualCode = 1<<16 - 1
	b := new(builder)
	b.v.four.layout = findLayout(1<<(64-BlockBits4), usualCode)
	b.v.six.layout = findLayout(1, usualCode) // the prefix of NAT64 ends at a /64
	return b
}

// add4 assigns a class to the addresses from start onwards.
func (b *builder) add4(start, class uint32) {
	if start != b.pending4.start {
		b.put4(b.pending4.start, b.pending4.class)
	}
	b.pending4 = bound4{start, class}
}

// put4 appends a range unless the class is unchanged. Ranges must be added in address order.
func (b *builder) put4(start, class uint32) {
	if b.v.four.len == 0 || class != b.last4 {
		b.v.four.add(widen4(start), class)
		b.last4 = class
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
	if s.len > 0 && class == b.last {
		return
	}
	if b.open && hi > s.start(s.len-1) {
		b.close(Key{hi, lo})
	}
	if lo == 0 {
		s.add(hi, class)
		b.last = class
		return
	}
	if !b.open {
		if s.start(s.len-1) == hi {
			s.len-- // the list replaces that range
		}
		s.add(hi, divided|uint32(len(s.lists)))
		s.lists = append(s.lists, uint32(len(s.subs)))
		s.subs = append(s.subs, bound6{0, b.last})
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
	if after := s.start(s.len-1) + 1; next != (Key{after, 0}) {
		s.add(after, b.last)
	}
}

func (b *builder) finish() *View {
	b.put4(b.pending4.start, b.pending4.class)
	b.put6(b.pending6.Hi, b.pending6.Lo, b.pending6.class)
	return b.seal()
}

// seal releases excess capacity, builds the search indexes and returns the View.
func (b *builder) seal() *View {
	if s := &b.v.six; b.open && s.start(s.len-1) != math.MaxUint64 {
		b.close(Key{})
	}
	v := new(b.v) // Copy the View, because a pointer into the Builder would keep its maps alive.
	if len(v.six.lists) > 0 {
		v.six.lists = append(v.six.lists, uint32(len(v.six.subs)))
	}
	v.four.trim()
	v.six.trim()
	v.six.lists, v.six.subs = fit(v.six.lists), fit(v.six.subs)
	v.four.makeIndex(0, 0)
	v.six.makeIndex(1<<61, 3) // 2000::/3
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

// Builder builds a Table from address ranges, which must be added in ascending order within each
// family. Addresses before the first range have place 0, the unknown place.
type Builder struct {
	*gazetteer
	bounds    *builder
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
	b := &Builder{gazetteer: newGazetteer(), bounds: newViewBuilder(), edges: edges}
	b.four = newBlocks(ipv4(), bits4, func(start Key, place uint32) { b.bounds.add4(uint32(start.Lo), place) })
	b.six = newBlocks(ipv6(), bits6, b.mark)
	return b
}

// Reserve makes room for a number of ranges in each family, so that adding them copies little. No range may have been added.
func (b *Builder) Reserve(four, six int) {
	b.bounds.v.four.expected += four
	b.bounds.v.six.expected += six + 2*len(b.edges) // the prefixes that embed IPv4 add ranges of their own
}

// expect prepares an empty builder for more ranges, whose starts are like those of v.
func (b *builder) expect(v *View, four, six int) {
	b.v.four.expect(&v.four, four)
	b.v.six.expect(&v.six.ranges, six)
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
