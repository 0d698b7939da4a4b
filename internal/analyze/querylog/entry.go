package querylog

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"geodns/internal/dns/wire"
)

// Entry is a logged query. Its slices point into the Reader's buffers.
type Entry struct {
	Time time.Time
	// Source is the sender's address, or its network if the log is masked.
	Source netip.Prefix
	// Subnet is the client subnet, or zero if there is none or its length is 0.
	Subnet netip.Prefix
	// Name and Zone are in wire form and lower case. Name is empty if the message has no readable
	// question, and Zone if the log names none.
	Name, Zone []byte
	Type       wire.Type
	// Weight is the number of queries that the entry stands for, which is above 1 in a sampled log.
	Weight uint64

	server, extra, message []byte
	protocol               uint64
}

// Client returns the network that located the client: the client subnet, or else the source.
func (e *Entry) Client() netip.Prefix {
	if e.Subnet.IsValid() && string(e.note("located=")) != "source" {
		return e.Subnet
	}
	return e.Source
}

// lengths holds a prefix length for each address family.
type lengths struct{ four, six int }

var (
	countryBits = lengths{24, 32} // enough to locate most clients
	routeBits   = lengths{24, 48} // the finest routes
	clientBits  = lengths{24, 56} // the networks into which a Log groups its clients
)

func (l lengths) of(p netip.Prefix) int {
	if p.Addr().Is4() {
		return l.four
	}
	return l.six
}

// widen shortens p to at most the length for its family.
func (l lengths) widen(p netip.Prefix) netip.Prefix {
	p, _ = p.Addr().Prefix(min(p.Bits(), l.of(p)))
	return p
}

// MaskHides reports whether masking has hidden the client's location: its network is wider than the
// finest routes, and than scope, the length of the prefix that has one place.
func (e *Entry) MaskHides(scope int) bool {
	client := e.Client()
	return min(scope, routeBits.of(client)) > client.Bits() && e.note("mask=") != nil
}

// note returns a value from the "key=value" pairs in the extra field. key includes its "=".
func (e *Entry) note(key string) []byte {
	for rest := e.extra; ; {
		i := bytes.Index(rest, []byte(key))
		if i < 0 {
			return nil
		}
		first := i == 0 || rest[i-1] == ' '
		rest = rest[i+len(key):]
		if first {
			value, _, _ := bytes.Cut(rest, []byte(" "))
			return value
		}
	}
}

// number returns a numeric note, or else the fallback.
func (e *Entry) number(key string, fallback uint64) uint64 {
	if text := e.note(key); text != nil {
		if n, err := strconv.ParseUint(string(text), 10, 32); err == nil {
			return n
		}
	}
	return fallback
}

// kind is the result of decoding a frame.
type kind uint8

const (
	invalid kind = iota
	other        // not a client's query: a resolver's own traffic, NOTIFY or an update
	query
	response
)

// Field numbers and message types in dnstap.proto.
const (
	tapIdentity, tapExtra, tapMessage = 1, 3, 14

	msgType, msgProtocol, msgAddress, msgZone = 1, 3, 4, 11
	msgQuerySec, msgQueryNsec, msgQuery       = 8, 9, 10
	msgResponseSec, msgResponseNsec, msgReply = 12, 13, 14

	authQuery, authResponse, clientQuery, clientResponse = 1, 2, 5, 6
)

// fields holds the values of a protobuf message by field number.
type fields struct {
	bytes  [15][]byte
	number [15]uint64
}

func (f *fields) read(b []byte) bool {
	for len(b) > 0 {
		id, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return false
		}
		b = b[n:]
		if int(id) >= len(f.number) {
			id = 0 // unused
		}
		switch typ {
		case protowire.BytesType:
			f.bytes[id], n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			f.number[id], n = protowire.ConsumeVarint(b)
		case protowire.Fixed32Type:
			var v uint32
			v, n = protowire.ConsumeFixed32(b)
			f.number[id] = uint64(v)
		default:
			n = protowire.ConsumeFieldValue(id, typ, b)
		}
		if n < 0 {
			return false
		}
		b = b[n:]
	}
	return true
}

// lastSecond is the end of the year 9998. Later times have no RFC 3339 form in some time zone.
const lastSecond = 253370764799

func (e *Entry) decode(frame []byte) kind {
	var tap, m fields
	if !tap.read(frame) || !m.read(tap.bytes[tapMessage]) {
		return invalid
	}
	k := response
	sec, nsec := m.number[msgResponseSec], m.number[msgResponseNsec]
	e.message = m.bytes[msgReply]
	switch m.number[msgType] {
	case authResponse, clientResponse:
		if m.number[msgQuerySec] != 0 {
			sec, nsec = m.number[msgQuerySec], m.number[msgQueryNsec]
		}
	case authQuery, clientQuery:
		k = query
		sec, nsec = m.number[msgQuerySec], m.number[msgQueryNsec]
		e.message = m.bytes[msgQuery]
	case 0:
		return invalid
	default:
		return other
	}
	source, ok := netip.AddrFromSlice(m.bytes[msgAddress])
	if !ok || len(e.message) < wire.HeaderLen || sec > lastSecond || nsec >= 1e9 {
		return invalid
	}
	if opcode := e.message[2] >> 3 & 15; opcode == wire.OpcodeNotify || opcode == wire.OpcodeUpdate {
		return other
	}
	e.Time = time.Unix(int64(sec), int64(nsec))
	e.protocol = m.number[msgProtocol]
	e.server, e.extra = tap.bytes[tapIdentity], tap.bytes[tapExtra]
	source = source.Unmap()
	e.Source, _ = source.Prefix(min(source.BitLen(), int(e.number("mask=", 128))))
	e.Weight = max(e.number("sample=", 1), 1)
	zone := m.bytes[msgZone]
	e.Zone = wire.AppendLower(e.Zone[:0], zone[:wire.NameLen(zone)])
	e.readMessage(e.message)
	return k
}

// readMessage sets the question and the client subnet, as far as the message is well formed.
func (e *Entry) readMessage(msg []byte) {
	u16 := func(at int) int { return int(binary.BigEndian.Uint16(msg[at:])) }
	e.Name = e.Name[:0]
	e.Type = 0
	e.Subnet = netip.Prefix{}
	at := wire.HeaderLen + wire.NameLen(msg[wire.HeaderLen:])
	if u16(4) != 1 || at == wire.HeaderLen || at+4 > len(msg) {
		return
	}
	e.Name, e.Type = wire.AppendLower(e.Name, msg[wire.HeaderLen:at]), wire.Type(u16(at))
	at += 4
	for range u16(6) + u16(8) + u16(10) {
		if at = wire.SkipName(msg, at); at == 0 || at+10 > len(msg) {
			return
		}
		end := at + 10 + u16(at+8)
		if end > len(msg) {
			return
		}
		for o := at + 10; wire.Type(u16(at)) == wire.TypeOPT && o+8 <= end; o += 4 + u16(o+2) {
			// RFC 7871 6: code 8 holds the family, the source and scope lengths, and the address.
			if bits := int(msg[o+6]); u16(o) == 8 && u16(o+2) > 4 && bits > 0 {
				var b [16]byte
				copy(b[:], msg[o+8:min(end, o+4+u16(o+2))])
				switch u16(o + 4) {
				case 1:
					e.Subnet, _ = netip.AddrFrom4([4]byte(b[:4])).Prefix(bits)
				case 2:
					e.Subnet, _ = netip.AddrFrom16(b).Prefix(bits)
				}
			}
		}
		at = end
	}
}
