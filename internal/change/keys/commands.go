package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/zone"
	"geodns/internal/server/control"
)

// find returns the entry of a zone that is served or has keys.
func (k *Keeper) find(text string) (*entry, error) {
	name, err := zoneName(text)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.zones[name] == nil && k.World.Load().Zones.Get(apexOf(name)) == nil {
		return nil, &control.NotServedError{Zone: name}
	}
	return k.entry(name), nil
}

// Signing checks a zone's name servers and parent, and returns its status.
func (k *Keeper) Signing(name string) (control.Signing, error) {
	e, err := k.find(name)
	if err != nil {
		return control.Signing{}, err
	}
	k.check(context.Background(), e)
	return k.status(e, true), nil
}

// edit calls change with the lock held and the state of a local zone, and then has the zone signed
// accordingly.
func (k *Keeper) edit(name string, change func(*entry, state) error) (control.Signing, error) {
	e, err := k.find(name)
	if err != nil {
		return control.Signing{}, err
	}
	k.mu.Lock()
	s := e.state
	apex := apexOf(s.Zone)
	if k.Settings.Secondary(apex) {
		err = fmt.Errorf("%s is a secondary zone; run this command on its primary", s.Zone)
	} else {
		err = change(e, s)
	}
	k.mu.Unlock()
	if err != nil {
		return control.Signing{}, err
	}
	_ = k.Publisher.Signer.Sync(apex) // the error is part of the status
	return k.Signing(s.Zone)
}

func (e *entry) mustSign() error {
	switch {
	case e.refusal != nil:
		return fmt.Errorf("cannot sign %s: %w", e.state.Zone, e.refusal)
	case !e.state.active():
		return fmt.Errorf(`%s is not signed by this server; set "dnssec: on" for it in the "zone" section and run geodns reload`, e.state.Zone)
	}
	return nil
}

// DS is like Signing, but fails if no DS may be submitted yet. With force, it offers the DS early.
func (k *Keeper) DS(name string, force bool) (control.Signing, error) {
	out, err := k.edit(name, func(e *entry, s state) error {
		if err := e.mustSign(); err != nil || len(s.offered()) > 0 || !force || s.Phase == control.KeysLeaving {
			return err
		}
		s.Keys, s.Exposed, s.Withdrawn = slices.Clone(s.Keys), true, false
		for i := range s.Keys {
			s.Keys[i].Offered = s.Keys[i].signsKeys() && s.Keys[i].Role != next
		}
		return k.commit(e, s)
	})
	switch {
	case err == nil && !force && (out.Overdue || k.Publisher.Signer.Status(apexOf(out.Zone)).Err != nil):
		return out, fmt.Errorf("a DS could break %s at this point: %s", out.Zone, strings.Join(out.Problems, "; "))
	case err != nil, len(out.DS) > 0:
		return out, err
	case out.State == control.KeysLeaving:
		return out, fmt.Errorf("DNSSEC is being turned off for %s, so its parent should have no DS", out.Zone)
	case !out.Until.IsZero():
		out.Todo = "try again after " + out.Until.UTC().Format("2006-01-02 15:04 UTC")
	case out.Todo == "":
		out.Todo = "try again later"
	}
	return out, fmt.Errorf("a DS could break %s at this point: waiting for %s; %s (for a zone that is not delegated yet, use --force)", out.Zone, out.WaitsFor, out.Todo)
}

// Roll begins to replace a zone's keys with one new key of the same algorithm.
func (k *Keeper) Roll(name string) (control.Signing, error) {
	return k.edit(name, func(e *entry, s state) error {
		if err := e.mustSign(); err != nil {
			return err
		}
		if s.Phase != control.KeysSecure && s.Phase != control.KeysAwaitingDS {
			return fmt.Errorf("%s is in state %s, which must finish first; see %s", s.Zone, s.Phase, s.command("status"))
		}
		p, err := generate(s.Zone, s.with(key.signs)[0].Algorithm, s.Keys)
		if err != nil {
			return err
		}
		s.Keys = append(slices.Clone(s.Keys), key{public: p.public, Role: next})
		return k.commit(e, s.begin(time.Now()), p)
	})
}

// Confirm stands in for the checks of the current phase that give no result. It skips no wait.
func (k *Keeper) Confirm(name string) (control.Signing, error) {
	if _, err := k.Signing(name); err != nil {
		return control.Signing{}, err
	}
	return k.edit(name, func(e *entry, s state) error {
		if err := e.mustSign(); err != nil {
			return err
		}
		switch waits, todo := s.describe(&e.seen); {
		case s.Phase == control.KeysSecure:
			return fmt.Errorf("%s is secure, so there is nothing to confirm", s.Zone)
		case s.Waiting && s.condition(&e.seen) == yes:
			return fmt.Errorf("%s only waits for %s, so there is nothing to confirm", s.Zone, waits)
		case s.wait() > 0 && s.condition(&e.seen) == no, s.wait() == 0 && e.seen.parent.known:
			return fmt.Errorf("the server's own check shows that %s still waits for %s; %s", s.Zone, waits, cmp.Or(todo, "try again later"))
		}
		s.Confirmed = true
		return k.commit(e, s)
	})
}

