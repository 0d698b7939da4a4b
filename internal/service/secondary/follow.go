package secondary

import (
	"maps"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/zonestore"
)

// ownership determines which catalog currently owns each member.
func (sec *Secondary) ownership(cfg *config.Config) catalog.Ownership {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	var followed []*catalog.Catalog
	for i := range cfg.Catalog.Consume {
		if c := sec.catalogs[zonefile.Apex(cfg.Catalog.Consume[i].Zone)].last; c != nil {
			followed = append(followed, c)
		}
	}
	return catalog.AssignOwners(followed, sec.owners)
}

// Catalogued reports whether a consumed catalog lists the zone.
func (sec *Secondary) Catalogued(apex wire.Domain) bool {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	for _, c := range sec.catalogs {
		if c.last == nil {
			continue
		}
		if _, ok := c.last.Find(apex); ok {
			return true
		}
	}
	return false
}

// AwaitedCatalog returns the name of a consumed catalog whose members are not known yet, or "".
func (sec *Secondary) AwaitedCatalog() wire.Domain {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	for _, from := range sec.Settings.Config().Catalog.Consume {
		if sec.catalogs[zonefile.Apex(from.Zone)].last == nil {
			return zonefile.Apex(from.Zone)
		}
	}
	return ""
}

// restoreOwners restores the previous run's owners and returns the current ones. A zone that several
// catalogs list and that has no stored label goes to the catalog whose primary supplied the copy.
func (sec *Secondary) restoreOwners(cfg *config.Config) map[wire.Domain]catalog.Owner {
	if len(cfg.Catalog.Consume) == 0 {
		return nil
	}
	sec.store.PreviousZones() // notes the removed zones, for wouldErase
	sec.owners = storedOwners(sec.store.DB)
	for _, name := range sec.ownership(cfg).Clashes {
		if _, ok := sec.owners[name]; ok {
			continue
		}
		t, _, _ := sec.store.DB.Timers(name) // on error, the first catalog is the owner
		for i := range cfg.Catalog.Consume {
			from := &cfg.Catalog.Consume[i]
			c := sec.catalogs[zonefile.Apex(from.Zone)].last
			if c == nil || !slices.ContainsFunc(from.Primaries, func(p config.Primary) bool { return p.Addr.String() == t.Primary }) {
				continue
			}
			if m, ok := c.Find(name); ok {
				sec.owners[name] = catalog.Owner{Catalog: c.Apex, Member: *m}
				break
			}
		}
	}
	now := sec.ownership(cfg)
	owners := maps.Clone(now.Owners)
	for _, name := range slices.Concat(now.Reset, now.Moved) {
		owners[name] = sec.owners[name] // left for Follow to find
	}
	sec.owners = owners
	return now.Owners
}

// wantedSecondaries returns all secondary zones: configured zones, consumed catalogs and their members. A
// member never overrides an existing zone (RFC 9432 5.2) or the names below it.
func (sec *Secondary) wantedSecondaries(cfg *config.Config, owners map[wire.Domain]catalog.Owner) []config.Secondary {
	list := cfg.Secondaries()
	taken := namesOf(list)
	taken[zonefile.Apex(cfg.Catalog.Produce)] = true
	primaries := map[wire.Domain][]config.Primary{}
	for _, from := range cfg.Catalog.Consume {
		primaries[zonefile.Apex(from.Zone)] = from.Primaries
	}
	o := sec.newOverlaps(cfg, taken, owners)
	defer o.logChanged()
	for _, name := range slices.Sorted(maps.Keys(owners)) {
		by, text := owners[name].Catalog, name.String()
		if sec.isLocal(cfg, name) {
			o.hidden[by] = append(o.hidden[by], text)
		} else if !taken[name] && !o.refuses(name) && !o.wouldErase(cfg, name) {
			list = append(list, config.Secondary{Zone: text, Primaries: primaries[by]})
		}
	}
	list = append(list, sec.findHeld(cfg, list)...)
	return append(list, sec.unlisted(cfg, list, owners)...)
}

