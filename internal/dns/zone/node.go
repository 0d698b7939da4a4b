package zone

import (
	"encoding/binary"
	"net/netip"

	"geodns/internal/dns/wire"
)

// The layout of a node in the arena, aligned to four octets:
//
//	1  length of the name below the apex, in octets
//	1  flags
//	4  count of children, big endian, if flagChildren
//	n  the name below the apex: lower case, in wire form, without a root octet
//	   sets, each:
//	     2  type
//	     4  TTL, in seconds
//	     2  length of the records
//	     n  packed records (wire.NextRecord)
//	2  terminator: type 0
//
// RRSIGs form one set per covered type, because they are looked up that way and share the TTL of
// the RRset that they cover.
const (
	flagCut      = 1 << iota // has NS records and is not the apex (RFC 1034 4.2)
	flagDNAME                // RFC 6672
	flagWildcard             // has a wildcard child
	flagChildren             // has child names
	flagCNAME
	flagNSEC   // has an NSEC or NSEC3 record
	flagHidden // has only NSEC3, so the name does not exist (RFC 5155 7.2.8)
	flagDead   // superseded by another node; used only by Builder
)

const setHeader = 8

// Node is a name in a zone with its RRsets. The zero Node is invalid.
type Node struct{ b []byte }

// Valid reports whether n refers to a node.
func (n Node) Valid() bool { return n.b != nil }

func (n Node) flags() byte { return n.b[1] }

// Cut reports whether the node is a zone cut below the apex.
func (n Node) Cut() bool { return n.b[1]&flagCut != 0 }

// HasCNAME reports whether the node holds a CNAME.
func (n Node) HasCNAME() bool { return n.b[1]&flagCNAME != 0 }

// HasChildren reports whether there are names below the node.
func (n Node) HasChildren() bool { return n.b[1]&flagChildren != 0 }

// Rel returns the name relative to the apex, without the root octet. It is empty for the apex.
func (n Node) Rel() []byte {
	at := 2
	if n.b[1]&flagChildren != 0 {
		at = 6
	}
	return n.b[at : at+int(n.b[0])]
}

func (n Node) children() uint32 {
	if n.b[1]&flagChildren == 0 {
		return 0
	}
	return binary.BigEndian.Uint32(n.b[2:])
}

func (n Node) sets() []byte {
	at := 2 + int(n.b[0])
	if n.b[1]&flagChildren != 0 {
		at += 4
	}
	return n.b[at:]
}

// RRset is one RRset of a node. Records is packed (see wire.NextRecord).
type RRset struct {
	Type    wire.Type
	TTL     uint32 // seconds
	Records []byte
}

// Covered returns the type that an RRSIG set covers, or 0 for other sets.
func (s *RRset) Covered() wire.Type {
	data, _, _ := wire.NextRecord(s.Records)
	return wire.Covered(s.Type, data)
}

// First returns the RDATA of the first record, or nil if the set is empty.
func (s RRset) First() []byte {
	data, _, _ := wire.NextRecord(s.Records)
	return data
}

// Count returns the number of records in the set.
func (s *RRset) Count() int {
	n := 0
	for r := s.Records; len(r) >= 2; n++ {
		r = r[2+int(binary.BigEndian.Uint16(r)):]
	}
	return n
}

// AppendTo appends the set's records to list. They share its memory.
func (s RRset) AppendTo(list []wire.RR, owner []byte) []wire.RR {
	for data := range wire.Records(s.Records) {
		list = append(list, wire.RR{Owner: owner, Type: s.Type, TTL: s.TTL, Data: data})
	}
	return list
}

// Set returns the node's RRset of a type. For RRSIG see Signatures.
func (n Node) Set(t wire.Type) (s RRset, ok bool) {
	for b := n.sets(); ; {
		typ := binary.BigEndian.Uint16(b)
		if typ == 0 {
			return RRset{}, false
		}
		size := int(binary.BigEndian.Uint16(b[6:]))
		if typ == t {
			return RRset{typ, binary.BigEndian.Uint32(b[2:]), b[setHeader : setHeader+size]}, true
		}
		b = b[setHeader+size:]
	}
}

// Addresses returns the A and then the AAAA records. The zero Node has none.
func (n Node) Addresses() (list []netip.Addr) {
	if !n.Valid() {
		return nil
	}
	for _, t := range [...]wire.Type{wire.TypeA, wire.TypeAAAA} {
		s, _ := n.Set(t)
		for data := range wire.Records(s.Records) {
			a, _ := netip.AddrFromSlice(data)
			list = append(list, a)
		}
	}
	return list
}

// Signatures returns the node's RRSIGs that cover a type.
func (n Node) Signatures(t wire.Type) (s RRset, ok bool) {
	for it := n.All(); it.Next(); {
		if it.Set.Type == wire.TypeRRSIG && it.Set.Covered() == t {
			return it.Set, true
		}
	}
	return RRset{}, false
}

// Sets is an iterator over a node's RRsets.
type Sets struct {
	Set RRset
	b   []byte
}

// All returns an iterator over the node's RRsets. Call Next, then read Set.
func (n Node) All() Sets { return Sets{b: n.sets()} }

// Next advances to the next RRset and reports whether there is one.
func (s *Sets) Next() bool {
	typ := binary.BigEndian.Uint16(s.b)
	if typ == 0 {
		return false
	}
	size := int(binary.BigEndian.Uint16(s.b[6:]))
	s.Set = RRset{typ, binary.BigEndian.Uint32(s.b[2:]), s.b[setHeader : setHeader+size]}
	s.b = s.b[setHeader+size:]
	return true
}

// size returns the node's size in octets, including padding.
func (n Node) size() int { return (n.length() + unit - 1) &^ (unit - 1) }

// length returns the node's size in octets, excluding the padding, which may contain garbage.
func (n Node) length() int {
	at := len(n.b) - len(n.sets())
	for {
		if binary.BigEndian.Uint16(n.b[at:]) == 0 {
			return at + 2
		}
		at += setHeader + int(binary.BigEndian.Uint16(n.b[at+6:]))
	}
}
