package wire

import "iter"

// RR is a resource record of class IN, as used by zones, changesets and transfers. The slices
// belong to the producer, so a consumer must copy them to retain the record.
type RR struct {
	Owner []byte `json:"Owner"` // wire form, lower case
	Type  Type   `json:"Type"`
	TTL   uint32 `json:"TTL"`  // seconds
	Data  []byte `json:"Data"` // RDATA in wire form, with names uncompressed and their case preserved
}

// MaxTTL is the largest TTL, in seconds. Values with the top bit set are treated as 0 (RFC 2181 8).
const MaxTTL = 1<<31 - 1

// MaxData is the maximum RDATA length of a new record, in octets. It leaves room in a 65535-octet
// transfer message for a question, an SOA, an OPT and a signature, all with maximum-length names.
const MaxData = 64000

// NextRecord returns the first RDATA of a packed RRset, and the rest. ok is false at the end. In a
// packed RRset, each RDATA is preceded by its 16-bit big-endian length.
func NextRecord(records []byte) (data, rest []byte, ok bool) {
	if len(records) < 2 {
		return nil, nil, false
	}
	end := 2 + (int(records[0])<<8 | int(records[1]))
	if end > len(records) {
		return nil, nil, false
	}
	return records[2:end], records[end:], true
}

// AppendRecord appends one RDATA to a packed RRset.
func AppendRecord(records, data []byte) []byte {
	records = append(records, byte(len(data)>>8), byte(len(data)))
	return append(records, data...)
}

// Covered returns the type covered by RRSIG or SIG RDATA (RFC 4034 3.1.1), or 0 for other types.
func Covered(t Type, data []byte) Type {
	if (t != TypeRRSIG && t != TypeSIG) || len(data) < 2 {
		return 0
	}
	return Type(data[0])<<8 | Type(data[1])
}

// Records iterates over the RDATA of a packed RRset. The query path uses NextRecord instead, which
// is inlined.
func Records(records []byte) iter.Seq[[]byte] {
	return func(yield func(data []byte) bool) {
		for data, rest, ok := NextRecord(records); ok && yield(data); data, rest, ok = NextRecord(rest) {
		}
	}
}
