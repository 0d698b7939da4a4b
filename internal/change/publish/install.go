package publish

import (
	"slices"
	"time"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// Install serves a version that did not come from a file. changes holds the differences from the
// served version, or nil for a whole zone. Steering problems are passed to report, and the zone
// falls back to its previous steering, if any.
func (p *Publisher) Install(z *zone.Zone, changes []*zone.Changeset, origin zonestore.Origin, by string, report func([]steer.Problem)) {
	p.install(z, changes, zonestore.Version{Origin: origin, By: by}, basis{}, report)
}

// basis is what a restored version was made from.
type basis struct {
	file   uint64 // its hash, or 0
	parent lineage.Version
}

func (p *Publisher) install(z *zone.Zone, changes []*zone.Changeset, v zonestore.Version, from basis, report func([]steer.Problem)) {
	v.Serial = z.Serial()
	v.At = time.Now()
	defer p.locks.lock(z.Domain())()
	d := p.newDraft(z.Domain())
	d.zone = z
	d.fresh = true
	d.version = v
	d.mode = storeBestEffort
	d.baseline = p.Storage.takeOffer(z)
	d.parent = from.parent
	// Mark the version as modified, so that a restart alone does not replace it with the file's contents.
	d.source = Source{FileHash: from.file, Modified: true}
	for _, c := range changes {
		v.Serial = serialIn(c.Add)
		d.steps = append(d.steps, &zonestore.Change{From: serialIn(c.Del), Version: v, Del: c.Del, Add: c.Add})
		if d.cur != nil && d.cur.Serial() == d.steps[0].From { // or else the changes are not relative to the served version
			d.addChanged(c)
		}
	}
	// A transferred version is served as it is. A restored one needs current addresses and signatures.
	if v.Origin != zonestore.FromTransfer {
		if err := p.expandInstalled(d); err != nil {
			p.o.Failed(d.apex, AliasesOutdated, err)
		}
		rebased, err := p.Signer.plan(d)
		if err != nil {
			p.o.Failed(d.apex, Refused, err)
			return
		}
		d.unsealed = d.sign.on()
		d.source.Signed = d.sign.on()
		if rebased {
			d.steps, d.changed = nil, nil // they no longer lead to d.zone
		}
	} else if p.keepsTransferredRules(d, changes) {
		_ = p.finish(d) // as in serveLeniently
		return
	}
	p.serveLeniently(d, report)
}

// keepsTransferredRules gives a draft the served rules, and reports whether the changes allow that, as those of a drain do.
func (p *Publisher) keepsTransferredRules(d *draft, changes []*zone.Changeset) bool {
	if len(changes) != 1 || d.changed == nil {
		return false
	}
	// Only a compilation reports the drains beyond the limit, and finds them again when others end.
	isBelowLimit := func(program *steer.Program) bool { return program != nil && len(program.Commands) < steer.MaxDrains }
	served := p.conditions.Snapshot().Zones.Named(d.apex).Program()
	return isBelowLimit(served) && p.Programs.keepRules(d, changes[0]) && isBelowLimit(d.program)
}

// Restore serves the stored version z unchanged, unless a newer version is waiting to be stored.
// It keeps any version that has arrived since z was read. Steering problems are passed to report.
func (p *Publisher) Restore(z *zone.Zone, report func([]steer.Problem)) {
	defer p.locks.lock(z.Domain())()
	if p.Serving(z.Domain()) != nil {
		return
	}
	if failedWrite := p.Storage.behind.failedWrite(z.Domain()); failedWrite != nil {
		z = failedWrite.zone
	}
	p.serveLeniently(&draft{apex: z.Domain(), zone: z, mode: alreadyStored}, report)
}

// serveLeniently serves a version even if its steering has errors.
func (p *Publisher) serveLeniently(d *draft, report func([]steer.Problem)) {
	if problems := p.Programs.compileLenient(d); len(problems) > 0 && report != nil {
		report(problems)
	}
	_ = p.finish(d) // the version is served even if it can't be stored
}

// Vacate makes zones return SERVFAIL although they may have a version, as when that has expired.
func (p *Publisher) Vacate(apexes ...wire.Domain) {
	defer p.locks.lock(apexes...)()
	p.vacate(apexes)
}

// Reserve makes zones return SERVFAIL until they have a version. It keeps any version that has arrived meanwhile.
func (p *Publisher) Reserve(apexes ...wire.Domain) {
	defer p.locks.lock(apexes...)()
	p.vacate(slices.DeleteFunc(slices.Clone(apexes), func(apex wire.Domain) bool { return p.Serving(apex) != nil }))
}

func (p *Publisher) vacate(apexes []wire.Domain) {
	list := make([]*draft, len(apexes))
	for i, apex := range apexes {
		list[i] = &draft{apex: apex, origin: vacancy}
	}
	_ = p.finish(list...) // there is nothing to store
}
