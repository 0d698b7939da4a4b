package due

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Waking an idle process costs more than most routine work does. So routine work is done on a common beat, and
// shares one wake-up.

const beat = 500 * time.Millisecond

// offset is how far this process's beat is ahead of the clock's.
var offset atomic.Int64

// Stagger gives this process a beat of its own, so that the servers of a fleet do not all send at the same moment.
func Stagger() { offset.Store(rand.Int64N(int64(beat))) }

// OnBeat shortens a pause from now, so that it ends on a beat. A pause of less than a beat ends on a half or a tenth
// of a beat, and one of less than a tenth stays as it is.
func OnBeat(now time.Time, pause time.Duration) time.Duration {
	end := time.Duration(now.UnixNano()+offset.Load()) + pause
	for _, part := range []time.Duration{beat, beat / 2, beat / 10} {
		if pause >= part {
			return pause - end%part
		}
	}
	return pause
}

// After is like time.After, for routine work: see OnBeat.
func After(pause time.Duration) <-chan time.Time { return time.After(OnBeat(time.Now(), pause)) }

// Rest is like Sleep, for routine work: see OnBeat.
func Rest(ctx context.Context, pause time.Duration) bool {
	return Sleep(ctx, OnBeat(time.Now(), pause))
}
