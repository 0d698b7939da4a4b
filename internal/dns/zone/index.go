package zone

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"geodns/internal/dns/wire"
)

// pageSize is the number of slots in a 4 KiB index page.
const pageSize = 1024

type page [pageSize]uint32

// index is a hash table from names to arena positions, with linear probing. A small index is one
// flat slice. A large one is split into pages that are copied on write.
type index struct {
	seed  uint64 // random, to prevent collision attacks
	slots uint32
	used  uint32 // occupied slots, including tombstones
	names uint32 // slots that point to a node
	// place masks the bits of an entry that hold the arena position. The higher bits are a hash
	// tag, which rejects most mismatches without reading the arena.
	place uint32
	flat  []uint32 // nil if the index is paged
	pages []*page
}

// taggedPosMask is the smallest value of index.place.
const taggedPosMask = 1<<26 - 1

// newIndex returns an empty index with room for n names. units is the number of positions in the
// arena.
func newIndex(seed uint64, n, units int) index {
	x := index{seed: seed, place: taggedPosMask | uint32(1<<min(bits.Len(uint(units)), 32)-1)}
	x.slots = newIndexSlots(n)
	if x.slots <= pageSize {
		x.flat = make([]uint32, x.slots)
		return x
	}
	n = (int(x.slots) + pageSize - 1) / pageSize
	x.slots = uint32(n * pageSize)
	x.pages = make([]*page, n)
	for i := range x.pages {
		// Allocate pages separately, so that a replaced page can be freed.
		x.pages[i] = new(page)
	}
	return x
}

// newIndexSlots returns the number of slots for n names. At two-thirds load, a hit takes about two
// probes and a miss under five.
func newIndexSlots(n int) uint32 { return uint32(max(n+n/2+1, 4)) }

// indexOf builds an index of the live nodes at the given positions, sized for the given number of
// names. It visits the positions in order, so that memory is read sequentially.
func indexOf(places []uint32, a *arena, seed uint64, names int) index {
	x := newIndex(seed, names, a.units())
	w := writer{x: &x, a: a}
	for _, pos := range places {
		if n := (Node{a.at(pos)}); n.flags()&flagDead == 0 {
			w.putNew(x.hashRel(n.Rel()), pos)
		}
	}
	return x
}

// rebuilt returns a resized copy of the index.
func (x *index) rebuilt(a *arena, names int) index {
	n := newIndex(x.seed, names, a.units())
	w := writer{x: &n, a: a}
	for pos := range x.each {
		w.putNew(n.hashRel(Node{a.at(pos)}.Rel()), pos)
	}
	return n
}

func (x *index) slot(i uint32) uint32 {
	if x.pages == nil {
		return x.flat[i]
	}
	return x.pages[i/pageSize][i%pageSize]
}

// start returns the first slot to probe for a hash.
func (x *index) start(h uint64) uint32 {
	hi, _ := bits.Mul64(h, uint64(x.slots))
	return uint32(hi)
}

// entry returns the slot value for a hash and a position.
func (x *index) entry(h uint64, pos uint32) uint32 {
	return uint32(h)&^x.place | pos
}

// full reports whether n more names would exceed the maximum load factor.
func (x *index) full(n int) bool {
	return uint64(x.used)+uint64(n) > uint64(x.slots)*4/5
}

// find returns the node, slot and position of the relative name head+tail, and reports whether it
// exists.
func (x *index) find(a *arena, h uint64, head, tail []byte) (n Node, slot, pos uint32, ok bool) {
	tag := uint32(h) &^ x.place
	i := x.start(h)
	size := len(head) + len(tail)
	for {
		e := x.slot(i)
		if e == 0 {
			return Node{}, i, 0, false
		}
		if e&^x.place == tag {
			b := a.at(e & x.place)
			if int(b[0]) == size {
				rel := Node{b}.Rel()
				if string(rel[len(head):]) == string(tail) && string(rel[:len(head)]) == string(head) {
					return Node{b}, i, e & x.place, true
				}
			}
		}
		if i++; i == x.slots {
			i = 0
		}
	}
}

