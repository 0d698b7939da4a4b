package keymgr

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// Files is a key directory and its last listing. It is not safe for concurrent use.
type Files struct {
	dir            directory
	names          map[string][]string // by filePrefix
	unreadable     error
	listed, polled time.Time
	// modified is the directory's time at the last listing, or zero if a change in the same tick could hide behind it.
	modified time.Time
	revision uint64                // see KeyKeeper.Revision
	damaged  map[string]error      // unusable state files, by filePrefix
	spares   map[wire.Domain]state // by zone
}

// OpenFiles lists a key directory, which need not exist.
func OpenFiles(dir string) *Files {
	f := &Files{dir: directory(dir)}
	f.list()
	return f
}

func (f *Files) list() {
	f.listed = time.Now()
	f.polled = time.Now()
	f.modified = f.dir.modified()
	names, err := f.dir.list()
	if !maps.EqualFunc(names, f.names, slices.Equal) {
		f.revision++
	}
	f.names, f.unreadable = names, err
	if err != nil || f.listed.Sub(f.modified) < 2*time.Second {
		f.modified = time.Time{}
	}
}

// poll lists the directory again if that is due, and it may have changed.
func (f *Files) poll() {
	if time.Since(f.polled) <= max(relistAfter, time.Duration(len(f.names))*relistPerZone) {
		return
	}
	f.polled = time.Now()
	if f.modified.IsZero() || !f.modified.Equal(f.dir.modified()) {
		f.list()
	}
}

// readStates lists the directory again, and passes each usable state to found.
func (f *Files) readStates(found func(state)) {
	f.list()
	f.damaged = map[string]error{}
	for prefix, names := range f.names {
		if !slices.Contains(names, prefix+stateSuffix) {
			continue
		}
		if s, err := f.dir.readState(prefix + stateSuffix); err != nil {
			f.damaged[prefix] = err
		} else {
			found(s)
		}
	}
}

// readSpares reads the spares of the last listing. It skips a damaged one, which the primary sends again.
func (f *Files) readSpares() {
	f.spares = map[wire.Domain]state{}
	for prefix, names := range f.names {
		if !slices.Contains(names, prefix+spareSuffix) {
			continue
		}
		if s, err := f.dir.readState(prefix + spareSuffix); err == nil {
			f.spares[s.apex()] = s
		}
	}
}

func (f *Files) storeSpare(s state) error {
	if err := atomicfile.Secret(f.dir.path(filePrefix(s.apex())+spareSuffix), atomicfile.Bytes(s.encode())); err != nil {
		return err
	}
	f.spares[s.apex()] = s
	f.revision++
	return nil
}

func (f *Files) dropSpare(name wire.Domain) {
	if _, found := f.spares[name]; found {
		_ = os.Remove(f.dir.path(filePrefix(name) + spareSuffix)) // one that stays is judged again before any use
		delete(f.spares, name)
		f.revision++
	}
}

// has reports whether a key's file was there at the last listing.
func (f *Files) has(name string, p public) bool {
	f.poll()
	return slices.Contains(f.names[filePrefix(zonefile.Apex(name))], p.fileName(name)+".private")
}

// candidate returns the state in which the zone would be signed with the keys that are here, and those
// that must be stored for it. before is another signer's version, or nil. The state is not active if the
// zone has no keys yet. Files that have appeared since asOf may be missed.
func (f *Files) candidate(s state, before *zone.Zone, asOf time.Time) (_ state, pairs []*pair, err error) {
	now := time.Now()
	switch {
	case before == nil && s.active():
		return s, nil, nil // the zone continues with its own keys
	case before == nil && s.Phase == control.KeysStandby:
		return s.begin(now), nil, nil // its keys were imported earlier
	case s.has(other): // in a move, s must list all keys of the other signer's version
		return s, nil,
			errors.New("the other signer has changed its keys; run geodns dnssec import --other-signer with its DNSKEY records again")
	}

	// The keys must be found in the directory.
	if asOf.Sub(f.listed) > time.Second {
		f.list()
	}
	prefix := filePrefix(s.apex())
	if err := cmp.Or(f.unreadable, f.damaged[prefix]); err != nil {
		return s, nil, err
	}
	if pairs, err = f.dir.findPairs(&s, f.names[prefix]); err != nil {
		return s, nil, err
	}
	if len(pairs) == 0 && before == nil {
		return s, nil, nil // the zone needs a first key
	}
	unneeded := publics(s.with(func(k key) bool { return k.Role == old }))
	if s, err = s.adopt(pairs, before, unneeded, now); err != nil {
		return s, nil, err
	}
	return s.begin(now), pairs, nil
}

// GroupSize opens the keys that a server would sign a zone with. It returns the most records that a
// steered answer can have with them, or the error that the server would report. It writes nothing.
func (f *Files) GroupSize(zone wire.Domain) (size int, err error) {
	s, prefix := state{Zone: zone.String()}, filePrefix(zone)
	err = f.unreadable
	if slices.Contains(f.names[prefix], prefix+stateSuffix) {
		s, err = f.dir.readState(prefix + stateSuffix)
	}
	for _, one := range s.with(key.signs) {
		if err == nil {
			_, err = f.dir.loadKey(zone.String(), one.public)
		}
	}
	// Without keys in its state, the server would adopt the key files that it finds.
	if err == nil && len(s.with(key.signs)) == 0 {
		var pairs []*pair
		if pairs, err = f.dir.findPairs(&s, f.names[prefix]); err == nil && len(pairs) > 0 {
			s, err = s.adopt(pairs, nil, nil, time.Now())
		}
	}
	size = dnssec.MaxGroup
	for _, one := range s.with(key.signs) {
		size = min(size, dnssec.GroupSize(one.Algorithm))
	}
	return size, err
}
