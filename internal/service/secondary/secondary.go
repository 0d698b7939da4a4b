// Package secondary owns the zones that come from other servers, directly or through catalogs.
//
// refresh fetches a zone after a NOTIFY or when it is due. Accept refuses a copy with a wrong
// digest, or a catalog that lost too many zones, and Install hands the rest to publish. The next
// transfer has already started, so concurrent installs share a disk sync. Served then applies the
// commands in the copy.
//
// Follow derives everything from the files, the catalogs and the configuration. When zones are only
// added, joinMembers takes a shortcut; tests compare the results.
package secondary

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/settings"
	"geodns/internal/transfer/failoverreport"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/refresh"
)

// Secondary keeps the copies of other servers' zones up to date.
type Secondary struct {
	*service.Parts
	// Listed is signalled when a consumed catalog first arrives, or gains members.
	Listed due.Signal
	// Members is set before Start on a server in fleet.servers.
	Members Members

	store     *persist.Store
	refresher *refresh.Refresher
	room      *fetch.Budget         // memory budget for incoming transfers
	outdated  due.Signal            // catalogs must be followed again
	joining   chan []catalog.Member // new members of consumed catalogs
	// keepsUnlisted is set while zones wait for the members' catalog; see unlisted.
	keepsUnlisted atomic.Bool
	// draining is held from reading a zone's drains until they are in force, so that older ones never replace newer ones.
	draining sync.Mutex

	// following is held while secondary zones are added or removed. It is taken after the lock on
	// reloads.
	following sync.Mutex
	zones     []config.Secondary
	leaving   []config.Secondary               // zones that DropLeaving may have to remove
	unwanted  map[wire.Domain]bool             // see noteUnwanted
	primaries map[config.Primary]fetch.Primary // those in use
	clashes   []wire.Domain                    // zones already logged as being in several catalogs

	mu       sync.Mutex
	catalogs map[wire.Domain]consumed      // by apex
	owners   map[wire.Domain]catalog.Owner // by the member's apex
}

// New returns a Secondary without any zones.
func New(parts *service.Parts, store *persist.Store) *Secondary {
	sec := &Secondary{
		Parts: parts, store: store, room: fetch.NewBudget(parts.Settings.Start.Limits.TransferMemory),
		Listed: due.NewSignal(), outdated: due.NewSignal(), joining: make(chan []catalog.Member, maxJoining),
		catalogs: map[wire.Domain]consumed{}, owners: map[wire.Domain]catalog.Owner{},
	}
	sec.refresher = refresh.New(sec.refreshOptions(copies{sec}))
	return sec
}

func (sec *Secondary) refreshOptions(c refresh.Copies) refresh.Options {
	return refresh.Options{
		Copies: c, Timers: copies{sec}, OnLinkChange: func(apexes ...wire.Domain) { sec.Conditions.ApplyLinks(apexes...) },
		Reached: sec.Reached, MaxConcurrent: sec.Settings.Start.Transfer.Max, Log: sec.Log,
	}
}

// Refresher returns the schedule of transfers.
func (sec *Secondary) Refresher() *refresh.Refresher { return sec.refresher }

// Start refreshes zones, follows catalogs and reports failover decisions until ctx is done. Zones are
// removed only while reloading is held, because a file may be about to provide them.
func (sec *Secondary) Start(ctx context.Context, work *sync.WaitGroup, reloading sync.Locker) {
	work.Go(func() { sec.refresher.Run(ctx) })
	work.Go(func() { sec.reportDecisions(ctx) })
	work.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case added := <-sec.joining:
				if !sec.joinMembers(added) {
					sec.Refresh()
				}
			case <-sec.outdated:
				if err := sec.Follow(nil); err != nil {
					sec.Log.Error("cannot apply catalog zones", "event", "catalog-apply-failed", "error", err)
				}
				reloading.Lock()
				sec.DropLeaving(false)
				reloading.Unlock()
			}
		}
	})
}

// Refresh schedules a call of Follow.
func (sec *Secondary) Refresh() { sec.outdated.Wake() }

