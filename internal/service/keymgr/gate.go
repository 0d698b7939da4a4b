package keymgr

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/lasting"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// gate keeps a zone from being signed with keys that contradict its parent's DS, or its other name
// servers. Keys that the zone's last version already has pass at once, and are withdrawn if the answers
// show that version to be outdated. All others wait for the answers: see admit.
type gate struct {
	// open is set once the keys may be published, and settled once there is nothing left to ask. They are independent:
	// the operator can settle a closed gate, by confirming its withheld transfers.
	open, settled bool
	// seen holds the last answers, or is nil before the first. asked is closed when those have taken effect.
	seen  *evidence
	asked chan struct{}
	// justAsked is set if a check was due when those answers arrived. That check does not ask again.
	justAsked bool
	// arrived is when the zone began to wait, until its keys are first looked for. Zones that arrive together
	// share one listing of the key directory.
	arrived  time.Time
	override override
	// former is the serial at which the previous signer left the zone.
	former *uint32

	// peers holds the servers that have asked for a transfer, with the reason if it was withheld.
	peers map[netip.Addr]string
	// holders holds those that have shown that they have a copy.
	holders map[netip.Addr]bool
	// rival is the last copy for whose keys a transfer was withheld, or nil.
	rival *witness
}

// override is how much of the evidence the operator has set aside. Each level includes those before it.
type override uint8

const (
	noOverride override = iota
	switchedOn          // the parent's silence, by turning signing on: some servers never have a resolver
	confirmed           // the answers of name servers, and their silence
	forced              // the parent's DS too
)

// doubt is why a zone's keys are not known to be the right ones.
type doubt string

const (
	unanswered   doubt = "unanswered"   // they are in use, although no server has answered
	contradicted doubt = "contradicted" // they were withdrawn
)

// contradiction is an error that takes the zone out of service.
type contradiction struct{ error }

func (c contradiction) Unwrap() []error { return []error{c.error, publish.ErrContradicted} }

// pass lets a zone's keys through the gate, or returns why not. last is its previous version or file.
func (k *KeyKeeper) pass(e *entry, setting config.Signing, last *zone.Zone) error {
	s, g := &e.state, &e.gate
	before := s.foreign(last)
	inService := last.Signed() && s.Doubt != contradicted
	switch {
	case inService && before != nil:
		// Another signer made the last version, so signing can only continue with its keys.
		k.resetGate(e)
		next, pairs, err := k.files.candidate(e.state, before, time.Now())
		mayBeOff := !setting.On || (dnssec.Managed(before) && k.doubtsConfiguration())
		if err == nil && mayBeOff && requestsRemoval(before) {
			next = next.enter(control.KeysLeaving, time.Now(), nil) // the former primary had begun to turn DNSSEC off
		}
		if err == nil {
			err = k.commit(e, next, pairs...)
		}
		if err != nil {
			return nameSenders(err, last, &k.Settings.Config().Fleet)
		}
	case g.open:
		return nil
	case inService && s.active() && slices.ContainsFunc(keysOf(last), s.publishes):
		// The last version already has these keys, so they pass now and are checked afterwards.
	default:
		k.observer.hold(last.Domain(), last)
		k.forgetDeletedDS(e)
		k.inquiries.askSoon(e)
		if g.seen == nil && s.Doubt == contradicted {
			return contradiction{publish.ErrPending} // a withdrawn zone stays out of service meanwhile
		}
		if g.seen == nil {
			return publish.ErrPending
		}
		if err := k.admit(e, setting, last); err != nil {
			return err
		}
	}
	g.open = true
	k.observer.hold(last.Domain(), nil)
	k.inquiries.askSoon(e)
	return nil
}

// resetGate closes the gate, and forgets all answers.
func (k *KeyKeeper) resetGate(e *entry) {
	e.gate.finish()
	e.gate = gate{}
	k.observer.hold(e.apex, nil)
}

// finish releases those who wait for the first answers.
func (g *gate) finish() {
	if g.asked != nil {
		close(g.asked)
		g.asked = nil
	}
}

