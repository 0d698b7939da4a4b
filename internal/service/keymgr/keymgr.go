// Package keymgr owns the DNSSEC keys of local zones: their files, and the states that take a zone from
// unsigned to secure, through roll-overs, and back.
//
// The states are a pure machine (state.go). A KeyKeeper feeds it with what the name servers and the
// parent answer (network.go), stores the result in the key directory, and only then has the zone
// signed that way. Nothing is in the store, so a rollback or an older store restores data only.
//
// Every key reaches a zone through one gate (gate.go), which compares it with what the parent and the
// other name servers answer (witness.go). Until they have, transfers are guarded too (transfers.go).
//
// Invariant: a key enters or leaves a zone only after all caches can have followed the previous step.
// A zone that was signed never gets a new first key, and never goes unsigned, except by command.
package keymgr

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lasting"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// keyTTL is the TTL of DNSKEY, CDS and CDNSKEY records, and of the DS records that are set here.
const keyTTL = 3600

// Uses holds what a KeyKeeper uses of the server.
type Uses struct {
	Log      *slog.Logger
	Settings *settings.Current
	Snapshot *snapshot.Current
	Paused   *atomic.Bool // see service.Parts
	// Publisher is set after New and before the first version, because it needs the KeyKeeper as its keyring.
	Publisher *publish.Publisher
	// Reread loads the files of zones that waited for their keys, and Notify announces a version whose
	// transfer was withheld. NewStore is true if this run created the store.
	Reread   func(apexes []wire.Domain)
	Notify   func(*zone.Zone) error
	NewStore bool
	// Scans, if not nil, is locked while zone files are judged and published.
	Scans sync.Locker
	// LacksFile, if not nil, reports whether a served zone has no file.
	LacksFile func(zone wire.Domain) bool
	// Signers is set after New on a server in fleet.servers.
	Signers Signers
}

// KeyKeeper holds the keys of all zones. It implements publish.Keyring and control.KeyCommands.
type KeyKeeper struct {
	Uses
	hasStore  bool
	observer  observer
	faults    childFaults
	summary   atomic.Pointer[summary]
	inquiries inquiries
	rereading chan struct{} // a lock

	mu     sync.Mutex // never held while publishing, or waiting for the network
	zones  roster
	files  Files
	unread []wire.Domain // the zones that await Reread
	// trustedTerm is the last term in which the configuration was known to be up to date.
	trustedTerm uint64
}

// entry is a zone that has keys, or should have.
type entry struct {
	apex    wire.Domain
	state   state
	private []*pair
	value   *dnssec.Keys // nil if it must be rebuilt
	// refusal is why For gave no keys, unsaved why the state could not be stored, and lost what is
	// wrong with the files of keys that are still in memory.
	refusal, unsaved, lost error
	// uncopied lists the signers that a new key waits for. value omits that key, unless it is the first.
	uncopied []string

	gate      gate
	inquiring chan struct{} // a lock, held during an inquiry

	checking sync.Mutex // held during a round of checks
	item     due.Item
	pause    time.Duration
	seen     observation
	// serial is the first version that was seen to be signed by the data key alone.
	serial *uint32

	problems string // those of the last check
	fault    lasting.Fault

	reading sync.Mutex    // held while the key files are checked
	intact  []fileVersion // the .private files that were last found intact
}

// New reads the key directory. hasStore is false if the store is temporary.
func New(u Uses, hasStore bool) *KeyKeeper {
	k := &KeyKeeper{
		Uses: u, hasStore: hasStore, observer: newObserver(u.Settings, u.Snapshot), rereading: make(chan struct{}, 1),
		inquiries: inquiries{wake: due.NewSignal(), urgent: newLane(maxInquiries), routine: newLane(maxInquiries / 4)},
		zones: roster{
			byName: map[wire.Domain]*entry{}, below: map[wire.Domain][]*entry{}, unconfirmed: map[*entry]bool{}, loop: due.NewLoop(),
		},
		files: Files{dir: directory(u.Settings.Start.KeyDirectory())},
	}
	k.files.readStates(k.resume)
	k.files.readSpares()
	return k
}

// resume puts a stored state in force, unless its zone has one already.
func (k *KeyKeeper) resume(s state) {
	if e := k.zones.entry(s.apex()); e.state.Phase == "" {
		k.set(e, s)
	}
}

// setting returns a zone's configured "dnssec" setting. It is off for a secondary zone.
func (k *KeyKeeper) setting(name string) config.Signing {
	if k.Settings.Secondary(zonefile.Apex(name)) {
		return config.Signing{}
	}
	return k.Settings.Config().SigningOf(name)
}

// For returns what a local zone is signed with, or nil if it is not signed. last is its previous
// version, or else its file.
func (k *KeyKeeper) For(apex wire.Domain, last *zone.Zone) (*dnssec.Keys, error) {
	setting := k.Settings.Config().SigningOf(apex.String())
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.zones.byName[apex] == nil && !setting.On && !dnssec.Managed(last) {
		return nil, nil
	}
	return k.keysOf(k.zones.entry(apex), last)
}

