package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lasting"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Signer is the stage that signs local zones (sign.go). It also makes the versions that only signing
// needs: for new keys, for renewals, and for steering that changed through another zone.
type Signer struct {
	p    *Publisher
	loop due.Loop
	// alone lets one large zone be signed at a time, which bounds the memory. passing keeps two
	// passes from making the same version twice.
	alone, passing sync.Mutex

	mu    sync.Mutex // never held while another lock is taken
	zones map[wire.Domain]*signedZone
	queue due.Queue
	// checkedAt is when the server started or its clock was last confirmed, and checkedWall is the same time without
	// the monotonic reading. vouched is true if an operator confirmed it.
	checkedAt, checkedWall time.Time
	vouched                bool
}

// signedZone is the state of a zone that is signed, or is about to be.
type signedZone struct {
	next due.Item // Value is the apex
	// blocked is the error of a gate, and failed that of the last attempt to sign.
	blocked, failed error
	// gateFault and signFault decide which of those errors are logged.
	gateFault, signFault lasting.Fault
	// reread is true if the file may differ from what is served, because a gate was closed or signing
	// has begun or ended. tables is true if the steering may need other tables.
	reread, tables bool
	pending        bool // being signed in the background

	survey     dnssec.Survey
	surveyed   uint32 // the serial of survey
	surveyedAt time.Time
}

const (
	// retryInterval is how often a zone that can't be signed is tried again.
	retryInterval = time.Minute
	// noPass is a delay that schedules no pass.
	noPass time.Duration = -1
)

func newSigner(p *Publisher) *Signer {
	return &Signer{p: p, loop: due.NewLoop(), zones: map[wire.Domain]*signedZone{}, checkedAt: time.Now(), checkedWall: time.Now().Round(0)}
}

// edit changes a zone's state, and schedules a pass after a delay unless one comes earlier. The delay may be noPass.
func (s *Signer) edit(apex wire.Domain, delay time.Duration, edit func(*signedZone)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x := s.zones[apex]
	if x == nil {
		// The steering may have changed while the server was stopped.
		x = &signedZone{next: due.Item{Value: apex}, tables: true}
		delay = 0
		s.zones[apex] = x
	}
	edit(x)
	if at := time.Now().Add(delay); delay >= 0 && (!x.next.Scheduled() || at.Before(x.next.At)) {
		s.queue.Set(&x.next, at)
		s.loop.Wake()
	}
}

// track records the result of a zone's gates, and logs a new kind of error.
func (s *Signer) track(apex wire.Domain, blocked error) {
	fault := blocked != nil && !errors.Is(blocked, ErrPending)
	known := true
	delay := time.Hour
	kind := lasting.None
	if fault {
		delay = retryInterval
		kind = lasting.KindOf(blocked)
	}
	s.edit(apex, delay, func(x *signedZone) {
		known = x.gateFault.Update(kind) != lasting.Began
		x.blocked = blocked
		x.reread = x.reread || fault
	})
	if !known {
		s.p.o.Failed(apex, SigningFailed, blocked)
	}
}

// retryRefused schedules a pass at once if the zone's file waits for a gate that the caller has found open.
func (s *Signer) retryRefused(apex wire.Domain) {
	s.mu.Lock()
	x := s.zones[apex]
	waits := x != nil && x.reread && x.blocked != nil
	s.mu.Unlock()
	if waits {
		s.Refresh(apex)
	}
}

// unblock forgets the gates of a zone that is not signed.
func (s *Signer) unblock(apex wire.Domain) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if x := s.zones[apex]; x != nil {
		x.blocked = nil
		x.gateFault.Update(lasting.None)
	}
}

// Withdraw takes a zone out of service, for as long as the Keyring returns ErrContradicted.
func (s *Signer) Withdraw(apex wire.Domain, why error) {
	s.track(apex, SignError{apex.String(), why})
	if s.p.Serving(apex) != nil {
		s.p.Vacate(apex)
	}
}

func (s *Signer) withdrawn(apex wire.Domain) bool {
	s.mu.Lock()
	x := s.zones[apex]
	contradicted := x != nil && errors.Is(x.blocked, ErrContradicted)
	s.mu.Unlock()
	return contradicted && s.handles(apex)
}

// noteResult records the result of signing, and logs a new kind of error.
func (s *Signer) noteResult(apex wire.Domain, err error) {
	if errors.Is(err, errNothingToSign) || errors.Is(err, context.Canceled) {
		return
	}
	known := true
	s.edit(apex, noPass, func(x *signedZone) {
		known = x.signFault.Update(lasting.KindOf(err)) != lasting.Began
		x.failed = err
	})
	if !known {
		s.p.o.Failed(apex, SigningFailed, err)
	}
}

