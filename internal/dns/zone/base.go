package zone

import (
	"bytes"

	"geodns/internal/dns/wire"
)

// base is the earlier version that a Builder builds on. A name whose records are as in the base is not written, so
// the Builder holds only what differs, and Finish applies that to the base.
type base struct {
	*Zone // nil if there is none
	// unseen has the nodes whose names have not been added yet.
	unseen positionSet
	// next is the position after the last node that was seen. Versions of a file list most names in the same order.
	next uint32
	// twin is the position of the unseen node of the Builder's current name, or 0.
	twin uint32
}

// maxChangedPart is the fraction of a base, in octets, beyond which applying changes costs more than building afresh.
const maxChangedPart = 16

// BuildOn lets the next zone share the unchanged names with z, which may be any zone or nil. That saves indexing
// them, and makes it cheap to compare both versions. It changes neither the records, nor their order within a name,
// nor the problems. A small zone shares only its hash function. Call it right after Reset.
func (b *Builder) BuildOn(z *Zone) {
	if z == nil {
		return
	}
	small := z.index.pages == nil
	if small { // a large index would fill very slowly with names that come in the order of their hashes
		b.index.seed = z.index.seed
	}
	nearLimit := len(z.chunks) > maxChunks/2
	// Updates may have added so many names that Finish would have to give the base up.
	muchLarger := b.names > 0 && z.Names()-b.names > z.Names()/maxChangedPart
	if !small && !nearLimit && !muchLarger && !z.Signed() { // signing changes every name
		b.base = base{Zone: z, unseen: z.positions()}
	}
}

// findWritten returns the position of the node that the current name has from earlier records.
func (b *Builder) findWritten() (pos uint32, ok bool) {
	var shared Node
	if b.base.Zone != nil {
		if shared = b.base.seek(b.cur.rel); b.base.twin != 0 {
			return 0, false
		}
	}
	b.hash = b.index.hashRel(b.cur.rel)
	if _, _, pos, ok = b.index.find(&b.arena, b.hash, nil, b.cur.rel); !ok && shared.Valid() {
		return b.unshare(shared), true
	}
	return pos, ok
}

// seek sets twin for a name, or returns the name's node if it has been seen.
func (x *base) seek(rel []byte) (seen Node) {
	if x.unseen.has(x.next) && bytes.Equal(x.rel(x.next), rel) {
		x.twin = x.next
		return Node{}
	}
	x.twin = 0
	n, _, pos, ok := x.index.find(&x.arena, x.index.hashRel(rel), nil, rel)
	if ok && x.unseen.has(pos) {
		x.twin = pos
		return Node{}
	}
	return n
}

// share marks the twin of the current name as seen, and reports whether it has the same records.
func (b *Builder) share() bool {
	x := &b.base
	if x.twin == 0 {
		return false
	}
	length, same := b.cur.equals(Node{x.at(x.twin)})
	x.unseen.remove(x.twin)
	x.next = x.twin + uint32(length+unit-1)/unit
	if !same {
		b.hash = b.index.hashRel(b.cur.rel)
	}
	return same
}

// equals returns n.length(), and reports whether d would be written with the same RRsets as n, in the same order.
func (d *draft) equals(n Node) (length int, same bool) {
	it := n.All()
	for i := range d.sets {
		s := &d.sets[i]
		if !it.Next() || it.Set.Type != s.typ || it.Set.TTL != s.ttl || !bytes.Equal(it.Set.Records, s.records) {
			return n.length(), false
		}
	}
	if it.Next() {
		return n.length(), false
	}
	return len(n.b) - len(it.b) + 2, true // the terminator
}

// unshare writes the records of a node of the base, and returns their position.
func (b *Builder) unshare(n Node) uint32 {
	b.copied.load(n)
	b.copied.children, b.copied.wildcard = 0, false // link finds them
	return b.writeNew(&b.copied, b.index.hashRel(n.Rel()))
}

// differsMuch reports whether so many octets have changed that the base is of no use.
func (x *base) differsMuch(octets int) bool { return octets > x.live/maxChangedPart }

// leaveBase writes the names that were shared so far, and goes on without the base.
func (b *Builder) leaveBase() {
	x := b.base
	b.base = base{}
	for pos := range x.positions().each {
		if x.unseen.has(pos) {
			continue
		}
		n := Node{x.at(pos)}
		if _, _, _, written := b.index.find(&b.arena, b.index.hashRel(n.Rel()), nil, n.Rel()); !written {
			b.unshare(n)
		}
	}
}

// applyToBase returns the base with the written names, and without the unseen ones. It returns nil if that is too
// large a change, or an invalid zone.
func (b *Builder) applyToBase() *Zone {
	x := &b.base
	changed := b.arena.total
	if x.differsMuch(changed) {
		return nil
	}
	batch := x.Batch()
	for pos := range x.unseen.each {
		n := Node{x.at(pos)}
		if it := n.All(); !it.Next() {
			continue // an empty non-terminal goes with its last child
		}
		if changed += n.size(); x.differsMuch(changed) {
			return nil
		}
		batch.replace(n.Rel(), nil)
	}
	for _, pos := range b.places {
		if n := (Node{b.arena.at(pos)}); n.flags()&flagDead == 0 {
			var d draft
			d.load(n)
			batch.replace(d.rel, d.sets)
		}
	}
	z, _ := batch.Finish() // building afresh finds all problems, and not only the first
	return z
}

// replace gives a name other RRsets.
func (b *Batch) replace(rel []byte, sets []draftSet) {
	d := b.touch(rel)
	b.count(d.sets, -1)
	b.count(sets, 1)
	d.sets = sets
}

// count adds the records of sets to the zone's totals, or subtracts them if sign is -1.
func (b *Batch) count(sets []draftSet, sign int) {
	for i := range sets {
		for data := range wire.Records(sets[i].records) {
			b.z.records += sign
			b.z.size += sign * (recordSize + len(data))
		}
	}
}
