package zone

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"geodns/internal/dns/wire"
)

// Builder compiles a zone from records in any order. It can be reused, and keeps its buffers
// between zones.
//
// A name's records are usually adjacent and are written directly to a node. If the name appears
// again later, the additional records are buffered and merged once by Finish, so no input order
// causes quadratic work.
type Builder struct {
	arena   arena
	scratch []byte   // the first chunk, reused between zones
	slots   []uint32 // the initial index, also reused
	index   index
	apex    []byte      // nil until the SOA is added
	domain  wire.Domain // equals apex
	cur     draft       // the current name, which has no node yet
	hash    uint64      // hash of cur's name
	records int
	size    int // see Zone.Size
	kept    int // see Zone.Records
	digest  Digest
	hashed  []byte // scratch buffer for Node.digest
	// places lists node positions in write order, including dead nodes, so that a full walk reads
	// memory sequentially.
	places []uint32
	names  int   // see Reset
	base   base  // see BuildOn
	copied draft // scratch for unshare

	// early holds the records that precede the SOA, which determines the apex.
	early []wire.RR
	aside []byte // deferred records; see deferRecord
	late  map[string]*deferredRecords
	// lateOrder lists the values of the late map in input order, so that the arena layout is
	// deterministic.
	lateOrder []*deferredRecords
}

// deferredRecords tracks the records added to a name after its node was written.
type deferredRecords struct {
	pos          uint32 // the position of the name's node
	head         int    // offset of the name's last entry in Builder.aside, plus one
	cname, other bool
	only         map[wire.Type][]byte // RDATA of singleton types such as CNAME
}

const (
	firstChunk = 64 << 10 // bytes
	// maxKeptPositions is the largest Builder.places buffer that is reused for the next zone.
	maxKeptPositions = 64 << 10
)

// NewBuilder returns an empty Builder.
func NewBuilder() *Builder {
	b := &Builder{scratch: make([]byte, firstChunk), slots: make([]uint32, pageSize)}
	b.cur.reuse = true
	b.Reset(0)
	return b
}

// Reset clears the Builder. names is the expected number of names, or 0 if unknown.
func (b *Builder) Reset(names int) {
	b.arena = newArena(0)
	b.scratch[tombstone*unit] = 0xff
	b.arena.chunks[0] = b.scratch
	if names > pageSize/2 {
		b.index = newIndex(rand.Uint64(), names, 0)
	} else {
		clear(b.slots)
		b.index = index{seed: rand.Uint64(), slots: pageSize, place: taggedPosMask, flat: b.slots}
	}
	b.names = names
	b.base = base{}
	b.apex = nil
	b.domain = ""
	b.records = 0
	b.size = 0
	b.kept = 0
	b.digest = 0
	b.cur.rel, b.cur.sets = b.cur.rel[:0], b.cur.sets[:0]
	b.early = nil
	b.aside = nil
	b.late = nil
	b.lateOrder = nil
	if cap(b.places) > maxKeptPositions {
		b.places = nil
	}
	b.places = b.places[:0]
}

// Apex returns the zone's name, or nil until its SOA is added.
func (b *Builder) Apex() []byte { return b.apex }

// Domain returns the zone's name, or "" until its SOA is added. It does not allocate.
func (b *Builder) Domain() wire.Domain { return b.domain }

// MaxEarly is the maximum number of records before the SOA.
const MaxEarly = 10000

// Add adds a record to the zone. If it returns a Problem that is not a warning, the record was
// skipped, but the Builder remains usable.
func (b *Builder) Add(rr *wire.RR) *Problem {
	if wire.MetaType(rr.Type) {
		return &Problem{
			Rule: "meta-type", Message: "type " + wire.TypeString(rr.Type) + " is only valid in queries",
			Remedy: "remove the record (RFC 6895 3.1)",
		}
	}
	if b.apex == nil {
		return b.addEarly(rr)
	}
	return b.add(rr)
}