// Off asks the parent to remove the DS. With force, it stops signing at once, even if the keys are lost.
func (k *Keeper) Off(name string, force bool) (control.Signing, error) {
	return k.edit(name, func(e *entry, s state) error {
		apex := apexOf(s.Zone)
		switch {
		case k.setting(s.Zone).On && k.World.Load().Zones.Get(apex) != nil:
			return fmt.Errorf(`%s has "dnssec: on"; set "dnssec: off" for it and run geodns reload first, which changes nothing while the parent has a DS`, s.Zone)
		case force:
			for _, p := range keysOf(k.Publisher.Serving(apex)) {
				if !s.knows(p) {
					s.Keys = append(slices.Clone(s.Keys), key{public: p})
				}
			}
			return k.commit(e, s.end(time.Now()))
		case e.refusal != nil:
			return fmt.Errorf("cannot sign %s, so the parent cannot be asked to remove the DS; remove it at the registrar, wait for its TTL, and use --force", s.Zone)
		case !s.active(), s.Phase == control.KeysLeaving:
			return nil
		}
		return k.commit(e, s.enter(control.KeysLeaving, time.Now(), nil))
	})
}

// Resign renews the signatures that are due, although the clock seems wrong.
func (k *Keeper) Resign(name string) (control.Signing, error) {
	out, err := k.edit(name, func(e *entry, _ state) error { return e.mustSign() })
	if err == nil {
		err = k.Publisher.Signer.Resign(apexOf(out.Zone))
	}
	if err != nil {
		return out, err
	}
	return k.Signing(name)
}

// Export returns the files of the keys that sign a zone.
func (k *Keeper) Export(name string) (files []control.KeyFile, err error) {
	e, err := k.find(name)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, one := range e.state.with(key.signs) {
		p, err := k.load(e, one.public)
		if err != nil {
			return nil, err
		}
		files = append(files, p.files()...)
	}
	if files == nil {
		return nil, fmt.Errorf("%s has no keys on this server; run this command on its primary", e.state.Zone)
	}
	return files, nil
}

// Import installs the keys of one zone, which need not be served yet.
func (k *Keeper) Import(o control.ImportRequest) (out control.Signing, err error) {
	pairs, err := parsePairs(o.Files)
	switch {
	case err != nil:
		return out, err
	case len(pairs) == 0:
		return out, errors.New("no key files given; specify the .key and .private files, such as Kexample.org.+013+12345.*")
	case slices.ContainsFunc(pairs, func(p *pair) bool { return p.zone != pairs[0].zone }):
		return out, errors.New("the keys belong to several zones; import one zone at a time")
	}
	name := pairs[0].zone
	apex, parent := apexOf(name), k.observer.parent(context.Background(), name)
	k.mu.Lock()
	err = k.install(k.entry(name), pairs, k.Publisher.Serving(apex), parent, o.Force)
	k.mu.Unlock()
	if err != nil {
		return out, fmt.Errorf("cannot import the keys of %s: %w", name, err)
	}
	if !k.Settings.Secondary(apex) {
		_ = k.Publisher.Signer.Sync(apex) // the error is part of the status
	}
	return k.Signing(name)
}

// install restores the files of keys in use, or else replaces the zone's keys.
func (k *Keeper) install(e *entry, pairs []*pair, served *zone.Zone, parent delegation, force bool) (err error) {
	s, now := e.state, time.Now()
	before := s.foreign(served)
	if s.active() && before == nil && !k.Settings.Secondary(apexOf(s.Zone)) {
		own := s.with(key.signs)
		given := func(one key) bool {
			return slices.ContainsFunc(pairs, func(p *pair) bool { return p.public == one.public })
		}
		lost := func(one key) bool {
			_, err := k.load(e, one.public)
			return err != nil && !given(one)
		}
		switch {
		case slices.ContainsFunc(own, given) && !slices.ContainsFunc(own, lost):
			return k.commit(e, s, pairs...)
		case slices.ContainsFunc(own, given):
			before = served
		case s.Exposed && !force && (len(parent.ds) == 0 || s.matches(parent.ds, key.signsKeys) > 0):
			return fmt.Errorf("it is signed with key %d, whose DS the parent may have; to replace a key safely, run %s, or use --force", own[0].tag(), s.command("roll"))
		default:
			s = s.end(now)
		}
	}
	// A roll-over whose new key is lost can be abandoned until the parent has that key's DS.
	unneeded := slices.DeleteFunc(keysOf(before), func(p public) bool {
		return !force && (len(parent.ds) == 0 || slices.ContainsFunc(parent.ds, func(ds *dns.DS) bool { return p.namedBy(s.Zone, ds) }))
	})
	if s, err = s.adopt(pairs, before, unneeded, now); err != nil {
		return err
	}
	if len(parent.ds) > 0 && s.matches(parent.ds, key.signsKeys) == 0 && !force {
		return fmt.Errorf("the parent's DS names key %d, which is not among them; include that key, or use --force", parent.ds[0].KeyTag)
	}
	delete(k.damaged, filePrefix(s.Zone))
	k.listed = time.Time{}
	return k.commit(e, s, pairs...)
}
