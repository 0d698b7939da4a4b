package monitor

import (
	"net/netip"
	"slices"

	"geodns/internal/health"
	"geodns/internal/steer"
)

// targetSet finds targets by slot, by key and by name.
//
// Invariant: a slot holds a target exactly while some program has a reference to it.
type targetSet struct {
	registry *health.Registry[Key]
	bySlot   []*target          // nil for a free slot
	named    map[nameKey]uint32 // the slot that was last bound under each name
}

// nameKey identifies a target by address and check name, so it survives edits to the check.
type nameKey struct {
	addr        netip.Addr
	host        string
	check, zone string
	refused     bool
	sent        string // steer.Check.For, or anySent
}

// anySent stands for any name in nameKey.sent.
const anySent = "*"

func newTargetSet() *targetSet {
	return &targetSet{registry: health.NewRegistry[Key](), named: map[nameKey]uint32{}}
}

// all yields the targets in the order of their slots.
func (s *targetSet) all(yield func(*target) bool) {
	for _, t := range s.bySlot {
		if t != nil && !yield(t) {
			return
		}
	}
}

// find returns the target with a key, or nil. A saved key lacks Tentative and Unlisted, so it also finds such a target.
func (s *targetSet) find(k Key) *target {
	tentative := k
	tentative.Tentative = true
	unlisted := tentative
	unlisted.Unlisted = true
	for _, key := range [...]Key{k, tentative, unlisted} {
		if slot, ok := s.registry.Slot(key); ok {
			return s.bySlot[slot]
		}
	}
	return nil
}

// hasSaved reports whether a saved key belongs to some target.
func (s *targetSet) hasSaved(k Key) bool {
	return s.find(k) != nil || s.find(Key{Addr: k.Addr, Check: k.Check, Near: true}) != nil
}

// has reports whether t is still in use. A probe in flight can outlive its target.
func (s *targetSet) has(t *target) bool { return s.bySlot[t.slot] == t }

// acquire adds a reference to each key and returns their slots. The caller must put a target into each
// added slot.
func (s *targetSet) acquire(keys []Key) (slots, added []uint32) {
	slots, added = s.registry.Acquire(keys)
	for len(s.bySlot) < s.registry.Len() {
		s.bySlot = append(s.bySlot, nil)
	}
	return slots, added
}

func (s *targetSet) put(t *target) { s.bySlot[t.slot] = t }

// release drops a reference to each slot, and returns the targets that it has removed.
func (s *targetSet) release(slots []uint32) (gone []*target) {
	for _, slot := range s.registry.Release(slots) {
		t := s.bySlot[slot]
		s.bySlot[slot] = nil
		for _, k := range t.names {
			if s.named[k] == slot { // otherwise an edit has passed the name to another target
				delete(s.named, k)
			}
		}
		gone = append(gone, t)
	}
	return gone
}

// name indexes a program's targets by check name.
func (s *targetSet) name(p *steer.Program, slots []uint32) {
	for i, slot := range slots {
		t := s.bySlot[slot]
		check := &p.Checks[p.Targets[i].Check]
		k := nameKey{addr: t.key.Addr, host: t.key.host(), check: check.Name, zone: check.Zone, refused: t.key.Refused, sent: check.For}
		s.index(t, k)
		if k.sent != "" {
			k.sent = anySent
			s.index(t, k)
		}
	}
}

func (s *targetSet) index(t *target, k nameKey) {
	if old, ok := s.named[k]; ok && old == t.slot {
		return
	}
	s.named[k] = t.slot
	if k.sent != anySent || !slices.Contains(t.names, k) { // names take that key from each other at every binding
		t.names = append(t.names, k)
	}
}

// predecessor returns the other target with the same node and check name, or nil. The targets of two steered names
// are different targets, but an edit may add or remove host=.
func (s *targetSet) predecessor(t *target) *target {
	beforeEdit := ""
	if t.sentName == "" {
		beforeEdit = anySent
	}
	for _, sent := range []string{t.sentName, beforeEdit} {
		slot, ok := s.named[nameKey{addr: t.key.Addr, host: t.key.host(), check: t.name, zone: t.zone, sent: sent}]
		switch {
		case !ok || s.bySlot[slot] == t:
		case sent == anySent:
			return s.bySlot[slot].workingSibling()
		default:
			return s.bySlot[slot]
		}
	}
	return nil
}

// workingSibling returns a target that is up and has the same node and check name as t, or else t.
func (t *target) workingSibling() *target {
	best := t
	if t.turn.probeGroup == nil {
		return best
	}
	for other := range t.turn.probeGroup.targets {
		// The target of the added host= is in the probe group too, but has no sentName.
		isSibling := other.checkName() == t.checkName() && other.sentName != ""
		works := isSibling && other.voted() == health.Up
		if works && (best.voted() != health.Up || other.slot < best.slot) {
			best = other
		}
	}
	return best
}
