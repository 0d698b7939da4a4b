// Package publish owns how zones change. Every version, whether from a file, an update, a
// transfer or a command, is a draft that passes through these stages, each in its own file:
//
//	expand  add the addresses of its aliases
//	number  determine the records and the serial
//	steer   compile the steering for the geolocation data
//	stamp   record the term and the run, in fleet.servers
//	sign    add the DNSSEC records
//	digest  add the ZONEMD record
//	store   write to the store, before or after serving
//	swap    put it into the World, with the zones that depend on it
//
// Publish handles zone files; Check compiles their steering first, so that an invalid file is
// refused. Edit handles updates and commands, with serials from Advance. Install handles
// versions that are served unchanged, such as transfers, and does not number them.
// All three end in finish, which runs the stages from stamp on. Options.Served then announces the
// version.
//
// Invariant: publishing is atomic. All zones in one Publish appear together, each with steering
// compiled for that version and the geolocation data. Any failure leaves the old World in place.
//
// Versions made by files and commands are served first and stored in the background, since they can
// be recreated. Updates and rollbacks are stored first, or refused. Copies are stored first, but
// served even if that fails. If a local version can't be stored, its serial is recorded in reserved
// space (zonestore.Store.NoteUnstored) before secondaries get it.
//
// Each version has a newer serial than the previous one (RFC 1982), and IXFR is served from the
// journal of their changes. Whole versions are compared only after a file is reread or a copy
// arrives by AXFR. The store holds the complete newest version of every zone, since there is no
// other source when a file is broken or missing. A version that differs from its file
// (Source.Modified) is served until the file changes, even across restarts. If updates changed the
// zone, an edit of the file is merged into it; otherwise the file replaces it. The merge compares
// the file with the stored seed, which a rollback also rewinds.
//
// A signed zone's file has no signatures. Its differences are applied to the last signed version, so
// that all stages see the same generated records, and only what changed is signed again.
//
// Zones that name a changed zone in with= are recompiled only if its declarations changed (lend).
package publish

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/zonestore"
)

// Change describes the new state of one zone.
type Change struct {
	// Apex is the lower-case zone name in wire format.
	Apex []byte
	// Zone is the new version, or nil if the zone was removed or has no data (see Vacant).
	Zone *zone.Zone
	// Steering is the program from Check or Compile, or nil if the zone has no steering.
	Steering *steer.Program
	// File is a hash of the source files, or 0 if there are none. By is the name of the first file.
	File uint64
	By   string
	// Reapply applies a file even if it is unchanged, replacing later changes such as a rollback.
	Reapply bool
	// Vacant applies when Zone is nil. If it is true, the zone exists but has no data (SERVFAIL).
	// Otherwise the zone is removed (REFUSED).
	Vacant bool
}

// Publisher prepares, stores and serves zone versions for a World.
type Publisher struct {
	// State keeps the _state records of local zones up to date.
	State *StateSync
	// Signer signs local zones.
	Signer *Signer
	// Aliases keeps the addresses of aliases in local zones up to date.
	Aliases *AliasSync

	conditions *conditions.Keeper
	o          Options
	behind     *writeQueue
	locks      *locks
	groups     swapGroups
	compacting sync.WaitGroup
	compacted  sync.Map // the zones that are being compacted, by apex

	writeFailure atomic.Pointer[WriteFailure]

	mu        sync.Mutex // held while compiling and publishing steering policies
	rankings  *steer.Rankings
	withCache steer.WithCache
	// dependents maps a zone's apex to the apexes of the served zones that reference it in with=.
	dependents map[string]map[string]bool
	// withVersions holds older zone versions that with= still resolves to, because their sites, nodes and
	// checks are unchanged.
	withVersions map[string]*zone.Zone
	charges      map[string]charge        // by apex
	charged      map[netip.AddrPort]int64 // totals by primary
}

