// Package querylog owns the reading of dnstap files: ours, with their steering notes, and those of
// other servers. It finds entries and adds them up for geodns log.
//
// Invariant: memory does not grow with the input. Entries are decoded in place, because the dnstap
// library allocates for every field.
package querylog

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// maxFrame limits a frame with its length: two DNS messages of 64 KiB, and room to spare.
const maxFrame = 256 << 10

// Detect reports whether in begins with the START frame of a dnstap stream. It consumes nothing.
func Detect(in *bufio.Reader) bool {
	head, _ := in.Peek(len(start))
	return string(head) == start
}

// start is the Frame Streams START frame with dnstap's content type.
const start = "\x00\x00\x00\x00" + "\x00\x00\x00\x22" + "\x00\x00\x00\x02" + "\x00\x00\x00\x01" +
	"\x00\x00\x00\x16" + "protobuf:dnstap.Dnstap"

var (
	errNotDnstap  = errors.New("is not a dnstap file")
	errUnreadable = errors.New("cannot read")
)

// Reader reads the entries of a dnstap file, or of several that were concatenated.
type Reader struct {
	// Skipped counts unreadable entries. Why describes the first, or the last damage.
	Skipped uint64
	Why     string
	// Cut is set if the input ended within an entry.
	Cut bool

	in      *bufio.Reader
	file    string
	offset  int64
	damaged bool // the input is searched for the next entry
	// responses is set if the log has responses, which then stand for their queries. It is valid once
	// looked is set.
	responses, looked bool
	entry             Entry
}

// NewReader returns a Reader for in. file is used in messages.
func NewReader(in io.Reader, file string) *Reader {
	return &Reader{in: bufio.NewReaderSize(in, maxFrame), file: file}
}

// Next returns one entry for each query, valid until the next call. It returns io.EOF at the end,
// also of a file that is cut short or damaged, and continues if the input grows.
func (r *Reader) Next() (*Entry, error) {
	for {
		frame, err := r.frame()
		if err != nil {
			return nil, err
		}
		e := &r.entry
		k := e.decode(frame)
		if k != invalid {
			r.discard(4 + len(frame))
		}
		switch k {
		case invalid:
			r.damaged = true // the length may be wrong too, and cover good entries
			r.Skipped++
			if r.Why == "" {
				r.Why = fmt.Sprintf("%s: invalid entry at byte %d", r.file, r.offset)
			}
		case response:
			r.responses, r.looked = true, true
			return e, nil
		case query:
			if !r.looked {
				r.responses, r.looked = r.responseAhead(), true
			}
			if !r.responses {
				return e, nil
			}
		}
	}
}

// discard consumes octets that are already buffered.
func (r *Reader) discard(n int) {
	_, _ = r.in.Discard(n)
	r.offset += int64(n)
}

// frame returns the next data frame, without consuming it.
func (r *Reader) frame() ([]byte, error) {
	if r.offset == 0 {
		if head, _ := r.in.Peek(len(start)); !bytes.HasPrefix([]byte(start), head) {
			return nil, fmt.Errorf("%s %w; text logs are not supported", r.file, errNotDnstap)
		}
	}
	for !r.damaged || r.resume() {
		// A control frame has a zero in front of its length.
		header := 4
		b, err := r.in.Peek(header)
		if err == nil && binary.BigEndian.Uint32(b) == 0 {
			header = 8
			b, err = r.in.Peek(header)
		}
		if err == nil {
			size := binary.BigEndian.Uint32(b[header-4:])
			if r.damaged = size == 0 || size > maxFrame-8; !r.damaged {
				b, err = r.in.Peek(header + int(size))
				r.damaged = err != nil && bytes.Contains(b[1:], []byte(start)) // cut short, and followed by another stream
			}
		}
		if r.damaged {
			r.Skipped++
			r.Why = fmt.Sprintf("%s: damaged at byte %d; skipped to the next entry, if there is one", r.file, r.offset)
			continue
		}
		r.Cut = err != nil && (len(b) > 0 || err != io.EOF)
		if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%w %s: %w", errUnreadable, r.file, err)
		}
		if header == 4 {
			return b[header:], nil
		}
		r.discard(len(b))
	}
	return nil, io.EOF
}

// resume skips to the next entry after damage, and reports whether it found one. A collector that was
// killed within an entry may have appended many more after its restart.
func (r *Reader) resume() bool {
	const largest = 4096 // the entries that are looked for; most are far smaller
	var e Entry
	for {
		b, _ := r.in.Peek(4 + largest)
		if len(b) <= 4 {
			return false
		}
		if size := uint64(binary.BigEndian.Uint32(b)); size <= uint64(len(b)-4) && e.decode(b[4:4+size]) >= query {
			r.damaged = false
			return true
		}
		r.discard(1)
	}
}

// responseAhead reports whether a response is among the buffered frames.
func (r *Reader) responseAhead() bool {
	b, _ := r.in.Peek(r.in.Buffered())
	var e Entry
	for len(b) >= 4 {
		size := uint64(binary.BigEndian.Uint32(b))
		if size == 0 || size > uint64(len(b)-4) {
			break
		}
		if e.decode(b[4:4+size]) == response {
			return true
		}
		b = b[4+size:]
	}
	return false
}
