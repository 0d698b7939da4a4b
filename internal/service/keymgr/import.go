package keymgr

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// Import installs the keys of one zone, which need not be served yet.
func (k *KeyKeeper) Import(o control.ImportRequest) (out control.Signing, err error) {
	if o.OtherSigner {
		return k.importOthers(o)
	}
	name, pairs, lone, err := readRequest(o)
	if err != nil {
		return out, err
	}
	last := k.observer.zone(zonefile.Apex(name))
	ev := k.observer.gather(context.Background(), name, last)
	published := keysOf(last)
	for _, w := range ev.copies {
		published = append(published, keysOf(w.Zone)...)
	}
	more, err := identify(name, lone, published, ev.ds)
	if err == nil {
		k.mu.Lock()
		err = k.install(k.zones.entry(zonefile.Apex(name)), append(pairs, more...), last, ev, o.Force)
		k.mu.Unlock()
	}
	return k.imported(name, err)
}

// readRequest returns the zone of an import, its whole keys, and the files that hold a private key alone.
func readRequest(o control.ImportRequest) (name string, pairs []*pair, lone []control.KeyFile, err error) {
	whole := o.Files
	if o.Zone != "" { // a private key alone does not name its zone
		if name, err = zoneName(o.Zone); err != nil {
			return "", nil, nil, err
		}
		whole, lone = splitLone(o.Files)
	}
	if pairs, err = parsePairs(whole); len(pairs) > 0 && name == "" {
		name = pairs[0].zone
	}
	switch {
	case err != nil:
	case len(pairs)+len(lone) == 0:
		err = errors.New("no key files given; specify the .key and .private files, such as Kexample.org.+013+12345.*")
	case slices.ContainsFunc(pairs, func(p *pair) bool { return p.zone != name }):
		err = errors.New("the keys belong to several zones; import one zone at a time")
	}
	return name, pairs, lone, err
}

// splitLone separates the files of keys that have both a .key and a .private file from all others.
func splitLone(files []control.KeyFile) (whole, lone []control.KeyFile) {
	names := map[string]bool{}
	for _, f := range files {
		names[f.Name] = true
	}
	for _, f := range files {
		if stem, ok := control.KeyName(f.Name); ok && names[stem+".key"] && names[stem+".private"] {
			whole = append(whole, f)
		} else {
			lone = append(lone, f)
		}
	}
	return whole, lone
}

// imported has a zone signed after an import that ended with err, and returns its status.
func (k *KeyKeeper) imported(name string, err error) (control.Signing, error) {
	if err != nil {
		return control.Signing{}, fmt.Errorf("cannot import the keys of %s: %w", name, err)
	}
	if apex := zonefile.Apex(name); !k.Settings.Secondary(apex) {
		_ = k.Publisher.Signer.Sync(apex) // the error is part of the status
	}
	return k.Signing(name)
}

// missedKey returns a key among pairs that would sign if the state had not been rebuilt without it, or nil: one that only
// the parent's DS names, or the new key of a roll-over that is still published.
func (e *entry) missedKey(f *Files, pairs []*pair, ev *evidence) *pair {
	s := &e.state
	for _, p := range pairs {
		if p.private == nil || !p.entry() || slices.Contains(publics(s.with(key.signs)), p.public) {
			continue
		}
		older := func(one key) bool {
			own, err := e.load(f, one.public)
			return err == nil && own.times.created.Before(p.times.created)
		}
		onlyKeyWithDS := ev.wrongDS(s) && p.namedByAny(s.Zone, ev.ds) && s.knows(p.public)
		if onlyKeyWithDS {
			return p
		}
		mayBeNext := s.publishes(p.public) && !s.has(next)
		if mayBeNext && slices.ContainsFunc(s.with(key.signsKeys), older) {
			return p
		}
	}
	return nil
}

