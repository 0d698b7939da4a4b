// Package rrl owns the accounts for response rate limiting: how many similar responses each client
// network has received lately.
//
// Invariant: the table has a fixed size, and all workers share it without locks or allocation. When
// two accounts compete for a slot, the quieter one is forgotten, so a full table never limits a
// client wrongly.
package rrl

import (
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
	"sync/atomic"

	"geodns/internal/base/prefetch"
)

const (
	buckets = 1 << 16 // of two slots each: 1 MiB

	// A slot holds a fingerprint of its key, and below it the time in microseconds at which the
	// account's debt will be paid off (the generic cell rate algorithm).
	timeBits = 40
	timeMask = 1<<timeBits - 1

	// allowance is the debt up to which responses are sent: a burst of one second's worth.
	allowance = 1_000_000
	// Limited responses add to the debt too, so a sustained flood gets no full responses. maxDebt
	// ends the limiting a second after the flood.
	maxDebt = 2 * allowance
)

// Table holds the accounts.
type Table struct {
	slots [buckets]bucket // first, to be aligned with cache lines
	// estimates and watches belong to the Samplers.
	estimates [estimateBuckets]bucket
	watches   [watchSlots]watch
	seed      maphash.Seed
	salt      uint64
}

// bucket holds two slots.
type bucket [2]atomic.Uint64

// New returns an empty Table with a random seed, so that attackers cannot predict collisions.
func New() *Table { return &Table{seed: maphash.MakeSeed(), salt: rand.Uint64()} }

// Key identifies the account for a client network, a kind of response and a name.
func (t *Table) Key(network, kind uint64, name []byte) uint64 {
	hi, lo := bits.Mul64(maphash.Bytes(t.seed, name)^kind, t.salt^network)
	hi, lo = bits.Mul64(hi^lo, 0x9e3779b97f4a7c15)
	return hi ^ lo
}

// Prefetch speeds up a later Charge for key. This extends to the three other accounts whose keys
// differ from it only in the two lowest bits.
func (t *Table) Prefetch(key uint64) { prefetch.Line(&t.slots[key%buckets][0]) }

// Cost returns the charge for one response at a limit of perSecond, which is at most a million.
func Cost(perSecond int) uint64 { return allowance / uint64(perSecond) }

// Charge adds a cost to an account and reports whether it is still within its limit. now is in
// nanoseconds.
func (t *Table) Charge(key, cost uint64, now int64) bool {
	return t.slots[key%buckets].charge(key, cost, now) <= allowance
}

// charge adds a cost to the debt of key, and returns the sum.
func (b *bucket) charge(key, cost uint64, now int64) uint64 {
	fingerprint := key &^ timeMask
	micros := uint64(now) / 1000
	for {
		slot, old := &b[0], b[0].Load()
		if other := b[1].Load(); old&^timeMask != fingerprint &&
			(other&^timeMask == fingerprint || debtOf(other, micros) < debtOf(old, micros)) {
			slot, old = &b[1], other
		}
		debt := cost
		if old&^timeMask == fingerprint {
			debt += debtOf(old, micros)
		}
		if slot.CompareAndSwap(old, fingerprint|(micros+min(debt, maxDebt))&timeMask) {
			return debt
		}
	}
}

// debtOf returns a slot's debt. A time in the past wraps around to an impossible debt, and so does
// a clock that was set back. The margin allows for workers whose clock readings differ. An unused
// slot is 0, which looks like a time in the near future just before the clock wraps.
func debtOf(slot, now uint64) uint64 {
	if debt := (slot - now) & timeMask; debt <= 2*maxDebt && slot != 0 {
		return debt
	}
	return 0
}