// admit puts keys in use unless the answers contradict them. Made, imported, found, restored and
// copied keys all come this way.
func (k *KeyKeeper) admit(e *entry, setting config.Signing, last *zone.Zone) error {
	g := &e.gate
	ev := g.seen
	was := e.state
	rival := ev.newest(&was)
	s, pairs, err := g.choose(&k.files, was, rival, last)
	if err != nil {
		return ev.refusal(&was, rival, last, k.Publisher.Serving(last.Domain()), err)
	}
	s.Doubt = ""
	if !ev.answered() && g.override < confirmed {
		s.Doubt = unanswered
	}
	if serial := ev.formerSerial(&was, rival, k.NewStore); serial != nil {
		g.former = serial
	}
	if s.active() && s.Phase == control.KeysPublishing {
		// This offers the keys whose DS the parent already has. Otherwise a parent that is signed here would drop that DS.
		s.note(&observation{parent: ev.parent})
	} else if s.active() && ev.hasLeft(&s) {
		s = s.startOver(time.Now())
	}
	e.value = nil // keysOf builds it from the new state
	if s.active() {
		return k.commit(e, s, pairs...)
	}
	if err := k.awaitParent(e); err != nil {
		return err
	}
	if err := k.firstKey(e, s, setting); err != nil {
		return noFirstKey{err}
	}
	return nil
}

// formerSerial returns the serial at which another signer left a zone that is about to be signed here, or nil.
// rival may be nil.
func (ev *evidence) formerSerial(was *state, rival *witness, newStore bool) *uint32 {
	if was.active() {
		return nil
	}
	if rival != nil && was.Doubt == "" {
		// After the loss of a store, the serial is raised together with the recovery of drains.
		raisedByRecovery := rival.notified && newStore
		if !raisedByRecovery {
			return new(rival.Serial())
		}
	}
	// In a move, the other signer's copies are not rivals.
	if was.has(other) && len(ev.copies) > 0 {
		bySerial := func(a, b *witness) int { return int(int32(a.Serial() - b.Serial())) } // RFC 1982
		return new(slices.MaxFunc(ev.copies, bySerial).Serial())
	}
	return nil
}

// startOver returns s without a DS, so that none is offered until unsigned answers have expired from caches.
func (s state) startOver(now time.Time) state {
	s.HasDS = false
	s.DSTTL = 0
	return s.enter(s.Phase, s.Since, func(k *key) { k.Offered = false }).begin(now)
}

// choose returns the state that the answers allow after was, and the keys to store for it. rival is the newest
// copy that contradicts was, or nil.
func (g *gate) choose(files *Files, was state, rival *witness, last *zone.Zone) (state, []*pair, error) {
	ev := g.seen
	asOf := cmp.Or(g.arrived, time.Now())
	g.arrived = time.Time{}

	var s state
	var pairs []*pair
	var err error
	if rival != nil {
		s, pairs, err = g.succeed(files, was, rival, last, asOf)
	} else {
		// before is the version whose keys must be continued, if any. An unsigned one may already publish keys. A signed one
		// from another signer gets here only if it was withdrawn (see pass), and then counts only if it is ahead of was.
		var before *zone.Zone
		if !last.Signed() || was.behind(last) {
			before = was.foreign(last)
		}
		s, pairs, err = files.candidate(was, before, asOf)
	}

	unverified := rival == nil && !ev.answered() && g.override < confirmed
	switch {
	case err != nil && rival != nil:
		err = fmt.Errorf("%s answers with other keys: %w; to replace those keys instead, run %s", rival.from, err, was.command("confirm"))
		err = lasting.WithKind("rival", err)
	case err != nil: // it is returned as it is
	case ev.wrongDS(&s) && g.override < forced:
		err = fmt.Errorf(`the parent's DS names key %d, which is not here, so signing would break the zone; `+
			`run geodns dnssec import with its key files, or see "A lost key" in dnssec.md`, ev.ds[0].KeyTag)
		err = lasting.WithKind("other DS", err)
	case was.Doubt == contradicted && unverified:
		err = fmt.Errorf("its keys were found to be wrong, and neither the parent nor all name servers answer now; "+
			"once you have checked the keys with dig, run %s", was.command("confirm"))
		err = lasting.WithKind("unconfirmed", err)
	}
	return s, pairs, err
}

