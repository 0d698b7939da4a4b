package publish

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"geodns/internal/base/lowpriority"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
	"geodns/internal/steer"
	"geodns/internal/steer/sigtables"
)

// Keyring decides which zones are signed, and with which keys.
type Keyring interface {
	// For returns the keys of a local zone, or nil if it must be served unsigned. last is the version
	// in service or in the store, or else the file. After an error, a signed zone keeps its last
	// version. For is called for each version, under the zone's lock.
	For(apex wire.Domain, last *zone.Zone) (*dnssec.Keys, error)
}

// Errors of a Keyring that change how a zone is treated.
var (
	// ErrPending is no fault: the Keyring has the zone's file read again once it has decided.
	ErrPending = errors.New("the parent and the name servers are being asked for the zone's keys; try again in a few seconds")
	// ErrContradicted takes the zone out of service, since its last version would not validate either.
	ErrContradicted = errors.New("the zone's keys are not those in use")
)

const (
	// largeZone is the number of names above which a zone is first signed in the background.
	largeZone = 10_000
	// manyChanges is the number of changes above which signing runs at low priority.
	manyChanges = 1_000
	// maxIdleTime limits how long other work can starve signing.
	maxIdleTime = 2 * time.Second
)

// signPlan says how a draft is signed. With neither keys nor err, it is not.
type signPlan struct {
	keys *dnssec.Keys
	// err is why no new version can be signed.
	err error
	// base is the signed version that the draft's signatures come from, or nil.
	base *zone.Zone
	renewal
}

// renewal is what Signer asks of a version of its own.
type renewal struct {
	names [][]byte
	// tables is true if all tables are examined. With optional, the version is dropped unless one changes.
	tables, optional bool
	// prepared is an earlier version that was signed in the background.
	prepared *zone.Zone
}

var errNothingToSign = errors.New("the signatures are up to date")

func (sp *signPlan) on() bool { return sp.keys != nil || sp.err != nil }

// outdates reports whether cur needs a successor even if no other record has changed.
func (sp *signPlan) outdates(cur *zone.Zone) bool { return sp.keys != nil && !sp.keys.Published(cur) }

func (s *Signer) handles(apex wire.Domain) bool {
	return s.p.o.Keyring != nil && !s.p.o.Rules.ZoneSettings(apex).Copy
}

// keysFor returns the keys for the version after last, if they and the clock pass the gates.
func (s *Signer) keysFor(last *zone.Zone) (*dnssec.Keys, error) {
	keys, err := s.p.o.Keyring.For(last.Domain(), last)
	if keys != nil && err == nil {
		err = cmp.Or(keys.Check(), s.checkClock(last))
	}
	if err != nil {
		return nil, SignError{wire.NameString(last.Apex()), err}
	}
	return keys, nil
}

// Ready returns an error if a successor of z could not be signed now, although it has to be.
func (s *Signer) Ready(z *zone.Zone) (err error) {
	if s.handles(z.Domain()) && dnssec.Managed(z) {
		if _, err = s.keysFor(z); err == nil {
			s.retryRefused(z.Domain())
		}
	}
	return err
}

// mayUnsign returns an error if d is unsigned, but the Keyring wants its predecessor to stay. It is for
// a d.cur that was loaded after plan.
func (s *Signer) mayUnsign(d *draft) (err error) {
	if s.handles(d.apex) && !d.zone.Signed() {
		_, err = s.keysFor(d.cur)
	}
	return err
}

// signsLater reports whether z stays unsigned until it has been signed in the background.
func signsLater(z *zone.Zone, keys *dnssec.Keys) bool {
	return keys != nil && keys.New && !z.Signed() && z.Names() > largeZone
}

// plan sets d.sign, and gives d.zone the signatures to start from. rebased is true if that replaced
// d.zone. Signatures made elsewhere are dropped.
func (s *Signer) plan(d *draft) (rebased bool, err error) {
	if !s.handles(d.apex) {
		return false, nil
	}
	s.chooseKeys(d)
	return d.rebase()
}

