package place

import (
	"encoding/binary"
	"math/bits"
	"net/netip"
)

// Key is an address as a 128-bit number; Hi is 0 for IPv4. Unlike netip.Addr it holds no pointer,
// so the garbage collector need not scan millions of keys.
type Key struct{ Hi, Lo uint64 }

// KeyOf converts an address to a Key. It returns 0 for an invalid address.
func KeyOf(a netip.Addr) Key {
	b := a.As16()
	if a.Is4() {
		return Key{Lo: uint64(binary.BigEndian.Uint32(b[12:]))}
	}
	return Key{Hi: binary.BigEndian.Uint64(b[:8]), Lo: binary.BigEndian.Uint64(b[8:])}
}

// LastOf returns the last address of a prefix.
func LastOf(p netip.Prefix) Key { return KeyOf(p.Addr()).last(p.Addr().BitLen() - p.Bits()) }

// last returns k with the given number of low bits set.
func (k Key) last(bits int) Key {
	if bits >= 64 {
		return Key{k.Hi | (1<<(bits-64) - 1), ^uint64(0)}
	}
	return Key{k.Hi, k.Lo | (1<<bits - 1)}
}

// Addr converts k to an IPv4 address if four is set, and to an IPv6 address otherwise.
func (k Key) Addr(four bool) netip.Addr {
	var b [16]byte // Addr runs on the query path and must not allocate.
	binary.BigEndian.PutUint64(b[:], k.Hi)
	binary.BigEndian.PutUint64(b[8:], k.Lo)
	if four {
		return netip.AddrFrom4([4]byte(b[12:]))
	}
	return netip.AddrFrom16(b)
}

// Compare returns -1, 0 or 1 if k is less than, equal to or greater than o.
func (k Key) Compare(o Key) int {
	switch {
	case k.Hi < o.Hi, k.Hi == o.Hi && k.Lo < o.Lo:
		return -1
	case k == o:
		return 0
	}
	return 1
}

// Less reports whether k sorts before o.
func (k Key) Less(o Key) bool { return k.Hi < o.Hi || k.Hi == o.Hi && k.Lo < o.Lo }

// Next returns the address after k, wrapping around to 0.
func (k Key) Next() Key { return k.Plus(Key{Lo: 1}) }

// Plus returns k + o, truncated to 128 bits.
func (k Key) Plus(o Key) Key {
	lo, carry := bits.Add64(k.Lo, o.Lo, 0)
	return Key{k.Hi + o.Hi + carry, lo}
}

// Minus returns k - o, where o is at most k.
func (k Key) Minus(o Key) Key {
	lo, borrow := bits.Sub64(k.Lo, o.Lo, 0)
	return Key{k.Hi - o.Hi - borrow, lo}
}
