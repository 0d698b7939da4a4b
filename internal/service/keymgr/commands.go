package keymgr

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

// find returns the entry of a zone that is served or has keys.
func (k *KeyKeeper) find(text string) (*entry, error) {
	name, err := zoneName(text)
	if err != nil {
		return nil, err
	}
	apex := zonefile.Apex(name)
	k.mu.Lock()
	defer k.mu.Unlock()
	spare := k.files.spares[apex]
	if k.zones.byName[apex] == nil && !spare.arriving() && k.Snapshot.Load().Zones.Named(apex) == nil {
		return nil, &control.NotServedError{Zone: name}
	}
	return k.zones.entry(apex), nil
}

// Signing checks a zone's name servers and parent, and returns its status.
func (k *KeyKeeper) Signing(name string) (control.Signing, error) {
	e, err := k.find(name)
	if err != nil {
		return control.Signing{}, err
	}
	k.check(context.Background(), e, onCommand)
	return k.status(e, true), nil
}

// edit calls change with the lock held and the state of a local zone, and then has the zone signed
// accordingly.
func (k *KeyKeeper) edit(name string, change func(*entry, state) error) (control.Signing, error) {
	e, err := k.find(name)
	if err != nil {
		return control.Signing{}, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxAwait)
	defer cancel()
	k.awaitAnswers(ctx, e)
	k.mu.Lock()
	s := e.state
	apex := e.apex
	switch {
	case k.Settings.Secondary(apex) && s.Phase != control.KeysMoveDS:
		err = fmt.Errorf("%s is a secondary zone; run this command on its primary%s", s.Zone, humanize.Aside(k.Settings.PrimaryOf(apex)))
	case k.spareOnly(e) != nil:
		err = fmt.Errorf("this server has only copies of the keys of %s; run this command on the primary%s",
			s.Zone, humanize.Aside(k.Settings.Role().Primary))
	default:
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
		return fmt.Errorf("%s is not signed by this server; %s",
			e.state.Zone, problem.AnyWorkflow.Apply(`set "dnssec: on" for it in the "zone" section`))
	}
	return nil
}

// DS is like Signing, but fails if no DS may be submitted yet. With force, it offers the DS early.
func (k *KeyKeeper) DS(name string, force bool) (control.Signing, error) {
	out, err := k.edit(name, func(e *entry, s state) error {
		if s.Phase == control.KeysMoveDS {
			return nil // in a move, the parent needs the DS before the zone is signed here
		}
		if err := e.mustSign(); err != nil {
			return err
		}
		dsHeldBack := len(s.offered()) == 0 && s.Phase != control.KeysLeaving
		if force && dsHeldBack {
			return k.commit(e, s.offerEarly())
		}
		return nil
	})
	if err != nil || out.State == control.KeysMoveDS {
		return out, err
	}
	// With a DS, the zone fails as soon as its signatures expire.
	if !force && (out.Overdue || k.Publisher.Signer.Status(zonefile.Apex(out.Zone)).Err != nil) {
		return out, fmt.Errorf("a DS could break %s at this point: %s", out.Zone, strings.Join(out.Problems, "; "))
	}
	switch {
	case len(out.DS) > 0:
		return out, nil
	case out.State == control.KeysLeaving:
		return out, fmt.Errorf("DNSSEC is being turned off for %s, so its parent should have no DS", out.Zone)
	case !out.Until.IsZero():
		out.Todo = "try again after " + out.Until.UTC().Format("2006-01-02 15:04 UTC")
	case out.Todo == "":
		out.Todo = "try again later"
	}
	return out, fmt.Errorf("a DS could break %s at this point: waiting for %s; %s (for a zone that is not delegated yet, use --force)",
		out.Zone, out.WaitsFor, out.Todo)
}

// offerEarly returns s with the DS of its current key offered, although caches may still hold unsigned answers.
func (s state) offerEarly() state {
	s.Exposed = true
	s.Withdrawn = false
	s.Keys = slices.Clone(s.Keys)
	for i := range s.Keys {
		s.Keys[i].Offered = s.Keys[i].signsKeys() && s.Keys[i].Role != next
	}
	return s
}

// RollAlgorithm begins to replace a zone's keys with one new key. An empty algorithm keeps the current one.
func (k *KeyKeeper) RollAlgorithm(name, algorithm string) (control.Signing, error) {
	number := dns.StringToAlgorithm[strings.ToUpper(algorithm)]
	if n, err := strconv.ParseUint(algorithm, 10, 8); err == nil {
		number = uint8(n)
	}
	if algorithm != "" && bits[number] == 0 {
		return control.Signing{}, fmt.Errorf("algorithm %q is not supported; "+
			"use ecdsap256sha256, ed25519, ecdsap384sha384, rsasha256 or rsasha512", algorithm)
	}
	return k.edit(name, func(e *entry, s state) error {
		if err := e.mustSign(); err != nil {
			return err
		}
		if s.Phase != control.KeysSecure && s.Phase != control.KeysAwaitingDS {
			return fmt.Errorf("%s is in state %s, which must finish first; see %s", s.Zone, s.Phase, s.command("status"))
		}
		if number == 0 || number == s.algorithm() {
			return k.introduce(e, s, s.algorithm(), next)
		}
		return k.introduce(e, s, number, incoming)
	})
}

