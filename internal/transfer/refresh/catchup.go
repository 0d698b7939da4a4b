package refresh

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"geodns/internal/dns/wire"
)

// reader is a caller that waits in CatchUp.
type reader struct {
	// early is the round that was in flight at the call, or nil. It may have fetched an older version.
	early *round
	// serial, if not nil, is a version that is enough from any round.
	serial *uint32
	done   chan struct{}
}

// CatchUp refreshes a zone at once, and waits until its copy is as new as a primary's was at the call.
// Concurrent callers share rounds. It returns nil for a zone that is not, or no longer, a secondary zone.
// If ctx ends first, the error gives the reason for the delay.
func (r *Refresher) CatchUp(ctx context.Context, apex wire.Domain) error {
	return r.catchUp(ctx, apex, nil)
}

// AwaitSerial is like CatchUp for a version that the primary is known to have. From then on, the zone's announced
// versions are transferred without an SOA query, which saves a round trip.
func (r *Refresher) AwaitSerial(ctx context.Context, apex wire.Domain, serial uint32) {
	_ = r.catchUp(ctx, apex, &serial)
}

// AwaitInstall waits until a version that has been accepted is served.
func (r *Refresher) AwaitInstall(apex wire.Domain) {
	r.mu.Lock()
	e := r.zones[apex]
	r.mu.Unlock()
	if e != nil {
		e.waitForCallbacks()
	}
}

func (r *Refresher) catchUp(ctx context.Context, apex wire.Domain, serial *uint32) error {
	r.mu.Lock()
	e := r.zones[apex]
	if e == nil || e.has(serial) {
		r.mu.Unlock()
		return nil
	}
	self := reader{early: e.round, serial: serial, done: make(chan struct{})}
	e.readers = append(e.readers, self)
	w := check
	if serial != nil && len(e.primaries) == 1 {
		w, e.prompt = announced, true
		e.recordSerial(e.primaries[0].Addr, *serial, false)
	}
	r.requestRefresh(e, w, time.Now())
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
		if caller.early == e.round && !e.gone && !e.has(caller.serial) {
			left = append(left, caller)
		} else {
			close(caller.done)
		}
	}
	e.readers = left
}

// has reports whether the copy is at least as new as a serial, which may be nil.
func (e *entry) has(serial *uint32) bool {
	return serial != nil && e.state.Held && !wire.NewerSerial(*serial, e.state.Serial)
}
