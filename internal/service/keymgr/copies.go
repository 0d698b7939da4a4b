package keymgr

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// In fleet.servers, signers hold copies of the primary's key files and states. succession.go puts those states in force.

// A key file that appears or vanishes may go unnoticed by other servers for relistAfter, or longer with many zones.
const relistAfter, relistPerZone = 10 * time.Second, 3 * time.Millisecond

// Signers is the other servers that hold copies. Package member implements it.
type Signers interface {
	// MayMakeKeys returns an error if this server must not make a key.
	MayMakeKeys() error
	// Unstored returns the signers that have not stored a zone's keys. See Copy for tags.
	Unstored(zone wire.Domain, tags string) []string
	// UnstoredOnSuccessors is like Unstored, but only for the signers that would take over by themselves.
	UnstoredOnSuccessors(zone wire.Domain, tags string) []string
}

// Copy holds the files of all keys that sign a zone, or will.
type Copy struct {
	Zone string `json:"zone"`
	// Tags identifies the set of keys.
	Tags  string            `json:"tags"`
	Files []control.KeyFile `json:"files"`
	// State is nil if the sender has none.
	State *state `json:"state,omitempty"`
}

// Holding identifies the contents of a Copy.
type Holding struct {
	Tags    string
	Edition Edition
}

// SameStep reports whether two holdings differ at most in the progress of a wait.
func (h Holding) SameStep(o Holding) bool {
	h.Edition.Progress = o.Edition.Progress
	return h == o
}

// Holding returns what identifies c.
func (c *Copy) Holding() Holding {
	if c.State == nil {
		return Holding{Tags: c.Tags}
	}
	return Holding{c.Tags, c.State.Edition}
}

// usableState returns the state of c if it is valid, and otherwise nil.
func (c *Copy) usableState() *state {
	s := c.State
	if s == nil || s.Format > stateFormat || s.Zone != c.Zone || !s.valid() {
		return nil
	}
	if canonical, err := zoneName(s.Zone); err != nil || canonical != s.Zone {
		return nil
	}
	return s
}

// NeedsKeys reports whether a new version of z must be signed by geodns.
func NeedsKeys(z *zone.Zone) bool { return dnssec.Managed(z) }

// signersOf returns the keys whose signatures z has.
func signersOf(z *zone.Zone) []public {
	return slices.DeleteFunc(keysOf(z), func(p public) bool { return !signedBy(z, wire.TypeDNSKEY, p) && !signedBy(z, wire.TypeSOA, p) })
}

// nameSenders adds to an error about missing keys of z the servers that will send them.
func nameSenders(err error, z *zone.Zone, f *config.Fleet) error {
	missing, ok := errors.AsType[missingKeys](err)
	if self := f.Member(f.Self); !ok || self == nil || !self.Signer || !NeedsKeys(z) {
		return err
	}
	for _, other := range f.Others() {
		if other.Signer {
			missing.senders = append(missing.senders, other.Name)
		}
	}
	return missing
}

// HasKeysOf reports whether this server could sign the next version of z, if that needs keys.
func (k *KeyKeeper) HasKeysOf(z *zone.Zone) bool {
	if !NeedsKeys(z) {
		return true
	}
	name, needed := z.Domain(), signersOf(z)
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.hasKeys(name, needed)
}

// hasKeys reports whether the private halves of a zone's keys are here. The caller holds the lock.
func (k *KeyKeeper) hasKeys(name wire.Domain, needed []public) bool {
	e := k.zones.byName[name]
	return !slices.ContainsFunc(needed, func(p public) bool { return (e == nil || e.loaded(p) == nil) && !k.files.has(name.String(), p) })
}

func (k *KeyKeeper) hasKeysFor(s *state) bool { return k.hasKeys(s.apex(), publics(s.with(key.signs))) }

// Revision returns a number that changes whenever HasKeysOf or Holdings may, for the same zones and settings.
func (k *KeyKeeper) Revision() uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.files.poll()
	return k.files.revision
}