// ConfirmKeys lets the keys pass the gate, unless the parent's DS contradicts them and force is not set. If the
// gate is not in the way, it stands in for the checks of the current phase that give no result. It skips no wait.
func (k *KeyKeeper) ConfirmKeys(name string, force bool) (control.Signing, error) {
	if _, err := k.Signing(name); err != nil { // the decision needs fresh checks
		return control.Signing{}, err
	}
	var opened *entry // set if the gate was in the way
	out, err := k.edit(name, func(e *entry, s state) error {
		if gated, err := k.confirmGate(e, force); gated {
			opened = e
			return err
		}
		// There are two things to confirm: the checks of the phase, and keys that are in use although no server has answered.
		whyNot := e.mayConfirm()
		if whyNot != nil && s.Doubt != unanswered {
			return whyNot
		}
		if whyNot == nil {
			s.Confirmed = true
		}
		s.Doubt = ""
		return k.commit(e, s)
	})
	if err != nil || opened == nil {
		return out, err
	}
	// The zone can now be served, and the transfers that were withheld can go ahead.
	k.release(opened)
	if z := k.Publisher.Serving(zonefile.Apex(out.Zone)); z != nil {
		_ = k.Notify(z) // it fails only if there are no secondaries
	}
	return k.Signing(name)
}

// mayConfirm returns an error unless the phase lacks the result of a check.
func (e *entry) mayConfirm() error {
	s := &e.state
	if err := e.mustSign(); err != nil && s.Phase != control.KeysMoveDS {
		return err
	}
	waits, todo := s.describe(&e.seen)
	switch {
	case s.Phase == control.KeysSecure:
		return fmt.Errorf("%s is secure, so there is nothing to confirm", s.Zone)
	case s.Waiting && s.condition(&e.seen) == yes:
		return fmt.Errorf("%s only waits for %s, so there is nothing to confirm", s.Zone, waits)
	case s.disproved(&e.seen):
		return fmt.Errorf("the server's own check shows that %s still waits for %s; %s", s.Zone, waits, cmp.Or(todo, "try again later"))
	}
	return nil
}

// disproved reports whether the checks show that the phase cannot end yet, as opposed to giving no result.
func (s *state) disproved(o *observation) bool {
	if s.wait() > 0 {
		return s.condition(o) == no
	}
	// The zone awaits its DS, so the parent's answer decides. Silent servers of the parent matter only if there is a DS.
	return o.parent.known && (o.parent.others.is != unknown || !s.HasDS)
}

// Off asks the parent to remove the DS. With force, it stops signing at once, even if the keys are lost.
func (k *KeyKeeper) Off(name string, force bool) (control.Signing, error) {
	return k.edit(name, func(e *entry, s state) error {
		apex := s.apex()
		switch {
		case k.setting(s.Zone).On && k.Snapshot.Load().Zones.Named(apex) != nil:
			return fmt.Errorf(`%s has "dnssec: on"; %s first, which changes nothing while the parent has a DS`,
				s.Zone, k.Settings.Workflows().Config.Apply(`set "dnssec: off" for it`))
		case force:
			return k.commit(e, s.dismiss(keysOf(k.observer.zone(apex))).end(time.Now()))
		case s.has(other) && !s.active():
			return fmt.Errorf("%s is being moved here; to cancel that, remove our DS at the registrar and use --force", s.Zone)
		case e.refusal != nil:
			return fmt.Errorf("cannot sign %s, so the parent cannot be asked to remove the DS; "+
				"remove it at the registrar, wait for its TTL, and use --force", s.Zone)
		case !s.active(), s.Phase == control.KeysLeaving:
			return nil
		}
		return k.commit(e, s.enter(control.KeysLeaving, time.Now(), nil))
	})
}

// Resign renews the signatures that are due, although the clock seems wrong.
func (k *KeyKeeper) Resign(name string) (control.Signing, error) {
	out, err := k.edit(name, func(e *entry, _ state) error { return e.mustSign() })
	if err == nil {
		err = k.Publisher.Signer.Resign(zonefile.Apex(out.Zone))
	}
	if err != nil {
		return out, err
	}
	return k.Signing(name)
}

// Export returns the files of the keys that sign a zone.
func (k *KeyKeeper) Export(name string) (files []control.KeyFile, err error) {
	e, err := k.find(name)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, one := range e.state.with(key.signs) {
		p, err := e.load(&k.files, one.public)
		if err != nil {
			return nil, err
		}
		for _, f := range p.files() {
			if strings.HasSuffix(f.Name, ".key") {
				f.BINDState = bindState(one, p)
			}
			files = append(files, f)
		}
	}
	if files == nil {
		return nil, fmt.Errorf("%s has no keys on this server; run this command on its primary%s",
			e.state.Zone, humanize.Aside(k.Settings.PrimaryOf(e.apex)))
	}
	return files, nil
}