// hashLabel extends a hash by one label, given without its length octet. Names are hashed from the
// right, so each step down the tree hashes only one label.
func hashLabel(h uint64, lab []byte) uint64 {
	h ^= uint64(len(lab)) << 56
	for len(lab) >= 8 {
		h = mix(h ^ binary.LittleEndian.Uint64(lab))
		lab = lab[8:]
	}
	var rest uint64
	switch {
	case len(lab) >= 4:
		rest = uint64(binary.LittleEndian.Uint32(lab)) | uint64(binary.LittleEndian.Uint32(lab[len(lab)-4:]))<<32
	default:
		for i, c := range lab {
			rest |= uint64(c) << (8 * i)
		}
	}
	return mix(h ^ rest)
}

func mix(h uint64) uint64 {
	hi, lo := bits.Mul64(h^0x9e3779b97f4a7c15, 0xa0761d6478bd642f)
	return hi ^ lo
}

// suffixes holds the offset and hash of each suffix of a relative name.
type suffixes struct {
	offs [wire.MaxLabels + 1]uint8
	hash [wire.MaxLabels + 1]uint64
}

// hashes stores the offset and hash of each suffix of rel in s, and returns the number of labels.
func (x *index) hashes(rel []byte, s *suffixes) int {
	n := 0
	for i := 0; i < len(rel); i += 1 + int(rel[i]) {
		s.offs[n] = uint8(i)
		n++
	}
	h := x.seed
	for i := n - 1; i >= 0; i-- {
		at := int(s.offs[i])
		h = hashLabel(h, rel[at+1:at+1+int(rel[at])])
		s.hash[i] = h
	}
	return n
}

// hashRel hashes a name relative to the apex.
func (x *index) hashRel(rel []byte) uint64 {
	if n := len(rel); n > 0 && 1+int(rel[0]) == n {
		return hashLabel(x.seed, rel[1:])
	}
	var s suffixes
	if x.hashes(rel, &s) == 0 {
		return x.seed
	}
	return s.hash[0]
}

// writer modifies an index that may be shared, copying each page on its first write.
type writer struct {
	x     *index
	a     *arena
	owned []bool // pages already copied; nil if nothing is shared
}

// change returns a writer for a copy-on-write clone of x.
func (x *index) change(a *arena) writer {
	if x.pages == nil {
		x.flat = slices.Clone(x.flat)
		return writer{x: x, a: a}
	}
	x.pages = append([]*page(nil), x.pages...)
	return writer{x: x, a: a, owned: make([]bool, len(x.pages))}
}

func (w *writer) set(i, e uint32) {
	x := w.x
	if x.pages == nil {
		x.flat[i] = e
		return
	}
	p := i / pageSize
	if w.owned != nil && !w.owned[p] {
		x.pages[p] = new(*x.pages[p])
		w.owned[p] = true
	}
	x.pages[p][i%pageSize] = e
}

// put inserts a node, replacing any with the same name.
func (w *writer) put(rel []byte, pos uint32) {
	h := w.x.hashRel(rel)
	_, slot, _, ok := w.x.find(w.a, h, nil, rel)
	if !ok {
		w.x.used++
		w.x.names++
	}
	w.set(slot, w.x.entry(h, pos))
}

// putNew inserts a node whose name must not be in the index yet.
func (w *writer) putNew(h uint64, pos uint32) {
	i := w.x.start(h)
	for w.x.slot(i) != 0 {
		if i++; i == w.x.slots {
			i = 0
		}
	}
	w.x.used++
	w.x.names++
	w.set(i, w.x.entry(h, pos))
}

// remove replaces a name's entry with a tombstone.
func (w *writer) remove(rel []byte) {
	_, slot, _, ok := w.x.find(w.a, w.x.hashRel(rel), nil, rel)
	if ok {
		w.x.names--
		w.set(slot, tombstone)
	}
}

// each calls f for every position, in no particular order, until f returns false.
func (x *index) each(f func(pos uint32) bool) {
	for i := uint32(0); i < x.slots; i++ {
		if e := x.slot(i); e != 0 && e != tombstone && !f(e&x.place) {
			return
		}
	}
}

// compareRel compares two relative names in canonical order (RFC 4034 6.1).
func compareRel(a, b []byte) int {
	if bytes.Equal(a, b) {
		return 0
	}
	return wire.CompareNames(a, b)
}