// keysOf is like For, with the lock held.
func (k *KeyKeeper) keysOf(e *entry, last *zone.Zone) (*dnssec.Keys, error) {
	err := k.prepare(e, k.effectiveSetting(e.apex), last)
	// A zone is starting if its keys have just changed, or it has had no round of checks yet.
	starting := err == nil && e.state.active() && (e.value == nil || e.seen.now.IsZero())
	if (starting || errors.Is(err, publish.ErrPending)) && !dnssec.Managed(last) {
		// Caches hold the TTLs of the previous version, which may be greater than the new ones.
		e.state.TTL = max(e.state.TTL, greatestTTL(last))
	}
	if err == nil && e.state.active() && e.value == nil {
		e.value, err = k.build(e)
	}
	if (err == nil) != (e.refusal == nil) { // a refusal has begun or ended
		k.zones.checkSoon(e)
		k.zones.refreshParents(e.apex)
	}
	e.refusal = err
	switch {
	case errors.As(err, new(noFirstKey)), errors.Is(err, errRehearsal), errors.Is(err, errParentUnknown):
		return nil, nil // the zone stays unsigned, and the status shows why
	case err != nil:
		return nil, err
	case e.uncopied != nil && e.state.startsSigning(last):
		return nil, nil // the zone stays unsigned until the other signers have its first key
	}
	return e.value, nil
}

// noFirstKey is an error after which a zone can safely stay unsigned.
type noFirstKey struct{ error }

// errStandby keeps an unsigned file from replacing a signed one in the middle of a move.
var errStandby = errors.New(problem.AnyWorkflow.Apply(`set "dnssec: on"`) + " before you install the unsigned zone file")

// prepare starts or ends signing, as the setting and the previous version require.
func (k *KeyKeeper) prepare(e *entry, setting config.Signing, last *zone.Zone) error {
	s, now := e.state, time.Now()
	before := s.foreign(last)
	switch {
	case s.active() && !setting.On && !s.Exposed && before == nil:
		// The parent has never had a DS, so signing can stop at once.
		defer k.resetGate(e)
		return k.commit(e, s.end(now))
	case s.Phase == control.KeysMoveDS && setting.On:
		return errMoving
	case setting.On, s.active(), k.inherits(s, last):
		return k.pass(e, setting, last)
	}
	k.resetGate(e)
	// The zone is not signed here. Its signatures must not vanish by accident.
	switch {
	case s.Phase == control.KeysStandby && before != nil && dnssec.Presigned(before):
		return errStandby // its keys were imported, to take over from the signer of the last version
	case s.has(other) && last.Signed():
		return errStandby // it is moving here from another signer
	case dnssec.Managed(before):
		return fmt.Errorf(`the zone was signed, but has no "dnssec: on"; set it, or remove the parent's DS and run %s`,
			s.command("off", "--force"))
	}
	return nil
}

// inherits reports whether this member has become the primary of a zone that its predecessor still signed, and has
// the keys. It then keeps signing without "dnssec: on", as the predecessor did, because the parent may have a DS.
func (k *KeyKeeper) inherits(s state, last *zone.Zone) bool {
	before := s.foreign(last)
	hasKey := func(p public) bool { return k.files.has(s.Zone, p) }
	return dnssec.Managed(before) && k.Settings.FromMembers(s.apex()) && slices.ContainsFunc(keysOf(before), hasKey)
}

// commit stores a new state, with those of the given keys that sign in it, and then puts it in force.
func (k *KeyKeeper) commit(e *entry, s state, pairs ...*pair) error {
	if k.Paused.Load() { // the next process owns the directory
		return errors.New("the server is being upgraded; try again")
	}
	signs := func(p public) bool {
		return slices.ContainsFunc(s.Keys, func(k key) bool { return k.public == p && k.signs() })
	}
	pairs = slices.DeleteFunc(slices.Clone(pairs), func(p *pair) bool { return !signs(p.public) })
	if k.Signers != nil {
		s.Edition = s.editionAfter(k.newestState(e.apex), k.termOfStep(&e.state, &s))
	}
	if err := k.files.dir.write(&s, pairs...); err != nil {
		return err
	}
	if s.Edition != e.state.Edition {
		k.files.revision++
	}
	e.unsaved = nil
	e.private = slices.DeleteFunc(e.private, func(p *pair) bool { return !signs(p.public) })
	for _, p := range pairs {
		e.private = append(slices.DeleteFunc(e.private, func(old *pair) bool { return old.public == p.public }), p)
		k.files.revision++
	}
	if !slices.Equal(s.Keys, e.state.Keys) {
		k.files.dir.retire(&s)
	}
	changed := s.Phase != e.state.Phase
	k.set(e, s)
	if changed && s.Phase == control.KeysSecure {
		e.retireReplaced(&k.files)
	}
	if changed {
		waits, todo := s.describe(&e.seen)
		k.Log.Info("DNSSEC state changed", "event", "dnssec-state-changed", "zone", s.Zone,
			"state", s.Phase, "waits-for", waits, "todo", todo)
	}
	return nil
}

