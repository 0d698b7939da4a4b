// Package bulkinput owns the opening of large inputs such as logs: compression, text encoding and progress.
package bulkinput

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

// Progress counts the bytes read from a set of files. The zero value reports nothing.
type Progress struct {
	// Report, if not nil, is called after each read.
	Report      func(done, total int64)
	done, total int64
}

// Expect adds the sizes of files to the total.
func (p *Progress) Expect(files ...string) {
	for _, name := range files {
		if info, err := os.Stat(name); err == nil {
			p.total += info.Size()
		}
	}
}

type counted struct {
	in io.Reader
	p  *Progress
}

func (c counted) Read(b []byte) (int, error) {
	n, err := c.in.Read(b)
	if c.p.done += int64(n); n > 0 && c.p.Report != nil && c.p.done < c.p.total {
		c.p.Report(c.p.done, c.p.total)
	}
	return n, err
}

// Count returns a reader of in that counts what is read.
func (p *Progress) Count(in io.Reader) io.Reader { return counted{in, p} }

// Finish reports that everything has been read.
func (p *Progress) Finish() {
	if p.Report != nil && p.done > 0 {
		p.Report(p.done, p.done)
	}
}

// Plain returns the contents of in, decompressed if they are gzip, zstd, xz or bzip2, and counts what is read.
func (p *Progress) Plain(in io.Reader) (io.Reader, error) {
	b := bufio.NewReaderSize(p.Count(in), 64<<10)
	switch head, _ := b.Peek(4); {
	case bytes.HasPrefix(head, []byte("\x1f\x8b")):
		return gzip.NewReader(b)
	case string(head) == "\x28\xb5\x2f\xfd":
		return zstd.NewReader(b, zstd.WithDecoderConcurrency(1)) // starts no goroutine, so it needs no Close
	case string(head) == "\xfd7zX":
		return xz.NewReader(b)
	case bytes.HasPrefix(head, []byte("BZh")):
		return bzip2.NewReader(b), nil
	case string(head) == "PK\x03\x04":
		return nil, errors.New("the format is ZIP or a spreadsheet workbook; use a plain or gzip file")
	}
	return b, nil
}