// held returns a zone's copy without its files, and the keys that belong in it: those that its state signs with and,
// unless this server signs the zone, those in use whose files are here. The caller holds the lock.
func (k *KeyKeeper) held(name wire.Domain) (c Copy, list []public) {
	z := k.Publisher.Serving(name)
	s := k.newestState(name)
	signsHere := z != nil && s.active() && !k.Settings.Secondary(z.Domain())
	if signsHere || (s.Phase != "" && k.hasKeysFor(s)) {
		c.State = s
		list = publics(s.with(key.signs))
	}
	if !signsHere && NeedsKeys(z) {
		for _, p := range keysOf(z) {
			if k.files.has(name.String(), p) && !slices.Contains(s.Keys, key{public: p, Role: retired}) {
				list = lists.AppendNew(list, p)
			}
		}
	}
	c.Zone, c.Tags = name.String(), tagsOf(list)
	return c, list
}

func tagsOf(list []public) string {
	tags := lists.Map(list, func(p public) string { return fmt.Sprint(p.Algorithm, "+", p.tag()) })
	slices.Sort(tags)
	return strings.Join(tags, " ")
}

// Holdings returns what can be copied, by zone: all states, and the keys of the given zones.
func (k *KeyKeeper) Holdings(zones []*zone.Zone) map[wire.Domain]Holding {
	names := lists.Map(zones, (*zone.Zone).Domain)
	k.mu.Lock()
	names = slices.AppendSeq(names, maps.Keys(k.zones.byName))
	names = slices.AppendSeq(names, maps.Keys(k.files.spares))
	k.mu.Unlock()
	all := map[wire.Domain]Holding{}
	for _, name := range names {
		if _, done := all[name]; done {
			continue
		}
		k.mu.Lock()
		c, list := k.held(name)
		k.mu.Unlock()
		if len(list) > 0 || c.State != nil {
			all[name] = c.Holding()
		}
	}
	return all
}

// CopyOf returns a zone's keys for another server.
func (k *KeyKeeper) CopyOf(name wire.Domain) (Copy, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	c, list := k.held(name)
	for _, p := range list {
		var found *pair
		if e := k.zones.byName[name]; e != nil {
			found = e.loaded(p)
		}
		if found == nil {
			var err error
			if found, err = k.files.dir.readKey(name.String(), p); err != nil {
				return c, err
			}
		}
		c.Files = append(c.Files, found.files()...)
	}
	return c, nil
}

// StoreCopies writes keys and states from another server to the key directory.
func (k *KeyKeeper) StoreCopies(copies []Copy, fromPrimary bool) error {
	if k.Paused.Load() {
		return errors.New("the server is being upgraded")
	}
	added := false
	err := os.MkdirAll(string(k.files.dir), 0o700)
	k.mu.Lock()
	k.files.poll()
	for i := 0; i < len(copies) && err == nil; i++ {
		if fromPrimary {
			err = k.followCopy(&copies[i])
			continue
		}
		var changed bool
		changed, err = k.recoverCopy(&copies[i])
		added = added || changed
	}
	k.mu.Unlock()
	if added {
		k.Reconfigure()
	}
	return err
}

// followCopy stores the primary's keys, and its state as a spare. They replace what is here, unless that is newer.
func (k *KeyKeeper) followCopy(c *Copy) error {
	apex := zonefile.Apex(c.Zone)
	s := c.usableState()
	inUse := keysOf(k.Publisher.Serving(apex))
	if own := k.newestState(apex); s != nil && own.supersedes(s) {
		inUse = append(inUse, publics(own.with(key.signs))...)
	}
	if _, err := k.files.storeCopy(c, inUse, true); err != nil {
		return err
	}
	if s == nil {
		k.files.dropSpare(apex) // this primary takes steps that it does not report
		return nil
	}
	if spare := k.files.spares[apex]; s.supersedes(&spare) {
		if err := k.files.storeSpare(*s); err != nil {
			return err
		}
	}
	if e := k.zones.byName[apex]; e != nil && e.state.Phase != "" && s.supersedes(&e.state) {
		k.dropState(e)
	}
	return nil
}