// Reconfigure makes cfg the current configuration, with its secondary zones.
func (sec *Secondary) Reconfigure(cfg *config.Config) error {
	if err := sec.Follow(cfg); err != nil {
		return err
	}
	sec.refresher.RetryFailed() // the reload may have fixed a key, address or TLS setting
	sec.refresher.SetMaxConcurrent(cfg.Transfer.Max)
	sec.room.SetSize(cfg.Limits.TransferMemory)
	sec.Refresh()
	return nil
}

// Served applies the drains, or the members, in a new version of a secondary zone.
func (sec *Secondary) Served(z *zone.Zone) {
	if sec.Snapshot.Load().Zones.Get(z.Apex()) == nil {
		return
	}
	name := wire.NameString(z.Apex())
	if sec.Settings.Config().Consumes(name) {
		sec.membersChanged(sec.readCatalog(z))
	}
	if name == sec.Settings.Config().Fleet.Catalog && sec.keepsUnlisted.Load() {
		sec.Refresh()
	}
	sec.ApplyDrains(z.Domain())
}

// reportDecisions sends this secondary's failover decisions to its primaries until ctx is
// cancelled.
func (sec *Secondary) reportDecisions(ctx context.Context) {
	s := failoverreport.Sender{
		Unreported: sec.Conditions.Unreported, Abandon: sec.Conditions.Yield, Log: sec.Log,
		Primaries: func(apex wire.Domain) []fetch.Primary {
			return sec.primariesOf(sec.Settings.Zones().Primaries[apex], map[config.Primary]fetch.Primary{})
		},
		Update: func(ctx context.Context, p fetch.Primary, apex wire.Domain, records []wire.RR) error {
			return fetch.Update(ctx, p, apex, records, sec.Settings.Keys())
		},
	}
	s.Run(ctx, sec.Conditions.Pending.Report)
}

// storedCopy reports whether the served or stored version of a secondary zone came from a transfer.
// It returns true if the origin is unknown.
func (sec *Secondary) storedCopy(apex wire.Domain) bool {
	z, err := sec.store.DB.Zone(apex)
	return err != nil || publish.WasTransferred(&z)
}

// Restore serves the stored secondary zones.
func (sec *Secondary) Restore() {
	for _, s := range sec.Settings.Start.Secondaries() {
		sec.restoreCopy(&s)
	}
	// Serve the stored catalogs' members without waiting for their primaries.
	for _, s := range sec.Settings.Start.Catalog.Consume {
		if z := sec.Publisher.Serving(zonefile.Apex(s.Zone)); z != nil {
			sec.readCatalog(z)
		}
	}
	sec.restoreForced()
	sec.holdRemovedWhileStopped()
	if err := sec.followRestored(); err != nil {
		sec.Log.Error("cannot apply catalog zones", "event", "catalog-apply-failed", "error", err)
	}
}

// followRestored loads the catalogs' member zones from the store.
func (sec *Secondary) followRestored() error {
	all := sec.wantedSecondaries(sec.Settings.Start, sec.restoreOwners(sec.Settings.Start))
	r, err := settings.NewZones(sec.Settings.Start, all)
	if err != nil {
		return err
	}
	sec.Settings.Set(sec.Settings.Start, r)
	sec.zones = all
	for _, s := range all[len(sec.Settings.Start.Secondary)+len(sec.Settings.Start.Catalog.Consume):] {
		sec.restoreCopy(&s)
	}
	return nil
}

// restoreCopy serves the stored version of a secondary zone if it came from a transfer.
func (sec *Secondary) restoreCopy(s *config.Secondary) {
	if apex := zonefile.Apex(s.Zone); sec.storedCopy(apex) {
		sec.store.RestoreZone(apex, sec.store.CopyProblemLogger(apex))
	}
}

// namesOf returns the set of the zones' names.
func namesOf(list []config.Secondary) map[wire.Domain]bool {
	names := make(map[wire.Domain]bool, len(list))
	for i := range list {
		names[zonefile.Apex(list[i].Zone)] = true
	}
	return names
}

