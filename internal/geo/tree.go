package geo

import (
	"encoding/binary"
	"errors"

	"geodns/internal/geo/place"
)

// tree walks a database's search tree in address order (MaxMind DB specification, "Binary Search
// Tree Section"). The library's iterator is not used because it is unbounded on trees with shared
// branches.
type tree struct {
	content  []byte
	nodes    uint32
	record   uint // record size in bits; a node has two records
	onlyFour bool
	leaf     func(four bool, first place.Key, offset uint32) error
	// four is the root of the IPv4 subtree in a dual-stack tree. A value >= nodes means that there
	// is no such subtree.
	four uint32
	left int // remaining budget of node visits
	// previous is the record of the last leaf. Half of all networks continue the range before them.
	previous uint32
	networks int // the leaves that have data
}

var errShared = errors.New("the search tree has a cycle or too many shared branches")

// maxVisitsPerNode is the maximum average number of visits per node. A true tree needs one; the margin allows
// for databases that deduplicate branches.
const maxVisitsPerNode = 8

// walk calls leaf for the first network of each family, and for each network whose record differs from the previous one.
func (t *tree) walk(leaf func(four bool, first place.Key, offset uint32) error) error {
	t.leaf = leaf
	t.networks = 0
	if t.onlyFour {
		return t.walk4()
	}
	return t.walk6()
}

// countRanges returns how often the record changes in each family. Growing a list of millions of ranges step by
// step would need three times its memory.
func (t *tree) countRanges() (four, six int) {
	_ = t.walk(func(isFour bool, _ place.Key, _ uint32) error { // the next walk reports an error
		if isFour {
			four++
		} else {
			six++
		}
		return nil
	})
	return four + 1, six + 1
}

func (t *tree) walk4() error {
	t.four = t.nodes
	t.left = maxVisitsPerNode * int(t.nodes)
	return t.descend(0, 0, place.Key{}, 32)
}

// walk6 walks a dual-stack tree, which stores IPv4 at ::/96.
func (t *tree) walk6() error {
	node := uint32(0)
	depth := 0
	for ; depth < 96 && node < t.nodes; depth++ {
		node, _ = t.children(node)
	}
	t.four = node
	t.left = maxVisitsPerNode * int(t.nodes)
	if err := t.descend(node, 0, place.Key{}, 32); err != nil {
		return err
	}
	if depth < 96 {
		// The leaf is wider than ::/96, so it covers IPv6 addresses too and must not be skipped.
		t.four = t.nodes
	}
	return t.descend(0, 0, place.Key{}, 128)
}

// descend visits the subtree at node, which covers the prefix first/depth.
func (t *tree) descend(node uint32, depth uint8, first place.Key, width uint8) error {
	for ; node < t.nodes; depth++ {
		if width == 128 && node == t.four {
			// Skip the IPv4 subtree and its aliases, such as 2002::/16 for 6to4. A Table looks these up
			// by their embedded IPv4 address.
			node = t.nodes
			break
		}
		if depth == width {
			return errors.New("the search tree is deeper than the address length")
		}
		if t.left--; t.left < 0 {
			return errShared
		}
		left, right := t.children(node)
		if err := t.descend(left, depth+1, first, width); err != nil {
			return err
		}
		if rest := width - depth - 1; rest >= 64 {
			first.Hi |= 1 << (rest - 64)
		} else {
			first.Lo |= 1 << rest
		}
		node = right
	}
	if node > t.nodes {
		t.networks++
	}
	if node == t.previous && first != (place.Key{}) {
		return nil
	}
	t.previous = node
	return t.visitLeaf(node, first, width)
}

// visitLeaf handles a leaf record. A value equal to t.nodes means no data; a greater value encodes
// a data offset that includes the 16-byte separator.
func (t *tree) visitLeaf(node uint32, first place.Key, width uint8) error {
	offset := uint32(noRecord)
	if node > t.nodes {
		if node-t.nodes < 16 {
			return errors.New("the search tree points into the data section separator")
		}
		offset = node - t.nodes - 16
	}
	return t.leaf(width == 32, first, offset)
}

// children returns both records of a node. dataSection has verified that the
// file has all nodes, and that records have 24, 28 or 32 bits.
func (t *tree) children(node uint32) (left, right uint32) {
	b := t.content[uint(node)*(t.record/4):]
	switch t.record {
	case 24:
		return binary.BigEndian.Uint32(b) >> 8, binary.BigEndian.Uint32(b[2:]) & (1<<24 - 1)
	case 28:
		first := binary.BigEndian.Uint32(b)
		return first>>8 | (first&0xf0)<<20, binary.BigEndian.Uint32(b[3:]) & (1<<28 - 1)
	}
	return binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
}