// succeed returns the state that continues with the keys of rival, and the keys to store for it. If those cannot be used
// here, the operator can choose to replace them: see confirmGate.
func (g *gate) succeed(files *Files, was state, rival *witness, last *zone.Zone, asOf time.Time) (state, []*pair, error) {
	s, pairs, err := files.candidate(was, rival.Zone, asOf)
	switch {
	case err == nil && g.seen.rightDS(&was):
		s = s.keepZSK(&was, last) // our version was valid too
	case err != nil && g.override >= confirmed:
		s, pairs, err = files.candidate(was, nil, asOf)
		for _, w := range g.seen.rivals(&was) {
			s = s.dismiss(keysOf(w.Zone))
		}
	}
	return s, pairs, err
}

// keepZSK returns s with the ZSK of was still published, if last has it: caches hold its signatures.
func (s state) keepZSK(was *state, last *zone.Zone) state {
	for _, k := range was.with(func(k key) bool { return k.Role == zsk && slices.Contains(keysOf(last), k.public) }) {
		rest := s.with(func(one key) bool { return one.public != k.public || one.inUse() })
		if k.Algorithm == s.algorithm() && !slices.ContainsFunc(rest, func(one key) bool { return one.inUse() && one.tag() == k.tag() }) {
			s.Keys = append(rest, key{public: k.public, Role: old})
		}
	}
	return s
}

// keepReplaced returns s with the replaced keys that other servers still publish beside ours: caches hold their signatures.
// Those keys have no files, so a state that was rebuilt without answers lacks them.
func (s state) keepReplaced(copies []*witness, now time.Time) state {
	if s.Doubt != unanswered || s.Phase != control.KeysPublishing {
		return s
	}
	ours := s.with(key.signsKeys)[0].public
	for _, w := range copies {
		if !signedBy(w.Zone, wire.TypeDNSKEY, ours) {
			continue
		}
		for _, p := range keysOf(w.Zone) {
			tagTaken := slices.ContainsFunc(s.Keys, func(k key) bool { return k.tag() == p.tag() })
			if !tagTaken && p.Algorithm == s.algorithm() {
				s = s.enter(s.Phase, now, nil)
				s.Keys = append(s.Keys, key{public: p, Role: old})
			}
		}
	}
	return s
}

// hasLeft reports whether s offers a DS, although caches may hold unsigned answers: the zone may have
// left DNSSEC since s was stored.
func (ev *evidence) hasLeft(s *state) bool {
	if len(ev.ds) > 0 {
		return false
	}
	if s.Phase == control.KeysPublishing {
		return false // this phase already waits for unsigned answers to expire
	}
	return s.offersDS() && (ev.unsigned || ev.parentLacksDS())
}

func (s *state) offersDS() bool {
	return slices.ContainsFunc(s.Keys, func(k key) bool { return k.Offered })
}

// parentLacksDS reports whether the parent is known to have no DS. A parent that is served here gets its DS records
// from this server, so their absence proves nothing.
func (ev *evidence) parentLacksDS() bool {
	return ev.parent.known && !ev.parent.local && len(ev.ds) == 0
}

// mayHaveLeft is like hasLeft, for a state that is in service, but may come from a backup. A zone that awaits its first DS
// has none either, so there must be a further sign.
func (ev *evidence) mayHaveLeft(s *state) bool {
	if !s.offersDS() || !ev.parentLacksDS() || s.has(other) {
		return false
	}
	hadDS := s.HasDS || s.Phase == control.KeysLeaving
	return len(ev.rivals(s)) > 0 || (hadDS && !ev.complete)
}

