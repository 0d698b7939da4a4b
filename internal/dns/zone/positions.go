package zone

import "math/bits"

// positionSet is a set of arena positions, with one bitmap per chunk.
type positionSet [][]uint64

// positions returns the positions of this version's nodes. They come from the index, because the
// arena also holds nodes of other versions.
func (z *Zone) positions() positionSet {
	s := z.noPositions()
	// Free slots are added too, and removed afterwards, because a branch on each slot is unpredictable.
	addAll := func(slots []uint32) {
		for _, e := range slots {
			s.add(e & z.index.place)
		}
	}
	addAll(z.index.flat)
	for _, p := range z.index.pages {
		addAll(p[:])
	}
	s.remove(0)
	s.remove(tombstone)
	return s
}

// unsharedPositions is like positions, but may omit nodes that are the same memory in other.
func (z *Zone) unsharedPositions(other *Zone) positionSet {
	if !z.sharesArena(other) || !z.alignedWith(other) {
		return z.positions()
	}
	s := z.noPositions()
	z.eachUnsharedPosition(other, s.add)
	return s
}

// noPositions returns an empty set with room for the arena.
func (z *Zone) noPositions() positionSet {
	s := make(positionSet, len(z.chunks))
	for i, c := range z.chunks {
		if i == len(s)-1 {
			c = c[:z.used]
		}
		s[i] = make([]uint64, len(c)/unit/64+1)
	}
	return s
}

func (s positionSet) add(pos uint32) { s[pos>>chunkShift][pos&chunkMask/64] |= 1 << (pos % 64) }

// has reports whether the set contains pos, which may be outside the arena.
func (s positionSet) has(pos uint32) bool {
	chunk, word := int(pos>>chunkShift), int(pos&chunkMask/64)
	return chunk < len(s) && word < len(s[chunk]) && s[chunk][word]>>(pos%64)&1 != 0
}

func (s positionSet) remove(pos uint32) { s[pos>>chunkShift][pos&chunkMask/64] &^= 1 << (pos % 64) }

// each yields the positions in ascending order.
func (s positionSet) each(yield func(pos uint32) bool) {
	for chunk, words := range s {
		for i, w := range words {
			for ; w != 0; w &= w - 1 {
				if !yield(uint32(chunk)<<chunkShift | uint32(i*64+bits.TrailingZeros64(w))) {
					return
				}
			}
		}
	}
}
