package zonefile

import (
	"bufio"
	"fmt"
	"io"
	"strconv"

	"geodns/internal/dns/wire"
)

// Writer writes a master file that Parse reads back as the same records. Owners are relative to the
// origin and omitted when repeated. TTLs equal to $TTL are omitted.
type Writer struct {
	out    *bufio.Writer
	origin []byte
	ttl    uint32
	owner  []byte // owner of the previous line
	line   []byte
}

// NewWriter returns a Writer for a file with the given origin (in wire form) and default TTL (in
// seconds). A non-empty comment becomes the first line.
func NewWriter(w io.Writer, origin []byte, ttl uint32, comment string) *Writer {
	f := &Writer{out: bufio.NewWriterSize(w, 64<<10), origin: origin, ttl: ttl}
	if comment != "" {
		fmt.Fprintf(f.out, "; %s\n", comment)
	}
	// bufio.Writer errors are sticky, so Close reports any failure.
	fmt.Fprintf(f.out, "$ORIGIN %s\n$TTL %d\n", wire.AppendNameText(nil, origin), ttl)
	return f
}

// Add writes a record whose owner is at or below the origin. Records with the same owner should be
// added consecutively.
func (f *Writer) Add(rr *wire.RR) error {
	f.begin(rr.Owner, rr.TTL, wire.TypeString(rr.Type))
	f.line = append(appendData(f.line, rr), '\n')
	_, err := f.out.Write(f.line)
	return err
}

// begin starts a line with the fields before the data.
func (f *Writer) begin(owner []byte, ttl uint32, typ string) {
	f.line = f.line[:0]
	if f.owner == nil || string(owner) != string(f.owner) {
		f.line = f.appendOwner(f.line, owner)
		f.owner = append(f.owner[:0], owner...)
	}
	f.line = append(f.line, '\t')
	if ttl != f.ttl {
		f.line = strconv.AppendUint(f.line, uint64(ttl), 10)
	}
	f.line = append(append(append(f.line, '\t'), typ...), '\t')
}

// Close flushes buffered output and returns the first write error.
func (f *Writer) Close() error { return f.out.Flush() }

// appendOwner appends a name relative to the origin.
func (f *Writer) appendOwner(dst, name []byte) []byte {
	rel := len(name) - len(f.origin)
	if rel == 0 {
		return append(dst, '@')
	}
	if len(f.origin) == 1 {
		return wire.AppendNameText(dst, name)
	}
	dst = wire.AppendNameText(dst, append(append(make([]byte, 0, rel+1), name[:rel]...), 0))
	return dst[:len(dst)-1] // drop the trailing dot to keep the name relative
}
