package daemon

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"geodns/internal/base/limit"
	"geodns/internal/change/publish"
	"geodns/internal/change/transfer"
	"geodns/internal/change/transfer/converge"
	"geodns/internal/change/transfer/fetch"
	"geodns/internal/change/transfer/notify"
	"geodns/internal/change/transfer/refresh"
	"geodns/internal/change/transfer/send"
	"geodns/internal/change/update"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

type replicationState struct {
	exchanger *transfer.Exchanger
	notifier  *notify.Notifier
	refresher *refresh.Refresher
	room      *fetch.Budget // memory budget for incoming transfers
	updater   *update.Updater
	watcher   *converge.Watcher
	briefer   *briefer

	connections fetch.Pool                       // connections to primaries
	primaries   map[config.Primary]fetch.Primary // those in use; guarded by following

	keys  atomic.Pointer[tsig.Keyring]
	rules atomic.Pointer[rules]
	// stateDirty signals that the _state records of any zone may be out of date. conditionsDirty
	// signals that drains or failover decisions have changed.
	stateDirty, conditionsDirty chan struct{}
	// reportsDirty signals that there may be decisions to report to a primary.
	reportsDirty chan struct{}
	// catalogDirty signals that catalogs need updating. following is held while secondary zones are
	// added or removed.
	catalogDirty chan struct{}
	following    sync.Mutex
	joining      chan []catalog.Member // new members of consumed catalogs
	producing    sync.Mutex            // held while building the produced catalog
	produced     string                // name of the last produced catalog
	complete     *zone.Zone            // its last version, if that lists all zones taken from zonedir
	excluded     map[string]bool       // rules.listed when that version was made
	overtaken    sync.Map              // secondaries already handled by overtake
	replaced     sync.Map              // maps an apex to its latest replacement
	// unsent holds serials that have not been transferred yet, and diverged holds secondaries'
	// serials that this server never sent. Both are keyed by apex.
	unsent, diverged sync.Map
	// unnotified is the list that logUnnotified last logged.
	unnotified []netip.Addr
	leaving    []config.Secondary // secondary zones that dropLeaving may have to remove
	// unwanted holds the apexes of those that are neither secondary zones nor in a file any more.
	unwanted atomic.Pointer[map[string]bool]
	// rolledBack holds the apexes of rolled-back zones that may still differ from their files.
	rolledBack sync.Map
	// skippedMembers holds warnings about skipped catalog members.
	skippedMembers atomic.Pointer[[]string]
	// made holds the apexes of new secondary zones that still serve a version from a file. It is
	// only used when there is no store.
	made sync.Map

	mu       sync.Mutex
	catalogs catalogs
	// owners maps each member's apex to its catalog.
	owners map[string]catalog.Owner
	// held records why each catalog's newest version was refused. forced marks catalogs whose next
	// version bypasses the limits. Both are keyed by apex.
	held   map[string]error
	forced map[string]bool
}

// prepareSync initialises the state that publishing needs. It must run before anything is
// published.
func (d *instance) prepareSync() error {
	s := &d.sync
	s.catalogs, s.joining = catalogs{}, make(chan []catalog.Member, maxJoining)
	s.owners = map[string]catalog.Owner{}
	s.held, s.forced = map[string]error{}, map[string]bool{}
	s.stateDirty, s.catalogDirty = make(chan struct{}, 1), make(chan struct{}, 1)
	s.reportsDirty, s.conditionsDirty = make(chan struct{}, 1), make(chan struct{}, 1)
	r, err := rulesOf(d.startConfig, d.wantedSecondaries(d.startConfig, nil))
	if err != nil {
		return err
	}
	s.rules.Store(r)
	return d.setKeys(d.startConfig)
}

// setKeys installs the configured keys for outgoing requests.
func (d *instance) setKeys(cfg *config.Config) error {
	keys, err := d.keyring(cfg)
	if err != nil {
		return err
	}
	d.sync.keys.Store(keys)
	return nil
}

// syncOptions adds the store and the replication hooks to o.
func (d *instance) syncOptions(o publish.Options) publish.Options {
	s := &d.sync
	o.Store = d.store
	if d.storeError != nil {
		var err error
		if o.Serials, err = zonestore.Serials(d.startConfig.Store); err != nil {
			d.log.Error("cannot read the previous serials: using the serials from the zone files", "event", "serials-read-failed", "error", err)
		}
	}
	o.Commands = func(z *zone.Zone, program *steer.Program) []wire.RR {
		if d.leavingCopy(z) {
			return publish.CommandsOf(z, program)
		}
		if !s.rules.Load().shares {
			return nil
		}
		if served := d.withheld(z.Apex()); served != nil {
			return publish.CommandsOf(served.Zone, served.Steering.Program)
		}
		return d.stateRecords(z, program)
	}
	o.Settings = func(apex []byte) publish.ZoneSettings { return s.rules.Load().treatment(apex) }
	o.Seen, o.Overtook = d.newerPeerSerial, d.overtook
	o.Numbered = d.noteUnsent
	o.Lends = d.lends
	o.Served, o.Gone, o.Failed = d.served, d.gone, d.publishFailed
	return o
}

