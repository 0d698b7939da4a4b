package refresh

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// reader is a caller that waits in CatchUp.
type reader struct {
	// early is the round that was in flight at the call, or nil. It may have fetched an older version.
	early *round
	done  chan struct{}
}

// CatchUp refreshes a zone at once, and waits until its copy is as new as a primary's was at the call.
// Concurrent callers share rounds. It returns nil for a zone that is not, or no longer, a secondary zone.
// If ctx ends first, the error gives the reason for the delay.
func (r *Refresher) CatchUp(ctx context.Context, apex []byte) error {
	r.mu.Lock()
	e := r.zones[string(apex)]
	if e == nil {
		r.mu.Unlock()
		return nil
	}
	self := reader{early: e.round, done: make(chan struct{})}
	e.readers = append(e.readers, self)
	r.requestRefresh(e, check, time.Now())
	r.mu.Unlock()
	r.loop.Wake()

	select {
	case <-self.done:
		return nil
	case <-ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	e.readers = slices.DeleteFunc(e.readers, func(other reader) bool { return other == self })
	return errors.New(cmp.Or(e.state.LastError, "the transfer has not finished"))
}

// releaseReaders ends the calls of CatchUp that began before the current round, or all if the zone is gone.
func (e *entry) releaseReaders() {
	var left []reader
	for _, caller := range e.readers {
		if caller.early == e.round && !e.gone {
			left = append(left, caller)
		} else {
			close(caller.done)
		}
	}
	e.readers = left
}
