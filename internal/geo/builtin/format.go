package builtin

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"

	"github.com/klauspost/compress/flate"

	"geodns/internal/base/lists"
	"geodns/internal/geo"
	"geodns/internal/geo/place"
)

// The file consists of the magic and three parts. Each part begins with its length, as a uvarint.
//
//	the Info, as JSON
//	the list of areas, as JSON
//	the segments: their unpacked size, as a uvarint, and then, deflated (RFC 1951), for IPv4 and for IPv6:
//	    the number of segments, as a uvarint
//	    a column with the high byte of each segment's area, and one with the low byte
//	    a column with the number of trailing zero bits in each segment's length
//	    a column with each length without these bits and the 1 before them, as a uvarint
//
// Segments are contiguous from address 0. Most lengths are powers of two, so the last column is mostly 0.
// Each column holds similar values, so it compresses better than whole segments.
const magic = "geodns world 2\n"

// maxBody limits the unpacked size of the segments. It is several times what the Internet needs today.
const maxBody = 32 << 20

// Area is a country, or a state of a large one.
type Area struct {
	Country string `json:"c"`
	State   string `json:"s,omitempty"` // ISO 3166-2, without the country
	// Lat and Lon are 0 if package towns knows the position.
	Lat float64 `json:"lat,omitempty"`
	Lon float64 `json:"lon,omitempty"`
}

func (a Area) toPlace() geo.Place {
	return geo.Place{Country: a.Country, Subdivision: a.State, Lat: a.Lat, Lon: a.Lon, Located: a.Lat != 0}
}

// Segment is a run of addresses in one area. It begins where the previous segment ends.
type Segment struct {
	Blocks uint64 // the length, in blocks of its Family
	Area   uint16 // an index into the areas, of which the first is the unknown one
}

// Family is an address family, given as the prefix length of its blocks. All addresses of a block have one area.
type Family int

// The values of Family.
const (
	IPv4 Family = 24
	IPv6 Family = 48
)

// Blocks returns the number of blocks in the family.
func (f Family) Blocks() uint64 { return 1 << f }

// Start returns the first address of a block.
func (f Family) Start(block uint64) place.Key {
	if f == IPv4 {
		return place.Key{Lo: block << (32 - IPv4)}
	}
	return place.Key{Hi: block << (64 - IPv6)}
}

// Encode returns the content of a file. The segments of each family must cover all of its blocks.
func Encode(info Info, areas []Area, four, six []Segment) ([]byte, error) {
	if len(areas) > math.MaxUint16 {
		return nil, fmt.Errorf("there are %d areas, but the limit is %d", len(areas), math.MaxUint16)
	}
	file, err := packFile(info, areas, appendColumns(appendColumns(nil, four), six))
	if err != nil {
		return nil, err
	}
	if _, err := decode(file); err != nil {
		return nil, errors.New("the description is incomplete, or the segments do not fit the addresses and areas")
	}
	return file, nil
}

func appendColumns(body []byte, segments []Segment) []byte {
	var c columns
	for _, s := range segments {
		zeros := bits.TrailingZeros64(s.Blocks)
		c.high = append(c.high, byte(s.Area>>8))
		c.low = append(c.low, byte(s.Area))
		c.zeros = append(c.zeros, byte(zeros))
		c.lengths = binary.AppendUvarint(c.lengths, s.Blocks>>(zeros+1))
	}
	body = binary.AppendUvarint(body, uint64(len(segments)))
	return bytes.Join([][]byte{body, c.high, c.low, c.zeros, c.lengths}, nil)
}

func packFile(info Info, areas []Area, body []byte) ([]byte, error) {
	packed := bytes.NewBuffer(binary.AppendUvarint(nil, uint64(len(body))))
	z, _ := flate.NewWriter(packed, flate.BestCompression) // the level is valid, and a Buffer accepts every write
	_, _ = z.Write(body)
	_ = z.Close()
	head, badInfo := json.Marshal(info)
	list, badAreas := json.Marshal(areas)
	file := []byte(magic)
	for _, part := range [][]byte{head, list, packed.Bytes()} {
		file = binary.AppendUvarint(file, uint64(len(part)))
		file = append(file, part...)
	}
	return file, errors.Join(badInfo, badAreas)
}

