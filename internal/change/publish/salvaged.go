package publish

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// Salvaged is a dynamic zone that replaces a version lost to store corruption.
type Salvaged struct {
	Zone *zone.Zone
	// File is its zone file, or nil if that is missing or broken. Source is the file's hash.
	File   *zone.Zone
	Source uint64
	// FromFile is true if Zone has the file's records, not those from the store.
	FromFile bool
}

// hasBaseline reports whether the merge baseline has survived with the records, so that the file's later edits are known.
func (p *Publisher) hasBaseline(s Salvaged) bool { return !s.FromFile && p.last(s.Zone.Apex()).seeded }

// Unmerged returns the file's records that the zone lacks, and that merging the file will not add. An update
// may have deleted them, or the lost version may have added them: the store cannot tell.
func (p *Publisher) Unmerged(s Salvaged) []wire.RR {
	if s.File == nil {
		return nil
	}
	list := slices.DeleteFunc(Difference(s.Zone, s.File).Add, func(rr wire.RR) bool {
		_, served := find(s.Zone, &rr)
		return served || rr.Type == wire.TypeSOA
	})
	if p.hasBaseline(s) {
		list, _ = p.SplitByMerge(s.Zone, list)
	}
	return list
}

// Reinstate serves a salvaged zone. The next Publish of its file merges the edits since the baseline. If that is
// lost too, the file becomes the baseline. Steering problems are passed to report.
func (p *Publisher) Reinstate(s Salvaged, by string, report func([]steer.Problem)) (err error) {
	if s.File != nil {
		if !p.hasBaseline(s) {
			if err = p.StoreSeed(s.File); err != nil {
				return err
			}
		}
		if s.Zone, err = p.withFile(s.Zone, s.File); err != nil {
			return err
		}
	}
	p.install(s.Zone, nil, zonestore.Version{Origin: zonestore.FromCommand, By: by}, s.Source, report)
	return nil
}
