package publish

import (
	"encoding/binary"
	"slices"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// This stage gives a version its audience. Only loading a file widens one, because only then are the records and the
// configuration known to belong together.

// carriesAudience reports whether the audience can be one of the version's records. Otherwise each server stores its own.
func (d *draft) carriesAudience() bool {
	switch a := d.rules.Access; {
	case !canCarryStamp(d.zone), a != nil && a.Catalog:
		return false
	case d.rules.Term != 0, d.source.Modified:
		return true
	}
	// No other server needs the record, and it would spoil the file's own serial or digest.
	ownDigest := !d.rules.Sealed && len(digests(d.zone)) > 0
	return !d.rules.Strict && !ownDigest
}

// restrictFile gives the records of a file the query-allow in force.
func (p *Publisher) restrictFile(d *draft) error {
	if p.o.Offline {
		return nil
	}
	d.audience = audience{list: d.rules.Access.Within(d.file.Awaited)}
	was := p.Audiences.of(d.cur)
	switch {
	case d.file.Reapply, d.startsAfresh && !p.Audiences.IsInherited(d.apex), was.list == nil:
	case was.pinned && d.fileIsUnchanged(), d.fileIsRolledBack() && d.audience.list.IsPublic():
		d.audience = was // the configuration is meant for the file, which does not have these records
	case was.pinned && d.source.Modified && len(Difference(d.file.Zone, d.zone).Add) > 0:
		// The rollback may have restored dynamic records, and they outlast an edit of the file.
		d.audience = audience{list: was.list.Within(d.audience.list), pinned: true}
	case p.Audiences.IsInherited(d.apex):
		d.audience.list = was.list.Within(d.audience.list)
	}
	var carried audience
	if d.carriesAudience() {
		carried = d.audience
	}
	return d.apply(setAudience(d.zone, carried))
}

// restrictEdit narrows the audience of an update, a rollback or a restored zone to the query-allow in force, which is newer
// than the carried one while the file is refused.
func (p *Publisher) restrictEdit(d *draft) error {
	if d.origin != fromServer || !d.fresh || d.version.Origin == zonestore.FromTransfer {
		return nil
	}
	foreign := p.Audiences.Memory(d.apex).Foreign // that list must not reach the members as ours
	addsRecords := d.edited || d.mode == storeBestEffort
	needed := foreign || (addsRecords && !d.rules.Access.IsPublic())
	if !needed || !d.carriesAudience() {
		return nil
	}
	a := p.Audiences.of(d.zone)
	a.list = a.list.Within(d.rules.Access)
	return d.applyUnsteered(setAudience(d.zone, a))
}

// typeFileSerial is the record that holds the serial of a strict zone's file, while a new audience keeps the served serial
// ahead of it. The operator cannot know that, so the file's next serial must still be accepted.
const typeFileSerial wire.Type = 65305

// noteFileSerial adds, renews or removes that record.
func (d *draft) noteFileSerial() error {
	var data []byte
	if own := d.file.Zone.Serial(); d.rules.Strict && d.cur != nil && !wire.NewerSerial(own, d.cur.Serial()) && canCarryStamp(d.zone) {
		data = besideStamp(d.cur, typeFileSerial)
		usesUpSerial := data == nil && hashAudience(d.zone) != hashAudience(d.cur)
		if usesUpSerial || d.fileRaisesSerial() {
			data = binary.BigEndian.AppendUint32(nil, own)
		}
	}
	return d.apply(setBesideStamp(d.zone, typeFileSerial, data))
}

// fileRaisesSerial reports whether the file's serial is newer than the noted one.
func (d *draft) fileRaisesSerial() bool {
	noted := besideStamp(d.cur, typeFileSerial)
	return len(noted) == 4 && wire.NewerSerial(d.file.Zone.Serial(), binary.BigEndian.Uint32(noted))
}

// changesOnlyAudience reports whether c has no other effect on z.
func changesOnlyAudience(z *zone.Zone, c *zone.Changeset) bool {
	isOther := func(rr wire.RR) bool { return !lineage.IsOwner(z.Apex(), rr.Owner) || rr.Type == lineage.Type }
	return !c.Empty() && !slices.ContainsFunc(c.Del, isOther) && !slices.ContainsFunc(c.Add, isOther)
}
