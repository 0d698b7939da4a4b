package converge

import (
	"context"
	"slices"
	"time"

	"geodns/internal/base/due"
)

// AwaitPeers returns when no peer is about to fetch a version that was made here, or when ctx is done.
func (w *Watcher) AwaitPeers(ctx context.Context) {
	for w.hasFetchingPeer() && due.Sleep(ctx, firstPause/4) {
	}
}

func (w *Watcher) hasFetchingPeer() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	return slices.ContainsFunc(w.ring, func(p *pair) bool { return p.isFetching(now) })
}

// isFetching reports whether a peer lacks a version, and has no known fault that would keep it from getting it.
func (p *pair) isFetching(now time.Time) bool {
	if p.behindSince.IsZero() || p.zone.isCopy || p.peer.inBackoff() {
		return false
	}
	awaitsNewZone := !p.missing.IsZero() && now.Sub(p.missing) < missingGrace
	return p.reason == "" || awaitsNewZone
}
