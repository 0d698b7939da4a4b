package zone

import "geodns/internal/dns/wire"

// Zone is an immutable version of a zone. It is safe for concurrent use.
type Zone struct {
	arena
	index   index
	apex    []byte
	domain  wire.Domain // equals apex
	labels  int         // labels in the apex
	node    Node
	serial  uint32
	signed  bool // the SOA has an RRSIG
	size    int  // see Size
	records int
	digest  Digest
	// order is the canonical order of the names with NSEC, or of the NSEC3
	// owners; nil for unsigned zones.
	order *order
}

// Apex returns the zone's name in lower-case wire form.
func (z *Zone) Apex() []byte { return z.apex }

// Domain returns the zone's name. It does not allocate.
func (z *Zone) Domain() wire.Domain { return z.domain }

// Relative returns a name without the apex. The name must be at or below the apex.
func (z *Zone) Relative(name []byte) []byte { return name[:len(name)-len(z.apex)] }

// Serial returns the SOA serial (RFC 1982).
func (z *Zone) Serial() uint32 { return z.serial }

// Names returns the number of stored names, including empty non-terminals.
func (z *Zone) Names() int { return int(z.index.names) }

// Bytes returns the memory used by the zone's data and index, including any shared with older
// versions.
func (z *Zone) Bytes() int {
	n := int(z.index.slots)*4 + len(z.index.pages)*8
	for _, c := range z.chunks {
		n += len(c)
	}
	return n
}

// recordSize is the per-record overhead in bytes that Size and the zone file size limit assume.
const recordSize = 100

// Size returns the number of bytes that count towards the zone's size limits: the RDATA plus
// recordSize per record. If the nodes use more memory than that, as with very deep names, Size
// returns their memory use instead.
func (z *Zone) Size() int { return max(z.size, z.live) }

// SOA returns the zone's SOA record.
func (z *Zone) SOA() wire.RR {
	set, _ := z.node.Set(wire.TypeSOA)
	data, _, _ := wire.NextRecord(set.Records)
	return wire.RR{Owner: z.apex, Type: wire.TypeSOA, TTL: set.TTL, Data: data}
}

// NegativeTTL returns the seconds for which a negative answer may be cached (RFC 2308 5).
func (z *Zone) NegativeTTL() uint32 {
	record := z.SOA()
	soa, _ := wire.ParseSOA(record.Data)
	return min(record.TTL, soa.Minimum)
}

// noHost is the name server of every catalog zone, and does not exist (RFC 9432 4.1).
const noHost = "\x07invalid\x00"

// NameServers returns the hosts in the NS records, in lower case. primary has the SOA's MNAME if that is
// among them, and secondaries has the others (RFC 1996 2.1).
func (z *Zone) NameServers() (secondaries, primary []string) {
	set, _ := z.node.Set(wire.TypeNS)
	mname := wire.Target(wire.TypeSOA, z.SOA().Data)
	for data := range wire.Records(set.Records) {
		switch host := string(wire.AppendLower(nil, data)); {
		case host == noHost:
		case wire.EqualFold(data, mname):
			primary = []string{host}
		default:
			secondaries = append(secondaries, host)
		}
	}
	return secondaries, primary
}

// Signed reports whether the zone has signatures and an NSEC or NSEC3 chain.
func (z *Zone) Signed() bool { return z.signed && z.order != nil }

// ApexNode returns the node of the apex.
func (z *Zone) ApexNode() Node { return z.node }

// Each calls f for every RRset until f returns false. RRsets are grouped by name but otherwise
// unordered. owner and s are valid only during the call.
func (z *Zone) Each(f func(owner []byte, s *RRset) bool) {
	w := walk{z: z, f: f}
	z.index.each(func(pos uint32) bool {
		w.places[w.n] = pos
		w.n++
		return w.n < len(w.places) || w.visit()
	})
	w.visit()
}

// EachNode calls f for every node, in the order of memory. That is faster than Each, but allocates a bitmap first.
func (z *Zone) EachNode(f func(Node)) {
	for pos := range z.positions().each {
		f(Node{z.at(pos)})
	}
}

// walk visits all nodes. Index order is random and large zones don't fit in the CPU cache, so it
// prefetches nodes in batches to overlap the cache misses.
type walk struct {
	z      *Zone
	f      func(owner []byte, s *RRset) bool
	places [64]uint32
	n      int
	ended  bool
	owner  [wire.MaxName + 1]byte
	sets   Sets
}

// visit calls f for the nodes of the current batch.
func (w *walk) visit() bool {
	var touched byte
	for _, pos := range w.places[:w.n] {
		touched |= w.z.at(pos)[0]
	}
	w.owner[0] = touched // keeps the compiler from removing the reads
	for _, pos := range w.places[:w.n] {
		n := Node{w.z.at(pos)}
		o := append(append(w.owner[:0], n.Rel()...), w.z.apex...)
		for w.sets = n.All(); !w.ended && w.sets.Next(); {
			w.ended = !w.f(o, &w.sets.Set)
		}
	}
	w.n = 0
	return !w.ended
}

// Records returns the number of records in the zone.
func (z *Zone) Records() int { return z.records }

// refresh reloads the fields that are cached from the apex node.
func (z *Zone) refresh() *Problem {
	n, _, _, ok := z.index.find(&z.arena, z.index.seed, nil, nil)
	if !ok {
		return noSOA
	}
	if _, ok := n.Set(wire.TypeSOA); !ok {
		return noSOA
	}
	z.node = n
	z.serial, _ = wire.SOASerial(z.SOA().Data)
	_, z.signed = n.Signatures(wire.TypeSOA)
	return nil
}

var noSOA = &Problem{
	Rule: "no-soa", Message: "the zone has no SOA", Remedy: "add one at the top: `@ SOA ns1 hostmaster 1 3600 600 604800 300`",
}