// setSecondaries replaces the set of secondary zones.
func (sec *Secondary) setSecondaries(list []config.Secondary) {
	var zones []refresh.Zone
	var back, vacant []wire.Domain
	sec.primaries = map[config.Primary]fetch.Primary{}
	for i := range list {
		apex := zonefile.Apex(list[i].Zone)
		zones = append(zones, refresh.Zone{Apex: apex, Primaries: sec.primariesOf(list[i].Primaries, sec.primaries)})
		if sec.store.WasRemoved(apex) {
			if !sec.Settings.FromMembers(apex) { // a member's old copy would compete with the zone that has returned
				sec.restoreCopy(&list[i]) // don't wait for the primary, which may be unreachable
			}
			back = append(back, apex)
		}
		if sec.Publisher.Serving(apex) == nil && sec.Snapshot.Load().Zones.Named(apex) == nil {
			vacant = append(vacant, apex)
		}
	}
	sec.Publisher.Reserve(vacant...)
	sec.zones = list
	sec.refresher.SetZones(zones)
	for _, apex := range back {
		_ = sec.refresher.Retransfer(apex, true) // the stored serial may be from another primary
	}
}

// dropSecondaries stops serving secondary zones that are no longer wanted. Zones selected by keep
// stay in the store as removed zones, and are returned.
func (sec *Secondary) dropSecondaries(old, now []config.Secondary, keep func(apex wire.Domain) bool) (removed []wire.Domain) {
	wanted := namesOf(now)
	ofAllZones := sec.findDrainsOfAllZones(old)
	var local []string
	for _, s := range old {
		apex := zonefile.Apex(s.Zone)
		if wanted[apex] {
			continue
		}
		wanted[apex] = true // each Follow of one reload has listed it
		if sec.isLocal(sec.Settings.Config(), apex) {
			local = append(local, s.Zone)
			continue // the zone stays in service, now from its file
		}
		if s.Zone == sec.Settings.Config().Catalog.Produce {
			continue // the next version is made here
		}
		served := sec.Publisher.Serving(apex)
		isFormerCatalog := sec.isFromMember(&s) && served != nil && primary.IsMembersCatalog(served)
		unsaved := sec.preserveRemoved(&s)
		hasUpdates := sec.isFromMember(&s) && lineage.Of(served).Content == lineage.Updated
		sec.Publisher.Publish([]publish.Change{{Apex: apex}})
		sec.endDrains(s.Zone) // must come after Publish: see publish.ZoneSettings.Leaving
		if sec.store.Lost(apex) != nil {
			sec.store.Recovered(apex)
		}
		z, err := sec.store.DB.Zone(apex)
		// A catalog must not erase the data of a former local zone with the same name.
		wasLocal := err == nil && !z.Newest.At.IsZero() && !publish.WasTransferred(&z)
		if err == nil && !isFormerCatalog && (unsaved || keep(apex) || wasLocal) {
			removed = append(removed, apex)
			continue
		}
		if hasUpdates { // this server may be the primary when the removal is reverted
			sec.store.NoteRemoved(time.Now(), apex)
			sec.store.ForgetRemoved()
		} else if err := sec.store.DB.Forget(apex); err != nil {
			sec.Log.Warn("cannot remove secondary zone from the store", "event", "copy-delete-failed", "zone", s.Zone, "error", err)
		}
		sec.Conditions.ForgetSteps(apex) // the primary can resend the failover state
	}
	sec.Conditions.TakeOver(ofAllZones, local...)
	undo := sec.Settings.Workflows().Config.Revert("add it back to the configuration")
	sec.store.ZonesRemoved(removed, "it is no longer configured as a secondary", undo)
	return removed
}

// primariesOf converts configured primaries, caching them in known. Only zones that share a TLS
// configuration can share connections.
func (sec *Secondary) primariesOf(all []config.Primary, known map[config.Primary]fetch.Primary) (list []fetch.Primary) {
	for _, p := range all {
		if _, ok := known[p]; !ok {
			known[p] = sec.Settings.Primary(p)
		}
		list = append(list, known[p])
	}
	return list
}
