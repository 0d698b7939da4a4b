package zone

import (
	"bytes"
	"cmp"

	"geodns/internal/dns/wire"
)

// EachChanged calls f with each relative name whose node differs between old and z, either of which may
// be nil. If z came from old by Apply, it reads only the index pages that they don't share.
func EachChanged(old, z *Zone, f func(rel []byte)) {
	if old == z {
		return
	}
	if old == nil || z == nil {
		cmp.Or(old, z).EachNode(func(n Node) { f(n.Rel()) })
		return
	}
	if !z.sharesArena(old) || !z.alignedWith(old) {
		eachDifferent(old, z, func(was, is Node) {
			if is.Valid() {
				f(is.Rel())
			} else {
				f(was.Rel())
			}
		})
		return
	}
	z.eachUnshared(old, func(is, was Node) {
		if !was.Valid() || !is.equal(was) {
			f(is.Rel())
		}
	})
	old.eachUnshared(z, func(was, is Node) {
		if !is.Valid() {
			f(was.Rel())
		}
	})
}

// Alike reports whether two versions have the same RRsets, apart from those for which skip returns true. Unlike for Diff,
// the order of the records in an RRset counts. skip receives names relative to the apex.
func Alike(a, b *Zone, skip func(rel []byte, t wire.Type) bool) bool {
	alike := true
	hasSets := func(n, other Node) bool {
		if !n.Valid() {
			return true
		}
		for it := n.All(); it.Next(); {
			o := matching(other, &it.Set)
			if (o.TTL != it.Set.TTL || !bytes.Equal(o.Records, it.Set.Records)) && !skip(n.Rel(), it.Set.Type) {
				return false
			}
		}
		return true
	}
	eachDifferent(a, b, func(was, is Node) { alike = alike && hasSets(was, is) && hasSets(is, was) })
	return alike
}

// sharesArena reports whether two versions have their oldest nodes in the same memory. Versions that were
// each built afresh do not.
func (z *Zone) sharesArena(other *Zone) bool { return &z.chunks[0][0] == &other.chunks[0][0] }

// equal compares only the nodes themselves. What follows a node in its chunk may be written by the next version.
func (n Node) equal(other Node) bool { return bytes.Equal(n.b[:n.length()], other.b[:other.length()]) }

// eachDifferent calls f with both nodes of each name that differs. A version that lacks the name has no node.
//
// Versions of a file list most names in the same order, so it reads both arenas sequentially, and needs the
// index only where the orders diverge. It returns the number of those look-ups, each of which misses the CPU
// cache in a large zone.
func eachDifferent(old, z *Zone, f func(was, is Node)) (lookups int) {
	unpaired := old.unsharedPositions(z)
	var next uint32 // position in old after the last node that was matched
	for pos := range z.unsharedPositions(old).each {
		is := Node{z.at(pos)}
		rel := is.Rel()
		inStep := unpaired.has(next) && bytes.Equal(Node{old.at(next)}.Rel(), rel)
		if !inStep {
			lookups++
			_, _, found, ok := old.index.find(&old.arena, old.index.hashRel(rel), nil, rel)
			if !ok {
				f(Node{}, is)
				continue
			}
			next = found
		}
		was := Node{old.at(next)}
		if !is.equal(was) {
			f(was, is)
		}
		unpaired.remove(next)
		next += uint32(was.length()+unit-1) / unit
	}
	for pos := range unpaired.each {
		f(Node{old.at(pos)}, Node{})
	}
	return lookups
}

// eachUnshared calls f with each node that is not the same memory in other, and other's node of that name.
func (z *Zone) eachUnshared(other *Zone, f func(n, namesake Node)) {
	z.eachUnsharedPosition(other, func(pos uint32) {
		n := Node{z.at(pos)}
		namesake, _, _, _ := other.index.find(&other.arena, other.index.hashRel(n.Rel()), nil, n.Rel())
		f(n, namesake)
	})
}

// alignedWith reports whether the slots of both indexes can be compared. other may be nil.
func (z *Zone) alignedWith(other *Zone) bool {
	return other != nil && other.index.slots == z.index.slots && other.index.place == z.index.place
}

// eachUnsharedPosition calls f with the position of each node, unless other has the same memory in the same slot.
func (z *Zone) eachUnsharedPosition(other *Zone, f func(pos uint32)) {
	x := &z.index
	if !z.alignedWith(other) {
		for pos := range x.each {
			f(pos)
		}
		return
	}
	// Versions that have forked may have different chunks under one number.
	common := uint32(0)
	for int(common) < min(len(z.chunks), len(other.chunks)) && &z.chunks[common][0] == &other.chunks[common][0] {
		common++
	}
	compare := func(own, others []uint32) {
		for i, e := range own {
			same := e == others[i] && e&x.place>>chunkShift < common
			if !same && e != 0 && e != tombstone {
				f(e & x.place)
			}
		}
	}
	compare(x.flat, other.index.flat)
	for i, p := range x.pages {
		if p != other.index.pages[i] {
			compare(p[:], other.index.pages[i][:])
		}
	}
}
