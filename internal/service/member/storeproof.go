package member

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/role"
	"geodns/internal/zonestore"
)

const (
	// probeStoreEvery is the pause after a write that has found nothing wrong. A change that fails shows a fault at once.
	probeStoreEvery = 5 * time.Second
	// storeProofLasts gives the next write as much time as any other step of the rehearsal has.
	storeProofLasts = probeStoreEvery + role.ProofLasts - role.RehearseEvery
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

// run probes db until ctx is done. A write to a temporary store would prove nothing.
func (p *storeProof) run(ctx context.Context, db *zonestore.Store) {
	for pause := time.Duration(0); db.Durable() && due.Rest(ctx, pause); {
		err := db.Probe()
		p.last.Store(&storeProbe{at: time.Now(), err: err, nearlyFull: err == nil && db.NearlyFull()})
		pause = role.RehearseEvery
		if p.proven() {
			pause = probeStoreEvery
		}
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
	succeeded := last != nil && last.err == nil
	return succeeded && !last.nearlyFull && time.Since(last.at) < storeProofLasts
}

// problems says why the last write to the store at path proves nothing.
func (p *storeProof) problems(path string) []problem.Problem {
	var text string
	switch last := p.last.Load(); {
	case last == nil:
		return nil
	case last.err != nil:
		text = fmt.Sprintf("cannot write to the store %s, so this server cannot take over, and new drains will be lost on restart: %v",
			path, last.err)
	case last.nearlyFull:
		text = "the disk of the store " + path + " is almost full: a takeover by this server may fail, and new drains may be lost on restart"
	default:
		return nil
	}
	return []problem.Problem{{Code: problem.StoreLosesState, Text: text, Remedy: "check for a full disk"}}
}

// rehearsalProblems reports a store that fails the rehearsal, unless the store already reports a failure.
func (sr *statusReader) rehearsalProblems() []problem.Problem {
	if sr.takeover == nil {
		return nil
	}
	list := sr.takeover.store.problems(sr.Settings.Start.Store)
	if list != nil && sr.Store.Failing() {
		return nil
	}
	return list
}
