package publish

import (
	"errors"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// On a server in fleet.servers, each version that is made here gets a lineage.Stamp. A zone that was
// signed elsewhere cannot carry one.

// TakeoverLead is how far a serial jumps when the former primary did not hand over. That server may have
// given later serials to secondaries, which would ignore another version under the same number.
const TakeoverLead = 100_000

// ErrHeld means that the server's role does not allow a change at the moment.
var ErrHeld = errors.New("this server is not accepting changes as the primary; see geodns status")

// Standing is what the role of this server allows. It is zero without fleet.servers.
type Standing struct {
	lineage.Writer
	// NoEdits refuses updates and rollbacks, and NoVersions every new version.
	NoEdits, NoVersions bool
	// Exact is true if the former primary handed over.
	Exact bool
}

// mayEdit returns ErrHeld unless the role allows a version. The caller holds the zone's lock.
func (p *Publisher) mayEdit(d *draft) error {
	if s := p.o.Rules.ZoneSettings(d.Apex).Standing; s.NoVersions || s.NoEdits && d.edited {
		return ErrHeld
	}
	return nil
}

// Settled returns the served version of a zone, after any that is in the making.
func (p *Publisher) Settled(apex []byte) *zone.Zone {
	defer p.locks.lock(apex)()
	return p.Serving(apex)
}

// Newest is like Settled, but returns the stored version of a zone that is out of service.
func (p *Publisher) Newest(apex []byte) *zone.Zone {
	if z := p.Settled(apex); z != nil {
		return z
	}
	return p.loadNewest(apex)
}

// carryStamp gives a file's records the stamp of the current version, with the file's digest. An unchanged
// file then makes no version.
func (p *Publisher) carryStamp(d *draft) (err error) {
	var s lineage.Stamp
	if p.o.Rules.ZoneSettings(d.Apex).Term != 0 && !dnssec.Presigned(d.zone) {
		s = lineage.Of(d.cur)
		s.File = d.Zone.Digest()
	}
	if c := lineage.Set(d.zone, s); !c.Empty() {
		d.zone, err = d.zone.Apply(c)
	}
	return err
}

// withFile stamps a restored version with its file, so that loading an unchanged file makes no further version.
func (p *Publisher) withFile(z, file *zone.Zone) (*zone.Zone, error) {
	s := lineage.Stamp{Writer: p.o.Rules.ZoneSettings(z.Apex()).Writer, File: file.Digest()}
	if s.Term == 0 || dnssec.Presigned(z) {
		return z, nil
	}
	return z.Apply(lineage.Set(z, s))
}

// stamp marks a new local version as this run's.
func (p *Publisher) stamp(d *draft) error {
	if d.zone == nil || !d.fresh || d.version.Origin == zonestore.FromTransfer || dnssec.Presigned(d.zone) {
		return nil
	}
	var from lineage.Version
	if d.cur != nil {
		from = lineage.VersionOf(d.cur)
	}
	s := from.Next(p.o.Rules.ZoneSettings(d.Apex).Writer)
	if d.Zone != nil {
		s.File = d.Zone.Digest()
	} else if d.cur == nil {
		s.File = lineage.Of(d.zone).File // see withFile
	}
	before := d.zone
	if err := d.apply(lineage.Set(d.zone, s)); err != nil {
		return err
	}
	if d.zone != before && d.program != nil && d.program.Zone() == before {
		d.program = d.program.CarryOver(d.zone)
	}
	return nil
}

// lead returns by how much the serial of the version after d.cur must rise.
func (p *Publisher) lead(d *draft) uint32 {
	t, was := p.o.Rules.ZoneSettings(d.Apex), lineage.Of(d.cur)
	ownHistory := was.Term == 0 && (d.kept.source.File != 0 || t.Term == 1 && !d.kept.transferred)
	if was.Role == t.Role || t.Term == 0 || t.Exact || t.Strict || ownHistory || dnssec.Presigned(d.cur) {
		return 1
	}
	return TakeoverLead
}

// LeadAfterLoss returns by how much a restored zone's serial must exceed the lost one. Each term since that of the
// salvaged version, which may be nil, can have begun with a takeover.
func (p *Publisher) LeadAfterLoss(apex []byte, salvaged *zone.Zone) uint32 {
	const maxTerms = 1000 // keeps the step well below half of the serials (RFC 1982)
	t, was := p.o.Rules.ZoneSettings(apex), lineage.Of(salvaged)
	if t.Strict || was.Term == 0 || was.Term >= t.Term {
		return 1
	}
	return uint32(min(t.Term-was.Term, maxTerms)) * TakeoverLead
}

// Unclaimed reports whether z, which may be nil, needs a version in the current term and can have one. A
// zone whose serials come from its file waits for the next change, because that will need the next serial.
func (p *Publisher) Unclaimed(z *zone.Zone) bool {
	if z == nil || dnssec.Presigned(z) || len(lineage.Owner(z.Apex())) > wire.MaxName {
		return false
	}
	t, was := p.o.Rules.ZoneSettings(z.Apex()), lineage.Of(z)
	return was.Role != t.Role && (!t.Strict || t.Updates || was.Term == 0)
}

// Claim publishes the first version in the current term of a zone that is Unclaimed.
func (p *Publisher) Claim(apex []byte) (failed error) {
	if !p.Unclaimed(p.Serving(apex)) {
		return nil
	}
	err := p.Edit(apex, zonestore.FromCommand, func(cur *zone.Zone) []Version {
		v := Version{Note: "this server became the primary", Commands: true, Same: true}
		if v.Zone, v.Changes, failed = Advance(cur, &zone.Changeset{}); failed != nil || !p.Unclaimed(cur) {
			return nil
		}
		return []Version{v}
	})
	return errors.Join(failed, err)
}
