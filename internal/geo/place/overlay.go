package place

import (
	"cmp"
	"math"
	"slices"
)

// Network associates a prefix with a place number.
type Network struct {
	First Key    // network address
	Place uint32 // as returned by Overlay.Place
	// Line and Column locate the prefix in the source file, for error messages.
	Line   uint32
	Column uint16
	Bits   uint8 // prefix length
}

// family describes the IPv4 or IPv6 address space.
type family struct {
	width uint8 // address length in bits
	end   Key   // the last address
}

func ipv4() family { return family{32, Key{0, math.MaxUint32}} }
func ipv6() family { return family{128, Key{math.MaxUint64, math.MaxUint64}} }

// SortNetworks sorts by address, with each prefix before those it contains. Equal prefixes are
// sorted by line.
func SortNetworks(list []Network) {
	slices.SortFunc(list, func(a, b Network) int {
		if c := a.First.Compare(b.First); c != 0 {
			return c
		}
		return cmp.Or(cmp.Compare(a.Bits, b.Bits), cmp.Compare(a.Line, b.Line))
	})
}

// overlay merges sorted networks into existing ranges (the lower layer). The networks take
// precedence.
type overlay struct {
	family
	lower cursor
	add   func(start Key, class uint32)
	below uint32 // the lower layer's class at the current address
	// covered is set while a network contains the current address.
	covered bool
}

// cover is a network that contains the current address.
type cover struct {
	last  Key
	place uint32
}

// run emits the merged ranges. The longest prefix wins: because networks is sorted, the most
// specific match is always on top of the stack.
func (o *overlay) run(networks []Network) {
	var stack []cover
	for i := range networks {
		n := &networks[i]
		stack = o.leave(stack, &n.First)
		stack = append(stack, cover{n.First.last(int(o.width - n.Bits)), n.Place})
		o.bound(n.First, stack)
	}
	o.leave(stack, nil)
	o.advance(nil)
}

// leave pops the networks that end before the given address. If before is nil, it empties the
// stack.
func (o *overlay) leave(stack []cover, before *Key) []cover {
	for len(stack) > 0 {
		last := stack[len(stack)-1].last
		if before != nil && last.Compare(*before) >= 0 {
			break
		}
		stack = stack[:len(stack)-1]
		if last != o.end {
			o.bound(last.Next(), stack)
		}
	}
	return stack
}

// bound starts a new range, using the network on top of the stack, or the lower layer if the stack
// is empty.
func (o *overlay) bound(at Key, stack []cover) {
	o.advance(&at)
	o.covered = len(stack) > 0
	class := o.below
	if o.covered {
		class = stack[len(stack)-1].place
	}
	o.add(at, class)
}

// advance moves through the lower layer up to an address, or to the end if to is nil.
func (o *overlay) advance(to *Key) {
	for o.lower.more && (to == nil || o.lower.start.Compare(*to) <= 0) {
		o.below = o.lower.class
		if !o.covered {
			o.add(o.lower.start, o.below)
		}
		o.lower.next()
	}
}

// cursor iterates over a View's ranges for one address family.
type cursor struct {
	v     *View
	six   bool
	start Key
	class uint32
	more  bool
	i     int // index of the next range
	sub   int // index of the next subrange within a /64
}

// walk returns a cursor positioned at the first range.
func (v *View) walk(six bool) cursor {
	c := cursor{v: v, six: six}
	c.next()
	return c
}

func (c *cursor) next() {
	if !c.six {
		if c.more = c.i < len(c.v.four.bounds); c.more {
			b := c.v.four.bounds[c.i]
			c.start = Key{0, uint64(b.start)}
			c.class = b.class
			c.i++
		}
		return
	}
	s := &c.v.six
	if c.more = c.i < len(s.starts); !c.more {
		return
	}
	c.start = Key{s.starts[c.i], 0}
	c.class = s.classes[c.i]
	if c.class&divided == 0 {
		c.i++
		return
	}
	list := c.class &^ divided
	b := s.subs[int(s.lists[list])+c.sub]
	c.start.Lo, c.class = b.start, b.class
	if c.sub++; int(s.lists[list])+c.sub == int(s.lists[list+1]) {
		c.i = c.i + 1
		c.sub = 0
	}
}

// over returns a copy of v in which the given networks override the existing ranges.
func (v *View) over(four, six []Network) *View {
	var b builder
	// A network adds a range at each of its ends.
	b.reserve(len(v.four.bounds)+2*len(four), len(v.six.starts)+2*len(six))
	o := overlay{family: ipv4(), lower: v.walk(false), add: func(start Key, class uint32) { b.add4(uint32(start.Lo), class) }}
	o.run(four)
	o = overlay{family: ipv6(), lower: v.walk(true), add: b.add6}
	o.run(six)
	return b.finish()
}

// Overlay builds a Table from a base Table and networks that override it.
type Overlay struct {
	*gazetteer
	base *Table
}

// Overlay returns an Overlay with t as its base.
func (t *Table) Overlay() *Overlay { return &Overlay{extend(t.places, t.cities, t.codes), t} }

// Table returns the base Table overlaid with the given networks, which must be sorted by
// SortNetworks. The longest prefix wins. info describes the networks' source.
func (o *Overlay) Table(four, six []Network, info Info) *Table {
	return o.table(o.base.all.over(four, six), append([]Info{info}, o.base.infos...))
}

// Placed reports whether place n has a location.
func (o *Overlay) Placed(n uint32) bool {
	p := o.places[n].unpack(o.cities, o.codes)
	return p.Placed()
}
