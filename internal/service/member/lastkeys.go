package member

import (
	"context"
	"time"

	"geodns/internal/base/due"
)

// lastKeysWithin limits how long a stop waits for the other signers. They get the rest when this server returns.
const lastKeysWithin = 1500 * time.Millisecond

// awaitCopies lets the keys and states of the last commands reach the signers that are heard, before this server stops.
func (sg *signers) awaitCopies(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lastKeysWithin)
	defer cancel()
	revision := sg.Keys.Revision()
	for {
		r := sg.ownReport()
		copied := r.revision >= revision && !r.Sends
		if copied || !due.Sleep(ctx, keysEvery/10) {
			return
		}
	}
}
