package update

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
	"geodns/internal/dns/wire"
)

// Regression test: a replayed update was applied again, regardless of later changes.
func TestReplays(t *testing.T) { synctest.Test(t, testReplays) }

func testReplays(t *testing.T) {
	var done atomic.Int32
	now := time.Now()
	r := NewReplays()
	signed := uint64(now.Unix())
	once := func(mac string, at time.Time, rcode wire.Rcode) (wire.Rcode, bool) {
		return r.Once("k.", []byte(mac), signed, at, func() wire.Rcode {
			time.Sleep(time.Millisecond)
			done.Add(1)
			return rcode
		})
	}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if got, ok := once("a", now, wire.RcodeYXDomain); got != wire.RcodeYXDomain || !ok {
				t.Errorf("%v, %t: not the first reply", got, ok)
			}
		})
	}
	all.Wait()
	if n := done.Load(); n != 1 {
		t.Errorf("concurrent copies of an update were applied %d times, want once", n)
	}
	once("b", now, wire.RcodeServFail)
	if got, _ := once("b", now, wire.RcodeNoError); got != wire.RcodeServFail {
		t.Errorf("a failed update was replayed: %v", got)
	}
	time.Sleep(replayWindow + time.Second)
	once("c", time.Now(), wire.RcodeNoError)
	if k := r.of("k."); len(k.seen) != 1 || len(k.order) != 1 {
		t.Errorf("%d signatures are remembered after their time", len(k.seen))
	}
}

// The cache is bounded, and evicted updates cannot be replayed. Other keys are unaffected: one key
// cannot lock out the others.
func TestReplaysBounded(t *testing.T) {
	r, now := NewReplays(), time.Now()
	r.Reached = limittest.Expect(t, limit.UpdateSignatures)
	take := func(key string, i int) bool {
		mac := binary.BigEndian.AppendUint32(nil, uint32(i))
		_, ok := r.Once(key, mac, uint64(now.Unix())+uint64(i/1000), now, func() wire.Rcode { return wire.RcodeNoError })
		return ok
	}
	for i := range maxSeen + 5000 {
		if !take("k.", i) {
			t.Fatalf("update %d was refused", i)
		}
	}
	if k := r.of("k."); len(k.seen) != maxSeen || take("k.", 1) {
		t.Errorf("the cache has %d signatures; want %d, and an evicted update refused", len(k.seen), maxSeen)
	}
	if !take("other.", 1) {
		t.Error("an update of another key was refused")
	}
}

// Regression test: an update could be replayed after a restart. Also, if the clock was two hours
// fast at startup and then corrected, all updates were refused for two hours.
func TestReplaysOfLastProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, set := range []time.Duration{0, -2 * time.Hour, 2 * time.Hour} {
			r, start := NewReplays(), time.Now().Add(set)
			for range 2 {
				for _, signed := range []time.Duration{-time.Second, 0, time.Second} {
					at := uint64(start.Add(signed).Unix())
					_, ok := r.Once("k.", binary.BigEndian.AppendUint64(nil, at), at, time.Now().Add(set), func() wire.Rcode { return wire.RcodeNoError })
					if want := signed >= 0; ok != want {
						t.Errorf("clock set by %v: an update signed %v after the start is taken: %t", set, signed, ok)
					}
				}
				time.Sleep(time.Minute)
			}
		}
	})
}

// Regression: resending one failed update filled the cache, and valid updates were then refused.
func TestFailedUpdatesEvictNothing(t *testing.T) {
	r := NewReplays()
	now := time.Now().Add(time.Second)
	for i := range maxSeen + 2 {
		if _, ok := r.Once("k.", []byte("mac"), uint64(now.Unix())+1, now, func() wire.Rcode { return wire.RcodeServFail }); !ok {
			t.Fatalf("attempt %d was refused", i)
		}
	}
}
