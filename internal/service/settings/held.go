package settings

import (
	"maps"
	"slices"
	"sync"

	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
)

// Each server holds these changes of the configuration by itself, and geodns diff foretells them.

// RemovalHarm follows "this change".
const RemovalHarm = "removes the secondary zone, so its clients get REFUSED"

// FindHeldRemovals returns the secondary zones of a configuration whose removal by next needs a confirmation.
func FindHeldRemovals(was, next *config.Config, zonesDir string) []config.Secondary {
	// Both settings count, because the same mistake may have deleted risky-changes.
	if !was.RefusesRisky() && !next.RefusesRisky() {
		return nil
	}
	// The directory is read, because the file that replaces a copy arrives with the configuration, and followers load no files.
	files := sync.OnceValue(newFinder(zonesDir, next).Zones)
	return slices.DeleteFunc(was.DroppedSecondaries(next), func(s config.Secondary) bool { return files()[zonefile.Apex(s.Zone)] })
}

// FindStrayLists returns the names of the entries that have a query-allow, and match no zone.
// Only files count, because a zone whose file was renamed is still served under its old name.
func FindStrayLists(cfg *config.Config) (names []string) {
	if !slices.ContainsFunc(cfg.ZoneList, config.Zone.HasPrivateList) {
		return nil // without reading the directory
	}
	for _, z := range cfg.UnservedZones(maps.Keys(newFinder(cfg.Zones, cfg).Zones())) {
		if z.HasPrivateList() {
			names = append(names, z.Name)
		}
	}
	return names
}

func newFinder(dir string, cfg *config.Config) *zonedir.Finder {
	return zonedir.NewFinder(dir, zonedir.Layout{Names: cfg.FileNames(), Detect: cfg.DetectZones})
}