func (d *instance) publishFailed(apex []byte, what publish.Trouble, err error) {
	level, key := slog.LevelError, "error"
	switch what {
	case publish.StoreFailed:
		d.storeErrors.Add(1)
	case publish.Outdated:
		key = "problem"
	case publish.CompactionFailed:
		level = slog.LevelWarn
	}
	d.log.Log(context.Background(), level, string(what), "event", what.Event(), "zone", wire.NameString(apex), key, err)
}

// applySync applies the replication settings in cfg and makes it the current configuration.
func (d *instance) applySync(cfg *config.Config) error {
	if err := d.setKeys(cfg); err != nil {
		return err
	}
	if err := d.followCatalogs(cfg); err != nil {
		return err
	}
	d.sync.refresher.RetryFailed() // the reload may have fixed a key, address or TLS setting
	d.sync.room.SetSize(cfg.Limits.TransferMemory)
	d.limitStore(cfg)
	d.sync.watcher.ReloadPeers()
	d.announceAll(d.peersChanged)
	d.logUnnotified()
	d.commandsChanged()
	d.catalogsChanged()
	return nil
}

// startSync creates the replication components. It requires d.publisher.
func (d *instance) startSync() {
	s := &d.sync
	s.briefer = newBriefer(d)
	var changes send.Journal
	if d.store != nil {
		d.loadDiverged()
		changes = gatedJournal{journal{d.store, &s.diverged}, d.gate}
	}
	s.notifier = notify.New(notify.Options{
		Keys: s.keys.Load, Log: d.log, Source: d.sourceFor,
		Allowed: func(to netip.AddrPort) error { return d.guardFor(to).Control("", to.String(), nil) },
		Watched: func(apex []byte) bool { return !s.rules.Load().secondary(apex) }, // as in watchedPeers
	})
	s.updater = update.NewUpdater(func(apex []byte, edit func(*zone.Zone) []publish.Version) error {
		if d.store == nil {
			return cmp.Or(d.storeError, errNoStore) // an acknowledged update must never be lost
		}
		if _, err := d.divergenceError(apex); err != nil {
			return err
		}
		return d.applyUpdates(apex, edit)
	}, func(apex []byte, updates int, err error) {
		d.storeErrors.Add(1)
		d.log.Error("dynamic updates failed with SERVFAIL", "event", "updates-failed", "zone", wire.NameString(apex), "updates", updates, "error", err)
	}, func() int64 { return d.config.Load().Limits.ZoneFile })
	s.updater.Reached = &d.reached
	if r := d.carried.Replays; r != nil {
		r.Reached = &d.reached
	}
	s.exchanger = transfer.New(transfer.Options{
		Live:       d.holder,
		Replays:    d.carried.Replays,
		Sender:     send.New(changes, steer.Hidden),
		Zone:       func(apex []byte) *transfer.Zone { return &s.rules.Load().zone(apex).Zone },
		WaitStored: d.beforeTransfer,
		Notified:   func(apex []byte, from netip.Addr, serial *uint32) { s.refresher.Notified(apex, from, serial) },
		Update:     d.submitUpdate,
		Decisions:  d.conditions.Decisions,
		Adopt:      d.conditions.Adopt,
		Briefing:   briefing,
		Log:        d.log,

		MaxTransfers: d.startConfig.Limits.TransfersOut,
		UpdateRate:   func() int { return d.config.Load().Limits.UpdateRate },
		Reached:      &d.reached,
	})
	s.room = fetch.NewBudget(d.startConfig.Limits.TransferMemory)
	s.refresher = refresh.New(d.refreshOptions())
	s.watcher = converge.New(converge.Options{
		Peers: d.watchedPeers, OnRecovered: s.notifier.Resend, OnStale: s.notifier.RetryUnanswered,
		Ahead: d.overtake, OnNoLongerAhead: d.commandsChanged, Log: d.log,
		Serial: func(ctx context.Context, p converge.Peer, apex []byte) (uint32, error) {
			peer := fetch.Primary{Addr: p.Addr, Key: p.Key, Source: d.sourceFor(p.Addr.Addr()), Control: d.guardFor(p.Addr).Control}
			seen, err := fetch.Serial(ctx, peer, apex, s.keys.Load())
			if err == nil {
				s.briefer.polled(apex, p.Addr, seen.Serial)
				d.checkSerial(apex, p.Addr, seen.Serial)
			}
			return seen.Serial, err
		},
	})
}

