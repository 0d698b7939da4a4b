package secondary

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/limit"
	"geodns/internal/base/problem"
	"geodns/internal/base/storelayout"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/persist"
)

// consumed is the state of one consumed catalog.
type consumed struct {
	last *catalog.Catalog // its latest version, or nil
	// held is why its newest version was refused. forced lets the next one bypass the limits.
	held   error
	forced bool
	// mayReplace lists the members, by apex, that may replace a removed local zone with updates. Each has the time of the
	// version to replace, so that the permission applies once. It is not stored: after a restart, the operator confirms again.
	mayReplace map[wire.Domain]time.Time
	dropped    map[wire.Domain]bool // the members, by apex, that the refused version no longer lists
	skipped    [3]problem.Problem   // warnings about members that are not served; see overlaps
}

// edit changes a catalog's state. The caller holds sec.mu.
func (sec *Secondary) edit(apex wire.Domain, change func(*consumed)) {
	c := sec.catalogs[apex]
	change(&c)
	sec.catalogs[apex] = c
}

// lastCatalog returns the latest version of a consumed catalog, or nil.
func (sec *Secondary) lastCatalog(apex wire.Domain) *catalog.Catalog {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	return sec.catalogs[apex].last
}

// acceptCatalog validates a new version of a consumed catalog. On error, the last good version
// stays in use (RFC 9432 5.1), and stays in the store so that it survives a restart.
func (sec *Secondary) acceptCatalog(z *zone.Zone) error {
	c, problems := sec.lastCatalog(z.Domain()).Next(z)
	if c == nil {
		return fmt.Errorf("invalid catalog: %w; fix it on the primary", problems[0])
	}
	sec.mu.Lock()
	defer sec.mu.Unlock()
	apex := z.Domain()
	// A catalog that is already over the limit may still change, but not grow.
	if most, old := sec.Settings.Config().Limits.CatalogZones, sec.catalogs[apex].last; len(c.Members) > most &&
		(old == nil || len(c.Members) > len(old.Members)) {
		sec.Reached.Add(limit.CatalogZones)
		sec.endForced(apex)
		err := fmt.Errorf(
			"the catalog lists %d zones, but the limit is %d; if that is intended, %s",
			len(c.Members), most, sec.Settings.Workflows().Config.Apply("raise limits.catalog-zones"))
		sec.hold(c, err)
		return err
	}
	if sec.catalogs[apex].forced || sec.primaryHasJudged(z) {
		return nil
	}
	policy := sec.Settings.Config().Mistakes()
	err := catalog.CheckLoss(sec.catalogs[apex].last, c, policy.ShrinkLimit, policy.ForceHere())
	if err != nil {
		sec.Reached.Add(limit.ZonesLost)
		sec.hold(c, err)
	}
	return err
}

// hold records why a version of a catalog was refused. The caller holds sec.mu.
func (sec *Secondary) hold(refused *catalog.Catalog, why error) {
	sec.edit(refused.Apex, func(c *consumed) {
		c.held = why
		c.dropped = map[wire.Domain]bool{}
		for _, m := range catalog.Compare(c.last, refused).Removed {
			c.dropped[m.Name] = true
		}
	})
}

// isRefusal reports whether apex is a catalog whose newest version was refused, and err is that refusal.
func (sec *Secondary) isRefusal(apex wire.Domain, err error) bool {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	held := sec.catalogs[apex].held
	return held != nil && errors.Is(err, held)
}

// Dropped reports whether a zone is only still here because the version of its catalog that removes it was refused.
func (sec *Secondary) Dropped(apex wire.Domain) bool {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	return sec.catalogs[sec.owners[apex].Catalog].dropped[apex]
}

