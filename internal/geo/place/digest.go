package place

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// Digest identifies where the Table locates every address. It does not depend on file names, times,
// or the numbering of places. It reads the whole Table.
func (t *Table) Digest() uint32 {
	var b []byte
	places := make([]uint32, t.Len())
	for n, p := range t.Each() {
		b = append(append(append(append(b[:0], p.Continent...), p.Country...), p.Subdivision...), p.Levels...)
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, math.Float64bits(p.Lat)), math.Float64bits(p.Lon))
		b = binary.BigEndian.AppendUint32(b, p.ASN)
		places[n] = crc32.ChecksumIEEE(b)
	}
	var sum uint32
	for _, six := range []bool{false, true} {
		for c := t.all.walk(six); c.more; c.next() {
			b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b[:0], c.start.Hi), c.start.Lo)
			if int(c.class) < len(places) { // otherwise the range embeds IPv4 addresses
				b = binary.BigEndian.AppendUint32(b, places[c.class])
			}
			sum = crc32.Update(sum, crc32.IEEETable, b)
		}
	}
	return sum
}
