package publish

import (
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// Salvaged is a dynamic zone that replaces a version lost to store corruption.
type Salvaged struct {
	Zone *zone.Zone
	// File is its zone file, or nil if that is missing or refused. Source is the file's hash, or 0 if it is missing.
	File   *zone.Zone
	Source uint64
	// FromFile is true if Zone has the file's records, not those from the store.
	FromFile bool
}

// hasBaseline reports whether the merge baseline has survived with the records, so that the file's later edits are known.
func (p *Publisher) hasBaseline(s Salvaged) bool {
	return !s.FromFile && !p.MergeOnlyAdds(s.Zone.Apex())
}

// CompareSalvaged returns what merging the file will change, and the changes from the result to the file. Those
// come from updates or from the lost version: the store cannot tell which.
func (p *Publisher) CompareSalvaged(s Salvaged) (edits, rest *zone.Changeset, err error) {
	if s.File == nil {
		return &zone.Changeset{}, &zone.Changeset{}, nil
	}
	merged := s.Zone
	if p.hasBaseline(s) && p.last(s.Zone.Apex()).rewound != s.Source {
		if merged, _, _, err = p.merge(s.Zone, s.File, false); err != nil {
			return nil, nil, err
		}
	}
	return Difference(s.Zone, merged), Difference(merged, s.File), nil
}

// Reinstate serves a salvaged zone. The next Publish of its file merges the edits since the baseline, and
// edited says whether there are any. Steering problems are passed to report.
func (p *Publisher) Reinstate(s Salvaged, edited bool, by string, report func([]steer.Problem)) (err error) {
	switch {
	case p.hasBaseline(s):
	case s.File != nil:
		err = p.StoreSeed(s.File)
	case !p.last(s.Zone.Apex()).seeded:
		err = p.StoreSeed(bareSeed(s.Zone)) // or the repaired file would replace the dynamic records
	}
	// The merge may be refused, and a stamp would make the next primary skip the file.
	if err == nil && s.File != nil && !edited {
		s.Zone, err = p.withFile(s.Zone, s.File)
	}
	if err == nil {
		p.install(s.Zone, nil, zonestore.Version{Origin: zonestore.FromCommand, By: by}, s.Source, report)
	}
	return err
}