// Follow updates the set of secondary zones from the catalogs and cfg. A non-nil cfg is
// installed under the lock, so that an older configuration can't replace a newer one.
func (sec *Secondary) Follow(cfg *config.Config) error {
	sec.following.Lock()
	defer sec.following.Unlock()
	if cfg == nil {
		cfg = sec.Settings.Config()
	} else {
		sec.holdRemovals(cfg)
	}
	sec.readServed(cfg)
	now := sec.ownership(cfg)
	list := sec.wantedSecondaries(cfg, now.Owners)
	r, err := settings.NewZones(cfg, list)
	if err != nil {
		return err
	}
	old := sec.zones
	sec.noteUnwanted(cfg, r)
	sec.Settings.Set(cfg, r)
	sec.mu.Lock()
	for apex := range sec.catalogs {
		if !cfg.Consumes(apex.String()) {
			// Discard the catalog's state, so that it starts clean if it is added back.
			sec.endForced(apex)
			delete(sec.catalogs, apex)
		}
	}
	sec.owners = now.Owners
	sec.mu.Unlock()
	sec.logClashes(now)
	labels := labelsOf(cfg, list, now.Owners)
	reset, moved := map[wire.Domain]bool{}, map[wire.Domain]zonestore.Member{}
	for _, name := range now.Reset {
		reset[name] = labels[name].Label != ""
	}
	for _, name := range now.Moved {
		if labels[name].Label != "" {
			moved[name] = labels[name]
			delete(labels, name)
		}
	}
	// A member that was reset loses its stored data.
	isReset := func(z config.Secondary) bool { return reset[zonefile.Apex(z.Zone)] }
	again := slices.DeleteFunc(slices.Clone(old), isReset)
	if len(again) < len(old) {
		sec.setSecondaries(slices.DeleteFunc(slices.Clone(list), isReset))
		sec.dropSecondaries(old, again, func(wire.Domain) bool { return false })
	}
	sec.storeLabels(labels, false)
	sec.setSecondaries(list)
	sec.leaving = slices.Concat(sec.leaving, again)
	for name := range moved {
		// Serials from different providers can't be compared.
		_ = sec.refresher.Retransfer(name, true) // the zone was just added
	}
	sec.storeLabels(moved, true)
	sec.logSecondaries(len(old))
	return nil
}

// noteUnwanted marks the secondary zones that next omits and no file provides. They are served until
// DropLeaving runs, and must not be treated as local zones meanwhile.
func (sec *Secondary) noteUnwanted(cfg *config.Config, next *settings.Zones) {
	all := map[wire.Domain]bool{}
	maps.Copy(all, sec.unwanted)
	for apex := range sec.Settings.Zones().Primaries {
		if !next.Secondary(apex) && !sec.isLocal(cfg, apex) {
			all[apex] = true
		}
	}
	sec.unwanted = all
	sec.Settings.SetUnwanted(all)
}

// DropLeaving stops serving secondary zones that are no longer wanted. It runs after the zone files
// are read, because a file may now provide the zone. The caller holds the lock on reloads.
//
// It returns the zones that stay in the store. After a configuration change (edited), all of them
// stay. A member removed from a catalog is deleted (RFC 9432 5.3) unless other zones depend on it.
func (sec *Secondary) DropLeaving(edited bool) (kept []wire.Domain) {
	sec.following.Lock()
	defer sec.following.Unlock()
	kept = sec.dropSecondaries(sec.leaving, sec.zones, func(apex wire.Domain) bool {
		return edited || len(sec.Publisher.Programs.Dependents(apex)) > 0
	})
	sec.leaving = nil
	sec.Settings.SetUnwanted(nil)
	if len(sec.unwanted) > 0 { // members notice new settings by their identity
		sec.Settings.Set(sec.Settings.Config(), sec.Settings.Zones().With(nil))
	}
	for apex := range sec.unwanted {
		if sec.Publisher.Serving(apex) != nil {
			sec.Publisher.State.Refresh() // a file has taken over
		}
	}
	sec.unwanted = nil
	return kept
}

