package bulkinput

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func TestText(t *testing.T) {
	const want = "a ü\n\nb\n"
	for _, e := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			saved, _ := e.NewEncoder().String(strings.ReplaceAll(want, "\n", end))
			if got := Decode(saved + saved); got != want+want {
				t.Errorf("%q twice: got %q, want %q", saved, got, want+want)
			}
			for _, in := range []io.Reader{Text(strings.NewReader(saved)), iotest.OneByteReader(Text(strings.NewReader(saved)))} {
				if got, err := io.ReadAll(in); string(got) != want || err != nil {
					t.Errorf("Text(%q) = %q, %v; want %q", saved, got, err, want)
				}
			}
		}
	}
}
