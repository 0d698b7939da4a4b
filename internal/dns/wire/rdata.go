package wire

import (
	"bytes"
	"encoding/binary"
	"strings"
)

// soaNumbers is the size in bytes of the five 32-bit fields at the end of SOA RDATA. The first is
// the serial (RFC 1035 3.3.13).
const soaNumbers = 20

// SOA is the parsed RDATA of an SOA record (RFC 1035 3.3.13). Times are in seconds.
type SOA struct {
	Primary, Mailbox                        []byte // slices of the RDATA, in wire form
	Serial, Refresh, Retry, Expire, Minimum uint32
}

// ParseSOA parses uncompressed SOA RDATA.
func ParseSOA(data []byte) (s SOA, ok bool) {
	n := NameLen(data)
	m := n + NameLen(data[n:])
	if n == 0 || m == n || len(data) != m+soaNumbers {
		return s, false
	}
	s.Primary, s.Mailbox = data[:n], data[n:m]
	for i, v := range [...]*uint32{&s.Serial, &s.Refresh, &s.Retry, &s.Expire, &s.Minimum} {
		*v = be32(data, m+4*i)
	}
	return s, true
}

// SOASerial returns the serial of the SOA directly after the question: the client's version in IXFR
// (RFC 1995 3), or the announced version in NOTIFY (RFC 1996 3.7). ok is false if there is no SOA.
func (q *Query) SOASerial(msg []byte) (serial uint32, ok bool) {
	at := SkipName(msg, HeaderLen+q.QuestionLen)
	if at == 0 || at+10 > len(msg) || be16(msg, at) != TypeSOA || at+10+int(be16(msg, at+8)) > len(msg) {
		return 0, false
	}
	return SOASerial(msg[at+10:][:be16(msg, at+8)])
}

// SOASerial returns the serial in an SOA's RDATA. ok is false if the data is too short.
func SOASerial(data []byte) (serial uint32, ok bool) {
	if len(data) < soaNumbers+2 {
		return 0, false
	}
	return binary.BigEndian.Uint32(data[len(data)-soaNumbers:]), true
}

// WithSerial returns a copy of an SOA record with the given serial.
func (rr RR) WithSerial(serial uint32) RR {
	rr.Data = bytes.Clone(rr.Data)
	binary.BigEndian.PutUint32(rr.Data[len(rr.Data)-soaNumbers:], serial)
	return rr
}

// NewerSerial reports whether serial a is newer than b (RFC 1982 3.2). If they are exactly 2^31
// apart, which the RFC leaves undefined, neither is newer.
func NewerSerial(a, b uint32) bool { return int32(a-b) > 0 }

// AppendText appends text as TXT RDATA, split into strings of at most 255 octets (RFC 1035 3.3.14).
// Empty text produces one empty string.
func AppendText(dst []byte, text string) []byte {
	for {
		n := min(len(text), 255)
		dst = append(append(dst, byte(n)), text[:n]...)
		if text = text[n:]; text == "" {
			return dst
		}
	}
}

// JoinText concatenates the character-strings of TXT RDATA without separators, as most consumers do
// (RFC 6376 3.6.2.2, RFC 7208 3.3). ok is false if the RDATA is malformed.
func JoinText(data []byte) (text []byte, ok bool) {
	if checkStrings(data) != "" {
		return nil, false
	}
	text = make([]byte, 0, len(data)-1)
	for len(data) > 0 {
		n := 1 + int(data[0])
		text, data = append(text, data[1:n]...), data[n:]
	}
	return text, true
}

// Target returns the first name in RDATA, usually the host that the record points to, or nil.
func Target(t Type, data []byte) []byte {
	fields := Layout(t)
	for i := range len(fields) {
		n, bad := FieldLen(fields[i], data, 0)
		switch {
		case bad != "":
			return nil
		case strings.IndexByte("Ccfn", fields[i]) >= 0:
			return data[:n]
		}
		data = data[n:]
	}
	return nil
}

// Service returns the target and parameters of SVCB or HTTPS RDATA (RFC 9460 2.2). Both are nil if
// it is malformed.
func Service(data []byte) (target, keys []byte) {
	if len(data) > 2 {
		if n := NameLen(data[2:]); n > 0 {
			return data[2 : 2+n], data[2+n:]
		}
	}
	return nil, nil
}

// ServiceKey returns the value for key in a well-formed SVCB parameter list, or nil if the key is
// absent.
func ServiceKey(keys []byte, key uint16) []byte {
	for one, rest := NextServiceKey(keys); one != nil; one, rest = NextServiceKey(rest) {
		if be16(one, 0) == key {
			return one[4:]
		}
	}
	return nil
}

// NextServiceKey splits the first parameter off a well-formed SVCB parameter list. The parameter
// includes its 16-bit key and 16-bit length, and is nil if the list is empty.
func NextServiceKey(keys []byte) (one, rest []byte) {
	if len(keys) < 4 {
		return nil, nil
	}
	end := min(4+int(be16(keys, 2)), len(keys))
	return keys[:end:end], keys[end:]
}

// AppendBitmap appends the type bitmap for types, which must be sorted (RFC 4034 4.1.2).
func AppendBitmap(dst []byte, types []Type) []byte {
	window, length := -1, 0 // the current window and the offset of its length octet
	for _, t := range types {
		if int(t>>8) != window {
			window = int(t >> 8)
			dst = append(dst, byte(window), 0)
			length = len(dst) - 1
		}
		octet := int(t&0xff) / 8
		for int(dst[length]) <= octet {
			dst = append(dst, 0)
			dst[length]++
		}
		dst[length+1+octet] |= 0x80 >> (t & 7)
	}
	return dst
}