// runSync starts the replication loops, which run until ctx is cancelled.
func (d *instance) runSync(ctx context.Context) {
	s := &d.sync
	d.logUnnotified()
	for z := range d.holder.Load().Zones.Each {
		if z.Zone != nil {
			s.watcher.Served(z.Apex(), z.Zone.Serial())
		}
	}
	d.goroutines.Go(func() { s.refresher.Run(ctx) })
	d.goroutines.Go(func() { d.reportDecisions(ctx) })
	large := d.zones.Counts().Records >= manyRecords
	d.goroutines.Go(func() {
		d.publisher.Flush() // measure convergence only for versions published after startup
		d.announceAll(func(*zone.Zone) bool { return true })
		if large {
			d.goroutines.Go(releaseStartupMemory)
		}
		s.watcher.Run(ctx)
	})
	d.goroutines.Go(func() { d.publishConditions(ctx) })
	first := s.rules.Load() // a reload may replace them before the goroutine runs
	d.goroutines.Go(func() {
		strips := d.applyStripChanges("", first)
		for {
			select {
			case <-ctx.Done():
				return
			case <-s.stateDirty:
				d.publisher.SyncState()
				strips = d.applyStripChanges(strips, s.rules.Load())
			case added := <-s.joining:
				if !d.joinMembers(added) {
					d.catalogsChanged()
				}
			case <-s.catalogDirty:
				d.produceCatalog(false)
				if err := d.followCatalogs(nil); err != nil {
					d.log.Error("cannot apply catalog zones", "event", "catalog-apply-failed", "error", err)
				}
				d.reloading.Lock()
				d.dropLeaving(false)
				d.reloading.Unlock()
			}
		}
	})
}

// publishConditions passes drains and decisions on to secondaries. It has its own goroutine, because
// work on catalogs waits for reloads, and those can wait minutes for git.
func (d *instance) publishConditions(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.sync.conditionsDirty:
			d.publisher.SyncChangedState()
			// The new versions are marked as changed too. Don't leave them for the next failover to check.
			d.publisher.SyncChangedState()
			d.scheduleSave()
		}
	}
}

// commandsChanged schedules an update of the _state records.
func (d *instance) commandsChanged() { wake(d.sync.stateDirty) }

// stateRecords returns the drains and decisions to publish in a local zone.
func (d *instance) stateRecords(z *zone.Zone, program *steer.Program) []wire.RR {
	list, _ := d.conditions.Drains()
	return append(publish.StateRecords(z, program, list), d.conditions.ToPublish(program)...)
}

// served implements publish.Options.Served. It runs after each attempt to store a served version.
func (d *instance) served(z *zone.Zone) {
	d.journal.ZoneChanged(z.Apex())
	d.zoneServed(z.Apex())
	d.rereadDependents(z.Apex())
	s := &d.sync
	if s.notifier == nil {
		return // still starting up
	}
	d.announce(z)
	_, behind := d.newerPeerSerial(z.Apex())
	if s.watcher.Published(z.Apex(), z.Serial()); behind {
		d.commandsChanged() // publish any drains that were held back while a secondary was ahead
	}
	if !s.rules.Load().secondary(z.Apex()) {
		return
	}
	served := d.holder.Load().Zones.Get(z.Apex())
	if served == nil {
		return
	}
	var program *steer.Program
	if served.Steering != nil {
		program = served.Steering.Program
	}
	name := wire.NameString(z.Apex())
	if followsCatalog(d.config.Load(), name) {
		d.membersChanged(d.readCatalog(z))
	}
	drains := publish.DrainsOf(program, name)
	if len(drains) >= steer.MaxDrains {
		d.reached.Add(limit.Drains)
	}
	d.conditions.SetForeign(name, drains)
	s.briefer.copyServed(served, z.Serial())
}

// gone stops notifying and watching secondaries for a zone that is no longer served.
func (d *instance) gone(apex []byte) {
	if d.sync.notifier == nil {
		return // still starting up
	}
	d.sync.notifier.Forget(apex)
	d.sync.watcher.Forget(apex)
}

// watchedPeers returns the secondaries whose serials are monitored for a local zone. These are the
// servers that receive NOTIFY.
func (d *instance) watchedPeers(apex []byte) (list []converge.Peer) {
	z := d.publisher.Serving(apex)
	if z == nil || d.sync.rules.Load().secondary(apex) {
		return nil
	}
	for _, p := range d.peersToNotify(z) {
		list = append(list, converge.Peer{Addr: p.Addr, Key: p.Key})
	}
	return list
}

// announce sends NOTIFY to a zone's current peers, and stops notifying any that were removed.
func (d *instance) announce(z *zone.Zone) {
	if peers := d.peersToNotify(z); len(peers) > 0 {
		d.sync.notifier.Notify(z.Apex(), z.SOA(), peers)
	} else {
		d.sync.notifier.Forget(z.Apex())
	}
}

// announceAll sends one notification for each chosen zone. At startup all zones are chosen, because
// the previous process may have exited before secondaries got its last version.
func (d *instance) announceAll(chosen func(*zone.Zone) bool) {
	for s := range d.holder.Load().Zones.Each {
		apex := s.Apex()
		// Repeat if a new version appeared, so that the newest one is announced last.
		for z, announced := d.publisher.Serving(apex), (*zone.Zone)(nil); z != announced; announced, z = z, d.publisher.Serving(apex) {
			if z != nil && chosen(z) {
				d.announce(z)
			}
		}
	}
}

// problemsText joins the first few steering problems.
func problemsText(problems []steer.Problem) string {
	var texts []string
	for i := range problems {
		if texts = append(texts, problems[i].Error()); len(texts) == 5 {
			break
		}
	}
	return strings.Join(texts, "; ")
}
