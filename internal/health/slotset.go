package health

import (
	"math/bits"
	"slices"
)

// slotSet is a set of slots that is usually empty.
type slotSet struct {
	words []uint64
	count int
}

func (s *slotSet) word(i int) uint64 {
	if i < len(s.words) {
		return s.words[i]
	}
	return 0
}

func (s *slotSet) has(slot uint32) bool { return s.word(int(slot/64))>>(slot%64)&1 != 0 }

// set adds or removes a slot, and reports whether that changed the set.
func (s *slotSet) set(slot uint32, member bool) bool {
	if s.has(slot) == member {
		return false
	}
	for len(s.words) <= int(slot/64) {
		s.words = append(s.words, 0)
	}
	s.words[slot/64] ^= 1 << (slot % 64)
	if member {
		s.count++
	} else {
		s.count--
	}
	return true
}

// clone returns a copy, which takes no memory if the set is empty.
func (s *slotSet) clone() slotSet {
	if s.count == 0 {
		return slotSet{}
	}
	return slotSet{slices.Clone(s.words), s.count}
}

// eachDifferent calls f for each slot that is in only one of the sets.
func (s *slotSet) eachDifferent(other slotSet, f func(slot uint32)) {
	for i := range max(len(s.words), len(other.words)) {
		for left := s.word(i) ^ other.word(i); left != 0; left &= left - 1 {
			f(uint32(i*64 + bits.TrailingZeros64(left)))
		}
	}
}
