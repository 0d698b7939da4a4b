package admin

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"sync"
	"time"

	"geodns/internal/base/storelayout"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/settings"
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/steer/snapshot"
)

// AnswerRecorder owns the tracker of what resolvers may have cached, and its file.
type AnswerRecorder struct {
	Settings *settings.Current
	Snapshot *snapshot.Current
	Store    *persist.Store
	Primary  *primary.Primary

	cacheTracker *cacheexpiry.Tracker // set by startCacheTracker
}

// startCacheTracker records what is answered from now on.
func (ar *AnswerRecorder) startCacheTracker(ctx context.Context, wg *sync.WaitGroup) {
	path, store := ar.Store.Beside(storelayout.Answers), ar.Settings.Start.Store
	data, _ := os.ReadFile(path) // the cache tracker can do without
	cacheTracker := cacheexpiry.New(data, ar.reachedSecondaries)
	ar.cacheTracker = cacheTracker
	ar.Snapshot.Observe(cacheTracker.Serve)
	wg.Go(func() { cacheTracker.Run(ctx, path, store) })
}

// WatchAnswers keeps the cache tracker in step with the answers until ctx is done, which may be after that of Start.
func (ar *AnswerRecorder) WatchAnswers(ctx context.Context) { ar.cacheTracker.Watch(ctx) }

// CacheTrackerStarted is closed when the cache tracker has scanned all zones for the first time.
func (ar *AnswerRecorder) CacheTrackerStarted() <-chan struct{} { return ar.cacheTracker.Started() }

// FlushCacheTracker records what was answered after the context of Start was done, for the next process.
func (ar *AnswerRecorder) FlushCacheTracker() {
	ar.cacheTracker.Flush(ar.Store.Beside(storelayout.Answers), ar.Settings.Start.Store)
}

// reachedSecondaries is like converge.Watcher.Reached. It includes the zones named in with=, which
// carry the drains.
func (ar *AnswerRecorder) reachedSecondaries(zone string, t time.Time) (at time.Time, late netip.AddrPort) {
	apexes := []wire.Domain{zonefile.Apex(zone)}
	if z := ar.Snapshot.Load().Zones.Named(apexes[0]); z != nil && z.Steering != nil {
		apexes = append(apexes, z.Steering.With()...)
	}
	for _, apex := range apexes {
		one, peer := ar.Primary.Watcher().Reached(apex, t)
		if peer.IsValid() && one.IsZero() {
			return one, peer
		}
		late = cmp.Or(late, peer)
		if one.After(at) {
			at = one
		}
	}
	return at, late
}
