package builtin

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/bits"

	"geodns/internal/geo"
	"geodns/internal/geo/place"
)

// The file layout is:
//
//	magic
//	header length, uvarint; header, a JSON-encoded Info
//	the rest, deflated (RFC 1951):
//	    number of countries, a byte; their codes, two bytes each
//	    for IPv4, then IPv6: number of segments, uvarint, and three columns:
//	        the country of each segment, a byte: 0 for none, else a 1-based index
//	        the trailing zero bits of its length, a byte
//	        the length without these and the 1 that follows them, uvarint of 128 bits
//
// Segments are contiguous from address 0, so a length is all that is
// needed; most lengths are powers of two, so their third column is 0. Each
// column holds similar values, so it compresses better than whole segments.
const magic = "geodns world 1\n"

// maxBody limits the decompressed size of the body. It allows twice as many segments as the
// Internet has today, at 12 bytes each.
const maxBody = 16 << 20

// zeros returns the number of trailing zero bits in a 128-bit segment length.

func zeros(a place.Key) uint {
	if a.Lo != 0 {
		return uint(bits.TrailingZeros64(a.Lo))
	}
	return 64 + uint(bits.TrailingZeros64(a.Hi))
}

// right returns a >> n, and left returns a << n. n may be 0, because in Go a shift by 64 or more
// yields 0.
func right(a place.Key, n uint) place.Key {
	if n >= 64 {
		return place.Key{Lo: a.Hi >> (n - 64)}
	}
	return place.Key{Hi: a.Hi >> n, Lo: a.Lo>>n | a.Hi<<(64-n)}
}

func left(a place.Key, n uint) place.Key {
	if n >= 64 {
		return place.Key{Hi: a.Lo << (n - 64)}
	}
	return place.Key{Hi: a.Hi<<n | a.Lo>>(64-n), Lo: a.Lo << n}
}

func appendNumber(b []byte, a place.Key) []byte {
	for a.Hi != 0 || a.Lo >= 0x80 {
		b = append(b, byte(a.Lo)|0x80)
		a = right(a, 7)
	}
	return append(b, byte(a.Lo))
}

// uvarint decodes a number written by appendNumber. n is its length, or 0 if it is malformed.
func uvarint(b []byte) (a place.Key, n int) {
	for i, c := range b {
		if i == 19 || (i == 18 && c > 3) { // overflow: 128 bits are 18 groups of 7 bits, plus 2
			return place.Key{}, 0
		}
		part := left(place.Key{Lo: uint64(c & 0x7f)}, uint(7*i))
		a.Hi |= part.Hi
		a.Lo |= part.Lo
		if c < 0x80 {
			return a, i + 1
		}
	}
	return place.Key{}, 0
}

// columns stores one address family's segments in columnar form.
type columns struct {
	countries, zeros, lengths []byte
	segments                  uint64
	at                        place.Key // where the next segment begins
}

func (c *columns) add(length place.Key, country byte) {
	trailing := zeros(length)
	c.countries = append(c.countries, country)
	c.zeros = append(c.zeros, byte(trailing))
	c.lengths = appendNumber(c.lengths, right(right(length, trailing), 1))
	c.segments++
}

// Encode writes a file from ranges, which must be disjoint and sorted, IPv4 first. Ranges without a
// country are omitted.
func Encode(w io.Writer, info Info, ranges iter.Seq[geo.Range]) error {
	var codes []byte
	known := map[string]byte{}
	var families [2]columns
	for r := range ranges {
		if r.Country == "" {
			continue
		}
		if len(r.Country) != 2 {
			return fmt.Errorf("%q is not a two-letter country code", r.Country)
		}
		c, ok := known[r.Country]
		if !ok {
			if len(known) == 255 {
				return errors.New("too many countries; the limit is 255")
			}
			codes = append(codes, r.Country...)
			c = byte(len(known) + 1)
			known[r.Country] = c
		}
		if err := families[r.First.BitLen()/128].put(r, c); err != nil {
			return err
		}
	}
	return write(w, info, append([]byte{byte(len(known))}, codes...), families[:])
}

// put appends a range, preceded by a segment with no country if there is a gap.
func (c *columns) put(r geo.Range, country byte) error {
	first, last := place.KeyOf(r.First), place.KeyOf(r.Last)
	if first.Less(c.at) || last.Less(first) || r.First.Is4() != r.Last.Is4() {
		return fmt.Errorf("the range from %s to %s is out of order", r.First, r.Last)
	}
	if first != c.at {
		c.add(first.Minus(c.at), 0)
	}
	length := last.Minus(first).Next()
	if length == (place.Key{}) {
		return errors.New("this format cannot store a range that covers all addresses")
	}
	c.add(length, country)
	c.at = last.Next()
	return nil
}

