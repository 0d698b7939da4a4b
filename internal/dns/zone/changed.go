package zone

import "bytes"

// EachChanged calls f with each relative name whose node differs between old and z, either of which may
// be nil. If z came from old by Apply, it reads only the index pages that they don't share.
func EachChanged(old, z *Zone, f func(rel []byte)) {
	if old == z {
		return
	}
	if old != nil && z != nil && !z.sharesArena(old) {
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

// sharesArena reports whether two versions have their oldest nodes in the same memory. Versions that were
// each read from a file do not.
func (z *Zone) sharesArena(other *Zone) bool { return &z.chunks[0][0] == &other.chunks[0][0] }

// equal compares only the nodes themselves. What follows a node in its chunk may be written by the next version.
func (n Node) equal(other Node) bool { return bytes.Equal(n.b[:n.length()], other.b[:other.length()]) }

// eachDifferent calls f with both nodes of each name that differs. A version that lacks the name has no node.
//
// Versions of a file list most names in the same order, so it reads both arenas sequentially, and needs the
// index only where the orders diverge. It returns the number of those look-ups, each of which misses the CPU
// cache in a large zone.
func eachDifferent(old, z *Zone, f func(was, is Node)) (lookups int) {
	unpaired := old.positions()
	var next uint32 // position in old after the last node that was matched
	for pos := range z.positions().each {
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
	if z == nil {
		return
	}
	x := &z.index
	aligned := other != nil && other.index.slots == x.slots && other.index.place == x.place
	for i := uint32(0); i < x.slots; i++ {
		if p := i / pageSize; aligned && x.pages != nil && other.index.pages != nil && x.pages[p] == other.index.pages[p] {
			i += pageSize - 1
			continue
		}
		e := x.slot(i)
		if e == 0 || e == tombstone {
			continue
		}
		if c := e & x.place >> chunkShift; aligned && e == other.index.slot(i) && &z.chunks[c][0] == &other.chunks[c][0] {
			continue
		}
		n, namesake := Node{z.at(e & x.place)}, Node{}
		if other != nil {
			namesake, _, _, _ = other.index.find(&other.arena, other.index.hashRel(n.Rel()), nil, n.Rel())
		}
		f(n, namesake)
	}
}
