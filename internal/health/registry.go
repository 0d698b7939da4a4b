package health

import "slices"

// Registry assigns each probe target a reference-counted slot, which is its index in Verdicts. It
// is not safe for concurrent use.
//
// A released slot may be reused for another target. The caller must then publish the new assignment
// and reset the slot's state to Unknown in one atomic update.
type Registry[Key comparable] struct {
	slots map[Key]uint32
	used  []use[Key]
	free  []uint32
}

type use[Key comparable] struct {
	key   Key
	count int // reference count; 0 if the slot is free
}

// NewRegistry returns an empty Registry.
func NewRegistry[Key comparable]() *Registry[Key] {
	return &Registry[Key]{slots: map[Key]uint32{}}
}

// Acquire adds a reference to each target and returns their slots. added lists the slots that are
// new or reassigned.
func (r *Registry[Key]) Acquire(keys []Key) (slots, added []uint32) {
	if len(r.used) == 0 { // the first zone may have thousands of names
		r.slots, r.used = make(map[Key]uint32, len(keys)), make([]use[Key], 0, len(keys))
	}
	slots = make([]uint32, len(keys))
	for i, k := range keys {
		slot, ok := r.slots[k]
		if !ok {
			slot = r.take(k)
			added = append(added, slot)
		}
		r.used[slot].count++
		slots[i] = slot
	}
	return slots, added
}

func (r *Registry[Key]) take(k Key) uint32 {
	slot := uint32(len(r.used))
	if n := len(r.free); n > 0 {
		slot = r.free[n-1]
		r.free = r.free[:n-1]
		r.used[slot] = use[Key]{key: k}
	} else {
		r.used = append(r.used, use[Key]{key: k})
	}
	r.slots[k] = slot
	return slot
}

// Release drops one reference to each slot and returns the slots that are now free.
func (r *Registry[Key]) Release(slots []uint32) (gone []uint32) {
	for _, s := range slots {
		u := &r.used[s]
		u.count--
		if u.count > 0 {
			continue
		}
		delete(r.slots, u.key)
		gone = append(gone, s)
	}
	r.free = append(r.free, gone...)
	return slices.Clip(gone)
}

// Len returns the total number of slots, including free ones.
func (r *Registry[Key]) Len() int { return len(r.used) }

// Slot returns a target's slot and whether it has one.
func (r *Registry[Key]) Slot(k Key) (uint32, bool) {
	s, ok := r.slots[k]
	return s, ok
}
