package member

import (
	"context"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/change/role"
	"geodns/internal/zonestore"
)

// storeProof keeps writing to the store, because an idle server would otherwise find a failed disk only in a takeover.
type storeProof struct {
	last atomic.Pointer[storeProbe]
}

// storeProbe is the result of one write.
type storeProbe struct {
	at         time.Time
	err        error
	nearlyFull bool
}

// run probes db, which may be nil, until ctx is done.
func (p *storeProof) run(ctx context.Context, db *zonestore.Store) {
	for pause := time.Duration(0); db != nil && due.Sleep(ctx, pause); pause = role.RehearseEvery {
		err := db.Probe()
		p.last.Store(&storeProbe{at: time.Now(), err: err, nearlyFull: err == nil && db.NearlyFull()})
	}
}

// failed reports whether the last write failed.
func (p *storeProof) failed() bool {
	last := p.last.Load()
	return last != nil && last.err != nil
}

// proven reports whether a write has just succeeded, and there is room for more.
func (p *storeProof) proven() bool {
	last := p.last.Load()
	return last != nil && last.err == nil && !last.nearlyFull && time.Since(last.at) < role.ProofLasts
}
