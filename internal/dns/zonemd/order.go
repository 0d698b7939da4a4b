package zonemd

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// names holds a zone's names for canonical sorting (RFC 4034 6.1). Each is stored as a key that
// sorts bytewise: the labels below the apex from right to left, each terminated by endLabel.
type names struct {
	keys    []byte // concatenated sort keys, each with a 2-byte length prefix
	entries []entry
}

type entry struct {
	first uint64 // key prefix, which decides most comparisons
	at    uint64 // offset of the key's length prefix
}

// The terminator must sort before any label octet, so octets 0 and 1 are escaped.
const (
	endLabel = 0
	escape   = 1
)

func appendKey(key []byte, rel []byte) []byte {
	var offs [wire.MaxLabels + 1]uint8
	n := 0
	for i := 0; i < len(rel); i += 1 + int(rel[i]) {
		offs[n] = uint8(i)
		n++
	}
	for n--; n >= 0; n-- {
		at := int(offs[n])
		for _, c := range rel[at+1 : at+1+int(rel[at])] {
			if c <= escape {
				key = append(key, escape, c+1)
			} else {
				key = append(key, c)
			}
		}
		key = append(key, endLabel)
	}
	return key
}

// appendRel decodes a key into a name relative to the apex. It fills dst from the end and returns
// the filled part. dst must fit the longest name.
func appendRel(dst, key []byte) []byte {
	at, n := len(dst), 0
	var label [wire.MaxLabel]byte
	for i := 0; i < len(key); i++ {
		switch c := key[i]; c {
		case endLabel:
			at -= 1 + n
			dst[at] = byte(n)
			copy(dst[at+1:], label[:n])
			n = 0
		case escape:
			i++
			label[n] = key[i] - 1
			n++
		default:
			label[n] = c
			n++
		}
	}
	return dst[at:]
}

func (ns *names) key(at uint64) []byte {
	n := uint64(binary.BigEndian.Uint16(ns.keys[at:]))
	return ns.keys[at+2 : at+2+n]
}

// sortedNames returns the zone's owner names in canonical order.
func sortedNames(z *zone.Zone) *names {
	ns := &names{entries: make([]entry, 0, z.Names()), keys: make([]byte, 0, 16*z.Names())}
	var last [wire.MaxName + 1]byte
	lastLen := -1
	for owner := range z.Each {
		// A name's RRsets are consecutive.
		if rel := z.Relative(owner); lastLen != len(rel) || !bytes.Equal(last[:lastLen], rel) {
			lastLen = copy(last[:], rel)
			ns.add(rel)
		}
	}
	slices.SortFunc(ns.entries, func(a, b entry) int {
		if a.first != b.first {
			return cmp.Compare(a.first, b.first)
		}
		return bytes.Compare(ns.key(a.at), ns.key(b.at))
	})
	return ns
}

func (ns *names) add(rel []byte) {
	at := len(ns.keys)
	ns.keys = appendKey(append(ns.keys, 0, 0), rel)
	key := ns.keys[at+2:]
	binary.BigEndian.PutUint16(ns.keys[at:], uint16(len(key)))
	var first [8]byte
	copy(first[:], key)
	ns.entries = append(ns.entries, entry{binary.BigEndian.Uint64(first[:]), uint64(at)})
}
