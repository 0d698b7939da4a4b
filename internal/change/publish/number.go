package publish

import (
	"fmt"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// serials holds the serials of a zone that may be in use. Each is nil if there is none, or if it does not count.
type serials struct {
	last *uint32 // of the previous version, served or stored
	// secondary is newer than last. A secondary that followed another primary may have other records under it.
	secondary *uint32
	// retired was served before a restart but never stored, or is where another signer left the zone. Even an
	// unchanged zone must pass it.
	retired *uint32
	// takeovers counts the primaries that may have given out later serials without this server's knowledge.
	takeovers uint32
}

// TakeoverLead is how far a serial jumps when the former primary did not hand over. That server may have
// given later serials to secondaries, which would ignore another version under the same number.
const TakeoverLead = 100_000

// floor returns the lowest serial for the next version. At least one serial must be set.
func (s serials) floor() uint32 {
	const maxTakeovers = 1000 // keeps the step well below half of the serials (RFC 1982)
	return *newest(s.last, s.secondary, s.retired) + max(1, min(s.takeovers, maxTakeovers)*TakeoverLead)
}

func newest(list ...*uint32) (found *uint32) {
	for _, serial := range list {
		if found == nil || (serial != nil && wire.NewerSerial(*serial, *found)) {
			found = serial
		}
	}
	return found
}

// usedSerials gathers the serials that a draft must pass.
func (p *Publisher) usedSerials(d *draft) (s serials) {
	if d.cur != nil {
		s.last = new(d.cur.Serial())
	} else if d.kept.known {
		s.last = &d.kept.serial
	} else if noted, ok := p.o.Serials[d.apex]; ok {
		s.last = &noted
	}
	if d.origin == fromFile && dnssec.Presigned(d.zone) {
		return s // its serial cannot be raised
	}
	strict := d.origin == fromFile && d.rules.Strict // the file's serial is the operator's choice
	if d.cur != nil && d.edited && !strict {
		s.secondary = new(p.NewestSerial(d.cur))
	}
	if d.cur != nil && d.followsTakeover() {
		s.takeovers = 1
	}
	if serial, ok := p.Storage.unstoredSerial(d); ok {
		chosenByFile := strict && d.file.Zone.Serial() == serial
		if !chosenByFile {
			s.retired = &serial
		}
	}
	// A zone that is taken over from another signer must pass that signer's serial. A dynamic zone does not, because its
	// version would then replace copies that may have records from updates.
	if d.origin == fromFile && d.sign.keys != nil && !strict && !d.rules.Updates {
		s.retired = newest(s.retired, d.sign.keys.FormerSerial)
	}
	return s
}

// followsTakeover reports whether d is the first version since a primary was lost.
func (d *draft) followsTakeover() bool {
	t := &d.rules
	was := lineage.Of(d.cur)
	switch {
	case t.Term == 0, was.Role == t.Role:
		return false // there is no fleet, or its primary has not changed
	case t.Exact:
		return false // after a handover, this server knows every serial
	case t.Strict, dnssec.Presigned(d.cur):
		return false // the serial must not jump
	case was.Term != 0:
		return true
	}
	// A version without a stamp may be this server's own: from its file, or from before the fleet's first term.
	madeHere := !d.kept.source.Inherited() || (t.Term == 1 && !d.kept.transferred)
	return !madeHere
}

// SerialAfterLoss returns the serial for a zone that replaces a lost version. Each term since that of the
// salvaged version, which may be nil, can have begun with a takeover.
func (p *Publisher) SerialAfterLoss(apex wire.Domain, lost uint32, salvaged *zone.Zone) uint32 {
	s := serials{last: &lost}
	if t, was := p.o.Rules.ZoneSettings(apex), lineage.Of(salvaged); !t.Strict && was.Term != 0 && was.Term < t.Term {
		s.takeovers = uint32(t.Term - was.Term)
	}
	return s.floor()
}

// number assigns a serial to a version from a file. If nothing changed, it reuses d.cur.
func (p *Publisher) number(d *draft) (err error) {
	d.source = d.sourceOf(d.file.FileHash, d.source.Modified)
	// If the zone was removed, we don't know which version its secondaries have.
	readded := p.Serving(d.apex) == nil && d.kept.removed
	if d.cur == nil {
		p.loadPrevious(d, readded)
	}
	if err := d.noteFileSerial(); err != nil {
		return err
	}
	d.fresh = true
	used := p.usedSerials(d)
	if d.cur != nil {
		err = d.numberNext(used.floor(), readded)
	} else if used.last != nil {
		err = d.numberFirst(used)
	}
	if err != nil {
		return err
	}
	passesRetired := used.retired == nil || wire.NewerSerial(d.zone.Serial(), *used.retired)
	if passesRetired {
		return nil
	}
	// Secondaries may have other records under the retired serial, so even an unchanged zone gets a new version.
	d.fresh = true
	d.reissued = d.zone == d.cur
	if d.cur == nil {
		d.cur = p.Storage.loadNewest(d.apex) // keep the history continuous
	}
	used.secondary = nil // only an edit overtakes a secondary
	d.zone, _, err = WithSerial(d.zone, used.floor())
	return err
}

// loadPrevious sets d.cur for a zone that is not served, if the new version must be compared with the stored one.
func (p *Publisher) loadPrevious(d *draft, readded bool) {
	// The source of a private zone is the same inside and outside fleet.servers, although only one version has a stamp.
	mayLoseStamp := d.source.QueryACL != 0 && d.rules.Term == 0
	inputsChanged := d.kept.source != d.source || d.file.Respelled
	mayDiffer := inputsChanged || readded || mayLoseStamp
	switch {
	case d.kept.whole && mayDiffer:
		d.cur = p.Storage.loadNewest(d.apex)
		if d.cur != nil && dnssec.Presigned(d.cur) && !d.sign.on() {
			d.sign.err = p.Signer.mayUnsign(d)
		}
	case d.kept.whole && d.rules.Strict && d.kept.serial != d.file.Zone.Serial():
		// The source does not tell whether the version notes its file's serial, and the file cannot reproduce that record.
		if stored := p.Storage.loadNewest(d.apex); besideStamp(stored, typeFileSerial) != nil {
			d.cur = stored
		}
	case d.kept.known && !d.kept.whole:
		d.cur = p.rebuildUnstored(d)
	}
}

// numberNext assigns a serial to the version after d.cur, or detects that nothing changed. readded is
// true if the zone was removed and is being added again.
func (d *draft) numberNext(next uint32, readded bool) (err error) {
	cur := d.cur
	if own := d.zone.Serial(); wire.NewerSerial(own, cur.Serial()) {
		// The file has a newer serial, which stays unless it may be in use elsewhere.
		if wire.NewerSerial(next, own) {
			d.zone, _, err = WithSerial(d.zone, next)
		}
		return err
	}
	// Compare the records without the serial and the digests.
	same, _, err := WithSerial(d.zone, cur.Serial())
	if err != nil {
		return err
	}
	before, err := d.withoutDigests(cur)
	if err != nil {
		return err
	}
	if same, err = d.withoutDigests(same); err != nil {
		return err
	}
	changes := zone.Diff(before, same)
	signed := dnssec.Presigned(d.zone) // the signature covers the serial: RFC 4034 3.1.8.1
	if changes.Empty() && !d.sign.outdates(cur) {
		sameSignedVersion := signed && d.zone.Serial() == cur.Serial()
		lacksDigest := d.seals(cur) && before == cur // withoutDigests found none to remove
		needsNewVersion := readded || lacksDigest
		switch {
		case !needsNewVersion && d.needsFirstStamp():
			next = cur.Serial() + 1 // as in Claim: the same records must not overtake a secondary's newer version
		case sameSignedVersion || !needsNewVersion:
			d.zone = cur
			d.fresh = false
			return nil
		}
	}
	if changesOnlyQueryACL(cur, changes) && !readded && !d.followsTakeover() {
		next = cur.Serial() + 1 // these are the same records too
	}
	// A new version needs a newer serial. With strict serials, only a change of generated records gets one here.
	// So does an unedited file that an earlier release read otherwise.
	reinterpreted := d.file.Respelled && !d.file.Reapply && d.kept.source.FileHash == d.file.FileHash
	fileMustRaise := d.rules.Strict && !reinterpreted && !d.fileRaisesSerial()
	if signed || (fileMustRaise && !onlyGenerated(cur, changes, d.kept.source.Sealed)) {
		return &SerialError{Apex: d.apex, Own: d.zone.Serial(), Served: cur.Serial(), Signed: signed}
	}
	if len(digests(cur))+len(digests(d.zone)) == 0 {
		d.diff = changes // they are complete, so the journal need not compare the versions again
	}
	d.zone, _, err = WithSerial(d.zone, next)
	return err
}

// NewestSerial returns the newest serial of a zone that is known to be in use, here or on a
// secondary.
func (p *Publisher) NewestSerial(cur *zone.Zone) uint32 {
	if seen, ok := p.o.Secondaries.NewerSerial(cur.Domain()); ok && wire.NewerSerial(seen, cur.Serial()) {
		return seen
	}
	return cur.Serial()
}

// renumber raises the serials in editions to at least floor, in place. Intermediate
// versions are renumbered too, because IXFR must not start from an ambiguous serial.
func renumber(cur *zone.Zone, editions []Version, floor uint32) (err error) {
	used := floor - 1
	if used == cur.Serial() {
		return nil
	}
	for i := range editions {
		e := &editions[i]
		if !wire.NewerSerial(e.Zone.Serial(), used) {
			if e.Zone, _, err = WithSerial(e.Zone, used+1); err != nil {
				return err
			}
		}
		e.Changes = &zone.Changeset{Del: withSOA(e.Changes.Del, cur), Add: withSOA(e.Changes.Add, e.Zone)}
		cur, used = e.Zone, e.Zone.Serial()
	}
	return nil
}

// withSOA returns a copy of list with any SOA removed and the SOA of z prepended.
func withSOA(list []wire.RR, z *zone.Zone) []wire.RR {
	rest := slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool { return rr.Type == wire.TypeSOA })
	return slices.Insert(rest, 0, z.SOA())
}

