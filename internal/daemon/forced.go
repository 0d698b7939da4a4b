package daemon

import (
	"strconv"
	"time"

	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/zonestore"
)

// geodns reload --force returns before a consumed catalog is transferred, so the command is stored
// until then. Its value is the serial of the version to replace, so it applies to one change only.

const (
	kindForced = "forced"
	// forcedLifetime is how long a stored command survives restarts. If the primary withdrew the
	// rejected version, the next one may come months later and must be checked.
	forcedLifetime = 24 * time.Hour
)

func forcedKey(apex string) zonestore.Key {
	name := wire.NameString([]byte(apex))
	return zonestore.Key{Zone: name, Subject: "catalog", Name: name, Kind: kindForced}
}

func forcedValue(c *catalog.Catalog) string { return strconv.FormatUint(uint64(c.Serial), 10) }

// setForced lets a catalog's next version bypass the limits. The caller holds d.sync.mu.
func (d *instance) setForced(apex string) error {
	d.sync.forced[apex] = true
	c := d.sync.catalogs[apex]
	if c == nil || d.store == nil {
		return nil
	}
	err := d.store.PutEntry(zonestore.Entry{Key: forcedKey(apex), Value: forcedValue(c), Until: time.Now().Add(forcedLifetime)})
	if err != nil {
		d.storeErrors.Add(1)
	}
	return err
}

// endForced undoes setForced. The caller holds d.sync.mu.
func (d *instance) endForced(apex string) {
	if d.sync.forced[apex] {
		delete(d.sync.forced, apex)
		d.forgetForced(forcedKey(apex))
	}
}

func (d *instance) forgetForced(key zonestore.Key) {
	if d.store != nil && d.store.ReplaceEntries(nil, []zonestore.Key{key}) != nil {
		d.storeErrors.Add(1) // restoreForced deletes it once the catalog has changed
	}
}

// restoreForced loads the stored commands. It runs after the stored catalogs are read.
func (d *instance) restoreForced() {
	states, _ := d.store.Entries() // any error was reported when drains were loaded
	d.sync.mu.Lock()
	defer d.sync.mu.Unlock()
	for _, s := range states {
		if s.Kind != kindForced {
			continue
		}
		if c := d.sync.catalogs[apexOf(s.Zone)]; c != nil && s.Value == forcedValue(c) && time.Now().Before(s.Until) {
			d.sync.forced[apexOf(s.Zone)] = true
		} else {
			d.forgetForced(s.Key)
		}
	}
}