// chooseKeys sets the keys or the error in d.sign. It may load d.cur from the store.
func (s *Signer) chooseKeys(d *draft) {
	sp := &d.sign
	if d.origin == fromFile && d.cur == nil && d.kept.source.Signed {
		d.cur = s.p.Storage.loadNewest(d.apex)
	}
	sp.keys, sp.err = s.keysFor(cmp.Or(d.cur, d.zone))
	// Loading is costly, so a version that was not signed here is loaded only if the zone turns out to need keys.
	if d.origin == fromFile && d.cur == nil && d.kept.whole && sp.on() {
		if d.cur = s.p.Storage.loadNewest(d.apex); d.cur != nil {
			sp.keys, sp.err = s.keysFor(d.cur)
		}
	}
	if sp.err == nil {
		s.retryRefused(d.apex)
	}
	if sp.on() {
		s.track(d.apex, sp.err)
	} else {
		s.unblock(d.apex)
	}
	wasUnsigned := d.cur != nil && !d.cur.Signed()
	// A zone whose keys fail a gate may still change if it stays unsigned, or stays signed by another signer.
	// Validators then see no difference from before.
	if sp.err != nil && (wasUnsigned || (dnssec.Presigned(d.zone) && !dnssec.Managed(d.cur))) {
		sp.err = nil
	}
	if (wasUnsigned || d.cur == nil) && sp.prepared == nil && signsLater(d.zone, sp.keys) {
		sp.keys = nil // this version is served unsigned, and Run signs the zone in the background
		s.Refresh(d.apex)
	}
}

// rebase gives d.zone the signatures of an earlier version, so that only what changed is signed again, or removes
// signatures that must not stay. rebased is true if it replaced d.zone.
func (d *draft) rebase() (rebased bool, err error) {
	sp := &d.sign
	switch {
	case sp.on() && dnssec.Managed(d.cur):
		sp.base = d.cur
		if d.origin != fromFile || d.zone == d.cur {
			return false, nil // d.zone was made from d.cur, and has its signatures
		}
	case sp.keys != nil && sp.prepared != nil:
		sp.base = sp.prepared
	case dnssec.Managed(d.zone) && !sp.on(), dnssec.Presigned(d.zone) && sp.keys != nil:
		// Signing has ended, or begins in place of another signer.
		d.zone, err = d.zone.Apply(dnssec.Unsign(d.zone))
		return true, err
	default:
		return false, nil
	}
	c := dnssec.Diff(sp.base, d.zone)
	// signAndSeal decides about the digest.
	c.Add = slices.DeleteFunc(c.Add, func(rr wire.RR) bool { return rr.Type == zonemd.Type && len(rr.Owner) == len(d.apex) })
	d.zone, err = sp.base.Apply(c)
	return true, err
}

// signAndSeal adds a draft's signatures and digest. The digest covers the other signatures, so its own
// comes last.
func (s *Signer) signAndSeal(d *draft) (err error) {
	sp := &d.sign
	switch {
	case !d.unsealed:
		return nil // the version is served as it is
	case sp.keys == nil && sp.err != nil:
		return sp.err // it must be signed, but the keys have failed a gate
	case sp.keys == nil:
		return d.seal()
	}
	defer func() { s.noteResult(d.apex, err) }()
	sealed := d.seals(d.zone)
	digest := d.digestPlaceholder(sealed)
	if err := d.apply(digest); err != nil {
		return err
	}
	partial := !sp.tables && d.changed != nil // see tablesOf
	r := d.signRequest(digest, partial)
	z, c, err := sign(context.Background(), r)
	if err != nil {
		return err
	}
	// Each version replaces the marker and the SOA's signature. c is nil if the changes are too many to list.
	noTableChanged := c != nil && len(c.Del) <= 2 && len(c.Add) <= 2
	if sp.optional && noTableChanged {
		return errNothingToSign
	}
	d.amend(z, c)
	var changed []wire.RR
	if partial && c != nil {
		changed = slices.Concat(c.Del, c.Add)
	}
	d.program = steer.Signed(d.program, z, changed)
	if !sealed {
		return nil
	}
	return d.sealSigned(r.Now)
}

