package place

import "math/bits"

// View is an immutable partition of the address space into classes. A class is a number that
// identifies a group of places, such as those served by one site.
type View struct {
	four ranges // adjacent ranges differ in class
	six  six
}

// six holds the IPv6 ranges. Nearly all ranges are aligned to a /64, so only the upper 64 bits are
// stored. Adjacent ranges differ in class.
//
// The exception is a "divided" /64, which contains at least two classes. It is stored as one range
// with a list of subranges, and its first and last subrange may have the same class as the
// neighbouring range.
type six struct {
	ranges // a class may be a list's number with the divided flag. The index covers only 2000::/3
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

// divided marks the class of a range as an index into six.lists.
const divided = 1 << 31

// Find4 returns an IPv4 address's class and scope. The scope is the length of the widest prefix
// around the address that contains only this class.
func (v *View) Find4(a uint32) (class uint32, scope uint8) {
	f := &v.four
	start := widen4(a)
	h := start >> (f.shift & 63)
	i := f.search(start, f.index[h], f.index[h+1])
	return f.class(i), f.scope(start, i)
}

// widen4 turns an IPv4 address into the start of a range.
func widen4(a uint32) uint64 { return uint64(a) << 32 }

// Find6 is like Find4 for an IPv6 address, given as two big-endian halves.
func (v *View) Find6(hi, lo uint64) (class uint32, scope uint8) {
	if class, scope = v.six.find(hi, lo); class == embedded {
		return v.findInner(hi, lo, scope)
	}
	return class, scope
}

// find is like View.Find6, but does not look up embedded IPv4 addresses.
func (s *six) find(hi, lo uint64) (class uint32, scope uint8) {
	i := s.searchAll(hi)
	if class = s.class(i); class&divided != 0 {
		return s.within(class&^divided, lo)
	}
	return class, s.scope(hi, i)
}

// searchAll returns the range that contains an address's upper half.
func (s *six) searchAll(hi uint64) int {
	var first, last uint32
	switch top := hi >> 61; {
	case top == 1: // 2000::/3 contains all assigned addresses
		h := (hi << 3) >> (s.shift & 63)
		first, last = s.index[h], s.index[h+1]
	case top < 1:
		last = s.index[0]
	default:
		first = s.index[len(s.index)-1]
		last = uint32(s.len - 1)
	}
	return s.search(hi, first, last)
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
// more is set, ends before next. Such a prefix must be longer than what a shares with the addresses
// just before and just after the range.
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
	return v.four.bytes() + v.six.bytes() + 4*len(v.six.lists) + 16*len(v.six.subs)
}
