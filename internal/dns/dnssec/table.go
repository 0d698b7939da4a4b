package dnssec

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"geodns/internal/dns/wire"
)

// MaxGroup is the largest number of records in a Table.
const MaxGroup = 8

const tableVersion = 1

// Table holds a signature for every non-empty subset of a group of records. Its RDATA is:
//
//	1     version 1
//	18+n  Head
//	1     k, the number of records
//	8k    Hashes
//	2     the length of a signature
//	      2^k - 1 signatures, for the masks 1, 2, 3 and so on
type Table struct {
	Head Head
	// Hashes identifies the records (see HashRecord). Bit i of a mask stands for Hashes[i].
	Hashes [][8]byte

	size       int
	signatures []byte
}

// TableSpec describes a table that steering needs.
type TableSpec struct {
	// Name is the table's owner, below Label. Owner is the RRset's owner, which may be a wildcard.
	// Both are full names in lower case.
	Name, Owner []byte
	Type        wire.Type
	// TTL is the original TTL: the highest that an answer may have.
	TTL uint32
	// Records holds the RDATA of 1 to MaxGroup records, in the order of their bits.
	Records [][]byte
	// Deny replaces TTL and Records by Owner's NSEC without Type (see WithoutType).
	Deny bool
	// Joint makes any number of Records count as one, so the table has one signature (see HashSet).
	Joint bool
}

// Twin returns the name of the table that holds the signatures of Keys.Second, for the table at name.
func Twin(name []byte) []byte {
	twin := bytes.Clone(name)
	twin[1] = 'h'
	return twin
}

// ParseTable parses RDATA of TypeTable. The Table refers to data.
func ParseTable(data []byte) (t Table, ok bool) {
	if len(data) <= 1+fixedHead || data[0] != tableVersion {
		return Table{}, false
	}
	signer := wire.NameLen(data[1+fixedHead:])
	end := 1 + fixedHead + signer
	if signer == 0 || end >= len(data) {
		return Table{}, false
	}
	t.Head = Head(data[1:end:end])
	k, rest := int(data[end]), data[end+1:]
	if k < 1 || k > MaxGroup || len(rest) < 8*k+2 {
		return Table{}, false
	}
	t.size, t.signatures = int(binary.BigEndian.Uint16(rest[8*k:])), rest[8*k+2:]
	if t.size == 0 || len(t.signatures) != t.size*(1<<k-1) {
		return Table{}, false
	}
	t.Hashes = make([][8]byte, k)
	for i := range t.Hashes {
		t.Hashes[i] = [8]byte(rest[8*i:])
	}
	return t, true
}

// Signature returns the signature of the subset in mask, which must be from 1 to 2^len(Hashes) - 1.
// Head followed by the signature is the RDATA of an RRSIG.
func (t *Table) Signature(mask int) []byte { return t.signatures[(mask-1)*t.size : mask*t.size] }

// encode returns the table's RDATA.
func (t *Table) encode() []byte {
	data := append(append([]byte{tableVersion}, t.Head...), byte(len(t.Hashes)))
	for _, h := range t.Hashes {
		data = append(data, h[:]...)
	}
	return append(binary.BigEndian.AppendUint16(data, uint16(t.size)), t.signatures...)
}

// HashRecord returns the start of the SHA-256 of RDATA in canonical form (RFC 4034 6.2).
func HashRecord(t wire.Type, data []byte) [8]byte {
	var buf [2 * wire.MaxName]byte
	sum := sha256.Sum256(wire.AppendDataKey(buf[:0], t, data))
	return [8]byte(sum[:])
}

// HashSet is like HashRecord for records that count as one. Their order does not matter.
func HashSet(t wire.Type, records [][]byte) [8]byte {
	var packed []byte
	for _, data := range canonicalSet(t, records) {
		packed = wire.AppendRecord(packed, data)
	}
	sum := sha256.Sum256(packed)
	return [8]byte(sum[:])
}

// canonicalSet returns records in canonical form and order (RFC 4034 6.3).
func canonicalSet(t wire.Type, records [][]byte) (set [][]byte) {
	for _, data := range records {
		set = append(set, wire.AppendDataKey(nil, t, data))
	}
	slices.SortFunc(set, bytes.Compare)
	return set
}

// Head is the RDATA of an RRSIG up to and including the signer's name (RFC 4034 3.1).
type Head []byte

// fixedHead is the length of a Head without the signer's name.
const fixedHead = 18

// Covered returns the type of the signed RRset.
func (h Head) Covered() wire.Type { return binary.BigEndian.Uint16(h) }

// Algorithm returns the algorithm of the key that signed.
func (h Head) Algorithm() byte { return h[2] }

// TTL returns the original TTL.
func (h Head) TTL() uint32 { return binary.BigEndian.Uint32(h[4:]) }

// Expiration returns the end of the validity period.
func (h Head) Expiration() time.Time { return time.Unix(int64(binary.BigEndian.Uint32(h[8:])), 0) }

// Inception returns the start of the validity period.
func (h Head) Inception() time.Time { return time.Unix(int64(binary.BigEndian.Uint32(h[12:])), 0) }

// Tag returns the tag of the key that signed.
func (h Head) Tag() uint16 { return binary.BigEndian.Uint16(h[16:]) }

// WithoutType returns a copy of NSEC RDATA whose bitmap lacks a type.
func WithoutType(nsec []byte, t wire.Type) []byte {
	end := wire.NameLen(nsec)
	var types []wire.Type
	for b := nsec[end:]; len(b) >= 2 && len(b) >= 2+int(b[1]); b = b[2+int(b[1]):] {
		for i := range 8 * int(b[1]) {
			if has := wire.Type(b[0])<<8 | wire.Type(i); b[2+i/8]&(0x80>>(i%8)) != 0 && has != t {
				types = append(types, has)
			}
		}
	}
	return wire.AppendBitmap(append([]byte(nil), nsec[:end]...), types)
}
