// Package primary owns this server's dealings with its secondaries and with clients that send
// updates: NOTIFY, watching serials, the catalog, and recovery when a secondary knows more.
//
// Package divergence has the rules for a secondary whose copy may come from another history.
//
// A returning server fetches a failoverreport.CatchUpState from its peers, with failback timers, ramps and
// drains. Drains count only from a copy that is newer than the stored version.
package primary

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/change/update"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service"
	"geodns/internal/service/aliases"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
	"geodns/internal/transfer"
	"geodns/internal/transfer/converge"
	"geodns/internal/transfer/divergence"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/notify"
	"geodns/internal/transfer/send"
	"geodns/internal/zonestore"
)

// Primary keeps other servers up to date with the served zones.
type Primary struct {
	*service.Parts
	// Catalog is the catalog of the local zones.
	Catalog *Catalog
	// Members is set before Start on a server in fleet.servers.
	Members Members
	// Files is set before the zones are loaded. Retry reads a zone's file again, and does not block.
	Files interface{ Retry(apex wire.Domain) }
	// RefreshCopy is set before Start. It waits until a secondary zone is as new as its primary's.
	RefreshCopy func(ctx context.Context, apex wire.Domain) error

	store    *persist.Store
	notifier *notify.Notifier
	watcher  *converge.Watcher
	updater  *update.Updater
	relay    *update.Relay
	catchUp  *catchUp
	zones    service.Notes[zoneState]
	diverged serialMarks
	// passable holds a foreign serial that refuses no change, because it refused none when it was first seen, or the operator said so.
	passable serialMarks
	// recovered keeps a restart from recovering the same drains again, which would undo the commands given since.
	recovered serialMarks
	replaced  *persist.Marks // see reportReplaced

	transferLogs *transferLogs
	saved        savedCopies
	reading      sync.Map // a semaphore for fetchCopy, by secondary
	looks        sync.Map // the apexes for repeatLooks, whose additions looksDue signals
	looksDue     due.Signal
	failedLooks  failedLooks
	atStart      *settings.Zones
	firstScan    sync.Once                     // see NoteFiles
	notedSerials func() map[wire.Domain]uint32 // see persist.Store.Serials

	reconfigured  due.Signal
	accessChanged due.Signal
	loggedAhead   sync.Map // the secondaries that logAhead has logged

	// For "ns" in transfer.notify. moves counts the changes of hosts and routes, and moved signals them.
	hosts    *hostTable
	routes   routeTable
	moves    atomic.Uint64
	moved    due.Signal
	facts    atomic.Pointer[addressFacts]
	withheld atomic.Pointer[withheldMemo]

	peering sync.Mutex // held during a pass over the peers of all zones
	logged  []omission // the list that logUnnotified last logged
}

// zoneState is what is known of a local zone's versions on its secondaries.
type zoneState struct {
	// reported is the last serial that reportReplaced has warned about. Several secondaries may have it.
	reported optionalSerial
	updated  bool // an update has arrived
	// foundAtStart is true from the first scan of the files, if that had the zone, until the zone is served.
	foundAtStart bool
}

type optionalSerial struct {
	n  uint32
	ok bool
}

// recheckDelay is converge.Options.Recheck.
const recheckDelay = 15 * time.Second

// New returns a Primary. It must be called before the zones are loaded, which may give them new
// serials. write formats a zone file.
func New(parts *service.Parts, store *persist.Store, write func(io.Writer, *zone.Zone) error) *Primary {
	pr := &Primary{Parts: parts, store: store, reconfigured: due.NewSignal(), moved: due.NewSignal(), looksDue: due.NewSignal()}
	pr.accessChanged = due.NewSignal()
	pr.hosts = newHostTable(hostSources{
		wanted: pr.followedHosts, local: pr.localAddresses, ask: aliases.Asker(pr.Settings), changed: pr.nameServersMoved,
	})
	pr.Catalog = &Catalog{Parts: parts, pr: pr, store: store, outdated: due.NewSignal()}
	pr.relay = update.NewRelay(pr.Reached)
	pr.diverged = serialMarks{Marks: store.Marks(storelayout.Diverged)}
	pr.passable = serialMarks{Marks: store.Marks(storelayout.Diverged), prefix: "moved "}
	pr.recovered = serialMarks{Marks: store.Marks(storelayout.Recovered)}
	pr.replaced = store.Marks(storelayout.Replaced)
	for _, apex := range pr.recovered.apexes() {
		pr.clearPassedMarks(apex) // release 1.1 kept them all
	}
	pr.atStart = pr.Settings.Zones()
	pr.notedSerials = sync.OnceValue(store.Serials)
	pr.transferLogs = newTransferLogs(store.KeepSent(pr.encodeTransferLogs))
	pr.saved = savedCopies{log: pr.Log, write: write}
	if path := pr.Settings.Start.Store; path != "" {
		pr.saved.dir, _ = filepath.Abs(storelayout.SecondaryCopies.Path(path))
	}
	pr.catchUp = newCatchUp(pr)
	pr.notifier = notify.New(notify.Options{Settings: pr.Settings, Log: pr.Log})
	pr.watcher = converge.New(converge.Options{
		Peers: pr, Notifier: pr.notifier, OnNoLongerAhead: func() { pr.Publisher.State.Refresh() }, Log: pr.Log,
		IsCopy: pr.Settings.Secondary, IsUnasked: pr.isUnasked, Recheck: recheckDelay,
	})
	pr.updater = update.NewUpdater(pr.applyUpdates, func(apex wire.Domain, updates int, err error) {
		if !errors.Is(err, publish.ErrHeld) {
			store.CountError()
		}
		pr.Log.Error("dynamic updates failed with SERVFAIL", "event", "updates-failed",
			"zone", apex.String(), "updates", updates, "error", err)
	}, func() int64 { return pr.Settings.Config().Limits.ZoneFile })
	pr.updater.Reached = pr.Reached
	return pr
}

