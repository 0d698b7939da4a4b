package primary

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/base/due"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/persist"
	"geodns/internal/transfer/notify"
)

// settings.Current keeps private zones from the secondaries that would publish them. This file keeps the catalog in step with that.

// AccessChanged implements publish.Options.AccessChanged.
func (pr *Primary) AccessChanged() {
	pr.accessChanged.Wake()
	pr.moved.Wake()
}

// ConfinesCatalog implements transfer.Zones. It counts the zones that were private too, so that no IXFR deletes an
// entry that the peer never got.
func (pr *Primary) ConfinesCatalog(key string) bool {
	return !pr.Settings.IsMemberKey(key) && pr.Publisher.QueryACLs.HasPrivate()
}

// WasPrivate implements transfer.Zones.
func (pr *Primary) WasPrivate(apex wire.Domain) bool {
	return pr.Publisher.QueryACLs.Memory(apex).Closed
}

// notified returns the configured servers that hear of a zone's changes.
func (pr *Primary) notified(apex wire.Domain) []notify.Peer {
	return pr.Settings.Notified(apex, pr.Snapshot.Load().Zones.Named(apex))
}

// confinedFingerprint hashes what decides which private zones a secondary finds in the catalog. It is "" if there are none.
func (pr *Primary) confinedFingerprint() string {
	cfg, zones := pr.Settings.Config(), pr.Snapshot.Load().Zones
	if cfg.Catalog.Produce == "" || !cfg.HasOutsideSecondary(cfg.Catalog.Produce) {
		return ""
	}
	var text []byte
	for _, apex := range pr.Publisher.QueryACLs.Remembered() {
		if a := zones.Named(apex).Restriction(); !a.IsPublic() && !a.Catalog {
			text = fmt.Append(text, apex, a.Networks, a.Disputed, a.HandedOn, a.Repeated, pr.Settings.Zones().Zone(apex).DescribeTrusted())
		}
	}
	if text == nil {
		return ""
	}
	return strconv.FormatUint(xxhash.Sum64(text), 16)
}

// followAccess calls confine until ctx is done. That can wait for the members, which must not delay a new zone's entry in the catalog.
func (pr *Primary) followAccess(ctx context.Context) {
	for {
		pr.confine(ctx)
		select {
		case <-ctx.Done():
			return
		case <-pr.accessChanged:
		}
	}
}

// confine follows a change of the private zones or their peers. The catalog then gets a new serial, because some
// secondaries get other entries of it. A server that is not the primary yet tries again once it has read its files.
func (pr *Primary) confine(ctx context.Context) {
	marks, now := pr.store.Marks(storelayout.Confined), pr.confinedFingerprint()
	if was, _ := marks.Get(persist.AllZones); now == was.Value || !pr.Settings.Role().Phase.Writes() {
		return
	}
	apex := zonefile.Apex(pr.Settings.Config().Catalog.Produce)
	if pr.Publisher.Serving(apex) != nil {
		if pr.Members != nil { // a secondary may get the catalog from a member, which must have the zones' versions by then
			for _, changed := range pr.Publisher.QueryACLs.Remembered() {
				pr.Publisher.Storage.WaitStored(changed) // only then does the watcher know of the version
			}
			wait, cancel := context.WithTimeout(ctx, memberLag)
			pr.watcher.AwaitPeers(wait)
			cancel()
		}
		if ctx.Err() != nil || pr.Paused.Load() || pr.renew(apex) != nil {
			return
		}
	}
	marks.Set(persist.AllZones, persist.Mark{Value: now})
	_ = pr.store.SaveMarks() // it logs a failure
}

// awaitsOpening reports whether a zone that a wider entry's peers get waits to be opened. The settings then no longer say which peers have
// it, and those would delete it if their catalog lacked it.
func (pr *Primary) awaitsOpening(apex wire.Domain) bool {
	served := pr.Snapshot.Load().Zones.Named(apex).Restriction()
	return served.ReachesWiderPeers() && !served.IsOpen() && pr.Settings.Zones().Zone(apex).Access.IsOpen()
}

// memberLag is how long a member may take to get the zones that belong to a version of the catalog.
const memberLag = 3 * time.Second

// AwaitCatalog implements transfer.Zones. A member must not guess which entries a secondary may get, because the
// secondary keeps them for as long as the serial stays.
func (pr *Primary) AwaitCatalog(z *zone.Zone, key string) (ready bool) {
	if pr.Settings.IsMemberKey(key) {
		return true
	}
	if slices.ContainsFunc(pr.Publisher.QueryACLs.Remembered(), pr.awaitsOpening) {
		return false
	}
	if apex := z.Domain(); !pr.Settings.Secondary(apex) || !pr.Settings.FromMembers(apex) {
		return true
	}
	listed, _ := catalog.Members(z)
	if listed == nil {
		return true // no consumer follows it
	}
	isAbsent := func(m catalog.Member) bool { return pr.Publisher.Serving(m.Name) == nil }
	disagrees := func(m catalog.Member) bool {
		s := pr.Snapshot.Load().Zones.Named(m.Name)
		if s == nil || s.Zone == nil || dnssec.Presigned(s.Zone) {
			return false
		}
		return s.Access.IsPublic() != publish.CarriedList(s.Zone).IsPublic() || (s.Access != nil && s.Access.Disputed)
	}
	wait, cancel := context.WithTimeout(context.Background(), memberLag)
	defer cancel()
	for _, m := range listed.Members {
		if wait.Err() == nil && pr.WasPrivate(m.Name) {
			_ = pr.RefreshCopy(wait, m.Name) // it may have been opened; without the primary, this member's view is the best there is
		}
	}
	for slices.ContainsFunc(listed.Members, isAbsent) && due.Sleep(wait, memberLag/30) {
	}
	// A zone that is still absent may have no version anywhere, so its configured list decides.
	return !slices.ContainsFunc(listed.Members, disagrees)
}
