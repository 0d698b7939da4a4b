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

// AnswerRecorder owns the ledger of what resolvers may have cached, and its file.
type AnswerRecorder struct {
	Settings *settings.Current
	Snapshot *snapshot.Current
	Store    *persist.Store
	Primary  *primary.Primary

	ledger *cacheexpiry.Ledger // set by startLedger
}

// ledgerFile returns the path of the ledger's file, which is next to the store, or "" without a store.
func (ar *AnswerRecorder) ledgerFile() string {
	if ar.Store.DB == nil {
		return ""
	}
	return storelayout.Answers.Path(ar.Settings.Start.Store)
}

// startLedger records what is answered from now on.
func (ar *AnswerRecorder) startLedger(ctx context.Context, wg *sync.WaitGroup) {
	path, store := ar.ledgerFile(), ar.Settings.Start.Store
	data, _ := os.ReadFile(path) // the ledger can do without
	ledger := cacheexpiry.New(data, ar.reachedSecondaries)
	ar.ledger = ledger
	ar.Snapshot.Observe(ledger.Serve)
	wg.Go(func() { ledger.Run(ctx, path, store) })
}

// WatchAnswers keeps the ledger in step with the answers until ctx is done, which may be after that of Start.
func (ar *AnswerRecorder) WatchAnswers(ctx context.Context) { ar.ledger.Watch(ctx) }

// LedgerStarted is closed when the ledger has scanned all zones for the first time.
func (ar *AnswerRecorder) LedgerStarted() <-chan struct{} { return ar.ledger.Started() }

// FlushLedger records what was answered after the context of Start was done, for the next process.
func (ar *AnswerRecorder) FlushLedger() { ar.ledger.Flush(ar.ledgerFile(), ar.Settings.Start.Store) }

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