// Start begins to watch the secondaries, and to maintain the catalog, until ctx is done. announced is
// closed once all zones are stored and queued for NOTIFY.
func (pr *Primary) Start(ctx context.Context, work *sync.WaitGroup, reloading sync.Locker) (announced <-chan struct{}) {
	pr.peering.Lock()
	pr.logUnnotified()
	pr.peering.Unlock()
	pr.followAll()
	work.Go(func() { pr.repeatLooks(ctx) })
	work.Go(func() { pr.hosts.Run(ctx) })
	for z := range pr.Snapshot.Load().Zones.Each {
		if z.Zone != nil {
			pr.watcher.Served(z.Domain(), z.Zone.Serial())
		}
	}
	done, first := make(chan struct{}), pr.Settings.Zones() // a reload may replace them before the goroutine runs
	work.Go(func() {
		pr.Publisher.Storage.Flush() // measure convergence only for versions published after startup
		pr.announceAll(func(*zone.Zone) bool { return true })
		close(done)
		work.Go(func() { pr.followNameServers(ctx) })
		pr.reviewDivergences()
		pr.watcher.Run(ctx)
	})
	work.Go(func() { pr.renewCopies(ctx, first) })
	work.Go(func() { pr.followAccess(ctx) })
	work.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-pr.Catalog.outdated:
				reloading.Lock() // a reload may be about to force the change
				pr.Catalog.Produce(false)
				reloading.Unlock()
				pr.accessChanged.Wake()
			}
		}
	})
	return done
}

// RunNotifier sends NOTIFY until ctx is done.
func (pr *Primary) RunNotifier(ctx context.Context) { pr.notifier.Run(ctx) }

// Reconfigure follows a change of the settings.
func (pr *Primary) Reconfigure() {
	pr.forgetReplacements()
	pr.reviewDivergences()
	pr.followAll()
	pr.reloadPeers()
	pr.Publisher.State.Refresh()
	pr.reconfigured.Wake()
	pr.Catalog.Refresh()
}

// Watcher returns the state of the secondaries.
func (pr *Primary) Watcher() *converge.Watcher { return pr.watcher }

// Served announces a new version.
func (pr *Primary) Served(z *zone.Zone) {
	moves := pr.moves.Load()
	behind := pr.recordVersion(z)
	if pr.transferLogs.selectCopies(z.Domain(), func(c divergence.Copy) bool { return isSuspect(c) && !pr.isMember(c.Peer) }) != nil {
		pr.lookAgain(z.Domain()) // this version may change the decision
	}
	pr.announce(z)
	pr.clearPassedMarks(z.Domain())
	pr.watcher.Published(z.Domain(), z.Serial())
	if pr.moves.Load() != moves {
		pr.moved.Wake() // these calls may have undone the work of reloadPeers
	}
	pr.hosts.Follow(z.Domain())
	if behind {
		pr.Publisher.State.Refresh() // publish any drains that were held back while a secondary was ahead
	}
}

// Gone stops notifying and watching secondaries for a zone that is no longer served.
func (pr *Primary) Gone(apex wire.Domain) {
	pr.notifier.Forget(apex)
	pr.watcher.Forget(apex)
	pr.hosts.Follow(apex)
}

// AwaitSecondaries returns when the secondaries that respond have this server's versions, or when ctx is done.
func (pr *Primary) AwaitSecondaries(ctx context.Context) {
	published := make(chan struct{})
	go func() { // a hung disk must not hold up a stop
		pr.Publisher.State.Changed()
		close(published)
	}()
	select {
	case <-published:
		pr.watcher.AwaitPeers(ctx)
	case <-ctx.Done():
	}
}