// digestPlaceholder returns the change after which the apex has a ZONEMD record if, and only if, sealed is true.
// The apex NSEC must list ZONEMD before the digest is known.
func (d *draft) digestPlaceholder(sealed bool) *zone.Changeset {
	c := &zone.Changeset{}
	have := digests(d.zone)
	if !sealed {
		c.Del = have
	} else if have == nil {
		c.Add = []wire.RR{{Owner: []byte(d.apex), Type: zonemd.Type, Data: []byte{}}}
	}
	return c
}

// signRequest returns what must be signed in d.zone, to which digest has been applied.
func (d *draft) signRequest(digest *zone.Changeset, partial bool) dnssec.Request {
	sp := &d.sign
	r := dnssec.Request{Zone: d.zone, Afresh: !dnssec.Intact(sp.base), Renew: sp.names, Keys: sp.keys, Now: time.Now(), MaxChanges: maxDiff}
	switch {
	case r.Afresh && d.cur == nil:
		r.MaxChanges = 1 // a first version is stored whole, so a list of its signatures would only take memory
	case r.Afresh:
	case d.changed != nil:
		r.Changed = slices.Concat(d.changed, digest.Del, digest.Add)
	default:
		c := zone.Diff(sp.base, d.zone)
		r.Changed = slices.Concat(c.Del, c.Add)
	}
	// A zone that has lost its steering may still have tables to remove.
	if d.program != nil || r.Afresh || steer.Declared(sp.base) {
		r.Tables = tablesOf(d.program, d.zone, sp.keys, partial)
	}
	return r
}

// sealSigned adds the digest to a signed draft, and signs the digest.
func (d *draft) sealSigned(now time.Time) error {
	if err := d.seal(); err != nil {
		return err
	}
	z, c, err := sign(context.Background(), dnssec.Request{Zone: d.zone, Changed: digests(d.zone), Keys: d.sign.keys, Now: now})
	if err != nil {
		return err
	}
	d.amend(z, c)
	d.program = d.program.CarryOver(z)
	return nil
}

// tablesOf returns dnssec.Request.Tables for a program. partial is true if the tables that do not
// depend on changed records are known to be right.
func tablesOf(p *steer.Program, z *zone.Zone, keys *dnssec.Keys, partial bool) func([]wire.RR) ([]dnssec.TableSpec, [][]byte) {
	return func(changed []wire.RR) ([]dnssec.TableSpec, [][]byte) {
		if !partial {
			changed = nil
		}
		return sigtables.Needed(p, z, changed, keys.GroupSize())
	}
}

// hasTables reports whether the served version has the tables that its steering needs, as it mostly does after a start.
// That spares making and signing a version only to drop it.
func (s *Signer) hasTables(apex wire.Domain, keys *dnssec.Keys) bool {
	defer s.p.locks.lock(apex)()
	program := s.p.Programs.servedProgram(apex)
	if program == nil || !dnssec.Managed(program.Zone()) {
		return false
	}
	z := program.Zone()
	return dnssec.HasTables(dnssec.Request{Zone: z, Afresh: !dnssec.Intact(z), Keys: keys, Tables: tablesOf(program, z, keys, false)})
}

// sign calls dnssec.Sign, at low priority unless the change is small.
func sign(ctx context.Context, r dnssec.Request) (z *zone.Zone, c *zone.Changeset, err error) {
	run := func() { z, c, err = dnssec.Sign(ctx, r) }
	if (r.Afresh && r.Zone.Names() > manyChanges) || len(r.Changed)+len(r.Renew) > manyChanges {
		lowpriority.Run(maxIdleTime, run)
	} else {
		run()
	}
	if err != nil {
		err = SignError{wire.NameString(r.Zone.Apex()), err}
	}
	return z, c, err
}

// fallback returns the draft that stands in for a zone's first version since startup, which failed:
// the stored version, or else no data. It returns nil if the zone has a version in service.
func (s *Signer) fallback(d *draft) *draft {
	if !d.sign.on() || s.p.Serving(d.apex) != nil {
		return nil
	}
	if d.cur == nil || d.startsAfresh {
		return &draft{apex: d.apex, origin: vacancy, mode: alreadyStored}
	}
	last := &draft{apex: d.apex, zone: d.cur, mode: alreadyStored}
	s.p.Programs.compileLenient(last)
	return last
}
