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
const start = "\x00\x00\x00\x00" + "\x00\x00\x00\x22" + "\x00\x00\x00\x02" + "\x00\x00\x00\x01" + "\x00\x00\x00\x16" + "protobuf:dnstap.Dnstap"

var errNotDnstap = errors.New("is not a dnstap file")

// Reader reads the entries of a dnstap file, or of several that were concatenated.
type Reader struct {
	// Skipped counts unreadable entries. Why describes the first, or the damage that ended the file.
	Skipped uint64
	Why     string
	// Cut is set if the input ended within an entry.
	Cut bool

	in      *bufio.Reader
	file    string
	offset  int64
	damaged bool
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
		at := r.offset
		frame, err := r.frame()
		if err != nil {
			return nil, err
		}
		e := &r.entry
		switch e.decode(frame) {
		case invalid:
			if r.Skipped++; r.Why == "" {
				r.Why = fmt.Sprintf("%s: invalid entry at byte %d", r.file, at)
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

// frame returns the next data frame.
func (r *Reader) frame() ([]byte, error) {
	if r.offset == 0 {
		if head, _ := r.in.Peek(len(start)); !bytes.HasPrefix([]byte(start), head) {
			return nil, fmt.Errorf("%s %w; text logs are not supported", r.file, errNotDnstap)
		}
	}
	for !r.damaged {
		// A control frame has a zero in front of its length.
		header := 4
		b, err := r.in.Peek(header)
		if err == nil && binary.BigEndian.Uint32(b) == 0 {
			header = 8
			b, err = r.in.Peek(header)
		}
		if err == nil {
			size := binary.BigEndian.Uint32(b[header-4:])
			if size == 0 || size > maxFrame-8 {
				r.damaged, r.Why = true, fmt.Sprintf("%s: damaged at byte %d; the rest of the file is skipped", r.file, r.offset)
				r.Skipped++
				break
			}
			b, err = r.in.Peek(header + int(size))
		}
		if r.Cut = err != nil && (len(b) > 0 || err != io.EOF); err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", r.file, err)
		}
		_, _ = r.in.Discard(len(b)) // already buffered
		r.offset += int64(len(b))
		if header == 4 {
			return b[header:], nil
		}
	}
	return nil, io.EOF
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