// addEarly buffers records until the SOA determines the apex. Problems with buffered records are
// reported when the SOA is added.
func (b *Builder) addEarly(rr *wire.RR) *Problem {
	if rr.Type != wire.TypeSOA {
		if len(b.early) >= MaxEarly {
			return &Problem{
				Rule: "no-soa", Message: "too many records before the SOA", Remedy: "move the SOA record to the start of the zone",
			}
		}
		b.early = append(b.early, wire.RR{Owner: bytes.Clone(rr.Owner), Type: rr.Type, TTL: rr.TTL, Data: bytes.Clone(rr.Data)})
		return nil
	}
	b.apex = bytes.Clone(rr.Owner)
	b.domain = wire.Domain(rr.Owner)
	if b.base.Zone != nil && !bytes.Equal(b.base.apex, b.apex) {
		b.base = base{}
	}
	p := b.add(rr)
	for i := range b.early {
		if q := b.add(&b.early[i]); q != nil && (p == nil || p.Warning) {
			p = &Problem{
				Rule: q.Rule, Warning: q.Warning, Message: "before the SOA, at " + wire.NameString(b.early[i].Owner) + ": " + q.Message,
				Remedy: q.Remedy,
			}
		}
	}
	b.early = nil
	return p
}

// RuleOutOfZone is the rule for a record whose owner is not in the zone.
const RuleOutOfZone = "out-of-zone"

func (b *Builder) add(rr *wire.RR) *Problem {
	if len(b.arena.chunks) >= maxChunks {
		return zoneTooLarge
	}
	if 2+len(rr.Data) > MaxRecords {
		return setTooLong
	}
	if !wire.HasSuffix(rr.Owner, b.apex) {
		return &Problem{
			Rule: RuleOutOfZone, Message: wire.NameString(rr.Owner) + " is not in zone " + wire.NameString(b.apex),
			Remedy: "move the record to the correct zone, or check the trailing dot",
		}
	}
	rel := rr.Owner[:len(rr.Owner)-len(b.apex)]
	if rr.Type == wire.TypeSOA && len(rel) > 0 {
		return &Problem{
			Rule: "soa-below-apex", Message: "SOA below the apex " + wire.NameString(b.apex),
			Remedy: "remove the record, or move the other zone to a separate file (RFC 1035 5.2)",
		}
	}
	if !bytes.Equal(rel, b.cur.rel) || b.records == 0 {
		b.flush()
		b.cur.rel = append(b.cur.rel[:0], rel...)
	}
	b.records++
	// If the name already has a node, defer the record until Finish.
	if len(b.cur.sets) == 0 {
		if pos, ok := b.findWritten(); ok {
			return b.deferRecord(pos, rel, rr)
		}
	}
	p := b.cur.add(rr, true)
	if p != nil && !p.Warning {
		return p
	}
	if len(b.cur.sets) > 1 && b.cur.conflict() == cnameConflict {
		b.cur.undoAdd(rr)
		return cnameConflict
	}
	return p
}

// undoAdd removes the record that was just added, if it started a new RRset.
func (d *draft) undoAdd(rr *wire.RR) {
	if last := len(d.sets) - 1; d.sets[last].typ == rr.Type && d.sets[last].count == 1 {
		d.sets = d.sets[:last]
	}
}

// deferRecord buffers a record whose name already has a node. An entry holds the offset of the
// previous entry (8 octets), the type, the TTL, the length and the RDATA.
func (b *Builder) deferRecord(pos uint32, rel []byte, rr *wire.RR) *Problem {
	if b.late == nil {
		b.late = map[string]*deferredRecords{}
	}
	l := b.late[string(rel)]
	if l == nil {
		l = &deferredRecords{pos: pos}
		for it := (Node{b.arena.at(pos)}).All(); it.Next(); {
			data, _, _ := wire.NextRecord(it.Set.Records)
			l.note(it.Set.Type)
			l.keep(it.Set.Type, data)
		}
		b.late[string(rel)], b.lateOrder = l, append(b.lateOrder, l)
	}
	if have, ok := l.only[rr.Type]; ok {
		if wire.SameData(rr.Type, have, rr.Data) {
			return duplicate
		}
		return second(rr.Type)
	}
	before := *l
	l.note(rr.Type)
	if l.cname && l.other {
		*l = before
		return cnameConflict
	}
	at := len(b.aside)
	b.aside = binary.BigEndian.AppendUint64(b.aside, uint64(l.head))
	b.aside = binary.BigEndian.AppendUint16(b.aside, rr.Type)
	b.aside = binary.BigEndian.AppendUint32(b.aside, rr.TTL)
	b.aside = wire.AppendRecord(b.aside, rr.Data)
	l.head = at + 1
	l.keep(rr.Type, rr.Data)
	return nil
}