// Force overrides the safety limits for catalogs that acceptCatalog rejected, and returns a
// message for each one that is transferred again.
func (sec *Secondary) Force() (fetched []string) {
	sec.mu.Lock()
	held := slices.DeleteFunc(slices.Collect(maps.Keys(sec.catalogs)), func(apex wire.Domain) bool { return sec.catalogs[apex].held == nil })
	for _, apex := range held {
		if err := sec.setForced(apex); err != nil {
			fetched = append(fetched,
				fmt.Sprintf("cannot store --force for catalog %s: %v; repeat the command if the server restarts before the transfer",
					apex.String(), err))
		}
	}
	sec.mu.Unlock()
	for _, apex := range held {
		if err := sec.refresher.Retransfer(apex, false); err == nil {
			fetched = append(fetched, "catalog "+apex.String()+
				" is being fetched again: zones that it no longer lists will be removed")
		}
	}
	return append(fetched, sec.forceReplacements()...)
}

// readCatalog records a version of a consumed catalog and returns the changes to its members.
func (sec *Secondary) readCatalog(z *zone.Zone) (changes catalog.Changes) {
	c, problems := sec.lastCatalog(z.Domain()).Next(z)
	for _, p := range problems[:min(len(problems), humanize.MaxListed)] {
		sec.Log.Error("catalog zone has errors: fix it on the primary", "event", "catalog-invalid",
			"catalog", wire.NameString(z.Apex()), "problem", p.Error())
	}
	if c == nil {
		return changes
	}
	sec.mu.Lock()
	defer sec.mu.Unlock()
	apex := z.Domain()
	sec.endForced(apex)
	changes = catalog.Compare(sec.catalogs[apex].last, c)
	if sec.catalogs[apex].last == nil || len(changes.Added) > 0 {
		sec.Listed.Wake()
	}
	sec.edit(apex, func(x *consumed) {
		x.last = c
		x.held = nil
		x.dropped = nil
	})
	return changes
}

// readServed reads newly consumed catalogs that were already served as ordinary secondary zones.
// Waiting for their next version could take months.
func (sec *Secondary) readServed(cfg *config.Config) {
	for i := range cfg.Catalog.Consume {
		apex := zonefile.Apex(cfg.Catalog.Consume[i].Zone)
		z := sec.Publisher.Serving(apex)
		if z == nil || !sec.Settings.Secondary(apex) || !sec.storedCopy(apex) {
			continue
		}
		if last := sec.lastCatalog(apex); last == nil || last.Serial != z.Serial() {
			sec.readCatalog(z)
		}
	}
}

// geodns reload --force returns before a consumed catalog is transferred, so the command is stored
// until then. Its value is the serial of the version to replace, so it applies to one change only.

// forcedLifetime is how long a stored command survives restarts. If the primary withdrew the
// rejected version, the next one may come months later and must be checked.
const forcedLifetime = 24 * time.Hour

func forcedValue(c *catalog.Catalog) string { return strconv.FormatUint(uint64(c.Serial), 10) }

// setForced lets a catalog's next version bypass the limits. The caller holds sec.mu.
func (sec *Secondary) setForced(apex wire.Domain) error {
	sec.edit(apex, func(c *consumed) { c.forced = true })
	c := sec.catalogs[apex].last
	if c == nil {
		return nil
	}
	mark := persist.Mark{Value: forcedValue(c), Until: time.Now().Add(forcedLifetime)}
	sec.store.Marks(storelayout.Forced).Set(apex, mark)
	return sec.store.SaveMarks()
}

// endForced undoes setForced. The caller holds sec.mu.
func (sec *Secondary) endForced(apex wire.Domain) {
	if sec.catalogs[apex].forced {
		sec.edit(apex, func(c *consumed) { c.forced = false })
		sec.store.Marks(storelayout.Forced).Clear(apex)
		_ = sec.store.SaveMarks() // else restoreForced clears it once the catalog has changed
	}
}

// restoreForced loads the stored commands. It runs after the stored catalogs are read.
func (sec *Secondary) restoreForced() {
	sec.mu.Lock()
	defer sec.mu.Unlock()
	marks := sec.store.Marks(storelayout.Forced)
	for name, s := range marks.All() {
		if c := sec.catalogs[name].last; c != nil && s.Value == forcedValue(c) && time.Now().Before(s.Until) {
			sec.edit(name, func(c *consumed) { c.forced = true })
		} else {
			marks.Clear(name)
		}
	}
}
