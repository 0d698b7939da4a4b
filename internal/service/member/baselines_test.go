package member

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/failoverreport"
)

const exampleApex = "\x07example\x00"

func exampleBaseline() *zone.Zone {
	apex := []byte(exampleApex)
	return failoverreport.Zone(apex, 7, failoverreport.TextRecords(apex, []byte("text")))
}

func TestDecodeBaseline(t *testing.T) {
	b := exampleBaseline()
	data, digest := encodeBaseline(b), b.Digest()
	for _, tt := range []struct {
		name   string
		apex   wire.Domain
		data   []byte
		digest zone.Digest
		ok     bool
	}{
		{"whole", exampleApex, data, digest, true},
		{"empty", exampleApex, nil, digest, false},
		{"truncated", exampleApex, data[:len(data)/2], digest, false},
		{"another digest", exampleApex, data, digest + 1, false},
		{"another zone", "\x00", data, digest, false},
	} {
		got, err := decodeBaseline(tt.data, tt.apex, tt.digest)
		if (err == nil) != tt.ok || tt.ok && !zone.Diff(got, b).Empty() {
			t.Errorf("%s: decodeBaseline = %+v, %v; want the baseline: %t", tt.name, got, err, tt.ok)
		}
	}
}

func FuzzDecodeBaseline(f *testing.F) {
	b := exampleBaseline()
	r, _ := gzip.NewReader(bytes.NewReader(encodeBaseline(b)))
	text, _ := io.ReadAll(r)
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		var data bytes.Buffer
		w, _ := gzip.NewWriterLevel(&data, gzip.NoCompression)
		_, _ = w.Write(text)
		_ = w.Close()
		if got, err := decodeBaseline(data.Bytes(), wire.Domain(exampleApex), b.Digest()); err == nil && !zone.Diff(got, b).Empty() {
			t.Errorf("decodeBaseline(%q) accepts other records, want an error", text)
		}
	})
}