// recoverCopy stores what this primary has missed or lost: a newer state with its keys, and the keys that the zone
// publishes. It reports whether there was any.
func (k *KeyKeeper) recoverCopy(c *Copy) (changed bool, err error) {
	apex := zonefile.Apex(c.Zone)
	z := k.Publisher.Serving(apex)
	s := c.usableState()
	isNews := s != nil && s.supersedes(k.newestState(apex)) && s.fits(z)
	if !isNews {
		s = k.newestState(apex)
	}
	wanted := append(keysOf(z), publics(s.with(key.signs))...)
	if s.foreign(z) == nil {
		wanted = publics(s.with(key.signs)) // s accounts for the zone's other keys, whose files must stay retired
	}
	added, err := k.files.storeCopy(c, wanted, false)
	if err != nil || !isNews || !k.hasKeysFor(s) {
		return added > 0, err
	}
	if err := k.files.dir.write(s); err != nil {
		return added > 0, err
	}
	k.inheritState(k.zones.entry(apex), *s)
	return true, nil
}

// storeCopy returns the number of keys that are new. The primary's keys replace all others that are not wanted. Of a
// secondary's, only the wanted ones are stored.
func (f *Files) storeCopy(c *Copy, wanted []public, fromPrimary bool) (added int, err error) {
	pairs, err := parsePairs(c.Files)
	if err != nil {
		return 0, err
	}
	names := f.names[filePrefix(zonefile.Apex(c.Zone))]
	inUse := map[string]bool{} // by file name, without the suffix
	for _, p := range wanted {
		inUse[p.fileName(c.Zone)] = true
	}
	for _, p := range pairs {
		trusted := fromPrimary || slices.Contains(wanted, p.public)
		if p.zone != c.Zone || p.private == nil || !trusted {
			continue
		}
		name := p.fileName(c.Zone)
		inUse[name] = true
		if _, err := f.dir.readKey(c.Zone, p.public); err != nil { // its files are missing or damaged
			for _, file := range p.files() {
				if err := atomicfile.Secret(f.dir.path(file.Name), atomicfile.Bytes([]byte(file.Text))); err != nil {
					return added, err
				}
			}
			added++
		}
		names = append(names, name+".key", name+".private")
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if fromPrimary {
		names = f.dir.retireUnused(names, inUse)
	}
	f.names[filePrefix(zonefile.Apex(c.Zone))] = names
	f.revision++
	return added, nil
}

// retireUnused retires the files of the keys that are not in use, and returns the names that are left.
func (d directory) retireUnused(files []string, inUse map[string]bool) []string {
	return slices.DeleteFunc(files, func(file string) bool {
		name, isKey := control.KeyName(file)
		return isKey && !inUse[name] && d.retireFile(file)
	})
}

// uncopied returns the signers that a new key must reach before it is used, and the key if it is that of a roll-over.
// z is the served version, or nil. With a DS, a key that is lost with the primary could leave the zone unable to be
// signed, so all signers count. Without one, it would only block the zone after a takeover.
func (s *state) uncopied(z *zone.Zone, others Signers) (waiting public, signers []string) {
	if others == nil || s.Confirmed {
		return waiting, nil
	}
	tags := tagsOf(publics(s.with(key.signs)))
	if s.startsSigning(z) {
		return waiting, others.UnstoredOnSuccessors(s.apex(), tags)
	}
	for _, one := range s.with(func(k key) bool { return k.Role == next || k.Role == incoming }) {
		switch {
		case z == nil, slices.Contains(keysOf(z), one.public), signedBy(z, wire.TypeSOA, one.public):
			// The key is already in use, or no version is served.
		case s.HasDS:
			return one.public, others.Unstored(s.apex(), tags)
		default:
			return one.public, others.UnstoredOnSuccessors(s.apex(), tags)
		}
	}
	return waiting, nil
}

// startsSigning reports whether z, which may be nil, has yet to get its first key, and is valid without one.
func (s *state) startsSigning(z *zone.Zone) bool { return !s.Exposed && (z == nil || !z.Signed()) }

// CopiesStored lets the new keys of some zones be published, if no other signer lacks them.
func (k *KeyKeeper) CopiesStored(names []wire.Domain) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, name := range names {
		if e := k.zones.byName[name]; e != nil && e.uncopied != nil {
			k.zones.checkSoon(e)
		}
	}
}
