package geo

// The library's Verify accepts only the arrangement of MaxMind's own writers. This file and tree.go
// check what the MaxMind DB specification requires of everything that a look-up can reach.

import (
	"bytes"
	"errors"
	"unicode/utf8"

	"github.com/oschwald/maxminddb-golang/v2"
	"github.com/oschwald/maxminddb-golang/v2/mmdbdata"
)

// dataSection returns a database's data section, which lies between the 16 zeros after the search
// tree and the metadata. The library has checked the format, the IP version and the record size.
func dataSection(content []byte, m *maxminddb.Metadata) ([]byte, error) {
	start := m.NodeCount*m.RecordSize/4 + 16
	end := uint(bytes.LastIndex(content, []byte("\xab\xcd\xefMaxMind.com")))
	if m.NodeCount == 0 || m.NodeCount > end || start > end || [16]byte(content[start-16:]) != [16]byte{} {
		return nil, errors.New("the search tree does not have the stated size")
	}
	return content[start:end], nil
}

// Pointers can form cycles, or expand a small file without limit.
const (
	maxNesting     = 64
	maxWorkPerByte = 64 // values visited, by size of the file
)

// verifier checks the values that records contain or point to.
type verifier struct{ left int }

// value checks the value at c and returns a cursor positioned after it.
func (v *verifier) value(c mmdbdata.Cursor, depth int) (mmdbdata.Cursor, error) {
	if v.left--; v.left < 0 || depth > maxNesting {
		return c, errors.New("the records are too large or nested too deeply")
	}
	kind, err := c.Kind()
	if err != nil {
		return c, err
	}
	switch kind {
	case mmdbdata.KindMap:
		return each(c, func(key []byte, c mmdbdata.Cursor) (mmdbdata.Cursor, error) {
			v.left -= len(key) / 16
			if !utf8.Valid(key) {
				return c, errNotUTF8
			}
			return v.value(c, depth+1)
		})
	case mmdbdata.KindSlice:
		return items(c, func(_ uint, c mmdbdata.Cursor) (mmdbdata.Cursor, error) { return v.value(c, depth+1) })
	case mmdbdata.KindString:
		s, next, err := c.ReadString()
		v.left -= len(s) / 16
		if !utf8.ValidString(s) {
			return c, errNotUTF8
		}
		return next, err
	case mmdbdata.KindFloat64, mmdbdata.KindFloat32:
		_, next, err := c.ReadFloat()
		return next, err
	case mmdbdata.KindUint16, mmdbdata.KindUint32, mmdbdata.KindUint64, mmdbdata.KindInt32:
		_, _, next, err := c.ReadInteger()
		return next, err
	case mmdbdata.KindBool, mmdbdata.KindBytes, mmdbdata.KindUint128:
		return c.Skip()
	default:
		return c, errors.New("a value has an invalid type")
	}
}

var errNotUTF8 = errors.New("a string is not valid UTF-8")