// recompiled schedules a check of the tables of z, whose steering has changed without a new version.
func (s *Signer) recompiled(z *zone.Zone) {
	if dnssec.Managed(z) && s.handles(z.Domain()) {
		s.edit(z.Domain(), 0, func(x *signedZone) { x.tables = true })
	}
}

// Refresh makes Run examine zones whose keys have changed, or all zones if none is given.
func (s *Signer) Refresh(apexes ...wire.Domain) {
	if len(apexes) == 0 {
		for z := range s.p.conditions.Snapshot().Zones.Each {
			apexes = append(apexes, z.Domain())
		}
	}
	for _, apex := range apexes {
		if s.handles(apex) {
			s.edit(apex, 0, func(*signedZone) {})
		}
	}
}

// Sync is like Refresh, but waits until the zone is served with its keys. It does not wait for a first
// signing in the background.
func (s *Signer) Sync(apex wire.Domain) error {
	defer s.Refresh(apex)
	_, _, err := s.pass(apex, nil)
	return err
}

// Run signs what is due until ctx is done. reread loads a zone's file again.
func (s *Signer) Run(ctx context.Context, reread func(apex wire.Domain)) {
	var work sync.WaitGroup
	defer work.Wait()
	s.Refresh()
	s.loop.Run(ctx, func() time.Duration {
		s.mu.Lock()
		item, wait := s.queue.Take(time.Now()), s.queue.Wait(time.Now())
		s.mu.Unlock()
		if item == nil {
			return wait
		}
		apex := item.Value.(wire.Domain)
		again, large, err := s.pass(apex, nil)
		if err != nil {
			again = retryInterval
		}
		was := s.afterPass(apex, again, large != nil, err)
		if large != nil && !was.pending {
			work.Go(func() { s.signLarge(ctx, apex, large) })
		}
		if was.reread && err == nil && s.p.conditions.Snapshot().Zones.Named(apex) != nil {
			reread(apex)
			s.p.State.Refresh()
		}
		return 0
	})
}

// afterPass schedules a zone's next pass, or forgets a zone that needs none. It returns the zone's state before that.
func (s *Signer) afterPass(apex wire.Domain, again time.Duration, large bool, err error) (was signedZone) {
	s.edit(apex, again, func(x *signedZone) {
		was = *x
		x.reread = x.reread && err != nil // without an error, the caller reads the file now
		x.pending = x.pending || large
		if again < 0 && !x.next.Scheduled() {
			delete(s.zones, apex)
		}
	})
	return was
}

// servedWithKeys returns a zone's entry in the Snapshot, or nil, and the keys for its next version.
func (s *Signer) servedWithKeys(apex wire.Domain) (served *snapshot.Served, keys *dnssec.Keys, err error) {
	defer s.p.locks.lock(apex)() // waits for a version that is being published
	served = s.p.conditions.Snapshot().Zones.Named(apex)
	if served != nil && served.Zone != nil && s.handles(apex) {
		keys, err = s.keysFor(served.Zone)
	}
	return served, keys, err
}

// pass publishes a version if signing needs one. again is when the next pass is due, or noPass if the zone needs
// none. Run ignores it after an error, and retries. large holds the keys of a zone that must be signed in the
// background, whose result is then passed as prepared.
func (s *Signer) pass(apex wire.Domain, prepared *zone.Zone) (again time.Duration, large *dnssec.Keys, err error) {
	s.passing.Lock()
	defer s.passing.Unlock()
	served, keys, err := s.servedWithKeys(apex)
	switch {
	case served == nil:
		return noPass, nil, nil
	case served.Zone == nil:
		return retryInterval, nil, nil // its file may be waiting for keys
	}
	z := served.Zone
	if err != nil { // the keys or the clock have failed a gate
		s.track(apex, err)
		return noPass, nil, err
	}
	r := renewal{prepared: prepared}
	if keys == nil {
		again, err = s.passWithoutKeys(apex, z, r)
		return again, nil, err
	}

	s.track(apex, nil)
	switch {
	case prepared == nil && signsLater(z, keys):
		return time.Hour, keys, nil
	case !dnssec.Managed(z):
		replacesSigner := dnssec.Presigned(z)
		return time.Hour, nil, s.publishPass(apex, r, "zone signed", replacesSigner)
	}
	again, err = s.renew(apex, z, keys, r)
	return again, nil, err
}

// passWithoutKeys is the pass for a zone that this server is not to sign. It removes the signatures that were made here.
func (s *Signer) passWithoutKeys(apex wire.Domain, z *zone.Zone, r renewal) (again time.Duration, err error) {
	s.edit(apex, noPass, func(x *signedZone) {
		x.blocked, x.failed = nil, nil
		x.gateFault.Update(lasting.None)
		x.signFault.Update(lasting.None)
	})
	if !z.Signed() {
		return noPass, nil
	}
	if dnssec.Presigned(z) || !s.handles(apex) {
		return time.Hour, nil // another server signs it; the state stays, because it has the survey
	}
	// The next pass follows at once, finds the zone unsigned, and forgets it.
	return 0, s.publishPass(apex, r, "signatures removed", true)
}

