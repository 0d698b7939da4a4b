package publish

import (
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// On a server in fleet.servers, each version that is made here gets a lineage.Stamp. A zone that was
// signed elsewhere cannot carry one.

// carryStamp gives a file's records the stamp of the current version, with the file's digest. An unchanged
// file then makes no version.
func (d *draft) carryStamp() (err error) {
	var s lineage.Stamp
	if d.rules.Term != 0 && !dnssec.Presigned(d.zone) {
		was := lineage.Of(d.cur)
		s = d.withInputs(was)
		if was.Content == lineage.ContentUnknown {
			s.Content = was.Content // an upgrade alone must not use up a serial
		}
	}
	if c := lineage.Set(d.zone, s); !c.Empty() {
		d.zone, err = d.zone.Apply(c)
	}
	return err
}

// needsFirstStamp reports whether a file must make a version although it has the records of d.cur.
// Claim would stamp the zone without the file's digest, so the next load of that file would make another version.
// A zone that cannot be signed now is left to Claim, because its file is read again once it can.
func (d *draft) needsFirstStamp() bool {
	return d.rules.Term != 0 && lineage.Of(d.cur).Term == 0 && canCarryStamp(d.cur) && d.sign.err == nil
}

func canCarryStamp(z *zone.Zone) bool {
	return !dnssec.Presigned(z) && len(lineage.Owner(z.Apex())) <= wire.MaxName
}

// withInputs returns s with what the draft knows of its file, its baseline and its updates.
func (d *draft) withInputs(s lineage.Stamp) lineage.Stamp {
	if d.origin == fromFile {
		// An unchanged file keeps its Uncommitted flag, because any git command makes it look committed. The exception is a
		// zone that was inherited from another primary: this server's checkout really has the file.
		if d.file.Zone.Digest() != s.File || d.kept.source.Inherited() {
			s.File = d.file.Zone.Digest()
			s.Uncommitted = d.file.Uncommitted
		}
	} else if d.cur == nil {
		own := lineage.Of(d.zone) // a restored version: see withFile
		s.File = own.File
		s.Partial = own.Partial
		s.Rewound = own.Rewound
	}
	switch {
	case d.isFileAlone():
		s.Content = lineage.FilesOnly
	case d.version.Origin == zonestore.FromUpdate, d.restoresUpdates:
		s.Content = lineage.Updated
	}
	// Partial names the baseline if that is not the file.
	switch kept := d.kept.baseline; {
	case d.isFileAlone():
		s.Partial = 0
		s.Rewound = false
	case d.rewound != nil:
		s.Partial = d.rewound.Digest()
		s.Rewound = true
	case d.baseline != nil:
		s.Partial = d.baseline.Digest()
		s.Rewound = s.Rewound && d.origin != fromFile // only a file ends a rollback
	case d.origin == fromFile && kept.rewound == d.file.FileHash && !s.Rewound:
		// The file was rolled back before the zone had a stamp to record that.
		s.Partial = kept.digest
		s.Rewound = true
	}
	if s.Partial == s.File {
		s.Partial = 0
	}
	return s
}

// isFileAlone reports whether the draft has the records of its file, and no others.
func (d *draft) isFileAlone() bool { return d.origin == fromFile && !d.source.Modified }

// withFile stamps a restored version with its file, so that loading an unchanged file makes no further version.
func (p *Publisher) withFile(z, file *zone.Zone) (*zone.Zone, error) {
	s := lineage.Stamp{Writer: p.o.Rules.ZoneSettings(z.Domain()).Writer, File: file.Digest()}
	if s.Term == 0 || dnssec.Presigned(z) {
		return z, nil
	}
	return z.Apply(lineage.Set(z, s))
}

// stamp marks a new local version as this run's.
func (d *draft) stamp() error {
	if d.zone == nil || !d.fresh || d.version.Origin == zonestore.FromTransfer || dnssec.Presigned(d.zone) {
		return nil
	}
	parent := d.parent
	if d.cur != nil {
		parent = lineage.VersionOf(d.cur)
	}
	s := d.withInputs(parent.Next(d.rules.Writer))
	return d.applyUnsteered(lineage.Set(d.zone, s))
}

// Unclaimed reports whether z, which may be nil, needs a version in the current term and can have one. A
// zone whose serials come from its file waits for the next change, because that will need the next serial.
func (p *Publisher) Unclaimed(z *zone.Zone) bool {
	if z == nil || !canCarryStamp(z) {
		return false
	}
	t, was := p.o.Rules.ZoneSettings(z.Domain()), lineage.Of(z)
	return was.Role != t.Role && (!t.Strict || t.Updates || was.Term == 0)
}

// Claim publishes the first version in the current term of a zone that is Unclaimed.
func (p *Publisher) Claim(apex wire.Domain) error {
	if !p.Unclaimed(p.Serving(apex)) {
		return nil
	}
	return p.generate(apex, KindSerial, func(cur *zone.Zone) *Version {
		if !p.Unclaimed(cur) {
			return nil
		}
		return &Version{Note: "this server became the primary"}
	})
}
