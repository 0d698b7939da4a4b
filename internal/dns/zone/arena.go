package zone

import "sync/atomic"

// Arena positions are measured in 4-byte units. An index entry has 26 bits for the position (256
// MiB of nodes) and 6 for a hash tag. Each doubling beyond that takes a bit from the tag, up to
// 16 GiB.
const (
	unit       = 4
	chunkShift = 18 // log2 of the units per chunk
	chunkSize  = 1 << chunkShift * unit
	chunkMask  = 1<<chunkShift - 1
	// reserved is the number of unused octets at the start of the arena, so that no node has
	// position 0 (an empty slot) or 1 (a tombstone).
	reserved  = 8
	tombstone = 1
	// forkChunk limits the chunk that a version starts because another one has appended to theirs. Each edit
	// of a file may cause that, and then writes only a few nodes.
	forkChunk = 16 << 10
	// maxChunks is the number of chunks that 32-bit positions can address.
	maxChunks = 1 << (32 - chunkShift)
)

// arena holds nodes in chunks of 1 MiB. A larger node gets its own chunk. Each slice spans its
// whole allocation, so that versions of a zone can share it; a version sees only the nodes in its
// index.
type arena struct {
	chunks [][]byte
	// tail is the number of bytes written to the last chunk by all versions that share the chunk.
	// If tail > used, another version has appended to it, so this version must start a new chunk.
	tail  *atomic.Int64
	used  int // bytes used in the last chunk, as seen by this version
	live  int // size in bytes of the nodes reachable from this version
	total int // size in bytes of all nodes, reachable or not, and of the room that was left to other versions
}

func (a *arena) at(pos uint32) []byte {
	return a.chunks[pos>>chunkShift][pos&chunkMask*unit:]
}

// newArena returns an arena whose first chunk has the given size in octets.
func newArena(size int) arena {
	first := make([]byte, max(size, reserved))
	// Tombstones point here. No name is 0xff octets long, so a tombstone never matches a look-up.
	first[tombstone*unit] = 0xff
	a := arena{chunks: [][]byte{first}, tail: new(atomic.Int64), used: reserved}
	a.tail.Store(reserved)
	return a
}

// alloc returns n zeroed octets for a node, and their position.
func (a *arena) alloc(n int) ([]byte, uint32) {
	n = (n + unit - 1) &^ (unit - 1)
	last := len(a.chunks) - 1
	if full := a.used+n > len(a.chunks[last]); full || !a.tail.CompareAndSwap(int64(a.used), int64(a.used+n)) {
		// The chunk size grows with the zone, so that small zones stay small.
		size := min(max(a.total/4&^(unit-1), 256), chunkSize)
		if !full {
			size = min(size, forkChunk)
			a.total += len(a.chunks[last]) - a.used // this version keeps the rest of the chunk, but cannot use it
		}
		a.chunks = append(a.chunks[:len(a.chunks):len(a.chunks)], make([]byte, max(size, n)))
		last++
		a.used = 0
		a.tail = new(atomic.Int64)
		a.tail.Store(int64(n))
	}
	b := a.chunks[last][a.used : a.used+n : a.used+n]
	pos := uint32(last)<<chunkShift | uint32(a.used/unit)
	a.used += n
	a.total += n
	a.live += n
	return b, pos
}

// units returns the number of positions that the chunks span, used or not.
func (a *arena) units() int { return len(a.chunks) << chunkShift }
