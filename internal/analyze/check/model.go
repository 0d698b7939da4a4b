package check

import (
	"bytes"
	"errors"
	"hash/maphash"
	"math"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// nameID and recID are 1-based; 0 means none.
type (
	nameID uint32
	recID  uint32
)

// record is the compact form of a resource record and its source position.
type record struct {
	data         uint32 // offset of the RDATA in the arena
	length       uint16 // RDATA length in octets
	typ          wire.Type
	ttl          uint32 // seconds
	owner        nameID // 0 if the zone rejected the record
	next         recID  // next record with the same owner
	line, column uint32
	file         uint16 // index into zoneData.files
}

// name holds an owner name and the linked list of its records.
type name struct {
	text        uint32 // offset in the arena
	length      uint8  // in bytes
	cut         bool   // the name is delegated
	hidden      bool   // below a zone cut or DNAME (RFC 1034 4.2.1, RFC 6672 2.4)
	nsTarget    bool   // target of an NS record in the zone
	first, last recID
}

// zoneData holds the records of one zone file in file order, indexed by name.
type zoneData struct {
	file  string
	files []string // the zone file and any $INCLUDE files
	apex  []byte   // owner of the first SOA, or else the initial origin
	soa   recID    // first SOA, or 0
	// zone is compiled from the accepted records: see checker.compile.
	zone    *zone.Zone
	written *zone.Zone // the same, without the addresses of aliases
	records []record
	names   []name
	slots   []nameID // a hash table; its size is a power of two
	seed    maphash.Seed
	mem     memory
}

// memory is an arena of 1 MiB chunks. The first chunk grows on demand to keep small zones small.
type memory struct{ chunks [][]byte }

const chunkBits = 20

// errTooLarge is returned when 32-bit offsets would overflow.
var errTooLarge = errors.New("the zone's names and data exceed 4 GiB")

func (m *memory) put(b []byte) (uint32, error) {
	last := len(m.chunks) - 1
	if last < 0 || len(m.chunks[last])+len(b) > 1<<chunkBits {
		if last+1 >= 1<<(32-chunkBits) {
			return 0, errTooLarge
		}
		size := 0
		if last >= 0 {
			size = 1 << chunkBits
		}
		m.chunks = append(m.chunks, make([]byte, 0, size))
		last++
	}
	at := len(m.chunks[last])
	m.chunks[last] = append(m.chunks[last], b...)
	return uint32(last<<chunkBits | at), nil
}

func (m *memory) get(at uint32, length int) []byte {
	c := m.chunks[at>>chunkBits]
	at &= 1<<chunkBits - 1
	return c[at : int(at)+length : int(at)+length]
}

func newZoneData(file string) *zoneData {
	return &zoneData{file: file, files: []string{file}, seed: maphash.MakeSeed(), slots: make([]nameID, 16)}
}

func (z *zoneData) rec(r recID) *record { return &z.records[r-1] }
func (z *zoneData) nm(n nameID) *name   { return &z.names[n-1] }

func (z *zoneData) data(r recID) []byte {
	p := z.rec(r)
	return z.mem.get(p.data, int(p.length))
}

func (z *zoneData) rr(r recID) wire.RR {
	p := z.rec(r)
	return wire.RR{Owner: z.owner(p.owner), Type: p.typ, TTL: p.ttl, Data: z.data(r)}
}

// owner returns a name in lower-case wire form.
func (z *zoneData) owner(n nameID) []byte {
	p := z.nm(n)
	return z.mem.get(p.text, int(p.length))
}

func (z *zoneData) pos(r recID) zonefile.Pos {
	p := z.rec(r)
	return zonefile.Pos{File: z.files[p.file], Line: int(p.line), Column: int(p.column)}
}

// start returns the position for findings that are not tied to a record.
func (z *zoneData) start() zonefile.Pos { return zonefile.Pos{File: z.file, Line: 1, Column: 1} }

func (z *zoneData) add(rr *wire.RR, pos zonefile.Pos) error {
	if len(z.records) >= math.MaxUint32-1 {
		return errTooLarge
	}
	n, err := z.intern(rr.Owner)
	if err != nil {
		return err
	}
	at, err := z.mem.put(rr.Data)
	if err != nil {
		return err
	}
	z.records = append(z.records, record{
		data: at, length: uint16(len(rr.Data)), typ: rr.Type, ttl: rr.TTL, owner: n,
		line: clamp32(pos.Line), column: clamp32(pos.Column), file: z.fileIndex(pos.File),
	})
	id := recID(len(z.records))
	z.enlist(n, id)
	if rr.Type == wire.TypeSOA && z.soa == 0 {
		z.soa, z.apex = id, bytes.Clone(rr.Owner)
	}
	return nil
}

func clamp32(n int) uint32 { return uint32(min(n, math.MaxUint32)) }

// enlist appends r to the linked list of records owned by n.
func (z *zoneData) enlist(n nameID, r recID) {
	p := z.nm(n)
	if p.last == 0 {
		p.first = r
	} else {
		z.rec(p.last).next = r
	}
	p.last = r
}

// fileIndex returns the index of file in z.files, appending the file if it is new.
func (z *zoneData) fileIndex(file string) uint16 {
	for i, v := range slices.Backward(z.files) {
		if v == file {
			return uint16(i)
		}
	}
	if len(z.files) > math.MaxUint16 {
		return 0
	}
	z.files = append(z.files, file)
	return uint16(len(z.files) - 1)
}

// slot returns the hash table slot of a name, or the free slot where it belongs.
func (z *zoneData) slot(text []byte) int {
	mask := len(z.slots) - 1
	for i := int(maphash.Bytes(z.seed, text)) & mask; ; i = (i + 1) & mask {
		if n := z.slots[i]; n == 0 || bytes.Equal(z.owner(n), text) {
			return i
		}
	}
}

// find looks up a lower-case name. It returns 0 if the name is not an owner.
func (z *zoneData) find(text []byte) nameID { return z.slots[z.slot(text)] }

// intern is like find, but adds the name if it is missing.
func (z *zoneData) intern(text []byte) (nameID, error) {
	// Records with the same owner are usually adjacent.
	if n := len(z.records); n > 0 {
		if last := z.records[n-1].owner; bytes.Equal(z.owner(last), text) {
			return last, nil
		}
	}
	if n := z.find(text); n != 0 {
		return n, nil
	}
	at, err := z.mem.put(text)
	if err != nil {
		return 0, err
	}
	z.names = append(z.names, name{text: at, length: uint8(len(text))})
	n := nameID(len(z.names))
	z.slots[z.slot(text)] = n
	if len(z.names) > len(z.slots)/4*3 {
		z.grow()
	}
	return n, nil
}

func (z *zoneData) grow() {
	z.slots = make([]nameID, 2*len(z.slots))
	for i := range z.names {
		n := nameID(i + 1)
		z.slots[z.slot(z.owner(n))] = n
	}
}