// Watched implements converge.Peers. The secondaries of a local zone are the servers that get NOTIFY.
func (pr *Primary) Watched(apex wire.Domain) []converge.Peer {
	switch z := pr.Publisher.Serving(apex); {
	case z == nil:
		return nil
	case !pr.Settings.Secondary(apex):
		return pr.newSelector().peers(z)
	case pr.Settings.FromMembers(apex), pr.isCatalog(apex):
		return nil // the fleet's primary watches them
	}
	return pr.outsidePeers(apex)
}

// Poll implements converge.Peers.
func (pr *Primary) Poll(ctx context.Context, p converge.Peer, apex wire.Domain) (fetch.SOAResult, error) {
	seen, err := pr.askSecondary(ctx, p, apex)
	if hasAnswered(err) {
		pr.failedLooks.forgetPeer(p.Addr)
	}
	pr.recordAnswer(apex, divergence.Sighting{Peer: p.Addr, Polled: true}, seen, err)
	return seen, err
}

// errArrivedWhole passes on a primary's renewal. A secondary with several sources may have hidden records from any of them.
var errArrivedWhole = errors.New("this server got the whole zone from its primary")

func (pr *Primary) hasHiddenRecords(apex wire.Domain) bool {
	z := pr.Publisher.Serving(apex)
	return z != nil && steer.HasHiddenRecords(z)
}

// Changes implements send.Journal.
func (pr *Primary) Changes(apex wire.Domain, from uint32, f func(*send.Change) error) error {
	return pr.store.DB.Journal(apex, from, func(c *zonestore.Change) error {
		if c.Origin == zonestore.FromTransfer && c.By == fetch.KindAXFR && pr.hasHiddenRecords(apex) {
			return errArrivedWhole
		}
		if c.NeedsFullTransfer() {
			return errors.New(c.Note)
		}
		return f(&send.Change{From: c.From, To: c.Serial, Del: c.Del, Add: c.Add})
	})
}

// Update queues a dynamic update, unless its zone is about to be removed.
func (pr *Primary) Update(apex wire.Domain, req *update.Request, key string, grants update.Grants, done func(wire.Rcode, error)) {
	if pr.Settings.IsUnwanted(apex) {
		done(wire.RcodeRefused, errors.New("this secondary zone is being removed; send updates to its primary"))
		return
	}
	if pr.Settings.Role().Auto {
		done = onceConfirmed(pr.Members.BeginUpdate(apex), done)
	}
	pr.updater.Submit(apex, req, key, grants, done)
}

// onceConfirmed holds back the results that say something about the zone's contents. It waits outside the zone's queue.
func onceConfirmed(acknowledge func() error, done func(wire.Rcode, error)) func(wire.Rcode, error) {
	return func(rcode wire.Rcode, why error) {
		if rcode == wire.RcodeServFail || rcode == wire.RcodeRefused {
			done(rcode, why)
			return
		}
		go func() {
			if err := acknowledge(); err != nil {
				rcode, why = wire.RcodeServFail, fmt.Errorf("%w: %w", transfer.ErrUnconfirmed, err)
			}
			done(rcode, why)
		}()
	}
}

// applyUpdates edits a zone, and schedules an update of its _state records if it may need one.
func (pr *Primary) applyUpdates(apex wire.Domain, edit func(*zone.Zone) []publish.Version) error {
	if err := pr.store.RequireDurable(); err != nil {
		return err // an acknowledged update must never be lost
	}
	pr.lookBeforeUpdate(apex)
	program := func() *steer.Program { return pr.Snapshot.Load().Zones.Named(apex).Program() }
	before := program()
	err := pr.Publisher.Edit(apex, publish.KindUpdate, edit)
	if after := program(); after != before && pr.affectsState(after.RevisionOf(before)) {
		pr.Conditions.Pending.Publish.Wake()
	}
	return err
}

// affectsState reports whether a revision may change which drains and decisions a zone publishes.
// v is nil if the whole zone was compiled.
func (pr *Primary) affectsState(v *steer.Revision) bool {
	if v == nil {
		return true
	}
	if len(v.Old)+len(v.New) == 0 {
		return false
	}
	shared := func(list []*steer.Rule) []*steer.Rule {
		return slices.DeleteFunc(slices.Clone(list), func(r *steer.Rule) bool { return !r.Shared() })
	}
	drains := pr.Conditions.LocalDrains()
	return len(drains) > 0 || !slices.EqualFunc(shared(v.Old), shared(v.New), func(a, b *steer.Rule) bool {
		return bytes.Equal(a.Owner, b.Owner) && a.Types() == b.Types()
	})
}