// install restores the files of keys in use, or else replaces the zone's keys. last may be nil.
func (k *KeyKeeper) install(e *entry, pairs []*pair, last *zone.Zone, ev *evidence, force bool) error {
	s := e.state
	now := time.Now()
	before := s.predecessor(last, ev, force)
	hasOwnKeys := s.active() || s.has(other)
	// Only a local zone whose own keys are the ones in use needs the cases below.
	if !hasOwnKeys || before != nil || k.Settings.Secondary(e.apex) {
		return k.replace(e, s, pairs, before, ev, force)
	}

	own := s.with(key.signs)
	given := func(one key) bool {
		return slices.ContainsFunc(pairs, func(p *pair) bool { return p.public == one.public && p.private != nil })
	}
	lost := func(one key) bool {
		_, err := e.load(&k.files, one.public)
		return err != nil && !given(one)
	}
	missed := e.missedKey(&k.files, pairs, ev)
	switch {
	case s.Doubt == contradicted:
		// The zone's own keys were withdrawn, so there is nothing to protect.
	case missed != nil && !s.has(other):
		// Rebuild the state from the imported keys together with the zone's own.
		for _, one := range own {
			if p, err := e.load(&k.files, one.public); err == nil && !given(one) {
				pairs = append(pairs, p)
			}
		}
		if slices.Contains(keysOf(last), missed.public) {
			before = last // it is the new key of a roll-over, which continues
		} else {
			s = s.end(now) // the DS names it, so the zone is bogus until it signs
		}
	case slices.ContainsFunc(own, given) && !slices.ContainsFunc(own, lost):
		return k.commit(e, s, pairs...) // only the files need restoring
	case slices.ContainsFunc(own, given):
		before = last // a key stays lost, so the others continue the last version without it
	case s.Exposed && !force && !ev.wrongDS(&s):
		return fmt.Errorf("it is signed with key %d, whose DS the parent may have; to replace a key safely, run %s, or use --force",
			own[0].tag(), s.command("roll"))
	default:
		s = s.end(now) // no DS depends on the zone's own keys, or the operator insists
	}
	return k.replace(e, s, pairs, before, ev, force)
}

// predecessor returns another signer's version that imported keys must continue, or nil. last may be nil.
func (s *state) predecessor(last *zone.Zone, ev *evidence, force bool) *zone.Zone {
	before := s.foreign(last)
	if s.Doubt == contradicted {
		before = nil // last was withdrawn
	}
	if rival := ev.newest(s); before == nil && rival != nil && !force {
		return rival.Zone
	}
	return before
}

// replace adopts imported keys in place of those of s, unless the parent's DS contradicts them. before may be nil.
func (k *KeyKeeper) replace(e *entry, s state, pairs []*pair, before *zone.Zone, ev *evidence, force bool) error {
	// A roll-over whose new key is lost can be abandoned until the parent has that key's DS. So a key is unneeded if
	// the parent has DS records and none names it. With force, every key is.
	unneeded := keysOf(before)
	if !force {
		unneeded = slices.DeleteFunc(unneeded, func(p public) bool { return len(ev.ds) == 0 || p.namedByAny(s.Zone, ev.ds) })
	}
	adopted, err := s.adopt(pairs, before, unneeded, time.Now())
	// After an error, adopted has none of the imported keys, so it does not show whether the DS names one.
	named := func(p *pair) bool { return p.namedByAny(s.Zone, ev.ds) }
	lacksKeyOfDS := ev.wrongDS(&adopted)
	if err != nil && slices.ContainsFunc(pairs, named) {
		lacksKeyOfDS = false
	}
	switch {
	case lacksKeyOfDS && !force:
		return errors.Join(err,
			fmt.Errorf("the parent's DS names key %d, which is not among them; include that key, or use --force", ev.ds[0].KeyTag))
	case err != nil && !force && ev.namesSeveralKeys():
		return fmt.Errorf("%w; if the zone is moving here from that key's signer, repeat import --other-signer while its servers "+
			"are still asked, or use --force once the NS records have been ours for two days", err)
	case err != nil:
		return err
	}
	delete(k.files.damaged, filePrefix(e.apex))
	k.files.listed, k.files.polled = time.Time{}, time.Time{} // the next use lists the directory again
	if err := k.commit(e, adopted, pairs...); err != nil {
		return err
	}
	e.gate.override = noOverride
	if force {
		e.gate.override = forced
	}
	return nil
}
