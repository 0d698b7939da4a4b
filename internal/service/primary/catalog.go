package primary

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/limit"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/zonestore"
)

// ByCatalog is the author name in the history of the generated catalog zone.
const ByCatalog = "catalog"

// Catalog produces the catalog of the local zones (RFC 9432). When zones are only added, extend takes
// a shortcut; tests compare the results.
type Catalog struct {
	*service.Parts
	pr       *Primary
	store    *persist.Store
	outdated due.Signal
	held     atomic.Pointer[problem.Problem] // why the newest version was refused

	mu       sync.Mutex           // held while building the catalog
	name     string               // of the last produced catalog
	complete *zone.Zone           // its last version, if that lists all zones taken from zonedir
	excluded map[wire.Domain]bool // settings.Zones.Listed when that version was made
	unserved []string             // the zones that it omits, because their files are held or await keys
}

// Refresh schedules a call of Produce.
func (ct *Catalog) Refresh() { ct.outdated.Wake() }

// Rebuild is like Refresh, after a zone has gone that the zones directory never listed.
func (ct *Catalog) Rebuild() {
	ct.mu.Lock()
	defer ct.mu.Unlock()
	ct.complete = nil
	ct.Refresh()
}

// Produce updates the catalog of local zones. If force is set, it ignores shrink-limit, and passes the secondaries' serials.
func (ct *Catalog) Produce(force bool) {
	ct.produce(force, "")
	if force {
		ct.passSecondaries()
	}
}

func (ct *Catalog) passSecondaries() {
	ct.mu.Lock()
	defer ct.mu.Unlock()
	if ct.name == "" {
		return
	}
	if z := ct.Publisher.Serving(zonefile.Apex(ct.name)); z != nil {
		for _, l := range ct.pr.copiesAhead(z) {
			ct.pr.raiseSerial(z.Domain(), l.Peer, l.Serial)
		}
		for _, c := range ct.pr.transferLogs.selectCopies(z.Domain(), isSuspect) {
			if c.Serial == z.Serial() && !ct.pr.isMember(c.Peer) {
				ct.pr.raiseSerial(z.Domain(), c.Peer, c.Serial)
			}
		}
	}
}

// nextSerial returns the lowest serial for the version after old, which may be nil. The clock passes the serials
// that a restored store has forgotten, but blindly. So it is not used where package divergence can judge the secondaries, or
// where a replaced primary could pass its successor's jump.
func (ct *Catalog) nextSerial(old *zone.Zone) uint32 {
	now := uint32(time.Now().Unix())
	if old == nil {
		return now
	}
	if ct.Settings.Config().Fleet.Self == "" && len(ct.pr.outsidePeers(old.Domain())) == 0 {
		return now
	}
	return old.Serial() + 1
}

// AcceptRemoval updates the catalog, and ignores shrink-limit if the catalog loses no zone but this one.
func (ct *Catalog) AcceptRemoval(apex wire.Domain) { ct.produce(false, apex) }

// checkLoss applies shrink-limit to a new catalog. confirmed is a zone whose removal is intended, or "".
func (ct *Catalog) checkLoss(old, next *zone.Zone, confirmed wire.Domain) error {
	was, _ := catalog.Members(old)
	is, _ := catalog.Members(next)
	err := catalog.CheckLoss(was, is, ct.Settings.Config().ShrinkLimit, forceReload)
	if err == nil {
		return nil
	}
	if c := catalog.Compare(was, is); len(c.Reset) == 0 && len(c.Removed) == 1 && c.Removed[0].Name == confirmed {
		return nil
	}
	ct.Reached.Add(limit.ZonesLost)
	return err
}

// forceReload accepts a catalog that has lost too many zones.
const forceReload = "geodns reload --force"

func (ct *Catalog) produce(force bool, confirmed wire.Domain) {
	ct.mu.Lock()
	defer ct.mu.Unlock()
	if !ct.Settings.Role().Phase.Writes() {
		return
	}
	name := ct.Settings.Config().Catalog.Produce
	if ct.name != name && ct.name != "" {
		ct.end(ct.name)
	}
	ct.name = name
	if name == "" {
		return
	}
	apex := zonefile.Apex(name)
	served := ct.Publisher.Serving(apex)
	r := ct.Settings.Zones()
	if ct.extend(served, r) {
		return
	}
	ct.complete, ct.unserved = nil, nil
	ct.endFormer()
	old := served
	if old == nil {
		old, _ = ct.store.DB.LoadZone(apex) // on error, start a new catalog
	}
	list := ct.members(r, slices.Concat(ct.Dir.TakeZones(), ct.inherited()))
	if old == nil && len(list) == 0 {
		// Don't publish an empty catalog: if an earlier version had members, its consumers
		// would remove all of those zones.
		return
	}
	z, changes, err := catalog.Make(old, apex, ct.nextSerial(old), list)
	if err == nil && served == nil {
		z, changes, err = ct.passUnstored(z, changes)
	}
	if err == nil && z != old && old != nil && !force {
		err = ct.checkLoss(old, z, confirmed)
	}
	if err != nil {
		p := problem.Problem{Code: problem.CatalogUpdateFailed, Zone: name, Text: "catalog " + name + " was not updated: "}
		ct.held.Store(new(p.Quote(err, forceReload)))
		ct.Log.Error("cannot update the generated catalog zone", "event", "catalog-update-failed", "catalog", name, "error", err)
		z = old
	} else {
		ct.held.Store(nil)
		ct.complete, ct.excluded = z, r.Listed
	}
	switch {
	case z == served:
	case z == old:
		ct.Publisher.Restore(z, nil)
		if ct.Settings.Config().Fleet.Leads {
			_ = ct.Publisher.Claim(apex) // it may be from an earlier term; member retries a failure
		}
	default:
		var steps []*zone.Changeset
		if changes != nil {
			steps = append(steps, changes)
		}
		ct.install(z, steps)
	}
}