// reportOvertaking calls Secondaries.Overtook if a draft replaces a secondary's newer version.
func (p *Publisher) reportOvertaking(d *draft) {
	if !d.edited || d.cur == nil {
		return
	}
	if used := p.NewestSerial(d.cur); used != d.cur.Serial() && wire.NewerSerial(d.zone.Serial(), used) {
		p.o.Secondaries.Overtook(d.apex, used, d.zone.Serial())
	}
}

// numberFirst assigns a serial to the first version after startup.
func (d *draft) numberFirst(used serials) (err error) {
	own := d.zone.Serial()
	last := *used.last
	next := used.floor()
	// New signatures and addresses need a new serial.
	reproducible := !d.sign.on() && d.aliases == nil
	switch {
	case wire.NewerSerial(own, last):
		return nil // the file's serial is unused
	case !d.kept.known:
		// Without the store, only the last serial is known, and not whether the file has changed.
		if reproducible {
			next = last
		}
	case d.kept.source == d.source && reproducible:
		// The inputs are unchanged, so keep the stored serial, which we may have raised.
		d.fresh = false
		next = last
	case d.rules.Strict && d.kept.source.FileHash != d.file.FileHash:
		// The file was edited without raising its serial. That is reported, but there is no other version to serve.
		d.staleSerial = &SerialError{Apex: d.apex, Own: own, Served: last}
	}
	if dnssec.Presigned(d.zone) && next != own { // another serial would break the SOA's signature
		d.staleSerial = &SerialError{Apex: d.apex, Own: own, Served: last, Signed: true}
		return nil
	}
	d.zone, _, err = WithSerial(d.zone, next)
	return err
}

