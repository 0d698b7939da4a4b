package publish

import (
	"encoding/binary"
	"slices"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// This stage gives a version its query ACL. Only loading a file widens one, because only then are the records and the
// configuration known to belong together.

// carriesQueryACL reports whether the query ACL can be one of the version's records. Otherwise each server stores its own.
func (d *draft) carriesQueryACL() bool {
	switch {
	case !canCarryStamp(d.zone), d.rules.isCatalog():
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
	d.queryACL = queryACL{list: d.rules.Access.Within(d.file.Awaited)}
	if p.o.Offline {
		return nil
	}
	d.queryACL.list = d.queryACL.list.Within(p.listOfHeldParent(d))
	was := p.QueryACLs.of(d.cur)
	switch {
	case d.file.Reapply, d.startsAfresh && !p.QueryACLs.IsInherited(d.apex), was.list == nil:
	case was.pinned && d.fileIsUnchanged(), d.fileIsRolledBack() && p.QueryACLs.Discloses(d.cur, d.queryACL.list):
		d.queryACL = was // the configuration is meant for the file, which does not have these records
	case was.pinned && d.source.Modified && len(Difference(d.file.Zone, d.zone).Add) > 0:
		// The rollback may have restored dynamic records, and they outlast an edit of the file.
		d.queryACL = queryACL{list: was.list.Within(d.queryACL.list), pinned: true}
	case p.QueryACLs.IsInherited(d.apex):
		d.queryACL.list = was.list.Within(d.queryACL.list)
	}
	var carried queryACL
	if d.carriesQueryACL() {
		carried = d.queryACL
	}
	return d.apply(setQueryACL(d.zone, carried))
}

// restrictEdit narrows the query ACL of an update, a rollback or a restored zone to the query-allow in force, which is newer
// than the carried one while the file is refused.
func (p *Publisher) restrictEdit(d *draft) error {
	if d.origin != fromServer || !d.fresh || d.version.Origin == zonestore.FromTransfer {
		return nil
	}
	foreign := p.QueryACLs.Memory(d.apex).Foreign // that list must not reach the members as ours
	addsRecords := d.edited || d.mode == storeBestEffort
	needed := foreign || (addsRecords && !d.rules.Access.IsPublic())
	if !needed || !d.carriesQueryACL() {
		return nil
	}
	a := p.QueryACLs.of(d.zone)
	a.list = p.QueryACLs.narrow(d.apex, a.list, d.rules.Access)
	return d.applyUnsteered(setQueryACL(d.zone, a))
}

// typeFileSerial is the record that holds the serial of a strict zone's file, while a new query ACL or Renew keeps the served serial
// ahead of it. The operator cannot know that, so the file's next serial must still be accepted.
const typeFileSerial wire.Type = 65305

// noteFileSerial adds, renews or removes that record.
func (d *draft) noteFileSerial() error {
	var data []byte
	if own := d.file.Zone.Serial(); d.rules.Strict && d.cur != nil && !wire.NewerSerial(own, d.cur.Serial()) && canCarryStamp(d.zone) {
		data = besideStamp(d.cur, typeFileSerial)
		usesUpSerial := data == nil && hashQueryACL(d.zone) != hashQueryACL(d.cur)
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

// changesOnlyQueryACL reports whether c has no other effect on z.
func changesOnlyQueryACL(z *zone.Zone, c *zone.Changeset) bool {
	isOther := func(rr wire.RR) bool { return !lineage.IsOwner(z.Apex(), rr.Owner) || rr.Type == lineage.Type }
	return !c.Empty() && !slices.ContainsFunc(c.Del, isOther) && !slices.ContainsFunc(c.Add, isOther)
}
