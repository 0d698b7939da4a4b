package place

import "slices"

// Prefix lengths of a block, the most specific client subnet that resolvers send (RFC 7871 section
// 11.1). Finer location data would only fragment the ECS scopes.
const (
	BlockBits4 = 24
	BlockBits6 = 56
)

// maxCandidates limits the number of distinct places tallied per block. It is enough for any /24.
const maxCandidates = 256

// blocks rounds a stream of ranges to block (/24 or /56) boundaries. Each block gets the known
// place that covers most of its addresses; the first such place wins a tie.
type blocks struct {
	family
	mask  Key // the bits that vary within a block
	out   func(start Key, place uint32)
	start Key // start of the current range
	place uint32
	split bool // the current block contains more than one range
	votes []vote
}

type vote struct {
	place     uint32
	addresses Key
}

func newBlocks(f family, bits int, out func(Key, uint32)) blocks {
	return blocks{family: f, mask: Key{}.last(int(f.width) - bits), out: out}
}

func (b *blocks) first(k Key) Key { return Key{k.Hi &^ b.mask.Hi, k.Lo &^ b.mask.Lo} }

func (b *blocks) add(start Key, place uint32) {
	first := b.first(start)
	if b.split && first != b.first(b.start) {
		b.flush()
	}
	switch {
	case start == first:
		b.out(start, place)
	case b.split:
		b.count(start.Minus(b.start))
	default:
		b.split = true
		b.count(start.Minus(first))
	}
	b.start, b.place = start, place
}

// count adds a number of addresses to the current place's tally for this block.
func (b *blocks) count(addresses Key) {
	if b.place == 0 || addresses == (Key{}) {
		return
	}
	if i := slices.IndexFunc(b.votes, func(v vote) bool { return v.place == b.place }); i >= 0 {
		b.votes[i].addresses = b.votes[i].addresses.Plus(addresses)
	} else if len(b.votes) < maxCandidates {
		b.votes = append(b.votes, vote{b.place, addresses})
	}
}

// flush emits the current block with its dominant place, if the block contains several ranges.
func (b *blocks) flush() {
	if !b.split {
		return
	}
	first := b.first(b.start)
	last := first.Plus(b.mask)
	b.count(last.Minus(b.start).Next())
	var best vote
	for _, v := range b.votes {
		if best.addresses.Less(v.addresses) {
			best = v
		}
	}
	b.out(first, best.place)
	if last != b.end {
		b.out(last.Next(), b.place)
	}
	b.split = false
	b.votes = b.votes[:0]
}
