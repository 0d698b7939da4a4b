// Package bulk owns the opening of large inputs such as logs: compression, text encoding and progress.
package bulk

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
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
	if c.p.done += int64(n); c.p.Report != nil && c.p.done < c.p.total {
		c.p.Report(c.p.done, c.p.total)
	}
	return n, err
}

// Plain returns the contents of in, decompressed if they are gzip, and counts what is read.
func (p *Progress) Plain(in io.Reader) (io.Reader, error) {
	b := bufio.NewReaderSize(counted{in, p}, 64<<10)
	head, _ := b.Peek(4)
	if bytes.HasPrefix(head, []byte("\x1f\x8b")) {
		return gzip.NewReader(b)
	}
	for magic, format := range map[string]string{"\x28\xb5\x2f\xfd": "zstd", "\xfd7zX": "xz", "BZh9": "bzip2", "PK\x03\x04": "ZIP or a spreadsheet workbook"} {
		if string(head) == magic {
			return nil, fmt.Errorf("the format is %s; use a plain or gzip file", format)
		}
	}
	return b, nil
}
