package keys

import (
	"errors"
	"fmt"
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
)

// In fleet.servers, signers hold copies of the primary's key files. States do not travel: a promoted server
// finds the files, and resumes from the zone.

// A key file that appears or vanishes may go unnoticed by other servers for relistAfter, or longer with many zones.
const relistAfter, relistPerZone = 10 * time.Second, 3 * time.Millisecond

// Signers is the other servers that hold copies. Package member implements it.
type Signers interface {
	// MayMakeKeys returns an error if this server must not make a key.
	MayMakeKeys() error
	// Unstored returns the signers that have not stored a zone's keys. See Copy for tags.
	Unstored(zone, tags string) []string
	// UnstoredOnSuccessors is like Unstored, but only for the signers that would take over by themselves.
	UnstoredOnSuccessors(zone, tags string) []string
}

// Copy holds the files of all keys that sign a zone.
type Copy struct {
	Zone string `json:"zone"`
	// Tags identifies the set of keys.
	Tags  string            `json:"tags"`
	Files []control.KeyFile `json:"files"`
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
	name, needed := wire.NameString(z.Apex()), signersOf(z)
	k.mu.Lock()
	defer k.mu.Unlock()
	return !slices.ContainsFunc(needed, func(p public) bool {
		e := k.zones.byName[name]
		return (e == nil || e.loaded(p) == nil) && !k.files.has(name, p)
	})
}

// Revision returns a number that changes whenever HasKeysOf or Holdings may, for the same zones and settings.
func (k *KeyKeeper) Revision() uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.files.poll()
	return k.files.revision
}

// held returns the keys of a zone that can be copied: on the primary those that its state signs with, and
// elsewhere those in use whose files are here. The caller holds the lock.
func (k *KeyKeeper) held(name string, z *zone.Zone) []public {
	if e := k.zones.byName[name]; e != nil && e.state.active() && !k.Settings.Secondary(apexOf(name)) {
		return publics(e.state.with(key.signs))
	}
	if z == nil || !NeedsKeys(z) {
		return nil
	}
	return slices.DeleteFunc(keysOf(z), func(p public) bool { return !k.files.has(name, p) })
}

func tagsOf(list []public) string {
	tags := lists.Map(list, func(p public) string { return fmt.Sprint(p.Algorithm, "+", p.tag()) })
	slices.Sort(tags)
	return strings.Join(tags, " ")
}

// Holdings returns Copy.Tags for those of the zones that have keys here, by name.
func (k *KeyKeeper) Holdings(zones []*zone.Zone) map[string]string {
	all := map[string]string{}
	for _, z := range zones {
		name := wire.NameString(z.Apex())
		k.mu.Lock()
		list := k.held(name, z)
		k.mu.Unlock()
		if len(list) > 0 {
			all[name] = tagsOf(list)
		}
	}
	return all
}

// CopyOf returns a zone's keys for another server.
func (k *KeyKeeper) CopyOf(name string) (Copy, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	list := k.held(name, k.Publisher.Serving(apexOf(name)))
	c := Copy{Zone: name, Tags: tagsOf(list)}
	for _, p := range list {
		var found *pair
		if e := k.zones.byName[name]; e != nil {
			found = e.loaded(p)
		}
		if found == nil {
			var err error
			if found, err = k.files.dir.readKey(name, p); err != nil {
				return c, err
			}
		}
		c.Files = append(c.Files, found.files()...)
	}
	return c, nil
}

// StoreCopies writes keys from another server to the key directory. Those from the primary replace the zone's
// keys that are no longer in use. Of those from a secondary, only the ones that the zone publishes are stored.
func (k *KeyKeeper) StoreCopies(copies []Copy, fromPrimary bool) error {
	if k.Paused.Load() {
		return errors.New("the server is being upgraded")
	}
	if k.StoreLocked {
		return errStoreLocked
	}
	added := false
	err := os.MkdirAll(string(k.files.dir), 0o700)
	k.mu.Lock()
	k.files.poll()
	for i := 0; i < len(copies) && err == nil; i++ {
		var n int
		n, err = k.files.storeCopy(&copies[i], keysOf(k.Publisher.Serving(apexOf(copies[i].Zone))), fromPrimary)
		added = added || n > 0
	}
	k.mu.Unlock()
	if added && !fromPrimary {
		k.Reconfigure()
	}
	return err
}

// storeCopy returns the number of keys that are new.
func (f *Files) storeCopy(c *Copy, published []public, fromPrimary bool) (added int, err error) {
	pairs, err := parsePairs(c.Files)
	if err != nil {
		return 0, err
	}
	names := f.names[filePrefix(c.Zone)]
	inUse := map[string]bool{} // by file name, without the suffix
	for _, p := range published {
		inUse[p.fileName(c.Zone)] = true
	}
	for _, p := range pairs {
		trusted := fromPrimary || slices.Contains(published, p.public)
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
	f.names[filePrefix(c.Zone)] = names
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

// ForgetStates drops the states of the members' signed zones when this server stops being their primary,
// because the next primary moves on from them. The key files stay.
func (k *KeyKeeper) ForgetStates() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, e := range k.zones.byName {
		if !e.state.active() || !k.Settings.FromMembers(apexOf(name)) {
			continue
		}
		_ = os.Remove(k.files.dir.path(filePrefix(name) + stateSuffix)) // the gate would find such a state outdated
		k.resetGate(e)
		e.forgetState()
		k.files.revision++
	}
	k.files.list()
}

// forgetState drops the state, and all that was derived from it.
func (e *entry) forgetState() {
	e.state = state{Zone: e.state.Zone}
	e.private = nil
	e.value = nil
	e.serial = nil
	e.seen = observation{}
	e.uncopied = nil
	e.refusal, e.unsaved, e.lost = nil, nil, nil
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
		return waiting, others.UnstoredOnSuccessors(s.Zone, tags)
	}
	for _, one := range s.with(func(k key) bool { return k.Role == next || k.Role == incoming }) {
		switch {
		case z == nil, slices.Contains(keysOf(z), one.public), signedBy(z, wire.TypeSOA, one.public):
			// The key is already in use, or no version is served.
		case s.HasDS:
			return one.public, others.Unstored(s.Zone, tags)
		default:
			return one.public, others.UnstoredOnSuccessors(s.Zone, tags)
		}
	}
	return waiting, nil
}

// startsSigning reports whether z, which may be nil, has yet to get its first key, and is valid without one.
func (s *state) startsSigning(z *zone.Zone) bool { return !s.Exposed && (z == nil || !z.Signed()) }

// CopiesStored lets the new keys of some zones be published, if no other signer lacks them.
func (k *KeyKeeper) CopiesStored(names []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, name := range names {
		if e := k.zones.byName[name]; e != nil && e.uncopied != nil {
			k.zones.checkSoon(e)
		}
	}
}
