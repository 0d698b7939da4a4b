package gitdir

import (
	"bytes"
	"encoding/hex"
	"path/filepath"
	"slices"
	"strings"
)

// This file reads the references of git's Documentation/technical/reftable.adoc. It scans them without the
// indexes, because a checkout has few, and HEAD and the local branches sort first.

// The types of a reference's value.
const (
	refDeleted = iota
	refObject
	refPeeled // an annotated tag, and the object that it names
	refSymbolic
)

// reftableValue returns a reference as a loose file would have it: an object ID, or "ref: " and a name.
// It returns "" if the reference is not found.
func reftableValue(dir, ref string) string {
	tables := strings.Fields(text(filepath.Join(dir, "reftable", "tables.list")))
	for _, name := range slices.Backward(tables) { // the newest table wins
		table := contents(filepath.Join(dir, "reftable", filepath.Base(name)))
		if table == nil {
			return "" // git is merging its tables, and an older one may have a stale value
		}
		if value, found := findRef(table, ref); found {
			return value
		}
	}
	return ""
}

// findRef looks for a reference in one table. The value of a deleted one is "".
func findRef(table []byte, ref string) (value string, found bool) {
	headerSize, idSize := 24, 20
	if bytes.HasPrefix(table, []byte("REFT\x02")) { // version 2 adds the name of the hash
		headerSize = 28
		if len(table) >= headerSize && string(table[24:headerSize]) == "s256" {
			idSize = 32
		}
	}
	// Only the first block has the file's header before its own, and its length includes that.
	for rest := table; ; headerSize = 0 {
		header := cursor{data: rest}
		header.take(headerSize)
		kind := header.number(1)
		block := cursor{data: rest}
		records := block.take(header.number(3))
		if kind != 'r' || len(records) < headerSize+6 {
			return "", false
		}
		// A block ends with a list of three-byte offsets, and their number.
		restarts := (&cursor{data: records[len(records)-2:]}).number(2)
		end := max(len(records)-2-3*restarts, headerSize+4)
		if value, found = findInBlock(records[headerSize+4:end], ref, idSize); found {
			return value, true
		}
		rest = bytes.TrimLeft(block.data, "\x00") // the padding
	}
}

// findInBlock looks for a reference in the records of one block.
func findInBlock(records []byte, ref string, idSize int) (value string, found bool) {
	var name []byte
	for c := (cursor{data: records}); len(c.data) > 0; {
		shared := c.varint() // with the previous name
		lengthAndType := c.varint()
		name = append(name[:min(shared, len(name))], c.take(lengthAndType>>3)...)
		c.varint() // the number of the update
		switch lengthAndType & 7 {
		case refDeleted:
			value = ""
		case refObject:
			value = hex.EncodeToString(c.take(idSize))
		case refPeeled:
			value = hex.EncodeToString(c.take(idSize))
			c.take(idSize)
		case refSymbolic:
			value = "ref: " + string(c.take(c.varint()))
		default:
			return "", false
		}
		if string(name) == ref {
			return value, true
		}
	}
	return "", false
}

// cursor reads fields. Past the end of its data, each field is empty or zero.
type cursor struct{ data []byte }

func (c *cursor) take(n int) []byte {
	if n > len(c.data) {
		c.data = nil
		return nil
	}
	field := c.data[:n]
	c.data = c.data[n:]
	return field
}

// number reads an integer of n bytes in network byte order.
func (c *cursor) number(n int) (value int) {
	for _, b := range c.take(n) {
		value = value<<8 | int(b)
	}
	return value
}

// varint reads an integer in the encoding of pack files. It cuts values short that no length can have.
func (c *cursor) varint() int {
	const limit = 1 << 23
	b := c.number(1)
	value := b & 0x7f
	for b&0x80 != 0 {
		b = c.number(1)
		value = min(value+1, limit)<<7 | b&0x7f
	}
	return value
}
