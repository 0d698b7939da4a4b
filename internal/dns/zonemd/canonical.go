package zonemd

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// digester hashes a zone's records in canonical form and order (RFC 8976 3.3.1, RFC 4034 6). It
// cannot be reused.
type digester struct {
	hashes  []hash.Hash
	buf     []byte // records not hashed yet
	sets    []zone.RRset
	records []record
	part    Part   // nil for all records
	lowered []byte // RDATA copies with lower-case names
}

type record struct {
	ttl  uint32
	data []byte
}

// flushAt is the number of octets buffered before hashing.
const flushAt = 32 << 10

// zone digests all records, including glue and occluded data (RFC 8976 3.3.1.1).
func (d *digester) zone(z *zone.Zone) {
	ns := sortedNames(z)
	var rel [wire.MaxName + 1]byte
	var owner [wire.MaxName + 1]byte
	for _, e := range ns.entries {
		o := append(append(owner[:0], appendRel(rel[:], ns.key(e.at))...), z.Apex()...)
		if n, ok := z.Find(o); ok {
			d.node(o, n, len(o) == len(z.Apex()))
		}
	}
	d.flush()
}

// node hashes a name's RRsets in type order.
func (d *digester) node(owner []byte, n zone.Node, apex bool) {
	d.sets = d.sets[:0]
	for it := n.All(); it.Next(); {
		// RFC 8976 3.3.1.1: skip the apex ZONEMD and its signature. A ZONEMD elsewhere is an
		// ordinary record.
		if apex && (it.Set.Type == Type || it.Set.Covered() == Type) {
			continue
		}
		if d.part != nil {
			it.Set = d.part(n.Rel(), it.Set)
		}
		d.sets = append(d.sets, it.Set)
	}
	slices.SortFunc(d.sets, func(a, b zone.RRset) int { return cmp.Compare(a.Type, b.Type) })
	for sets := d.sets; len(sets) > 0; {
		// Zones store RRSIGs by covered type, but the digest treats them as one RRset.
		same := 1
		for same < len(sets) && sets[same].Type == sets[0].Type {
			same++
		}
		d.rrset(owner, sets[:same])
		sets = sets[same:]
	}
}

// rrset digests the records of one type in RDATA order, skipping duplicates (RFC 4034 6.3).
func (d *digester) rrset(owner []byte, sets []zone.RRset) {
	t := sets[0].Type
	d.records = d.records[:0]
	room := 0
	for i := range sets {
		room += len(sets[i].Records)
	}
	// Records point into this buffer, so it must not be reallocated.
	d.lowered = slices.Grow(d.lowered[:0], room)
	for i := range sets {
		for data := range wire.Records(sets[i].Records) {
			d.records = append(d.records, record{sets[i].TTL, d.canonical(t, data)})
		}
	}
	slices.SortFunc(d.records, func(a, b record) int { return bytes.Compare(a.data, b.data) })
	for i, r := range d.records {
		if i == 0 || !bytes.Equal(r.data, d.records[i-1].data) {
			d.record(owner, t, r)
		}
	}
}

// record digests one record in canonical form (RFC 4034 6.2).
func (d *digester) record(owner []byte, t wire.Type, r record) {
	d.buf = binary.BigEndian.AppendUint16(append(d.buf, owner...), t)
	d.buf = binary.BigEndian.AppendUint16(d.buf, wire.ClassIN)
	d.buf = binary.BigEndian.AppendUint32(d.buf, r.ttl)
	d.buf = wire.AppendRecord(d.buf, r.data)
	if len(d.buf) >= flushAt {
		d.flush()
	}
}

func (d *digester) flush() {
	for _, h := range d.hashes {
		h.Write(d.buf)
	}
	d.buf = d.buf[:0]
}

// canonical returns a copy of data, with lower-case names if the type's canonical form requires it.
func (d *digester) canonical(t wire.Type, data []byte) []byte {
	start := len(d.lowered)
	d.lowered = wire.AppendDataKey(d.lowered, t, data)
	return d.lowered[start:]
}
