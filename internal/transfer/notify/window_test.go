package notify

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

func numbered(i int) wire.Domain { return wire.Domain(fmt.Appendf(nil, "\x05%05d\x00", i)) }

// A silent peer costs the same for any number of zones. New changes overtake its backlog, which is
// sent as soon as it responds.
func TestSilentPeer(t *testing.T) {
	for _, zones := range []int{1000, 10_000} {
		run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
			for i := range zones {
				n.Notify(numbered(i), soa(1), []Peer{{Addr: one}})
			}
			synctest.Sleep(20 * time.Second)
			if most := 2*windowSize + 20*silentWindowSize; len(n.asked) > most || len(w.sent) > most*attempts || n.Pending() != zones {
				t.Errorf("%d zones: %d in flight, %d sent, %d pending", zones, len(n.asked), len(w.sent), n.Pending())
			}
			n.Notify(apex, soa(1), []Peer{{Addr: one}})
			if synctest.Sleep(time.Second); n.Status(apex)[0].Attempts == 0 {
				t.Error("a new change waits for the backlog")
			}
			w.mu.Lock()
			w.answer = accept
			w.mu.Unlock()
			if synctest.Sleep(2 * time.Second); n.Pending() != len(n.asked) {
				t.Errorf("%d NOTIFYs still wait for a slot", n.Pending()-len(n.asked))
			}
		})
	}
}

// Whatever happens to waiting NOTIFYs, the last version of each zone is sent and no slot leaks.
func TestWindowLosesNothing(t *testing.T) {
	run(t, Options{}, func(t *testing.T, w *world, n *Notifier) {
		random, want := suite.Rand(t, 2), map[int]uint32{}
		for serial := range uint32(5000) {
			switch i := random.IntN(1000); random.IntN(6) {
			case 0:
				n.Forget(numbered(i))
				delete(want, i)
			case 1:
				n.Resend(numbered(i), one)
			case 2:
				synctest.Sleep(10 * time.Millisecond)
			default:
				n.Notify(numbered(i), soa(serial), []Peer{{Addr: one}})
				want[i] = serial
			}
		}
		w.mu.Lock()
		w.answer = accept
		w.mu.Unlock()
		synctest.Sleep(time.Minute)
		for i, serial := range want {
			if s := n.Status(numbered(i))[0]; !s.Known || s.Acknowledged != serial {
				t.Fatalf("zone %d: %+v, want serial %d", i, s, serial)
			}
		}
		if len(n.windows)+len(n.asked)+n.Pending() > 0 {
			t.Errorf("%d windows, %d IDs and %d NOTIFYs remain, want none", len(n.windows), len(n.asked), n.Pending())
		}
	})
}

// Regression test: after a clock was corrected, retries kept the old time and all got BADTIME.
func TestRetryAfterClockStep(t *testing.T) {
	run(t, Options{Settings: fixed{keys: keys()}}, func(t *testing.T, w *world, n *Notifier) {
		n.Notify(apex, soa(9), []Peer{{Addr: one, Key: "xfer."}})
		synctest.Wait()
		n.mu.Lock()
		for _, target := range n.asked {
			target.flight.signed = target.flight.signed.Add(-48 * time.Hour)
		}
		n.mu.Unlock()
		synctest.Sleep(time.Minute)
		if _, err := keys().Verify(w.sent[1].raw, time.Now()); err != nil {
			t.Error(err)
		}
	})
}

// Pending returns the number of NOTIFYs that have not been answered or abandoned.
func (n *Notifier) Pending() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	pending := n.queue.Len()
	for _, w := range n.windows {
		pending += w.waiting.Len()
	}
	return pending
}
