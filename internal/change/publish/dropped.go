package publish

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Records that updates made may exist nowhere else, so whatever removes them must say so.

// Removed returns the records of before that after lacks, except for generated ones. A record whose
// TTL changed does not count.
func Removed(before, after *zone.Zone) []wire.RR {
	return slices.DeleteFunc(Authored(before, zone.Diff(before, after).Del), func(rr wire.RR) bool { return has(after, &rr) })
}

// dropped returns the records from updates or a former primary that publishing the file would
// delete, and the version that has them. The list may be incomplete if the store can't be read.
func (p *Publisher) dropped(d *draft) (gone []wire.RR, before *zone.Zone) {
	if d.startsAfresh {
		return nil, d.cur // Opening reports those updates
	}
	mayHaveUpdates := d.kept.source.Modified || d.rules.Updates
	if d.err != nil || p.o.Store == nil || !mayHaveUpdates {
		return nil, d.cur
	}
	if before = d.cur; before == nil && d.kept.whole && d.kept.source.FileHash != d.file.FileHash {
		before = p.Storage.loadNewest(d.apex) // the file changed while the server was stopped
	}
	if before == nil || d.zone == before {
		return nil, before
	}
	gone = without(Removed(before, d.zone), d.standIns) // the edit is meant to replace those
	// A member's merge baseline is a file that the former primary loaded, so it tells edits from updates.
	merges := d.rules.Member && d.rules.Updates && (d.kept.baseline.stored || d.source.Modified)
	if d.kept.source.Inherited() && !merges {
		return gone, before // the zone has never been loaded from a file
	}
	return p.Storage.Dynamic(before, gone), before
}

// leftovers returns the served records that a merge without the true baseline keeps, although the file lacks them.
// Those at the file's own names come first, because an edit probably meant to replace them.
func (d *draft) leftovers() []wire.RR {
	if !d.guessed || d.err != nil {
		return nil
	}
	var edited, others []wire.RR
	for _, rr := range Removed(d.zone, d.file.Zone) {
		if _, hasName := d.file.Zone.Find(rr.Owner); hasName {
			edited = append(edited, rr)
		} else {
			others = append(others, rr)
		}
	}
	return append(edited, others...)
}

// Has reports whether z has a record, with any TTL.
func Has(z *zone.Zone, rr *wire.RR) bool { return has(z, rr) }
