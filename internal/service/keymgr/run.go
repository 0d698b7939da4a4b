package keymgr

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/lasting"
	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

const (
	// saveEvery limits how often the progress of a wait is stored.
	saveEvery = 5 * time.Minute
	// maxChecks limits the zones that are checked at once.
	maxChecks = 16
)

// Run advances the states of all zones until ctx is done.
func (k *KeyKeeper) Run(ctx context.Context) {
	var checks sync.WaitGroup
	defer checks.Wait()
	checks.Go(func() { k.inquiries.run(ctx, k.inquireFirst) })
	slots := make(chan struct{}, maxChecks)
	k.zones.loop.Run(ctx, func() time.Duration {
		k.mu.Lock()
		it, wait := k.zones.queue.Take(time.Now()), k.zones.queue.Wait(time.Now())
		k.mu.Unlock()
		if it != nil {
			slots <- struct{}{}
			checks.Go(func() {
				k.check(ctx, it.Value.(*entry), onSchedule)
				<-slots
			})
		}
		return wait
	})
}

// check runs one round of checks for a zone, and takes the step that follows from it.
func (k *KeyKeeper) check(ctx context.Context, e *entry, why occasion) {
	e.checking.Lock()
	defer e.checking.Unlock()
	k.inquire(ctx, e, why, func() {})
	k.mu.Lock()
	s := e.state
	refused := e.refusal != nil
	gated := refused && !e.gate.open
	on := k.effectiveSetting(e.apex).On && !k.hasInheritedLeaving(&s)
	k.mu.Unlock()
	apex := e.apex
	local := !k.Settings.Secondary(apex) // read once, because the role may be changing
	o := observation{wanted: local && on}
	if s.Phase == control.KeysMoveDS {
		// This phase comes before the zone is signed here, so it also advances for a secondary or a refused zone.
		local, gated = true, false
		k.observer.move(ctx, &s, k.Publisher.Serving(apex), &o)
	} else if local && (s.active() || refused) {
		k.observe(ctx, e, &s, &o)
	}
	if ctx.Err() != nil {
		return
	}
	k.checkFiles(e)
	k.mu.Lock()
	// If a command has changed the state meanwhile, the observation is about the former step.
	if local && !gated && e.state.sameStep(&s) {
		k.advance(e, &o)
	}
	k.zones.schedule(e, local)
	changed := !e.state.sameStep(&s)
	k.mu.Unlock()
	if changed {
		_ = k.Publisher.Signer.Sync(apex) // the error is part of the signer's status
	}
	k.logProblems(e)
}

// currentKeys returns what a zone must be signed with now, or nil, and the signers that a new key waits for.
func (k *KeyKeeper) currentKeys(e *entry) (value *dnssec.Keys, uncopied []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e.uncopied != nil {
		e.value = nil // the signers may have stored the new key meanwhile
	}
	k.releaseChildren(e)
	if e.value == nil && e.state.active() && e.refusal == nil {
		e.value, _ = k.build(e) // For reports the error
	}
	return e.value, e.uncopied
}

// observe brings the served zone in line with the state, and asks other servers what the phase
// depends on.
func (k *KeyKeeper) observe(ctx context.Context, e *entry, s *state, o *observation) {
	apex := s.apex()
	value, uncopied := k.currentKeys(e)
	z := k.Publisher.Serving(apex)
	if z != nil && (value == nil || !value.Published(z)) {
		k.Publisher.Signer.Refresh(apex)
	}
	if !s.active() {
		return
	}
	o.parent = k.observer.parent(ctx, s.Zone)
	if z == nil {
		o.servers = checkResult{is: no, why: notServed}
		return
	}
	if ds := o.parent.ds; len(ds) > 0 && s.matches(ds, key.signsKeys) == 0 {
		o.atProvider = k.observer.secureElsewhere(ctx, z, ds)
	} else if o.parent.known {
		o.atProvider = no
	}
	survey := k.Publisher.Signer.Status(apex).Survey
	o.ttl = seconds(survey.MaxTTL)
	faults := k.faults.of(s.apex(), k.Snapshot.Load(), k.Settings.Config())
	switch {
	case uncopied != nil:
		o.servers = checkResult{
			unknown, "the new key is not published until it is stored on " + strings.Join(uncopied, ", "),
			"bring that server back",
		}
	case value == nil || !s.publishedIn(z) || !signedOnlyBy(&survey, value):
		o.servers = checkResult{is: no, why: stillSigning}
	case len(faults) > 0 && s.Phase == control.KeysPublishing && !s.HasDS:
		o.servers = checkResult{is: no, why: faults[0]} // a DS would make resolvers reject that child
	default:
		o.published = true
		o.servers = k.observer.servers(ctx, z, k.neededSerial(e, s, value, z))
	}
}

// publishedIn reports whether geodns has signed z, with exactly the DNSKEY set of s.
func (s *state) publishedIn(z *zone.Zone) bool {
	return dnssec.Managed(z) && sameSet(keysOf(z), publics(s.with(key.published)))
}

// neededSerial returns the serial that the other servers must have reached, or nil if their keys are proof enough.
// z is fully signed with value.
func (k *KeyKeeper) neededSerial(e *entry, s *state, value *dnssec.Keys, z *zone.Zone) *uint32 {
	k.mu.Lock()
	defer k.mu.Unlock()
	signerChanged := s.has(old) || s.has(incoming) || s.has(other)
	if signerChanged && e.serial == nil && e.value == value {
		e.serial = new(z.Serial()) // the DNSKEY set does not show who signs the data
	}
	return e.serial
}