var errCorrupt = errors.New("the built-in geolocation data is corrupt; reinstall geodns")

// cutPart splits off the first part. A part that is cut short is returned as nil, which no reader accepts.
func cutPart(data []byte) (part, rest []byte) {
	length, n := binary.Uvarint(data)
	if n <= 0 || length > uint64(len(data)-n) {
		return nil, nil
	}
	return data[n:][:length], data[n:][length:]
}

// readHead parses the Info and returns the rest of the file.
func readHead(file []byte) (info Info, rest []byte, err error) {
	rest, ok := bytes.CutPrefix(file, []byte(magic))
	head, rest := cutPart(rest)
	if !ok || json.Unmarshal(head, &info) != nil {
		return Info{}, nil, errCorrupt
	}
	if info.Date.IsZero() || info.Source == "" || info.Licence == "" {
		return Info{}, nil, errCorrupt
	}
	return info, rest, nil
}

func decode(file []byte) (geo.World, error) {
	info, rest, err := readHead(file)
	if err != nil {
		return geo.World{}, err
	}
	list, rest := cutPart(rest)
	packed, rest := cutPart(rest)
	var areas []Area
	if json.Unmarshal(list, &areas) != nil || len(rest) > 0 {
		return geo.World{}, errCorrupt
	}
	body := unpackBody(packed)
	var families [2]geo.Segments
	for i, family := range []Family{IPv4, IPv6} {
		c := columns{family: family}
		if body, err = c.readFrom(body, len(areas)); err != nil {
			return geo.World{}, err
		}
		families[i] = geo.Segments{Len: len(c.zeros), Starts: c.yieldStarts}
	}
	if len(body) > 0 {
		return geo.World{}, errCorrupt
	}
	return geo.World{Type: info.Source, Built: info.Date, Places: lists.Map(areas, Area.toPlace), Four: families[0], Six: families[1]}, nil
}

// unpackBody returns nil if the data is damaged.
func unpackBody(packed []byte) []byte {
	size, n := binary.Uvarint(packed)
	if n <= 0 || size > maxBody {
		return nil
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(flate.NewReader(bytes.NewReader(packed[n:])), body); err != nil {
		return nil
	}
	return body
}

// columns holds the segments of one family.
type columns struct {
	family                    Family
	high, low, zeros, lengths []byte
}

func (c *columns) areaOf(segment int) uint16 {
	return uint16(c.high[segment])<<8 | uint16(c.low[segment])
}

// readFrom takes the columns from the start of body, and validates them.
func (c *columns) readFrom(body []byte, areas int) (rest []byte, err error) {
	count, n := binary.Uvarint(body)
	if n <= 0 || count > uint64(len(body)-n)/4 {
		return nil, errCorrupt
	}
	body = body[n:]
	c.high = body[:count]
	c.low = body[count : 2*count]
	c.zeros = body[2*count : 3*count]
	c.lengths = body[3*count:]
	rest = c.lengths
	uncovered := c.family.Blocks()
	for i, zeros := range c.zeros {
		half, n := binary.Uvarint(rest)
		fits := half < uncovered && 2*half+1 <= uncovered>>zeros
		if n <= 0 || !fits || int(c.areaOf(i)) >= areas {
			return nil, errCorrupt
		}
		rest = rest[n:]
		uncovered -= (2*half + 1) << zeros
	}
	if uncovered > 0 {
		return nil, errCorrupt
	}
	return rest, nil
}

// yieldStarts implements geo.Segments.Starts for validated columns.
func (c *columns) yieldStarts(yield func(place.Key, uint16) bool) {
	var block uint64
	lengths := c.lengths
	for i, zeros := range c.zeros {
		if !yield(c.family.Start(block), c.areaOf(i)) {
			return
		}
		half, n := binary.Uvarint(lengths)
		lengths = lengths[n:]
		block += (2*half + 1) << zeros
	}
}