// New returns a Publisher.
func New(k *conditions.Keeper, o Options) *Publisher {
	o.Rules, o.Secondaries = cmp.Or[Rules](o.Rules, standalone{}), cmp.Or[Secondaries](o.Secondaries, standalone{})
	if o.Served == nil {
		o.Served = func(*zone.Zone) {}
	}
	if o.Gone == nil {
		o.Gone = func([]byte) {}
	}
	if o.Failed == nil {
		o.Failed = func([]byte, Trouble, error) {}
	}
	p := &Publisher{conditions: k, o: o, rankings: o.Rankings, locks: newLocks()}
	p.dependents, p.withVersions = map[string]map[string]bool{}, map[string]*zone.Zone{}
	p.charges, p.charged = map[string]charge{}, map[netip.AddrPort]int64{}
	p.behind, p.State = newWriteQueue(p), &StateSync{p: p, outdated: due.NewSignal()}
	p.Signer, p.Aliases = newSigner(p), newAliasSync(p)
	return p
}

// draft is a zone version in the publishing pipeline. Each stage fills in more fields.
type draft struct {
	Change
	// cur is the previous version, served or stored, or nil if unknown. kept is the zone's stored
	// state.
	cur  *zone.Zone
	kept storedZone
	// zone holds the records built so far, and program holds their compiled steering policies.
	zone    *zone.Zone
	program *steer.Program
	source  Source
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
	sign    signPlan
	// aliases is set if the version's aliases were expanded. sameAddresses is true if they had no need to be.
	aliases       *expansion
	sameAddresses bool
	// edited is true if the version comes from a file, update or rollback.
	edited bool
	// seed holds the file's records, to be stored with a zone that updates have changed. It is nil
	// if the file alone defines the zone.
	seed *zone.Zone
	// conflicts lists the file's records that conflict with updates.
	conflicts []error
	// staleSerial is set if the file's serial is too old but there is no earlier version to serve instead.
	staleSerial error

	err error // set if the draft can't be published

	mode      storeMode
	announced bool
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

// Publish applies changes from zone files atomically, assigning serials and adding _state records.
func (p *Publisher) Publish(changes []Change) {
	if len(changes) == 0 {
		return
	}
	defer p.State.syncMissed(changes, p.State.passes.Load())
	defer p.locks.lock(apexesOf(changes)...)()
	drafts, contents := p.begin(changes)
	list := make([]*draft, 0, len(drafts))
	for _, d := range drafts {
		if d.Zone != nil {
			err := p.settle(d, contents)
			if err != nil && !errors.Is(err, ErrPending) || d.staleSerial != nil {
				p.o.Failed(d.Apex, Refused, cmp.Or(err, d.staleSerial))
			}
			if err != nil {
				if last := p.Signer.fallback(d); last != nil {
					list = append(list, last)
				}
				continue
			}
			if d.fresh {
				p.o.Secondaries.Numbered(d.zone)
			}
			d.edited = true
			d.version = zonestore.Version{Serial: d.zone.Serial(), At: time.Now(), Origin: zonestore.FromFile, By: d.By}
			if c := d.diff; c != nil && len(digests(d.zone)) == 0 && wire.NewerSerial(d.zone.Serial(), d.cur.Serial()) {
				d.steps = []*zonestore.Change{{
					From: d.cur.Serial(), Version: d.version, Del: withSOA(c.Del, d.cur), Add: withSOA(c.Add, d.zone),
				}}
			}
		}
		list = append(list, d)
	}
	_ = p.finish(list...) // errors were passed to Options.Failed
}

// settle compiles a version from a file and adds its _state records and serial. Apart from the serial
// (see nextSerial), the result depends only on the file, the configuration, the active
// commands and the store. contents holds the zones that change with it.
func (p *Publisher) settle(d *draft, contents map[string]*zone.Zone) error {
	if d.err != nil {
		return d.err
	} else if errors.Is(d.sign.err, ErrContradicted) {
		return d.sign.err // even if the file is unchanged
	}
	if d.source.Modified || d.rebased || d.aliases != nil {
		if err := p.compileStrict(d, contents); err != nil {
			return err
		}
	}
	if err := p.State.addTo(d); err != nil {
		return err
	}
	if err := p.carryStamp(d); err != nil {
		return err
	}
	if err := p.number(d); err != nil {
		return err
	}
	if d.zone == d.cur {
		p.Signer.recompiled(d.zone) // a zone that it names in with= may change with it
		return p.compileStrict(d, contents)
	}
	d.unsealed = true
	return d.sign.err
}

func apexesOf(changes []Change) [][]byte {
	list := make([][]byte, len(changes))
	for i := range changes {
		list[i] = changes[i].Apex
	}
	return list
}

// Checked is the predicted outcome of publishing a zone file.
type Checked struct {
	// Steering is the file's compiled steering, or nil if it has none or fails to compile.
	Steering *steer.Program
	Problems []steer.Problem
	// Err is set if the version can't be published: a *SerialError if it needs a newer serial, or a
	// *SteeringError if its steering is invalid after merging updates.
	Err error
	// Conflicts lists the records that would be omitted because they conflict with updates.
	Conflicts []error
	// Dropped lists the records from updates or a former primary that would be deleted from Before.
	Dropped []wire.RR
	Before  *zone.Zone
	// Signed is true if geodns signs the zone.
	Signed bool
}

// Check predicts the outcome of publishing the changes together.
func (p *Publisher) Check(changes []Change) []Checked {
	unlock := p.locks.lock(apexesOf(changes)...)
	drafts, contents := p.begin(changes)
	unlock()
	list := make([]Checked, len(changes))
	for i, d := range drafts {
		c := &list[i]
		c.Dropped, c.Before = p.dropped(d)
		c.Signed = d.sign.keys != nil
		c.Steering, c.Problems = p.CompileFile(d.Zone, d.cur, contents)
		if t := p.o.Rules.ZoneSettings(d.Apex); t.Strict || t.Updates || d.Zone.Signed() || d.sign.err != nil { // only these zones can fail
			d.program = c.Steering
			if err := p.settle(d, contents); !errors.Is(err, ErrPending) {
				c.Err = err
			}
			c.Conflicts = d.conflicts
		}
	}
	return list
}

// Install serves a version that did not come from a file. changes holds the differences from the
// served version, or nil for a whole zone. Steering problems are passed to report, and the zone
// falls back to its previous steering, if any.
func (p *Publisher) Install(z *zone.Zone, changes []*zone.Changeset, origin zonestore.Origin, by string, report func([]steer.Problem)) {
	p.install(z, changes, zonestore.Version{Origin: origin, By: by}, 0, report)
}

// install is Install for a version that may be based on the file with that hash.
func (p *Publisher) install(z *zone.Zone, changes []*zone.Changeset, v zonestore.Version, file uint64, report func([]steer.Problem)) {
	v.Serial, v.At = z.Serial(), time.Now()
	// Mark the version as modified, so that a restart alone does not replace it with the file's contents.
	source := Source{File: file, Modified: true}
	d := &draft{Change: Change{Apex: z.Apex()}, zone: z, fresh: true, source: source, version: v, mode: storeBestEffort}
	defer p.locks.lock(d.Apex)()
	d.cur = p.Serving(d.Apex)
	for _, c := range changes {
		v.Serial = serialIn(c.Add)
		d.steps = append(d.steps, &zonestore.Change{From: serialIn(c.Del), Version: v, Del: c.Del, Add: c.Add})
		if d.cur != nil && d.cur.Serial() == d.steps[0].From {
			d.addChanged(c)
		}
	}
	if v.Origin != zonestore.FromTransfer {
		if err := p.expandInstalled(d); err != nil {
			p.o.Failed(d.Apex, AliasesOutdated, err)
		}
		rebased, err := p.Signer.plan(d)
		if err != nil {
			p.o.Failed(d.Apex, Refused, err)
			return
		}
		d.unsealed, d.source.Signed = d.sign.on(), d.sign.on()
		if rebased {
			d.steps, d.changed = nil, nil
		}
	}
	p.serveLeniently(d, report)
}

// Restore serves the stored version z unchanged, unless a newer version is waiting to be stored.
// It keeps any version that has arrived since z was read. Steering problems are passed to report.
func (p *Publisher) Restore(z *zone.Zone, report func([]steer.Problem)) {
	defer p.locks.lock(z.Apex())()
	if p.Serving(z.Apex()) != nil {
		return
	}
	if failedWrite := p.behind.failedWrite(z.Apex()); failedWrite != nil {
		z = failedWrite.zone
	}
	p.serveLeniently(&draft{Change: Change{Apex: z.Apex()}, zone: z, mode: alreadyStored}, report)
}

// serveLeniently serves a version even if its steering has errors.
func (p *Publisher) serveLeniently(d *draft, report func([]steer.Problem)) {
	var problems []steer.Problem
	p.mu.Lock()
	d.program, problems = p.revise(d)
	p.mu.Unlock()
	if len(problems) > 0 && report != nil {
		report(problems)
	}
	_ = p.finish(d) // the version is served even if it can't be stored
}

// Vacate makes zones return SERVFAIL although they may have a version, as when that has expired.
func (p *Publisher) Vacate(apexes ...[]byte) {
	defer p.locks.lock(apexes...)()
	p.vacate(apexes)
}

// Reserve makes zones return SERVFAIL until they have a version. It keeps any version that has arrived meanwhile.
func (p *Publisher) Reserve(apexes ...[]byte) {
	defer p.locks.lock(apexes...)()
	p.vacate(slices.DeleteFunc(slices.Clone(apexes), func(apex []byte) bool { return p.Serving(apex) != nil }))
}

func (p *Publisher) vacate(apexes [][]byte) {
	list := make([]*draft, len(apexes))
	for i, apex := range apexes {
		list[i] = &draft{Change: Change{Apex: apex, Vacant: true}}
	}
	_ = p.finish(list...) // there is nothing to store
}

// finish is the one path by which versions enter service. It completes and stores them, and serves
// them atomically. A version that fails is left out, and the last such error is returned.
func (p *Publisher) finish(drafts ...*draft) (failed error) {
	list := make([]*draft, 0, len(drafts))
	for _, d := range drafts {
		err := p.stamp(d)
		if err == nil {
			err = p.Signer.signAndSeal(d)
		}
		if err == nil {
			err = p.keepFirst(d)
			if d.mode == storeFirst {
				p.noteWrite(d.Apex, err)
			}
		}
		if err == nil {
			p.reportOvertaking(d)
			list = append(list, d)
			continue
		}
		failed = err
		if d.Zone != nil {
			p.o.Failed(d.Apex, Refused, err)
		}
		if last := p.Signer.fallback(d); last != nil {
			list = append(list, last)
		}
	}
	for i, d := range list {
		if d.zone != nil && p.Signer.withdrawn(d.Apex) {
			list[i] = &draft{Change: Change{Apex: d.Apex, Vacant: true}}
		}
	}
	for _, z := range p.swapAndQueue(list) {
		p.o.Served(z)
	}
	return failed
}

// swapAndQueue serves the drafts and queues them for writing. It returns the zones that were not
// queued.
func (p *Publisher) swapAndQueue(list []*draft) (unqueued []*zone.Zone) {
	defer p.behind.expect(list)()
	p.swap(list)
	for _, d := range list {
		if d.zone != nil && !p.queueWrite(d) {
			unqueued = append(unqueued, d.zone)
		}
	}
	return unqueued
}

// Serving returns the zone that is served at an apex (wire form, lower case),
// or nil.
func (p *Publisher) Serving(apex []byte) *zone.Zone {
	if s := p.conditions.World().Zones.Get(apex); s != nil {
		return s.Zone
	}
	return nil
}