// signedOnlyBy reports whether the data is signed by the keys that should sign it, and by no others.
func signedOnlyBy(v *dnssec.Survey, keys *dnssec.Keys) bool {
	for tag := range v.Signatures {
		if !keys.SignsData(tag) {
			return false
		}
	}
	return len(v.Signatures) == 2 || (keys.Second == nil && len(v.Signatures) == 1)
}

func publics(list []key) []public {
	return lists.Map(list, func(k key) public { return k.public })
}

const stillSigning, notServed = "this server is still signing", "the zone is not served here"

// advance takes one step. A step that cannot be stored is not taken.
func (k *KeyKeeper) advance(e *entry, o *observation) {
	o.now = time.Now()
	if !e.seen.now.IsZero() {
		o.elapsed = o.now.Sub(e.seen.now)
	}
	was := e.state
	s := was.step(o)
	o.atProvider = cmp.Or(o.atProvider, e.seen.atProvider) // silence changes nothing
	e.seen = *o
	same := s.sameStep(&was)
	if !same || e.unsaved != nil || s.worthSaving(&was) {
		e.unsaved = k.commit(e, s)
	}
	if same {
		s.Edition = e.state.Edition
		e.state = s
	}
}

// worthSaving reports whether s has changed enough within one step to be stored again.
func (s *state) worthSaving(was *state) bool {
	waitChanged := s.Waiting != was.Waiting || s.Waited/saveEvery != was.Waited/saveEvery
	dsChanged := s.HasDS != was.HasDS || s.Exposed != was.Exposed || s.DSTTL != was.DSTTL
	return waitChanged || dsChanged || s.TTL != was.TTL
}

// checkFiles notes whether a restart would find the zone's keys.
func (k *KeyKeeper) checkFiles(e *entry) {
	e.reading.Lock()
	defer e.reading.Unlock()
	k.mu.Lock()
	s, known := e.state, e.intact
	k.mu.Unlock()
	intact, lost := k.files.dir.check(&s, known)
	k.mu.Lock()
	e.intact, e.lost = intact, lost
	k.mu.Unlock()
}

func (k *KeyKeeper) logProblems(e *entry) {
	s := k.status(e, false)
	text := strings.Join(s.Problems, "; ")
	if text != e.problems {
		e.problems = text
		k.zones.changes.Add(1)
	}
	switch e.fault.Update(classifyProblems(&s)) {
	case lasting.Began:
		k.Log.Error("DNSSEC needs attention", "event", "dnssec-problem-found", "zone", s.Zone, "state", s.State, "problems", text)
	case lasting.Ended:
		k.Log.Info("DNSSEC no longer needs attention", "event", "dnssec-problem-ended", "zone", s.Zone, "state", s.State)
	}
}

// classifyProblems returns the kind of a zone's problems. Their texts change as the signatures age.
func classifyProblems(s *control.Signing) lasting.Kind {
	if len(s.Problems) == 0 {
		return lasting.None
	}
	return lasting.Kind(fmt.Sprint(s.State, len(s.Problems), s.Bogus, s.Overdue, s.KeyOnlyInMemory))
}

// follows reports whether a zone is signed or unsigned as its "dnssec" setting says. e is nil if it has no entry.
func (e *entry) follows(on bool) bool {
	if e == nil {
		return !on
	}
	signed := e.state.active() && e.state.Phase != control.KeysLeaving
	return e.refusal == nil && signed == on
}

// NoteSwitches lets the zones whose signing a reload has turned on be signed even if their parent is silent. Those were
// no rehearsals. Call it before Reconfigure.
func (k *KeyKeeper) NoteSwitches(before *config.Config) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for served := range k.Snapshot.Load().Zones.Each {
		name := wire.NameString(served.Apex())
		if !before.SigningOf(name).On && k.setting(name).On {
			g := &k.zones.entry(zonefile.Apex(name)).gate
			g.override = max(g.override, switchedOn)
		}
	}
}

// Reconfigure follows a reload of the configuration, and looks for new files in the key directory.
// Warnings then reports the settings that cannot be applied.
func (k *KeyKeeper) Reconfigure() {
	defer k.zones.changes.Add(1)
	var changed []wire.Domain
	k.mu.Lock()
	k.files.readStates(k.resume)
	for served := range k.Snapshot.Load().Zones.Each {
		apex := served.Domain()
		on := !k.Settings.Secondary(apex) && k.effectiveSetting(apex).On
		if !k.zones.byName[apex].follows(on) {
			changed = append(changed, apex)
		}
	}
	for _, e := range k.zones.byName {
		if len(k.zones.below[e.apex]) > 0 {
			e.value = nil // a child may have become a secondary zone, or a local one
			k.zones.checkSoon(e)
		}
	}
	k.mu.Unlock()
	for _, apex := range changed {
		if !k.Settings.Secondary(apex) {
			_ = k.Publisher.Signer.Sync(apex) // Warnings reports the error
		}
		k.mu.Lock()
		k.zones.checkSoon(k.zones.entry(apex))
		k.mu.Unlock()
	}
	for _, e := range k.entries() {
		k.checkFiles(e)
	}
}

// Warnings returns the current problems of all zones, for the output of a reload.
func (k *KeyKeeper) Warnings() []string { return k.warnings(k.entries()) }
