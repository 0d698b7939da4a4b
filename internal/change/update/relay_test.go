package update

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// relayed is the header of an update with ID 0x1234.
func relayed() []byte { return []byte{0x12, 0x34, 5 << 3, 0, 0, 0, 0, 0, 0, 0, 0, 0} }

func TestRelayChecksResponse(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(b []byte) []byte
		ok   bool
	}{
		"right":        {func(b []byte) []byte { b[2] |= 0x80; return b }, true},
		"no response":  {func(b []byte) []byte { return b }, false},
		"other ID":     {func(b []byte) []byte { b[2] |= 0x80; b[0]++; return b }, false},
		"other opcode": {func(b []byte) []byte { b[2] = 0x80; return b }, false},
		"short":        {func(b []byte) []byte { return b[:1] }, false},
	} {
		got, err := NewRelay(nil).Pass(relayed(), 0x1234, func(_ context.Context, msg []byte) ([]byte, error) { return c.edit(bytes.Clone(msg)), nil })
		if (err == nil) != c.ok || c.ok && !bytes.HasPrefix(got, relayed()[:2]) {
			t.Errorf("%s: Pass = % x, %v; want a response with the client's ID: %t", name, got, err, c.ok)
		}
	}
}

// A second relay refuses, whichever ID the update had when it reached the first.
func TestRelayOnlyOnce(t *testing.T) {
	for _, original := range []uint16{0x1234, 0, 0xffff} {
		hops := 0
		var pass func(context.Context, []byte) ([]byte, error)
		pass = func(_ context.Context, msg []byte) ([]byte, error) {
			if hops++; hops > 2 {
				t.Fatal("the update was relayed more than twice")
			}
			return NewRelay(nil).Pass(msg, original, pass)
		}
		if _, err := pass(t.Context(), relayed()); !errors.Is(err, errRelayedBefore) || hops != 2 {
			t.Errorf("original ID %#x: %v after %d servers", original, err, hops)
		}
	}
}

func TestRelayToHangingPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, start := NewRelay(nil), time.Now()
		var inFlight atomic.Int32
		var clients sync.WaitGroup
		for range 3 * maxRelays {
			clients.Go(func() {
				_, err := r.Pass(relayed(), 0x1234, func(ctx context.Context, _ []byte) ([]byte, error) {
					inFlight.Add(1)
					<-ctx.Done()
					return nil, ctx.Err()
				})
				if err == nil || time.Since(start) != relayTimeout {
					t.Errorf("Pass to a silent primary returned %v after %v, want an error after %v", err, time.Since(start), relayTimeout)
				}
			})
		}
		if synctest.Wait(); inFlight.Load() != maxRelays {
			t.Errorf("%d updates are in flight", inFlight.Load())
		}
		clients.Wait()
	})
}
