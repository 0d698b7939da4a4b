package files

import (
	"fmt"

	"geodns/internal/base/humanize"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
)

// When a primary becomes the consumer of a catalog, its files are gone before the catalog arrives.
// Their zones stay in service until it shows which of them are copies now.

// awaitedWarnings says which zones wait for a catalog. The caller holds the lock.
func (ld *Loader) awaitedWarnings() []string {
	catalog := ld.secondary.AwaitedCatalog()
	if catalog == "" {
		return nil
	}
	absent := ld.Dir.Absent()
	if len(absent) == 0 {
		return nil
	}
	return []string{
		fmt.Sprintf("still serving %s without a file until the catalog %s has been transferred", humanize.Count(len(absent), "zone"), catalog),
	}
}

// reviewAbsent decides again about the zones without a file, after a catalog has gained members.
func (ld *Loader) reviewAbsent() {
	ld.Serially(false, func(*control.Reload) ([]zonedir.Result, error) {
		absent := ld.Dir.Absent()
		if len(absent) == 0 || ld.Paused.Load() {
			return nil, nil
		}
		return ld.Load(Options{ScanOptions: zonedir.ScanOptions{All: true, Names: absent}})
	})
}

// replaced reports whether a zone whose file is gone stays in service from another source.
func (ld *Loader) replaced(r *zonedir.Result) bool {
	rules := ld.Settings.Zones()
	return r.Gone && (rules.Lists(r.Apex) || rules.Secondary(r.Apex))
}