// keep saves the RDATA of a singleton type so that a second record can be detected.
func (l *deferredRecords) keep(t wire.Type, data []byte) {
	if SingletonReason(t) == "" {
		return
	}
	if l.only == nil {
		l.only = map[wire.Type][]byte{}
	}
	l.only[t] = bytes.Clone(data)
}

func (l *deferredRecords) note(t wire.Type) {
	switch {
	case t == wire.TypeCNAME:
		l.cname = true
	case !BesideCNAME(t):
		l.other = true
	}
}

// flush writes the current name's records to a node.
func (b *Builder) flush() {
	if len(b.cur.sets) == 0 {
		return
	}
	if !b.share() {
		b.writeNew(&b.cur, b.hash)
		if b.base.Zone != nil && b.base.differsMuch(b.arena.total) {
			b.leaveBase()
		}
	}
	b.cur.sets = b.cur.sets[:0]
}

// writeNew is like write for a name that has no node yet, and returns the position.
func (b *Builder) writeNew(d *draft, h uint64) uint32 {
	pos := b.append(d)
	w := writer{x: &b.index, a: &b.arena}
	w.putNew(h, pos)
	return pos
}

// append writes a draft's node and grows the index if needed.
func (b *Builder) append(d *draft) uint32 {
	mem, pos := b.arena.alloc(d.size())
	d.encode(mem)
	if b.index.full(1) || pos > b.index.place {
		b.index = indexOf(b.places, &b.arena, b.index.seed, int(b.index.names)*2)
	}
	b.places = append(b.places, pos)
	return pos
}

// write appends a draft to the arena and indexes the new node. h is the hash of the draft's name.
func (b *Builder) write(d *draft, h uint64) {
	pos := b.append(d)
	old, slot, _, ok := b.index.find(&b.arena, h, nil, d.rel)
	if ok {
		b.arena.live -= old.size()
		old.b[1] |= flagDead
	} else {
		b.index.used++
		b.index.names++
	}
	w := writer{x: &b.index, a: &b.arena}
	w.set(slot, b.index.entry(h, pos))
}

// Finish returns the zone. Call Reset before reusing the Builder.
func (b *Builder) Finish() (*Zone, []*Problem) {
	b.flush()
	if b.apex == nil {
		return nil, []*Problem{noSOA}
	}
	problems := b.merge()
	if b.base.Zone != nil {
		if z := b.applyToBase(); z != nil {
			b.base = base{}
			return unlessFailed(z, problems)
		}
		b.leaveBase()
	}
	problems = append(problems, b.link()...)
	z := &Zone{
		arena: b.arena, index: b.index, apex: b.apex, domain: b.domain, labels: wire.Labels(b.apex),
		size: b.size, records: b.kept, digest: b.digest,
	}
	if p := z.refresh(); p != nil {
		return nil, append(problems, p)
	}
	if _, ok := z.node.Set(wire.TypeNS); !ok {
		return nil, append(problems, noNS)
	}
	z.settle(b.places)
	z.reorder()
	b.arena = arena{}
	return unlessFailed(z, problems)
}

// unlessFailed returns its arguments, but no zone if a problem is an error.
func unlessFailed(z *Zone, problems []*Problem) (*Zone, []*Problem) {
	if slices.ContainsFunc(problems, func(p *Problem) bool { return !p.Warning }) {
		return nil, problems
	}
	return z, problems
}

var zoneTooLarge = &Problem{Rule: "zone-too-large", Message: "the zone exceeds 16 GiB", Remedy: "split it into delegated subzones"}

var noNS = &Problem{Rule: "no-ns", Message: "the apex has no NS record", Remedy: "add one for each name server: `@ NS ns1`"}

// merge adds the records buffered by deferRecord to their nodes.
func (b *Builder) merge() (problems []*Problem) {
	var d draft
	var chain []int
	for _, l := range b.lateOrder {
		d.load(Node{b.arena.at(l.pos)})
		chain = chain[:0]
		for at := l.head; at != 0; at = int(binary.BigEndian.Uint64(b.aside[at-1:])) {
			chain = append(chain, at-1)
		}
		for i := len(chain) - 1; i >= 0; i-- {
			e := b.aside[chain[i]:]
			data, _, _ := wire.NextRecord(e[14:])
			rr := wire.RR{Type: binary.BigEndian.Uint16(e[8:]), TTL: binary.BigEndian.Uint32(e[10:]), Data: data}
			if p := d.add(&rr, true); p != nil {
				problems = append(problems, at(string(d.rel), b.apex, p))
			}
		}
		b.write(&d, b.index.hashRel(d.rel))
	}
	b.late = nil
	b.lateOrder = nil
	b.aside = nil
	return problems
}

