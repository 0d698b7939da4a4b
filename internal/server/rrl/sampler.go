package rrl

import (
	"math/rand/v2"
	"sync/atomic"
)

const (
	// quietRate is the number of responses a second up to which a worker charges them all, because
	// that takes only about a thousandth of a CPU.
	quietRate = 10_000

	// sampleEvery is the mean cost between two samples. So an account at its limit has 20 samples in
	// a tenth of a second, whatever the limit is. A response that costs this much is always charged.
	sampleEvery = allowance / 200
	// sampleWeight is what a sample adds to the estimate of its account. It is ten times too much, so
	// that the estimate grows from a tenth of the limit on, and outlasts the real debt.
	sampleWeight = 10 * sampleEvery
	// watchAbove is the estimate above which an account is watched. That takes 3 or 4 of the 20
	// samples, and there are fewer about once in a million floods.
	watchAbove = 2 * sampleWeight

	estimateBuckets = 1 << 14 // 256 KiB
	watchSlots      = 1 << 10 // 4 KiB, which stay in the CPU cache
)

// Sampler saves a busy worker most of its charges. It keeps estimates from a random sample of the
// responses, and has only those accounts charged that might be near their limit.
//
// Invariant: an estimate never limits a response. Accounts are charged only for real responses, at
// their real cost, so bad luck can delay a limit but cannot cause one.
//
// Each worker has its own Sampler, and all of them share the Table.
type Sampler struct {
	table     *Table
	second    int64
	responses int  // in this second
	busy      bool // this second or the previous one had more than quietRate
	skipped   bool // the last response was not charged
	// random is a cryptographic generator, so that a sender cannot time its queries to avoid the sample.
	random rand.ChaCha8
}

// Init prepares the Sampler. The seed must be secret.
func (s *Sampler) Init(table *Table, seed [32]byte) {
	s.table = table
	s.random.Seed(seed)
}

// MustCharge counts a response, and reports whether the caller must charge it to its account. If
// not, the response is within its limit. now is in nanoseconds.
//
// One key and cost may stand for several accounts, if none of them has a higher cost.
func (s *Sampler) MustCharge(key, cost uint64, now int64) bool {
	if second := now >> 30; second != s.second { // 2^30 ns is about one second
		s.busy = second == s.second+1 && s.responses > quietRate
		s.second = second
		s.responses = 0
	}
	s.responses++
	s.busy = s.busy || s.responses > quietRate
	if cost >= sampleEvery {
		s.skipped = false
		return true
	}
	// A quiet worker takes samples too, because a flood may be spread over quiet and busy workers.
	if draw := s.random.Uint64() >> 32; draw*sampleEvery>>32 < cost {
		s.table.addSample(key, now)
	}
	s.skipped = s.busy && s.table.watchOf(key).left(now) == 0
	return !s.skipped
}

// Skipping reports whether the next response will probably not be charged, because the last was not.
func (s *Sampler) Skipping() bool { return s.skipped }

// addSample raises the estimate for key. If it is high, key is watched until it is paid off.
func (t *Table) addSample(key uint64, now int64) {
	estimate := t.estimates[key%estimateBuckets].charge(key, sampleWeight, now)
	if estimate > watchAbove {
		t.watchOf(key).extend(min(estimate, maxDebt), now)
	}
}

// watch holds the time until which all responses are charged for the keys that share it. The time
// is in milliseconds, and wraps around.
type watch struct{ until atomic.Uint32 }

func (t *Table) watchOf(key uint64) *watch { return &t.watches[key%watchSlots] }

// left returns the milliseconds until the watch ends. As in debtOf, an impossible value means that
// it has ended.
func (w *watch) left(now int64) uint32 {
	if left := w.until.Load() - uint32(now/1e6); left <= 2*maxDebt/1000 {
		return left
	}
	return 0
}

// extend makes the watch last for at least some microseconds. If two workers race, the shorter time
// may win, but the next sample corrects that.
func (w *watch) extend(micros uint64, now int64) {
	if millis := uint32(micros / 1000); millis > w.left(now) {
		w.until.Store(uint32(now/1e6) + millis)
	}
}
