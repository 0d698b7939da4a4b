package zonestore

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"
)

// A sealed blob is a four-octet little-endian CRC-32C followed by the payload. The checksum covers
// the bucket name and the key, each NUL-terminated, and the payload, so a misplaced blob also fails
// the check.
const sealSize = 4

func seal(bucket, key string, payload []byte) []byte {
	return sealed(bucket, key, slices.Concat(make([]byte, sealSize), payload))
}

// unseal verifies a blob's checksum and returns its payload without copying. A nil blob is reported
// as missing. All errors match ErrCorrupt.
func unseal(bucket, key string, blob []byte) ([]byte, error) {
	switch {
	case blob == nil:
		return nil, damagef("%s/%s is missing", bucket, keyText(key))
	case len(blob) < sealSize || binary.LittleEndian.Uint32(blob) != checksum(bucket, key, blob[sealSize:]):
		return nil, damagef("checksum mismatch in %s/%s", bucket, keyText(key))
	}
	return blob[sealSize:], nil
}

// sealed writes the checksum into the space reserved at the start of blob.
func sealed(bucket, key string, blob []byte) []byte {
	binary.LittleEndian.PutUint32(blob, checksum(bucket, key, blob[sealSize:]))
	return blob
}

func checksum(bucket, key string, payload []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	names := make([]byte, 0, len(bucket)+len(key)+2)
	names = append(append(names, bucket...), 0)
	names = append(append(names, key...), 0)
	return crc32.Update(crc32.Update(0, table, names), table, payload)
}

// keyText formats a key for messages, using hexadecimal for binary keys.
func keyText(key string) string {
	if strings.ContainsFunc(key, func(r rune) bool { return r < ' ' || r > '~' }) {
		return fmt.Sprintf("%x", key)
	}
	return key
}

// Strings and entries are length-prefixed. Numbers are varints. Times are microseconds since the
// Unix epoch, or 0 for the zero time.

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func appendTime(b []byte, t time.Time) []byte {
	if t.IsZero() {
		return binary.AppendVarint(b, 0)
	}
	return binary.AppendVarint(b, t.UnixMicro())
}

// decoder reads encoded values. After the first error it returns only zero values.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) fail() {
	d.rest = nil
	if d.err == nil {
		d.err = damagef("stored entry is truncated")
	}
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// atMost reads a number that must not exceed a limit.
func (d *decoder) atMost(limit uint64) uint64 {
	n := d.uvarint()
	if n > limit {
		d.fail()
		return 0
	}
	return n
}

// count reads the number of entries that follow. Each takes at least one octet, as the number does.
func (d *decoder) count() int { return int(d.atMost(uint64(max(0, len(d.rest)-1)))) }

func (d *decoder) octet() byte {
	if len(d.rest) == 0 {
		d.fail()
		return 0
	}
	b := d.rest[0]
	d.rest = d.rest[1:]
	return b
}

// take reads n octets without copying.
func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.fail()
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

// octets reads a length-prefixed slice without copying.
func (d *decoder) octets() []byte { return d.take(d.uvarint()) }

func (d *decoder) text() string { return string(d.octets()) }

func (d *decoder) time() time.Time {
	v, n := binary.Varint(d.rest)
	if n <= 0 {
		d.fail()
		return time.Time{}
	}
	d.rest = d.rest[n:]
	if v == 0 {
		return time.Time{}
	}
	return time.UnixMicro(v).UTC()
}

// entry returns a decoder for the next entry, so that trailing fields from a newer release can be
// skipped.
func (d *decoder) entry() *decoder {
	rest := d.octets()
	return &decoder{rest, d.err}
}