// renew is the pass for a zone that is already signed here.
func (s *Signer) renew(apex wire.Domain, z *zone.Zone, keys *dnssec.Keys, r renewal) (again time.Duration, err error) {
	r.tables = s.takeTables(apex, z)
	r.names, again = dnssec.Due(z, keys, time.Now())
	if !keys.Published(z) {
		return again, s.publishPass(apex, r, "DNSSEC records changed", false)
	}
	signaturesDue := len(r.names) > 0
	if !signaturesDue && (!r.tables || s.hasTables(apex, keys)) {
		return again, nil
	}
	r.optional = !signaturesDue // the tables may turn out to be unchanged
	return again, s.publishPass(apex, r, "signatures renewed", false)
}

// publishPass publishes the version of a pass, and notes what remains to be done. reread is true if the zone's file must
// then be read again, because signing here has ended or has replaced another signer.
func (s *Signer) publishPass(apex wire.Domain, r renewal, note string, reread bool) error {
	err := s.publish(apex, r, note)
	if errors.Is(err, errNothingToSign) {
		err = nil
	}
	s.edit(apex, noPass, func(x *signedZone) {
		if err != nil {
			x.tables = x.tables || r.tables // takeTables cleared the mark, but they still need examining
		} else if reread {
			x.reread = true
		}
	})
	return err
}

// takeTables reports whether the tables of z must be examined, and clears the mark that asks for that.
func (s *Signer) takeTables(apex wire.Domain, z *zone.Zone) (examine bool) {
	s.edit(apex, noPass, func(x *signedZone) {
		examine = x.tables && steer.Declared(z)
		x.tables = false
	})
	return examine
}

// publish makes a version that changes only the serial and what signing adds.
func (s *Signer) publish(apex wire.Domain, r renewal, note string) error {
	var next uint32
	err := s.p.generate(apex, KindSignatures, func(cur *zone.Zone) *Version {
		next = cur.Serial() + 1
		return &Version{Note: note, renewal: r}
	})
	if errors.Is(err, errAhead) {
		if r.optional {
			return errNothingToSign
		}
		why := fmt.Errorf("a new version would overtake serial %d on a secondary; see geodns status --peers", next)
		err = SignError{apex.String(), why}
		s.noteResult(apex, err)
	}
	return err
}

// signLarge signs a snapshot without holding the zone's lock, and then catches up with the changes
// that were served meanwhile.
func (s *Signer) signLarge(ctx context.Context, apex wire.Domain, keys *dnssec.Keys) {
	s.alone.Lock()
	defer s.alone.Unlock()
	defer s.edit(apex, retryInterval, func(x *signedZone) { x.pending = false })
	served := s.p.conditions.Snapshot().Zones.Named(apex)
	if served == nil || served.Zone == nil || ctx.Err() != nil {
		return
	}
	r := dnssec.Request{
		Zone: served.Zone, Afresh: true, Keys: keys, Now: time.Now(), Tables: tablesOf(served.Program(), served.Zone, keys, false),
		MaxChanges: 1, // they are not needed
	}
	z, _, err := sign(ctx, r)
	s.noteResult(apex, err)
	if err == nil && ctx.Err() == nil {
		_, _, _ = s.pass(apex, z) // errors are in the status
	}
}

// SigningStatus describes the signatures of a zone.
type SigningStatus struct {
	// Survey is zero unless the version in service is signed. For a large zone, it may lag by a minute.
	dnssec.Survey
	// Err is why signing waits, or nil.
	Err error
}

// Status returns the state of a local or secondary zone.
func (s *Signer) Status(apex wire.Domain) (st SigningStatus) {
	var x signedZone
	s.mu.Lock()
	if state := s.zones[apex]; state != nil {
		x = *state
	}
	s.mu.Unlock()
	st.Err = cmp.Or(x.blocked, x.failed)
	z := s.p.Serving(apex)
	if z == nil || !z.Signed() {
		return st
	}
	if x.needsSurvey(z) {
		x.survey = dnssec.Inspect(z)
		s.edit(apex, noPass, func(state *signedZone) {
			state.survey = x.survey
			state.surveyed = z.Serial()
			state.surveyedAt = time.Now()
		})
	}
	st.Survey = x.survey
	return st
}

// needsSurvey reports whether z must be inspected. That reads the whole zone, so a large one is inspected at most once a minute.
func (x *signedZone) needsSurvey(z *zone.Zone) bool {
	if x.surveyedAt.IsZero() {
		return true
	}
	return x.surveyed != z.Serial() && (z.Names() <= largeZone || time.Since(x.surveyedAt) > time.Minute)
}
