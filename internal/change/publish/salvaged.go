package publish

import (
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// Salvaged is a dynamic zone that replaces a version lost to store corruption.
type Salvaged struct {
	Zone *zone.Zone
	// File is its zone file, or nil if that is missing or refused. FileHash is 0 if it is missing.
	File     *zone.Zone
	FileHash uint64
	// FromFile is true if Zone has the file's records, not those from the store.
	FromFile bool
	// Parent is the stored version that Zone continues. It is zero with FromFile.
	Parent lineage.Version
}

// survivor returns the baseline that has survived with the salvaged records, if a file made it.
func (p *Publisher) survivor(s Salvaged) storedBaseline {
	info, _ := p.o.Store.Zone(s.Zone.Domain()) // on error, there is none
	b := baselineOf(info.Seed)
	if s.FromFile || b.guessed {
		return storedBaseline{}
	} else if b.stored && b.digest == 0 && info.Seed.Serial == 0 && s.File != nil {
		return storedBaseline{} // format 1.6 marked a guess by this serial
	}
	return b
}

// CompareSalvaged returns what merging the file will change, and the changes from the result to the file. Those
// come from updates or from the lost version: the store cannot tell which.
func (p *Publisher) CompareSalvaged(s Salvaged) (edits, rest *zone.Changeset, err error) {
	if s.File == nil {
		return &zone.Changeset{}, &zone.Changeset{}, nil
	}
	m := merged{next: s.Zone}
	if b := p.survivor(s); b.stored && !b.transferred && b.rewound != s.FileHash {
		before, _, err := p.o.Store.ContentZone(s.Zone.Domain(), zonestore.Seed)
		if err == nil {
			m, err = p.Storage.merge(before, s.Zone, s.File)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return Difference(s.Zone, m.next), Difference(m.next, s.File), nil
}

// Reinstate serves a salvaged zone. The next Publish of its file merges the edits since the baseline, and
// edited says whether there are any. Steering problems are passed to report.
func (p *Publisher) Reinstate(s Salvaged, edited bool, by string, report func([]steer.Problem)) (err error) {
	switch b := p.survivor(s); {
	case b.transferred:
		s.File, s.FileHash = nil, 0 // the zone stays inherited, because this checkout may be stale
	case b.stored:
	case s.File != nil:
		err = p.Storage.StoreBaseline(s.File)
	default: // without one, the repaired file would replace the dynamic records
		err = p.Storage.keepBaseline(&baseline{Zone: guessBaseline(s.Zone), guessed: true})
	}
	// The merge may be refused, and a stamp would make the next primary skip the file.
	if err == nil && s.File != nil && !edited {
		s.Zone, err = p.withFile(s.Zone, s.File)
	}
	if err == nil {
		p.install(s.Zone, nil, zonestore.Version{Origin: zonestore.FromCommand, By: by}, basis{s.FileHash, s.Parent}, report)
	}
	return err
}