// refusal returns err, as a contradiction if the zone's last version must not be served either.
func (ev *evidence) refusal(s *state, rival *witness, last, served *zone.Zone, err error) error {
	wrongKeys := rival != nil || ev.wrongDS(s) || s.Doubt == contradicted
	switch {
	case !wrongKeys, dnssec.Presigned(last):
		return err
	case ev.allowsRehearsal(s, last):
		return errRehearsal
	case last.Signed(), served == nil, ev.secureOnOurs(s):
		return contradiction{err}
	}
	return err // the zone stays unsigned
}

func (k *KeyKeeper) firstKey(e *entry, s state, setting config.Signing) error {
	if !k.hasStore {
		return errors.New(`signing requires a store; set "store" to a writable path and restart the server`)
	}
	return k.introduce(e, s, cmp.Or(setting.Algorithm, dns.ECDSAP256SHA256), csk)
}

// introduce makes a key, stores it, and enters the phase that publishes it. Every key that this server
// publishes as new comes this way.
func (k *KeyKeeper) introduce(e *entry, s state, algorithm uint8, r role) error {
	p, err := s.makeKey(k.Signers, algorithm)
	if err != nil {
		return err
	}
	s.Keys = append(slices.Clone(s.Keys), key{public: p.public, Role: r})
	s.TTL = max(s.TTL, seconds(keyTTL)) // or else the first check would store the state again
	return k.commit(e, s.begin(time.Now()), p)
}

// makeKey returns a new key for a zone, if this server may make one. fleet may be nil.
func (s *state) makeKey(fleet Signers, algorithm uint8) (*pair, error) {
	if fleet != nil {
		if err := fleet.MayMakeKeys(); err != nil {
			return nil, err
		}
	}
	return generate(s.Zone, algorithm, s.Keys)
}

// outdates reports whether the answers show that keys in service must pass the gate again.
func (ev *evidence) outdates(s *state, served *zone.Zone) bool {
	w := ev.newest(s)
	switch {
	case s.has(other):
		return false
	case ev.atProvider == yes && !ev.parent.local && !ev.secureOnOurs(s):
		return false // no resolver asks us, and MayTransfer protects the provider's copy
	case w != nil && w.source == resolverCache:
		return ev.relaysOurServer(w, served)
	case s.Doubt == unanswered && w != nil:
		return true
	case ev.disputes(s):
		return ev.parent.local // any other DS may come from a cache
	case w != nil:
		// Unless it is on our servers and a DS decides, an older copy may as well be a former provider's.
		return ev.secureOnOurs(s) || !wire.NewerSerial(served.Serial(), w.Serial())
	}
	return ev.unsigned && ev.parent.known && ev.hasLeft(s)
}

// confirmGate lets the operator overrule the gate, and reports whether it was in the way.
func (k *KeyKeeper) confirmGate(e *entry, force bool) (inTheWay bool, err error) {
	g := &e.gate
	last := k.observer.held.Get(e.apex)
	refusedByAnswers := last != nil && g.seen != nil
	if refusedByAnswers {
		if err := k.passConfirmed(e, last, force); err != nil {
			return true, err
		}
	} else if len(g.withheld()) == 0 {
		return false, nil // the gate holds back no transfer either
	}
	// Let the withheld transfers replace the rival's copy.
	s := e.state
	if g.rival != nil {
		s = s.dismiss(keysOf(g.rival.Zone))
	}
	s.Doubt = ""
	g.settled = true
	return true, k.commit(e, s)
}

// passConfirmed tries the gate again with the operator's confirmation, which is withdrawn if the gate stays closed.
func (k *KeyKeeper) passConfirmed(e *entry, last *zone.Zone, force bool) error {
	g := &e.gate
	s := e.state
	g.override = confirmed
	if force {
		g.override = forced
	}
	_, err := k.keysOf(e, last)
	if g.open {
		return nil
	}
	g.override = noOverride
	err = cmp.Or(err, e.refusal) // keysOf does not return the failure to make a first key
	if g.seen.wrongDS(&s) && !force {
		err = fmt.Errorf("%w; to sign despite the DS, add --force", err)
	}
	return fmt.Errorf("cannot sign %s: %w", s.Zone, err)
}
