package member

import (
	"context"
	"time"
)

const (
	// commandWait is how long a command waits for a second member that makes no progress.
	commandWait = 2800 * time.Millisecond
	// waitPerZone adds to commandWait, for making the new versions, and for asking the standby about all of them.
	waitPerZone = 10 * time.Millisecond
	// maxCommandWait ends the wait before a client of the API gives up on this server, which it does after 20 seconds.
	maxCommandWait = 15 * time.Second
)

// runWhileProgressing returns ErrUnconfirmed once work stalls or takes too long, even if it is blocked by a lock or by
// the disk. work reports how many of the zones are confirmed. Only a new highest count is progress, since several members report.
func runWhileProgressing(zones int, work func(ctx context.Context, confirmed func(int)) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), maxCommandWait)
	defer cancel()
	result, counts := make(chan error, 1), make(chan int)
	go func() {
		result <- work(ctx, func(n int) {
			select {
			case counts <- n:
			case <-ctx.Done():
			}
		})
	}()
	patience := commandWait + time.Duration(zones)*waitPerZone
	stalled := time.NewTimer(patience)
	for highest := -1; ; {
		select {
		case err := <-result:
			return err
		case n := <-counts:
			if n > highest {
				highest = n
				stalled.Reset(patience)
			}
		case <-stalled.C:
			return ErrUnconfirmed
		case <-ctx.Done():
			return ErrUnconfirmed
		}
	}
}