// retireReplaced retires the files of unused keys that are older than the key-signing key of a secure zone. A restore
// brings such files back, and they would be adopted if the state is lost, or signing is turned off and on again.
// Files from other programs stay, because the operator may have put them there for later use.
func (e *entry) retireReplaced(f *Files) {
	s := &e.state
	current, err := e.load(f, s.with(key.signsKeys)[0].public)
	if err != nil {
		return // the status reports the lost key
	}
	f.poll()
	for _, file := range f.names[filePrefix(e.apex)] {
		name, isPrivate := strings.CutSuffix(file, ".private")
		signs := func(k key) bool { return k.signs() && k.fileName(s.Zone) == name }
		if !isPrivate || slices.ContainsFunc(s.Keys, signs) {
			continue
		}
		found, err := f.dir.readPairs(name+".key", file)
		if err == nil && found[0].times.created.Before(current.times.created) && f.dir.wrote(found[0]) {
			f.dir.retireFile(name + ".key")
			f.dir.retireFile(file)
		}
	}
}

// set puts a state in force. The zones that it affects are signed again by the next round of checks.
func (k *KeyKeeper) set(e *entry, s state) {
	was := e.state
	if !s.active() && s.Phase != was.Phase {
		last := k.observer.held.Get(e.apex)
		k.resetGate(e)
		k.observer.hold(e.apex, last) // the next inquiry needs it
	}
	e.state = s
	if s.sameStep(&was) && s.Withdrawn == was.Withdrawn {
		return
	}
	e.value = nil
	e.serial = nil
	e.seen.servers = checkResult{}
	k.files.revision++
	k.zones.checkSoon(e)
	dsChanged := !slices.Equal(s.offered(), was.offered()) || s.Withdrawn != was.Withdrawn
	if dsChanged || (s.active() != was.active() && len(s.offered()) > 0) {
		k.zones.refreshParents(e.apex)
	}
}

// loaded returns the private half of a key if it is in memory, or nil.
func (e *entry) loaded(p public) *pair {
	if i := slices.IndexFunc(e.private, func(one *pair) bool { return one.public == p }); i >= 0 {
		return e.private[i]
	}
	return nil
}

// load returns the private half of one of the zone's keys.
func (e *entry) load(f *Files, p public) (*pair, error) {
	if e.loaded(p) == nil {
		info, statErr := os.Stat(f.dir.path(p.fileName(e.state.Zone)) + ".private")
		found, err := f.dir.loadKey(e.state.Zone, p)
		if err != nil {
			return nil, err
		}
		if statErr == nil {
			e.intact = append(slices.Clip(e.intact), versionOf(info)) // the first check need not parse it again
		}
		e.private = append(e.private, found)
		f.revision++
	}
	return e.loaded(p), nil
}

// build returns what the state prescribes.
func (k *KeyKeeper) build(e *entry) (*dnssec.Keys, error) {
	s := new(e.state) // a copy, which may lose a key that the other signers lack
	waiting, signers := s.uncopied(k.Publisher.Serving(s.apex()), k.Signers)
	e.uncopied = signers
	if signers != nil {
		s.Keys = s.with(func(one key) bool { return one.public != waiting })
	}
	v := &dnssec.Keys{TTL: keyTTL, New: !s.Exposed, FormerSerial: e.gate.former}
	v.DS, v.Keep = childRecords(k.zones.below[s.apex()], k.Settings.Secondary)
	for _, one := range s.with(key.published) {
		v.DNSKEY = append(v.DNSKEY, one.rdata())
	}
	for _, one := range s.with(key.signs) {
		p, err := e.load(&k.files, one.public)
		if err != nil {
			return nil, err
		}
		signer := dnssec.Key{DNSKEY: one.rdata(), Signer: p.private}
		if one.signsKeys() {
			v.Entry = append(v.Entry, signer)
		}
		if one.signsData() {
			v.Data = signer
		} else if one.Algorithm != s.algorithm() {
			v.Second = &signer // in an algorithm roll-over, both algorithms sign everything
		}
	}
	if s.Phase == control.KeysMoveNS {
		return v, nil // a CDS would make the parent drop the other signer's DS too early
	}
	for _, one := range s.offered() {
		v.CDS = append(v.CDS, one.digest(s.Zone))
		v.CDNSKEY = append(v.CDNSKEY, one.rdata())
	}
	if s.Phase == control.KeysLeaving {
		// These records ask the parent to remove the DS (RFC 8078 4).
		v.CDS = [][]byte{{0, 0, 0, 0, 0}}
		v.CDNSKEY = [][]byte{{0, 0, 3, 0, 0}}
	}
	return v, nil
}

// HasDS reports whether the parent had a DS record for a zone that is signed here, when it was last
// asked.
func (k *KeyKeeper) HasDS(apex wire.Domain) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.zones.byName[apex]
	return e != nil && e.state.active() && e.state.HasDS
}
