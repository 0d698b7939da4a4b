package zonestore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"geodns/internal/dns/wire"
)

// Records are packed back to back. Each starts with an octet of flags. Bits 0, 1 and 2 mean that
// the owner, type and TTL equal those of the previous record (initially the apex, 0 and 0). Bit 3
// marks an added record in a change.
//
// The fields that differ follow. The owner, without the apex, is stored as the lengths of the
// prefix and suffix shared with the previous owner, then the length-prefixed octets in between. The
// type is 16 bits, little-endian, and the TTL is a varint. The RDATA comes last, preceded by its
// length as a varint.
const (
	sharesOwner = 1 << iota
	sharesType
	sharesTTL
	isAdded

	knownFlags = sharesOwner | sharesType | sharesTTL | isAdded
)

// packer encodes the records of one zone, omitting fields that repeat.
type packer struct {
	apex  wire.Domain
	owner []byte // the previous owner, without the apex
	typ   wire.Type
	ttl   uint32
}

// reset forgets the previous record, so that the next blob can be decoded independently.
func (p *packer) reset() {
	p.owner = p.owner[:0]
	p.typ = 0
	p.ttl = 0
}

// append packs a record; flags is isAdded or 0.
func (p *packer) append(to []byte, rr *wire.RR, flags byte) ([]byte, error) {
	if wire.NameLen(rr.Owner) != len(rr.Owner) || !wire.HasSuffix(rr.Owner, []byte(p.apex)) {
		return to, fmt.Errorf("cannot store the record at %q: its owner is not in zone %s", rr.Owner, p.apex.String())
	}
	if len(rr.Data) > 0xFFFF {
		return to, fmt.Errorf("cannot store the %s record at %s: RDATA is too long (%d bytes)",
			wire.TypeString(rr.Type), wire.NameString(rr.Owner), len(rr.Data))
	}
	owner := rr.Owner[:len(rr.Owner)-len(p.apex)]
	at := len(to)
	to = append(to, flags)
	if bytes.Equal(owner, p.owner) {
		to[at] |= sharesOwner
	} else {
		to = appendOwner(to, p.owner, owner)
		p.owner = append(p.owner[:0], owner...)
	}
	if rr.Type == p.typ {
		to[at] |= sharesType
	} else {
		to = binary.LittleEndian.AppendUint16(to, rr.Type)
		p.typ = rr.Type
	}
	if rr.TTL == p.ttl {
		to[at] |= sharesTTL
	} else {
		to = binary.AppendUvarint(to, uint64(rr.TTL))
		p.ttl = rr.TTL
	}
	to = binary.AppendUvarint(to, uint64(len(rr.Data)))
	return append(to, rr.Data...), nil
}

func appendOwner(to, before, owner []byte) []byte {
	most := min(len(before), len(owner))
	head := 0
	for head < most && before[head] == owner[head] {
		head++
	}
	tail := 0
	for tail < most-head && before[len(before)-1-tail] == owner[len(owner)-1-tail] {
		tail++
	}
	to = append(to, byte(head), byte(tail), byte(len(owner)-head-tail))
	return append(to, owner[head:len(owner)-tail]...)
}

// unpacker decodes packed records.
type unpacker struct {
	decoder
	apex wire.Domain
	// owner is the previous record's owner, including the apex. Two buffers take turns backing it.
	owner   []byte
	buffers [2][wire.MaxName + 1]byte
	which   int
	typ     wire.Type
	ttl     uint32
	// If keep is set, each owner is allocated separately, so that the caller can retain it.
	keep bool
}

// reset starts reading a new blob.
func (u *unpacker) reset(packed []byte) {
	u.decoder = decoder{rest: packed}
	u.owner = append(u.buffers[0][:0], u.apex...)
	u.typ = 0
	u.ttl = 0
	u.which = 0
	if u.keep {
		u.owner = slices.Clone(u.owner)
	}
}

// next decodes a record. Its RDATA points into the input. Unless keep is set, its owner is valid
// only until the next call.
func (u *unpacker) next(rr *wire.RR) (flags byte, err error) {
	flags = u.octet()
	if flags&^knownFlags != 0 {
		return 0, damagef("stored record has invalid flags %#x", flags)
	}
	if flags&sharesOwner == 0 {
		if err := u.nextOwner(); err != nil {
			return 0, err
		}
	}
	if flags&sharesType == 0 {
		u.typ = wire.Type(u.octet()) | wire.Type(u.octet())<<8
	}
	if flags&sharesTTL == 0 {
		ttl := u.uvarint()
		if ttl > 1<<32-1 {
			return 0, damagef("stored record has invalid TTL %d", ttl)
		}
		u.ttl = uint32(ttl)
	}
	data := u.octets()
	if u.err == nil && len(data) > 0xFFFF {
		return 0, damagef("stored record is too long (%d bytes)", len(data))
	}
	*rr = wire.RR{Owner: u.owner, Type: u.typ, TTL: u.ttl, Data: data}
	return flags, u.err
}

func (u *unpacker) nextOwner() error {
	head, tail := int(u.octet()), int(u.octet()) // the lengths of the prefix and suffix that the previous owner shares
	middle := u.take(uint64(u.octet()))
	before := u.owner[:len(u.owner)-len(u.apex)]
	if u.err != nil {
		return u.err
	}
	n := head + len(middle) + tail
	if head+tail > len(before) || n+len(u.apex) > wire.MaxName {
		return damagef("stored record has an invalid owner")
	}
	var next []byte
	if u.keep {
		next = make([]byte, 0, n+len(u.apex))
	} else {
		u.which ^= 1 // the two buffers take turns, because before still points into the other one
		next = u.buffers[u.which][:0]
	}
	next = append(append(next, before[:head]...), middle...)
	next = append(append(next, before[len(before)-tail:]...), u.apex...)
	if wire.NameLen(next) != len(next) || !wire.HasSuffix(next, []byte(u.apex)) {
		return damagef("stored record has an invalid owner")
	}
	u.owner = next
	return nil
}