func write(w io.Writer, info Info, codes []byte, families []columns) error {
	head, err := json.Marshal(info)
	if err != nil {
		return err
	}
	if _, err := w.Write(append(binary.AppendUvarint([]byte(magic), uint64(len(head))), head...)); err != nil {
		return err
	}
	z, err := flate.NewWriter(w, flate.BestCompression)
	if err != nil {
		return err
	}
	parts := [][]byte{codes}
	for _, c := range families {
		parts = append(parts, binary.AppendUvarint(nil, c.segments), c.countries, c.zeros, c.lengths)
	}
	if _, err := z.Write(bytes.Join(parts, nil)); err != nil {
		return err
	}
	return z.Close()
}

var errCorrupt = errors.New("the built-in geolocation data is corrupt; reinstall geodns")

// readHead parses the header and returns the rest of the file.
func readHead(file []byte) (info Info, rest []byte, err error) {
	rest, ok := bytes.CutPrefix(file, []byte(magic))
	length, n := binary.Uvarint(rest)
	if !ok || n <= 0 || length > uint64(len(rest)-n) {
		return info, nil, errCorrupt
	}
	rest = rest[n:]
	if json.Unmarshal(rest[:length], &info) != nil || info.Date.IsZero() || info.Source == "" || info.Licence == "" {
		return Info{}, nil, errCorrupt
	}
	return info, rest[length:], nil
}

func decode(file []byte) (geo.World, error) {
	info, rest, err := readHead(file)
	if err != nil {
		return geo.World{}, err
	}
	unpacked := bytes.NewBuffer(make([]byte, 0, 4*len(rest))) // enough for the real data, so nothing is copied
	_, err = unpacked.ReadFrom(io.LimitReader(flate.NewReader(bytes.NewReader(rest)), maxBody+1))
	body := unpacked.Bytes()
	if err != nil || len(body) > maxBody || len(body) == 0 || len(body) < 1+2*int(body[0]) {
		return geo.World{}, errCorrupt
	}
	codes := body[1 : 1+2*int(body[0])]
	names := make([]string, len(codes)/2)
	for i := range names {
		names[i] = string(codes[2*i : 2*i+2])
	}
	body = body[1+len(codes):]
	var families [2]columns
	for i := range families {
		if body, err = families[i].read(body, i == 0, 1+len(names)); err != nil {
			return geo.World{}, err
		}
	}
	if len(body) > 0 {
		return geo.World{}, errCorrupt
	}
	return geo.World{Type: info.Source, Built: info.Date, Countries: names, Four: families[0].starts(true), Six: families[1].starts(false)}, nil
}

// lastAddress returns the highest address of a family.
func lastAddress(four bool) place.Key {
	if four {
		return place.Key{Lo: 1<<32 - 1}
	}
	return place.Key{Hi: ^uint64(0), Lo: ^uint64(0)}
}

// starts returns the segments that read has validated, and one without a country for the remaining addresses.
func (c *columns) starts(four bool) geo.Segments {
	return geo.Segments{Len: int(c.segments) + 1, Starts: func(yield func(place.Key, byte) bool) {
		used := c.each(func(first, _ place.Key, country byte) bool { return yield(first, country) })
		if used >= 0 && c.segments > 0 && c.at.Minus(place.Key{Lo: 1}) != lastAddress(four) {
			yield(c.at, 0)
		}
	}}
}

// read parses and validates one address family. countries is the number of valid country indexes,
// including 0 for no country.
func (c *columns) read(body []byte, four bool, countries int) (rest []byte, err error) {
	n, length := binary.Uvarint(body)
	if length <= 0 || n > uint64(len(body)-length)/3 {
		return nil, errCorrupt
	}
	body = body[length:]
	c.segments = n
	c.countries = body[:n]
	c.zeros = body[n : 2*n]
	c.lengths = body[2*n:]
	limit := lastAddress(four)
	begun := false
	done := place.Key{}
	used := c.each(func(first, last place.Key, country byte) bool {
		validRange := !last.Less(first) && !limit.Less(last)
		ascending := !begun || done.Less(first)
		ok := validRange && ascending && int(country) < countries
		begun = true
		done = last
		return ok
	})
	if used < 0 {
		return nil, errCorrupt
	}
	c.lengths = c.lengths[:used]
	c.at = done.Next()
	return body[2*n+uint64(used):], nil
}

// each yields all segments and returns the number of bytes consumed from c.lengths. It returns -1
// if yield returns false or a length is malformed.
func (c *columns) each(yield func(first, last place.Key, country byte) bool) int {
	at := place.Key{}
	used := 0
	for i := range c.segments {
		var m place.Key
		var n int
		if b := c.lengths[used:]; len(b) > 0 && b[0] < 0x80 { // fast path for a one-byte length
			m = place.Key{Lo: uint64(b[0])}
			n = 1
		} else {
			m, n = uvarint(b)
		}
		if n == 0 || c.zeros[i] > 127 {
			return -1
		}
		used += n
		odd := left(m, 1)
		odd.Lo |= 1
		end := at.Plus(left(odd, uint(c.zeros[i])))
		if !yield(at, end.Minus(place.Key{Lo: 1}), c.countries[i]) {
			return -1
		}
		at = end
	}
	return used
}
