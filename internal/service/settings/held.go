package settings

import (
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
	files := sync.OnceValue(zonedir.NewFinder(zonesDir, zonedir.Layout{Names: next.FileNames(), Detect: next.DetectZones}).Zones)
	return slices.DeleteFunc(was.DroppedSecondaries(next), func(s config.Secondary) bool { return files()[zonefile.Apex(s.Zone)] })
}