// logClashes logs each zone that appears in multiple catalogs, unless it was already logged.
func (sec *Secondary) logClashes(now catalog.Ownership) {
	for i, name := range now.Clashes {
		if slices.Contains(sec.clashes, name) {
			continue
		}
		if i >= humanize.MaxListed {
			break
		}
		sec.Log.Error("zone is listed in multiple catalogs and stays in its current one: "+
			"to move the zone, remove it from the current catalog or add a change-of-ownership (coo) record that "+
			"points to the new catalog (RFC 9432 4.4.1)", "event", "catalog-member-duplicated",
			"zone", name.String(), "catalog", now.Owners[name].Catalog.String())
	}
	sec.clashes = now.Clashes
}

// TakeOver stops transferring catalog members that now have a file, so that they are published as
// local zones. Those whose file is gone are transferred, and stay in service meanwhile.
func (sec *Secondary) TakeOver(results []zonedir.Result) error {
	// Wait for members that are being added, which did not see these files.
	sec.following.Lock()
	rules := sec.Settings.Zones()
	sec.following.Unlock()
	if !slices.ContainsFunc(results, func(r zonedir.Result) bool {
		memberGotFile := r.Zone != nil && rules.Secondary(r.Apex) && !rules.Lists(r.Apex)
		return memberGotFile || (r.Gone && sec.Catalogued(r.Apex))
	}) {
		return nil
	}
	return sec.Follow(nil)
}

// A catalog is stored before its members are reset or moved, and the server may stop in between.
// Each copy is therefore stored with the catalog and label that it was transferred under, and the
// first Follow after a start finishes the work.

// storedOwners returns the owners of the stored copies. A copy without a stored label is left out,
// and keeps its data under whatever label it has now.
func storedOwners(store *zonestore.Store) map[wire.Domain]catalog.Owner {
	owners := map[wire.Domain]catalog.Owner{}
	zones, _ := store.Zones() // persist.Store.PreviousZones reports the error
	for i := range zones {
		if z := &zones[i]; z.Member.Label != "" && z.Removed.IsZero() && publish.WasTransferred(z) {
			owners[z.Apex] = catalog.Owner{Catalog: z.Member.Catalog, Member: catalog.Member{Name: z.Apex, ID: z.Member.Label}}
		}
	}
	return owners
}

// labelsOf returns the catalog entry of each secondary zone in list. It is zero for a configured
// zone, which catalogs can't affect (RFC 9432 5.2).
func labelsOf(cfg *config.Config, list []config.Secondary, owners map[wire.Domain]catalog.Owner) map[wire.Domain]zonestore.Member {
	labels := make(map[wire.Domain]zonestore.Member, len(list))
	for i := range list {
		apex := zonefile.Apex(list[i].Zone)
		labels[apex] = zonestore.Member{Catalog: owners[apex].Catalog, Label: owners[apex].ID}
	}
	for _, z := range cfg.Secondaries() {
		labels[zonefile.Apex(z.Zone)] = zonestore.Member{}
	}
	return labels
}

// storeLabels stores the catalog entries of zones. It first writes any pending request for a full
// transfer if flush is set, since the new entry removes the last trace of a move.
func (sec *Secondary) storeLabels(labels map[wire.Domain]zonestore.Member, flush bool) {
	if len(labels) == 0 {
		return
	}
	var err error
	if flush {
		err = sec.store.DB.FlushTimers()
	}
	if err == nil {
		err = sec.store.DB.SetMembers(labels)
	}
	if err != nil {
		sec.store.CountError()
		sec.Log.Warn("cannot store catalog member labels: members may be transferred again after a restart",
			"event", "labels-store-failed", "error", err)
	}
}
