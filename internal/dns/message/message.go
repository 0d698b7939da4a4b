package message

import (
	"encoding/binary"
	"errors"
	"fmt"

	"geodns/internal/dns/wire"
)

// Bits in the header's flags field (RFC 1035 4.1.1).
const (
	FlagQR = 1 << 15
	FlagAA = 1 << 10
	FlagTC = 1 << 9

	opcodeShift = 11
	fieldMask   = 15 // for opcode and RCODE
)

// The sections after the question, in order. Updates use different names for them (RFC 2136 2).
const (
	Answer = iota
	Authority
	Additional
	sections

	Prerequisites = Answer
	Updates       = Authority
)

// Reader is a reusable message parser. Call Open, read the questions, read each section's records
// in order, then call End. Returned slices alias the Reader or the message and are valid until the
// next call.
type Reader struct {
	msg       []byte
	at        int
	questions int           // questions left
	counts    [sections]int // records left
	name      [wire.MaxName + 1]byte
	owner     [wire.MaxName + 1]byte
	data      []byte // decompressed RDATA
}

func (r *Reader) u16(at int) int { return int(binary.BigEndian.Uint16(r.msg[at:])) }

// Open starts reading msg. It fails if the header is incomplete.
func (r *Reader) Open(msg []byte) error {
	r.msg, r.at = msg, wire.HeaderLen
	if len(msg) < wire.HeaderLen {
		return fmt.Errorf("the message (%d bytes) is shorter than a DNS header", len(msg))
	}
	r.questions = r.u16(4)
	for i := range r.counts {
		r.counts[i] = r.u16(6 + 2*i)
	}
	return nil
}

// ID returns the message ID.
func (r *Reader) ID() uint16 { return uint16(r.u16(0)) }

// Flags returns the header's second 16-bit word.
func (r *Reader) Flags() int { return r.u16(2) }

// Opcode returns the message's opcode.
func (r *Reader) Opcode() uint8 { return uint8(r.Flags() >> opcodeShift & fieldMask) }

// Rcode returns the header's RCODE, without the EDNS extension.
func (r *Reader) Rcode() wire.Rcode { return wire.Rcode(r.Flags() & fieldMask) }

// Questions returns the number of unread questions.
func (r *Reader) Questions() int { return r.questions }

// Left returns the number of unread records in a section.
func (r *Reader) Left(section int) int { return r.counts[section] }

// Question is a question, or the zone of an update (RFC 2136 2.3).
type Question struct {
	Name  []byte // lower case
	Type  wire.Type
	Class uint16
}

// Question reads the next question. Call it only if Questions is greater than 0.
func (r *Reader) Question() (Question, error) {
	name, next, bad := expand(r.name[:0], r.msg, r.at)
	if bad != "" {
		return Question{}, fmt.Errorf("cannot parse the question: %s", bad)
	}
	if next+4 > len(r.msg) {
		return Question{}, errors.New("the question section is truncated")
	}
	r.questions--
	r.at = next + 4
	return Question{wire.AppendLower(r.owner[:0], name), wire.Type(r.u16(next)), uint16(r.u16(next + 2))}, nil
}

// Record is a resource record without its RDATA.
type Record struct {
	Owner []byte // lower case
	Type  wire.Type
	Class uint16
	TTL   uint32 // as received; see wire.MaxTTL
	Len   int    // RDATA length on the wire, in octets
	at    int    // where the RDATA begins in the message
}

func (rec *Record) end() int { return rec.at + rec.Len }

// Next reads the next record in a section; more is false if there are none left. Earlier sections
// must have been read completely.
func (r *Reader) Next(section int, rec *Record) (more bool, err error) {
	if r.counts[section] == 0 {
		return false, nil
	}
	name, next, bad := expand(r.name[:0], r.msg, r.at)
	if bad != "" {
		return false, fmt.Errorf("cannot parse the owner name: %s", bad)
	}
	if next+10 > len(r.msg) {
		return false, errors.New("the message ends in the middle of a record")
	}
	rec.Owner = wire.AppendLower(r.owner[:0], name)
	rec.Type, rec.Class = wire.Type(r.u16(next)), uint16(r.u16(next+2))
	rec.TTL = binary.BigEndian.Uint32(r.msg[next+4:])
	rec.at, rec.Len = next+10, r.u16(next+8)
	if rec.end() > len(r.msg) {
		return false, fmt.Errorf("the RDATA of the %s record at %s has a declared length of %d bytes, but only %d remain in the message",
			wire.TypeString(rec.Type), wire.NameString(rec.Owner), rec.Len, len(r.msg)-rec.at)
	}
	r.counts[section]--
	r.at = rec.end()
	return true, nil
}

// Data returns the RDATA of the record read by Next, validated for its type. Names are decompressed
// and keep their case.
func (r *Reader) Data(rec *Record) ([]byte, error) {
	data, bad := r.rdata(rec)
	if bad != "" {
		return nil, fmt.Errorf("the RDATA of the %s record at %s %s", wire.TypeString(rec.Type), wire.NameString(rec.Owner), bad)
	}
	return data, nil
}

// Raw returns the unprocessed RDATA of the record read by Next.
func (r *Reader) Raw(rec *Record) []byte { return r.msg[rec.at:rec.end()] }

// End reads the remaining records and checks for trailing data. It returns the OPT record's
// options, or nil if there is no OPT.
func (r *Reader) End() (options []byte, err error) {
	for section := Answer; section < sections; {
		var rec Record
		more, err := r.Next(section, &rec)
		switch {
		case err != nil:
			return nil, err
		case !more:
			section++
		case rec.Type == wire.TypeOPT && section == Additional:
			options = r.Raw(&rec)
		}
	}
	if r.at != len(r.msg) {
		return nil, fmt.Errorf("%d trailing bytes after the last record", len(r.msg)-r.at)
	}
	return options, nil
}

// expand appends the decompressed name at msg[at:] to dst and returns the offset after it. bad
// describes the error, if any.
//
// Each pointer must point before every part of the name read so far (RFC 1035 4.1.4), which
// guarantees termination.
func expand(dst, msg []byte, at int) (name []byte, next int, bad string) {
	begin, first := len(dst), at
	for {
		if at >= len(msg) {
			return dst, 0, "a truncated name"
		}
		n := int(msg[at])
		switch {
		case n == 0:
			if next == 0 {
				next = at + 1
			}
			return append(dst, 0), next, ""
		case n >= 0xc0:
			if at+2 > len(msg) {
				return dst, 0, "a truncated name"
			}
			if next == 0 {
				next = at + 2
			}
			to := (n&0x3f)<<8 | int(msg[at+1])
			if to >= first || to < wire.HeaderLen {
				return dst, 0, fmt.Sprintf("a compression pointer at offset %d that points to offset %d, not to an earlier name", at, to)
			}
			at, first = to, to
		case n > wire.MaxLabel:
			return dst, 0, "a label of an unknown type"
		case at+1+n > len(msg):
			return dst, 0, "a truncated name"
		case len(dst)-begin+n+2 > wire.MaxName:
			return dst, 0, "a name of more than 255 bytes"
		default:
			dst = append(dst, msg[at:at+1+n]...)
			at += 1 + n
		}
	}
}
