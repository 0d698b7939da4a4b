package publish

import (
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
)

// begin creates a draft for each change, combining the zone file with any updates or rollbacks.
// contents maps each apex to the resulting zone, for compiling steering across zones. The caller
// must hold the zones' locks.
func (p *Publisher) begin(changes []Change) (drafts []*draft, contents map[wire.Domain]*zone.Zone) {
	drafts = make([]*draft, len(changes))
	contents = make(map[wire.Domain]*zone.Zone, len(changes))
	for i := range changes {
		d := p.draftOf(changes[i])
		d.edited = d.origin == fromFile
		drafts[i] = d
		if d.origin == fromFile {
			if d.err = p.readContent(d); d.err == nil {
				d.err = p.restrictFile(d)
			}
			contents[d.apex] = d.zone
		}
	}
	for _, d := range drafts { // aliases read the other zones
		if d.origin != fromFile || d.err != nil {
			continue
		}
		if d.err = p.expandFile(d, contents); d.err == nil {
			if d.aliases != nil && !d.source.Modified {
				d.expandedFile = d.zone
			}
			d.rebased, d.err = p.Signer.plan(d)
		}
		if d.err == nil && d.rebased { // another signer's signatures may have gone, and made room for the query ACL
			d.err = p.restrictFile(d)
		}
		contents[d.apex] = d.zone
	}
	return drafts, contents
}

// choice is where the records of a file's version come from.
type choice uint8

const (
	useFile     choice = iota
	keepCurrent        // a rollback or earlier updates stay until the file changes
	mergeBoth
)

// choose decides between a file and the current version.
func (d *draft) choose() choice {
	if d.cur == nil || !d.kept.source.Modified || d.startsAfresh {
		return useFile
	}
	// In fleet.servers, baselineFor can do without a stored baseline.
	canMerge := d.rules.Updates && (d.kept.baseline.stored || lineage.Of(d.cur).Term != 0)
	switch {
	case canMerge && !d.fileIsRolledBack():
		return mergeBoth
	case d.fileIsUnchanged() && (queryACLOf(d.cur).pinned || !d.fileIsCurrent()):
		return keepCurrent
	}
	return useFile
}

// fileIsUnchanged reports whether the file has been loaded for d.cur already, here or by a former primary.
func (d *draft) fileIsUnchanged() bool {
	loadedHere := d.file.FileHash != 0 && d.kept.source.FileHash == d.file.FileHash
	loadedElsewhere := d.kept.source.Inherited() && lineage.Of(d.cur).File == d.file.Zone.Digest()
	return !d.file.Reapply && (loadedHere || loadedElsewhere)
}

// fileIsRolledBack reports whether the file is unchanged since a rollback has undone its edits.
func (d *draft) fileIsRolledBack() bool {
	return d.fileIsUnchanged() && (d.kept.baseline.rewound == d.file.FileHash || lineage.Of(d.cur).Rewound)
}

// readContent reads what is stored, and sets d.zone and d.baseline as choose decides.
func (p *Publisher) readContent(d *draft) (err error) {
	d.kept, _ = p.Storage.storedState(d.apex)
	if d.cur == nil && d.kept.source.Modified {
		d.cur = p.Storage.loadNewest(d.apex)
	}
	d.startsAfresh = p.returnsPublic(d)
	ungranted := d.kept.source.Modified && !d.startsAfresh && p.Storage.HasUngrantedUpdates(d.cur)
	if d.startsAfresh {
		p.Storage.ungranted.Delete(d.apex)
	}
	d.rules.Updates = d.rules.Updates || ungranted
	d.zone = d.file.Zone
	d.program = d.file.Steering
	var nextBaseline *zone.Zone // nil if none needs to be stored
	switch d.choose() {
	case useFile:
		if d.needsBaseline() {
			nextBaseline = d.file.Zone
		}
	case keepCurrent:
		d.source.Modified = true
		d.zone = d.cur
		// The file is unchanged, so it can replace a missing baseline, unless its edits were rolled back.
		if d.rules.Updates && !d.kept.baseline.stored && !lineage.Of(d.cur).Rewound {
			nextBaseline = d.file.Zone
		}
		if d.kept.source.Sealed && !d.rules.Sealed { // ZONEMD was turned off
			d.zone, err = d.cur.Apply(&zone.Changeset{Del: digests(d.cur)})
		}
	case mergeBoth:
		d.source.Modified = true
		before := d.file.Zone
		if !d.fileIsBaseline() {
			before, d.guessed, err = p.Storage.baselineFor(d.cur, d.file.Zone)
		}
		if err == nil {
			var m merged
			m, err = p.Storage.merge(before, d.cur, d.file.Zone)
			d.zone, nextBaseline = m.next, m.baseline
			d.conflicts, d.standIns = m.conflicts, m.standIns
		}
		if ungranted && err == nil && undoUpdates(d.zone, d.file.Zone).Empty() { // the file now has them all
			d.source.Modified = false
			d.rules.Updates = false
			d.zone, nextBaseline = d.file.Zone, nil
			p.Storage.ungranted.Delete(d.apex)
		}
	}
	if err == nil && nextBaseline != nil {
		d.baseline, err = newBaseline(nextBaseline)
	}
	return err
}

// fileIsCurrent reports whether the file has the same records as d.cur, as it does after an export.
func (d *draft) fileIsCurrent() bool {
	file, _, err := WithSerial(d.file.Zone, d.cur.Serial())
	return err == nil && onlyGenerated(d.cur, dnssec.Diff(d.cur, file), d.kept.source.Sealed)
}

// onlyGenerated reports whether a change affects only _state records, the addresses of aliases, signatures made here
// and, if sealed is true, ZONEMD records.
func onlyGenerated(z *zone.Zone, c *zone.Changeset, sealed bool) bool {
	for _, rr := range slices.Concat(c.Del, c.Add) {
		if alias.Generated(z, rr.Owner, rr.Type) {
			continue
		}
		if !IsStateName(z, rr.Owner) && !(sealed && rr.Type == zonemd.Type) && !dnssec.Generated(z, rr.Owner, rr.Type) {
			return false
		}
	}
	return true
}
