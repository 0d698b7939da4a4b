package files

import (
	"fmt"
	"slices"

	"geodns/internal/change/zonedir"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/server/control"
	"geodns/internal/steer/world"
)

// After a promotion, geodns pull brings the zones in line with git. What only the former primary's checkout had must not
// vanish without a word.

// findUncommitted warns if a held file that is being accepted replaces one that was edited by hand.
func (ld *Loader) findUncommitted(r *zonedir.Result) {
	stamp := lineage.Of(ld.Publisher.Serving(r.Apex))
	if stamp.Uncommitted && stamp.File != r.Zone.Digest() {
		r.Warn(ruleGivenUp, "this file replaces one that was edited in the former primary's checkout, so uncommitted edits may be lost",
			"see geodns status for the names and a copy of the zone")
	}
}

// reportGivenUp passes on the zones that findUncommitted has warned of, once they are published.
func (ld *Loader) reportGivenUp(results []zonedir.Result, before *world.Table) {
	for i := range results {
		r := &results[i]
		warned := slices.ContainsFunc(r.Findings, func(f zonefile.Finding) bool { return f.Rule == ruleGivenUp })
		if warned && r.Zone != nil && ld.GaveUp != nil {
			ld.GaveUp(before.Get(r.Apex).Zone, ld.Publisher.Serving(r.Apex))
		}
	}
}

// FileDeleted removes a zone that is served without a file, under the same limits as if the file had been deleted here.
func (ld *Loader) FileDeleted(apex []byte) control.Reload {
	return ld.Serially(false, func(*control.Reload) ([]zonedir.Result, error) {
		name, z := wire.NameString(apex), ld.Publisher.Serving(apex)
		if !slices.Contains(ld.Fileless(), name) || ld.store.DB == nil {
			return nil, nil
		}
		if lineage.Of(z).Uncommitted {
			return nil, nil // git's deletion may be of an earlier file; the status goes on reporting the zone
		}
		info, err := ld.store.DB.Zone(apex)
		if err != nil {
			return nil, fmt.Errorf("cannot remove %s: %w", name, err)
		}
		ld.Dir.Expect(ld.store.GuessFileName(&info), apex, 0)
		return ld.Load(Options{})
	})
}
