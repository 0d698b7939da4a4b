package probe

import (
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"fmt"
	"testing"
)

func TestTLSAMismatch(t *testing.T) {
	c := Chain{[]*x509.Certificate{
		{Raw: []byte("leaf"), RawSubjectPublicKeyInfo: []byte("key")}, {Raw: []byte("ca"), RawSubjectPublicKeyInfo: []byte("ca key")},
	}}
	record := func(usage, selector byte, of string) []byte {
		return fmt.Appendf([]byte{usage, selector, 1}, "%s", sha256.Sum256([]byte(of)))
	}
	for name, x := range map[string]struct {
		records [][]byte
		warns   bool
	}{
		"no record":           {},
		"a rollover":          {records: [][]byte{record(3, 1, "old"), record(3, 1, "key")}},
		"SHA-512":             {records: [][]byte{fmt.Appendf([]byte{3, 0, 2}, "%s", sha512.Sum512([]byte("leaf")))}},
		"the whole key":       {records: [][]byte{[]byte("\x03\x01\x00key")}},
		"the issuer":          {records: [][]byte{record(2, 1, "ca key")}},
		"only unusable":       {records: [][]byte{record(1, 1, "old"), record(3, 2, "old"), {3, 1, 9, 0}, {3}, {3, 1, 1, 0}}},
		"stale, and PKIX":     {[][]byte{record(3, 1, "old"), record(1, 1, "key")}, true},
		"the wrong selector":  {[][]byte{record(3, 0, "key")}, true},
		"the issuer, as leaf": {[][]byte{record(3, 0, "ca")}, true},
		"another issuer":      {[][]byte{record(2, 0, "old")}, true},
	} {
		if got := c.Mismatch(x.records); (got != "") != x.warns {
			t.Errorf("%s: suggests %q, want a suggestion: %t", name, got, x.warns)
		}
	}
}
