// Package verified owns the set of clients that have proved their address, by a cookie or over TCP,
// and the kernel program that gives their queries sockets of their own.
//
// Invariant: the set has a fixed size, and needs no lock, allocation or system call. It may forget a
// client, which is then served like any other.
package verified

import (
	"encoding/binary"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"geodns/internal/base/prefetch"
)

const (
	slotBits = 17 // 1 MiB
	// A slot holds a client's hash. Its lowest bits are replaced by the remaining lifetime.
	lifeBits = 8
	lifeMask = 1<<lifeBits - 1
	// lifetime is counted in calls of Age.
	lifetime = 60
)

// AgeEvery is how often Age must be called for clients to stay verified for an hour.
const AgeEvery = time.Minute

// Set holds verified clients.
type Set struct {
	seeds  [3]uint64
	slots  *[1 << slotBits]atomic.Uint64
	kernel int // descriptor of the map that holds the slots, or -1
}

// New returns an empty Set that the kernel cannot read, so it cannot be attached.
func New() *Set {
	return &Set{kernel: -1, seeds: newSeeds(), slots: new([1 << slotBits]atomic.Uint64)}
}

func newSeeds() [3]uint64 { return [3]uint64{rand.Uint64(), rand.Uint64() | 1, rand.Uint64() | 1} }

// Client returns the key for an IPv4 address (4 octets) or for the /56 of an IPv6 address (16).
func Client(ip []byte) uint64 {
	if len(ip) == 4 {
		return binary.NativeEndian.Uint64([]byte{ip[0], ip[1], ip[2], ip[3], 0, 0, 0, 4})
	}
	return binary.NativeEndian.Uint64([]byte{ip[0], ip[1], ip[2], ip[3], ip[4], ip[5], ip[6], 6})
}

// find must hash as the kernel program does.
func (s *Set) find(client uint64) (slot *atomic.Uint64, hash uint64) {
	h := (client ^ s.seeds[0]) * s.seeds[1]
	h = (h ^ h>>32) * s.seeds[2]
	return &s.slots[h>>(64-slotBits)], h &^ lifeMask
}

// Add adds a client, or renews its lifetime.
func (s *Set) Add(client uint64) {
	if slot, hash := s.find(client); slot.Load() != hash|lifetime {
		slot.Store(hash | lifetime)
	}
}

// Prefetch speeds up a later Has for the client.
func (s *Set) Prefetch(client uint64) {
	slot, _ := s.find(client)
	prefetch.Line(slot)
}

// Has reports whether a client is in the set.
func (s *Set) Has(client uint64) bool {
	slot, hash := s.find(client)
	return slot.Load()&^lifeMask == hash
}

// Age shortens every client's lifetime, and removes those that have none left.
func (s *Set) Age() {
	for i := range s.slots {
		switch v := s.slots[i].Load(); v & lifeMask {
		case 0:
		case 1:
			s.slots[i].CompareAndSwap(v, 0)
		default:
			s.slots[i].CompareAndSwap(v, v-1)
		}
	}
}
