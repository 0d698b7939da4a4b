package publish

import (
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// draftOrigin is why a draft was begun.
type draftOrigin uint8

const (
	fromServer draftOrigin = iota // an update, a command, a transfer or the store provides the records
	fromFile                      // a zone file provides the records
	vacancy                       // the zone exists, but has no data
	removal                       // the zone is removed
)

// draft is a zone version in the publishing pipeline. Each stage fills in more fields.
type draft struct {
	apex   wire.Domain
	origin draftOrigin
	// file is the zone file as it was read. It is set only if origin is fromFile.
	file Change
	// rules is read once, so that a change of role cannot divide a version between two terms.
	rules ZoneSettings
	// cur is the previous version, served or stored, or nil if unknown. kept is the zone's stored
	// state.
	cur  *zone.Zone
	kept storedZone
	// parent stands in for cur in the stamp of a zone that is restored after corruption.
	parent lineage.Version
	// zone holds the records built so far, and program holds their compiled steering policies.
	zone    *zone.Zone
	program *steer.Program
	source  Source
	// queryACL is set only if origin is fromFile.
	queryACL queryACL
	// startsAfresh is true if the file inherits no record from cur: see returnsPublic.
	startsAfresh bool
	// fresh is true for a new version. version is its metadata. steps holds the changes from cur;
	// if nil, they are computed on demand.
	fresh   bool
	version zonestore.Version
	steps   []*zonestore.Change
	// diff holds the changes from cur apart from the serial, if numbering has computed them.
	diff *zone.Changeset
	// changed lists the records that were removed from or added to cur, or is nil if they are unknown.
	changed []wire.RR
	// unsealed is true for a local version that still lacks the records that finish generates.
	unsealed bool
	// rebased is true if signing replaced the file's records, so that its steering must be compiled again.
	rebased bool
	// reissued is true if numbering replaced the file's records by those of cur, under a new serial.
	reissued bool
	sign     signPlan
	// aliases is set if the version's aliases were expanded. sameAddresses is true if they had no need to be.
	aliases       *expansion
	sameAddresses bool
	// expandedFile is the file with the records of its aliases, unless it has none or is merged.
	expandedFile *zone.Zone
	// edited is true if the version comes from a file, update or rollback.
	edited bool
	// restoresUpdates is true for a rollback that brings updates back into a zone without a grant.
	restoresUpdates bool
	// continues is true if the Judge need not read the zone again: see Judge.Replaced.
	continues bool
	// baseline is stored with the version, unless it is nil. A rollback has rewound instead, which is stored afterwards.
	baseline, rewound *baseline
	// guessed is true if the file was merged without the true baseline.
	guessed bool
	// conflicts lists the file's records that conflict with updates.
	conflicts []error
	// standIns lists the addresses from updates that the file replaces.
	standIns []wire.RR
	// staleSerial is set if the file's serial is too old but there is no earlier version to serve instead.
	staleSerial error

	err error // set if the draft can't be published

	mode      storeMode
	announced bool
}

// newDraft begins the successor of the served version.
func (p *Publisher) newDraft(apex wire.Domain) *draft {
	return &draft{apex: apex, rules: p.o.Rules.ZoneSettings(apex), cur: p.Serving(apex)}
}

// draftOf is like newDraft, for an argument of Publish or Check.
func (p *Publisher) draftOf(c Change) *draft {
	d := p.newDraft(c.Apex)
	switch {
	case c.Zone != nil:
		d.origin = fromFile
		d.file = c
	case c.Vacant:
		d.origin = vacancy
	default:
		d.origin = removal
	}
	return d
}

func (d *draft) addChanged(c *zone.Changeset) {
	d.changed = append(append(d.changed, c.Del...), c.Add...)
}

// apply adds generated records to the draft.
func (d *draft) apply(c *zone.Changeset) error {
	if c.Empty() {
		return nil
	}
	z, err := d.zone.Apply(c)
	if err == nil {
		d.amend(z, c)
	}
	return err
}

// applyUnsteered is like apply for records that steering ignores, and carries the program over.
func (d *draft) applyUnsteered(c *zone.Changeset) error {
	before := d.zone
	if err := d.apply(c); err != nil {
		return err
	}
	if d.zone != before && d.program != nil && d.program.Zone() == before {
		d.program = d.program.CarryOver(d.zone)
	}
	return nil
}

// amend replaces d.zone by z, to which c leads. c becomes part of the last step, and may be nil if it
// is larger than maxDiff.
func (d *draft) amend(z *zone.Zone, c *zone.Changeset) {
	d.zone = z
	if c == nil || len(c.Del)+len(c.Add) > maxDiff {
		d.steps = nil // comparing the versions takes less memory
	}
	if len(d.steps) > 0 {
		last := d.steps[len(d.steps)-1]
		c = combineChanges(&zone.Changeset{Del: last.Del, Add: last.Add}, c)
		last.Del, last.Add = c.Del, c.Add
	}
}
