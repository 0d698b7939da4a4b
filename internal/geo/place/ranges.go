package place

// This file stores a sorted list of ranges in as few bytes as their values need.

import (
	"encoding/binary"
	"math/bits"
)

// ranges lists the ranges of one address family. Each has a start and a class, and ends where the next one starts.
// The first starts at 0. A start is the leading 64 bits of an address, so an IPv4 address fills its upper half.
//
// All records have the same size. Each holds the low bytes of a class's code, and then the high bytes of a start,
// in little-endian order. The built-in data needs 5 bytes for IPv4, and 10 for IPv6.
type ranges struct {
	layout
	data     []byte // the records, with a margin on each side
	len      int
	expected int // the number of ranges for which add makes room

	// index narrows the binary search: index[h] is the range that contains the first address of slot h.
	// A sentinel entry marks the end.
	index []uint32
	shift uint8 // the right shift that turns an address into its slot
}

// margin lets a whole word be read or written at the first and the last record.
const margin = 8

// layout says which bits of a start and of a code are stored. Both masks consist of whole bytes.
type layout struct {
	startMask uint64
	codeMask  uint32
	codeSize  int // in bytes
	size      int // of a record
}

// findLayout returns the smallest layout that holds the given bits.
func findLayout(start uint64, code uint32) layout {
	unused := bits.TrailingZeros64(start) / 8
	codeSize := (bits.Len32(code) + 7) / 8
	return layout{
		startMask: ^uint64(0) << (8 * unused),
		codeMask:  uint32(1<<(8*codeSize) - 1),
		codeSize:  codeSize,
		size:      codeSize + 8 - unused,
	}
}

// encodeClass makes the special classes small: divided moves to the lowest bit, and embedded wraps around to 0.
func encodeClass(class uint32) (code uint32) { return bits.RotateLeft32(class, 1) + 2 }

func decodeClass(code uint32) (class uint32) { return bits.RotateLeft32(code-2, -1) }

// word returns the 8 bytes that end with the record at an offset. Their low bytes are not part of the start.
func (r *ranges) word(offset int) uint64 {
	end := margin + offset + r.size
	return binary.LittleEndian.Uint64(r.data[end-8 : end])
}

func (r *ranges) start(i int) uint64 { return r.word(i*r.size) & r.startMask }

func (r *ranges) class(i int) uint32 {
	begin := margin + i*r.size
	return decodeClass(binary.LittleEndian.Uint32(r.data[begin:begin+4]) & r.codeMask)
}

// search returns the range that contains a, which is one of those from first to last.
func (r *ranges) search(a uint64, first, last uint32) int {
	a |= ^r.startMask // whatever the low bytes of a word hold, they do not decide
	i := int(first)
	offset := i * r.size
	for n := int(last-first) + 1; n > 1; {
		half := n >> 1
		step := half * r.size
		// The comparison is effectively random, so avoid a branch that the CPU would mispredict half the time.
		_, below := bits.Sub64(a, r.word(offset+step), 0)
		i += half & int(below-1)
		offset += step & int(below-1)
		n -= half
	}
	return i
}

// scope returns the length of the widest prefix around a that lies in range i.
func (r *ranges) scope(a uint64, i int) uint8 {
	if i+1 == r.len {
		return widest(a, r.start(i), 0, false)
	}
	return widest(a, r.start(i), r.start(i+1), true)
}

// expect prepares an empty list for the starts of another one, and for n more ranges.
func (r *ranges) expect(like *ranges, n int) {
	r.layout = findLayout(r.startMask|like.startMask, r.codeMask)
	r.expected += n
}

// add appends a range.
func (r *ranges) add(start uint64, class uint32) {
	code := encodeClass(class)
	if start&^r.startMask != 0 || code&^r.codeMask != 0 || r.len >= r.expected || r.data == nil {
		r.makeRoom(start, code)
	}
	record := r.data[margin+r.len*r.size:]
	binary.LittleEndian.PutUint32(record, code)
	binary.LittleEndian.PutUint64(record[r.codeSize:], start>>(64-8*(r.size-r.codeSize)))
	r.len++
}

// makeRoom moves the ranges to new memory, which also has room for the given one.
func (r *ranges) makeRoom(start uint64, code uint32) {
	if r.len >= r.expected {
		r.expected = 2*r.len + 1 // append would grow a large slice by only a quarter, and so copy it far more often
	}
	r.move(findLayout(r.startMask|start, r.codeMask|code), r.expected)
}

// trim releases excess capacity.
func (r *ranges) trim() {
	if r.expected-r.len > r.len/16 {
		r.move(r.layout, r.len)
	}
}

func (r *ranges) move(l layout, capacity int) {
	old := *r
	*r = ranges{layout: l, data: make([]byte, 2*margin+capacity*l.size), expected: capacity}
	if l == old.layout {
		copy(r.data, old.data[:min(len(old.data), margin+old.len*l.size)])
		r.len = old.len
		return
	}
	for i := range old.len {
		r.add(old.start(i), old.class(i))
	}
}

// makeIndex divides a prefix into slots. Their number follows that of the ranges, so that a small View stays small.
func (r *ranges) makeIndex(prefix uint64, prefixBits uint8) {
	// Use at least one bit, so that the shift is less than the word size.
	size := min(max(bits.Len(uint(r.len))-1, 1), indexBits)
	r.shift = uint8(64 - size)
	r.index = make([]uint32, 1<<size+1)
	i := 0
	for h := range r.index {
		first := prefix + uint64(h)<<(r.shift-prefixBits)
		wrapped := h > 0 && first == 0
		for i+1 < r.len && (wrapped || r.start(i+1) <= first) {
			i++
		}
		r.index[h] = uint32(i)
	}
}

// indexBits is the most bits of an address that choose its slot. Wider indexes overflow the CPU caches, and narrower
// ones leave more to search.
const indexBits = 17

// bytes returns the memory in use.
func (r *ranges) bytes() int { return r.len*r.size + 4*len(r.index) }