// passUnstored raises the serial of the first catalog after a start, if a later one was served but never stored.
// The changes then no longer lead to the result, so it returns none.
func (ct *Catalog) passUnstored(z *zone.Zone, changes *zone.Changeset) (*zone.Zone, *zone.Changeset, error) {
	unstored, ok := ct.store.DB.Unstored(z.Domain())
	if !ok || wire.NewerSerial(z.Serial(), unstored) {
		return z, changes, nil
	}
	raised, _, err := publish.WithSerial(z, unstored+1)
	return raised, nil, err
}

// extend adds new zones to the produced catalog without visiting the others. It returns false
// if anything else has changed.
func (ct *Catalog) extend(served *zone.Zone, r *settings.Zones) bool {
	added, ok := ct.Dir.TakeNewZones()
	if !ok || served == nil || served != ct.complete || !maps.Equal(ct.excluded, r.Listed) {
		return false
	}
	added, ct.unserved = append(added, ct.unserved...), nil
	z, changes := catalog.Add(served, ct.nextSerial(served), ct.members(r, added))
	ct.complete = z
	if z != nil && z != served {
		ct.install(z, []*zone.Changeset{changes})
	}
	return z != nil
}

// members returns the catalog entries for those of the zones that are served from their files, and
// adds to ct.unserved.
func (ct *Catalog) members(r *settings.Zones, names []string) (list []catalog.Member) {
	leads := ct.Settings.Config().Fleet.Leads
	for _, name := range names {
		switch apex := zonefile.Apex(name); {
		case r.Lists(apex):
		case leads && ct.Snapshot.Load().Zones.Named(apex) == nil:
			ct.unserved = append(ct.unserved, name)
		default:
			list = append(list, catalog.Member{Name: apex})
		}
	}
	return list
}

// inherited returns the local zones of a primary in fleet.servers, which need no file.
func (ct *Catalog) inherited() (names []string) {
	if !ct.Settings.Config().Fleet.Leads {
		return nil
	}
	for s := range ct.Snapshot.Load().Zones.Each {
		if ct.Settings.FromMembers(s.Domain()) {
			names = append(names, wire.NameString(s.Apex()))
		}
	}
	return names
}

// install serves a new version, which gets a stamp in fleet.servers.
func (ct *Catalog) install(z *zone.Zone, steps []*zone.Changeset) {
	ct.pr.Numbered(z)
	ct.Publisher.Install(z, steps, zonestore.FromCommand, ByCatalog, nil)
	if ct.complete == z {
		ct.complete = ct.Publisher.Serving(z.Domain())
	}
}

// IsMembersCatalog reports whether one of the members' zones is their catalog, under its present or a former name.
func IsMembersCatalog(z *zone.Zone) bool { return catalog.IsMade(z) && lineage.Of(z).File == 0 }

// endFormer ends the catalog of a former primary that had another catalog.produce.
func (ct *Catalog) endFormer() {
	for _, name := range ct.inherited() {
		if z := ct.Publisher.Serving(zonefile.Apex(name)); name != ct.name && z != nil && IsMembersCatalog(z) {
			ct.end(name)
		}
	}
}

// end stops serving a produced catalog that was renamed or disabled. It stays in the store
// so that members keep their labels if it is enabled again, except in fleet.servers, where a stored zone needs no file to return.
func (ct *Catalog) end(name string) {
	apex := zonefile.Apex(name)
	ct.held.Store(nil)
	if !ct.Settings.Secondary(apex) && !ct.Dir.HasZone(name) {
		ct.Publisher.Publish([]publish.Change{{Apex: apex}})
		if ct.Settings.Config().Fleet.Leads {
			_ = ct.store.DB.Forget(apex) // otherwise endFormer ends it again
		}
	}
}
