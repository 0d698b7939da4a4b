package files

import (
	"fmt"
	"slices"

	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
)

// After a promotion, geodns pull brings the zones in line with git. What only the former primary's checkout had must not
// vanish without a word.

// Committed notes that this checkout had a file from git, which the primary may have loaded before it was committed.
func (ld *Loader) Committed(apex wire.Domain, file zone.Digest) {
	ld.zones.Edit(apex, func(z *zoneState) { z.committed = file })
}

// uncommitted reports whether a zone comes from a former primary's file that git may not have.
func (ld *Loader) uncommitted(apex wire.Domain) bool {
	stamp := lineage.Of(ld.Publisher.Serving(apex))
	return stamp.Uncommitted && stamp.File != ld.zones.Get(apex).committed && ld.Publisher.Storage.Inherited(apex)
}

// findUncommitted warns if a file replaces such a one.
func (ld *Loader) findUncommitted(r *zonedir.Result) {
	if ld.uncommitted(r.Apex) && lineage.Of(ld.Publisher.Serving(r.Apex)).File != r.Zone.Digest() {
		r.Warn(ruleGivenUp, "this file replaces one that was edited in the former primary's checkout, so uncommitted edits may be lost",
			"if any are, geodns status names them, and a copy of the zone")
	}
}

// reportGivenUp passes on the zones that findUncommitted has warned of, once they are published.
func (ld *Loader) reportGivenUp(results []zonedir.Result, before *snapshot.Table) {
	for i := range results {
		r := &results[i]
		warned := slices.ContainsFunc(r.Findings, func(f zonefile.Finding) bool { return f.Rule == ruleGivenUp })
		if warned && r.Zone != nil && ld.GaveUp != nil {
			ld.GaveUp(before.Named(r.Apex).Zone, ld.Publisher.Serving(r.Apex))
		}
	}
}

// Deleted removes those of the named zones that are served without a file, under the same limits as if their files had
// been deleted here.
func (ld *Loader) Deleted(names []string) control.Reload {
	deleted := map[wire.Domain]bool{}
	for _, name := range names {
		deleted[zonefile.Apex(name)] = true
	}
	return ld.Serially(false, func(*control.Reload) ([]zonedir.Result, error) {
		if len(names) == 0 || !ld.Settings.Role().Phase.Writes() || ld.unread.Load() {
			return nil, nil
		}
		for _, name := range ld.Fileless() {
			// What git has deleted may be an earlier file than an uncommitted one.
			if apex := zonefile.Apex(name); deleted[apex] && !ld.uncommitted(apex) {
				info, err := ld.store.DB.Zone(apex)
				if err != nil {
					return nil, fmt.Errorf("cannot remove %s: %w", name, err)
				}
				ld.Dir.Expect(ld.store.GuessFileName(&info), apex, 0)
			}
		}
		defer ld.primary.Catalog.Rebuild()
		return ld.Load(Options{})
	})
}