// WithSerial returns z with the given serial, and the resulting changes.
func WithSerial(z *zone.Zone, serial uint32) (*zone.Zone, *zone.Changeset, error) {
	if z.Serial() == serial {
		return z, &zone.Changeset{}, nil
	}
	soa := z.SOA()
	c := &zone.Changeset{Del: []wire.RR{soa}, Add: []wire.RR{soa.WithSerial(serial)}}
	next, err := z.Apply(c)
	return next, c, err
}

// Advance applies c and increments the serial, for commands, updates and state changes. c must not
// touch the SOA. The returned changes start with the SOA, as in IXFR (RFC 1995 4).
func Advance(z *zone.Zone, c *zone.Changeset) (*zone.Zone, *zone.Changeset, error) {
	soa := z.SOA()
	whole := &zone.Changeset{
		Del: append([]wire.RR{soa}, c.Del...),
		Add: append([]wire.RR{soa.WithSerial(z.Serial() + 1)}, c.Add...),
	}
	next, err := z.Apply(whole)
	return next, whole, err
}

// SerialError reports a file that changed without a newer serial.
type SerialError struct {
	Apex        wire.Domain
	Own, Served uint32 // the file's serial, and that in service
	// Signed is true if the serial can't be raised because a signature covers it.
	Signed bool
}

// Error implements error.
func (e *SerialError) Error() string {
	return fmt.Sprintf("the zone's content changed, but its serial %d is not newer than the current serial %d", e.Own, e.Served)
}

// Remedy returns advice for the operator.
func (e *SerialError) Remedy() string {
	if e.Signed {
		return fmt.Sprintf("re-sign the zone with serial %d or more (dnssec-signzone -N): geodns cannot raise the serial of a signed zone",
			e.Served+1)
	}
	return fmt.Sprintf("raise the serial to %d or more, or set \"serial: auto\" to raise it automatically", e.Served+1)
}