// at returns a copy of p with the owner added to its message.
func at(rel string, apex []byte, p *Problem) *Problem {
	q := *p
	q.Message = wire.NameString(append([]byte(rel), apex...)) + ": " + p.Message
	return &q
}

// link creates missing parents (empty non-terminals, RFC 4592 2.2.2), counts children, flags
// wildcards and validates each name.
func (b *Builder) link() (problems []*Problem) {
	var apex, d draft
	var s suffixes
	b.places = slices.DeleteFunc(b.places, func(pos uint32) bool {
		return Node{b.arena.at(pos)}.flags()&flagDead != 0
	})
	for _, pos := range b.places { // excludes nodes appended during the loop
		n := Node{b.arena.at(pos)}
		b.digest += n.digest(&b.hashed)
		for it := n.All(); it.Next(); {
			count := it.Set.Count()
			b.kept += count
			// Each record has a two-octet length prefix.
			b.size += len(it.Set.Records) + count*(recordSize-2)
		}
		if f := n.flags(); f&flagDNAME != 0 || f&flagCNAME != 0 {
			d.load(n)
			if p := d.conflict(); p != nil {
				problems = append(problems, at(string(d.rel), b.apex, p))
			}
		}
		if n.flags()&flagHidden != 0 {
			continue
		}
		rel := n.Rel()
		labels := b.index.hashes(rel, &s)
		for i := range labels {
			at := int(s.offs[i])
			star := rel[at] == 1 && rel[at+1] == '*'
			if i == labels-1 {
				apex.children++
				apex.wildcard = apex.wildcard || star
				break
			}
			// A new parent must be linked to its own parent in turn.
			if b.adopt(rel[s.offs[i+1]:], s.hash[i+1], star, &d) {
				break
			}
		}
	}
	if n, _, _, ok := b.index.find(&b.arena, b.index.seed, nil, nil); ok && apex.children > 0 {
		d.load(n)
		d.children, d.wildcard = apex.children, apex.wildcard
		b.write(&d, b.index.seed)
	}
	return problems
}

// adopt increments the child count of the name rel, whose hash is h, and reports whether the name
// already existed. An existing count is updated in place, which is safe because the node is not
// shared yet.
func (b *Builder) adopt(rel []byte, h uint64, star bool, d *draft) (existed bool) {
	n, _, _, ok := b.index.find(&b.arena, h, nil, rel)
	if !ok {
		*d = draft{rel: append(d.rel[:0], rel...), sets: d.sets[:0], children: 1, wildcard: star}
		b.write(d, h)
		return false
	}
	if n.flags()&flagChildren != 0 {
		binary.BigEndian.PutUint32(n.b[2:], n.children()+1)
		if star {
			n.b[1] |= flagWildcard
		}
		return true
	}
	existed = n.flags()&flagHidden == 0
	d.load(n)
	d.children, d.wildcard = 1, star
	b.write(d, h)
	return existed
}

// settle finalises a zone by dropping dead nodes and resizing its chunks and index. places lists
// all node positions, including dead ones.
func (z *Zone) settle(places []uint32) {
	if z.total < chunkSize/4 || z.wasteful() {
		z.compact()
		return
	}
	// The Builder reuses its first chunk and slots, so the zone needs copies.
	z.chunks[0] = bytes.Clone(z.chunks[0])
	names := int(z.index.names)
	if z.index.pages == nil || z.index.slots > newIndexSlots(names)*5/4 {
		z.index = indexOf(places, &z.arena, z.index.seed, names)
	}
	z.refresh()
}

// wasteful reports whether over a quarter of the arena is unreachable.
func (z *Zone) wasteful() bool { return z.live < z.total/4*3 }

// compact copies the reachable nodes into new memory. It keeps their order, which makes Diff fast.
func (z *Zone) compact() {
	to := newArena(min(reserved+z.live, chunkSize))
	places := make([]uint32, 0, z.index.names)
	for pos := range z.positions().each {
		n := Node{z.at(pos)}
		size := n.size()
		mem, place := to.alloc(size)
		copy(mem, n.b[:size])
		places = append(places, place)
	}
	z.index = indexOf(places, &to, z.index.seed, len(places))
	z.arena = to
	z.refresh()
}
