package place

import "math/bits"

// View is an immutable partition of the address space into classes. A class is a number that
// identifies a group of places, such as those served by one site.
type View struct {
	four four
	six  six
}

// bound4 is the lower bound of an IPv4 range. The range ends where the next one starts.
// Records of variable size would save a quarter of the memory, but make Find4 at least a quarter slower.
type bound4 struct{ start, class uint32 }

// four holds the IPv4 ranges. The first bound is at 0, and adjacent ranges differ in class.
type four struct {
	bounds []bound4
	// index narrows the binary search: index[h] is the range that contains the first address with
	// leading bits h. A sentinel entry marks the end.
	index []uint32
	// shift is the right shift that turns an address into a position in index.
	shift uint8
}

// six holds the IPv6 ranges. Nearly all ranges are aligned to a /64, so only the upper 64 bits are
// stored. Adjacent ranges differ in class.
//
// The exception is a "divided" /64, which contains at least two classes. It is stored as one range
// with a list of subranges, and its first and last subrange may have the same class as the
// neighbouring range.
type six struct {
	starts  []uint64 // upper 64 bits of each range's first address; the first is 0
	classes []uint32 // class of each range, or a list number with the divided flag set
	index   []uint32 // like four.index, but covers only 2000::/3
	shift   uint8    // right shift that yields the slot in index
	// lists holds the offset in subs of each divided /64's list, followed by the end of the last
	// list.
	lists []uint32
	subs  []bound6
}

// bound6 is the lower bound of a subrange within a /64. The first subrange starts at 0.
type bound6 struct {
	start uint64 // the lower half of the address
	class uint32
}

// divided marks an entry in six.classes as an index into six.lists rather than a class.
const divided = 1 << 31

// The maximum index widths in bits, not counting the common prefix. Wider indexes overflow the CPU
// caches; narrower ones leave more to search.
const (
	indexBits4 = 17
	indexBits6 = 17
)

// Find4 returns an IPv4 address's class and scope. The scope is the length of the widest prefix
// around the address that contains only this class.
func (v *View) Find4(a uint32) (class uint32, scope uint8) {
	f := &v.four
	h := uint64(a) >> (f.shift & 63)
	i := f.index[h]
	n := f.index[h+1] - f.index[h] + 1
	for n > 1 {
		half := n / 2
		// The comparison is effectively random, so avoid a branch that the CPU would mispredict
		// half the time.
		_, below := bits.Sub32(a, f.bounds[i+half].start, 0)
		i += half & (below - 1)
		n -= half
	}
	b := f.bounds[i]
	end := uint64(1) << 32
	if int(i)+1 < len(f.bounds) {
		end = uint64(f.bounds[i+1].start)
	}
	// A prefix around a fits in the range unless it contains the address just before or just after
	// the range. It must therefore be longer than a's common prefix with either. If there is no
	// such address, the difference lies above bit 31, so no bits are shared.
	differ := min(uint64(a)^(uint64(b.start)-1), uint64(a)^end)
	return b.class, uint8(max(bits.LeadingZeros64(differ)-31, 0))
}

// Find6 is like Find4 for an IPv6 address, given as two big-endian halves.
func (v *View) Find6(hi, lo uint64) (class uint32, scope uint8) {
	if class, scope = v.six.find(hi, lo); class == embedded {
		return v.findInner(hi, lo, scope)
	}
	return class, scope
}

// find is like View.Find6, but does not look up embedded IPv4 addresses.
func (s *six) find(hi, lo uint64) (class uint32, scope uint8) {
	i := s.search(hi)
	if class = s.classes[i]; class&divided != 0 {
		return s.within(class&^divided, lo)
	}
	next := uint64(0)
	more := int(i)+1 < len(s.starts)
	if more {
		next = s.starts[i+1]
	}
	return class, widest(hi, s.starts[i], next, more)
}

// search returns the index of the range that contains an address's upper half.
func (s *six) search(hi uint64) uint32 {
	var i, last uint32
	switch top := hi >> 61; {
	case top == 1: // 2000::/3 contains all assigned addresses
		h := (hi << 3) >> (s.shift & 63)
		i, last = s.index[h], s.index[h+1]
	case top < 1:
		last = s.index[0]
	default:
		i = s.index[len(s.index)-1]
		last = uint32(len(s.starts) - 1)
	}
	for n := last - i + 1; n > 1; {
		half := n / 2
		_, below := bits.Sub64(hi, s.starts[i+half], 0)
		i += half & (uint32(below) - 1)
		n -= half
	}
	return i
}

// within returns the class and scope of an address in a /64 that has subranges. lo is the low 64
// bits of the address.
func (s *six) within(list uint32, lo uint64) (class uint32, scope uint8) {
	i, end := s.lists[list], s.lists[list+1]
	for n := end - i; n > 1; {
		half := n / 2
		_, below := bits.Sub64(lo, s.subs[i+half].start, 0)
		i += half & (uint32(below) - 1)
		n -= half
	}
	next := uint64(0)
	more := i+1 < end
	if more {
		next = s.subs[i+1].start
	}
	// The scope cannot extend beyond the /64, which contains other classes.
	return s.subs[i].class, 64 + widest(lo, s.subs[i].start, next, more)
}

// widest returns the length of the widest prefix around a that begins at or after start and, if
// more is set, ends before next. See Find4.
func widest(a, start, next uint64, more bool) uint8 {
	length := 0
	if start > 0 {
		length = bits.LeadingZeros64(a^(start-1)) + 1
	}
	if more {
		length = max(length, bits.LeadingZeros64(a^next)+1)
	}
	return uint8(length)
}

// Size returns the View's memory use in bytes.
func (v *View) Size() int {
	return 8*len(v.four.bounds) + 4*len(v.four.index) +
		12*len(v.six.starts) + 4*len(v.six.index) + 4*len(v.six.lists) + 16*len(v.six.subs)
}
