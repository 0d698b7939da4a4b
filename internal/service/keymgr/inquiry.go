package keymgr

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/outboundquery"
)

// This file asks the gate's questions in the background.

const (
	// maxInquiries limits the zones that are asked about at once.
	maxInquiries = 256
	// maxAwait limits how long a command waits for the first answers.
	maxAwait = outboundquery.Timeout + 2*time.Second
)

// occasion is why a zone is asked about.
type occasion uint8

const (
	onSchedule occasion = iota // answers that have just arrived are used again
	onCommand                  // the operator may have changed something since then, so they are not
)

// inquiries queues the first inquiries, so that no zone waits for the routine checks of others.
type inquiries struct {
	mu sync.Mutex // taken after KeyKeeper.mu
	// urgent is for the zones that wait at the gate, and routine for the others.
	urgent, routine *lane
	wake            due.Signal
}

// lane limits inquiries. A zone waits in a queue and not in a goroutine, whose stack would take more
// memory than the zone.
type lane struct {
	queue   []*entry
	running int
	slots   chan struct{} // one is held while any inquiry uses the network
}

func newLane(limit int) *lane { return &lane{slots: make(chan struct{}, limit)} }

// askSoon schedules a zone's first inquiry. The caller holds KeyKeeper.mu.
func (q *inquiries) askSoon(e *entry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	g := &e.gate
	if g.seen != nil || g.asked != nil {
		return
	}
	l := q.routine
	if !g.open {
		l = q.urgent
		g.arrived = time.Now()
	}
	g.asked = make(chan struct{})
	l.queue = append(l.queue, e)
	q.wake.Wake()
}

// run calls inquire for each queued zone until ctx is done. yield lets the next zone start early.
func (q *inquiries) run(ctx context.Context, inquire func(ctx context.Context, e *entry, yield func())) {
	var work sync.WaitGroup
	defer work.Wait()
	start := func(l *lane, e *entry) {
		l.running++
		leave := sync.OnceFunc(func() {
			q.mu.Lock()
			defer q.mu.Unlock()
			l.running--
			q.wake.Wake()
		})
		work.Go(func() {
			defer leave()
			inquire(ctx, e, leave)
		})
	}
	for {
		q.mu.Lock()
		for _, l := range []*lane{q.urgent, q.routine} {
			for ; len(l.queue) > 0 && l.running < cap(l.slots); l.queue = l.queue[1:] {
				start(l, l.queue[0])
			}
		}
		q.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		}
	}
}

// inquireFirst is like inquire, unless the zone got its first answers while it was queued.
func (k *KeyKeeper) inquireFirst(ctx context.Context, e *entry, yield func()) {
	k.mu.Lock()
	waiting := e.gate.asked != nil
	k.mu.Unlock()
	if waiting {
		k.inquire(ctx, e, onSchedule, yield)
	}
}

// inquire asks about a zone's keys, unless that is settled, and acts on the answers. yield is called
// before it waits for the inquiries of other zones.
func (k *KeyKeeper) inquire(ctx context.Context, e *entry, why occasion, yield func()) {
	k.mu.Lock()
	name, earlier := e.state.Zone, e.gate.seen
	k.mu.Unlock()
	select {
	case e.inquiring <- struct{}{}: // one inquiry at a time for each zone
		defer func() { <-e.inquiring }()
	case <-ctx.Done():
		return
	}
	k.mu.Lock()
	// A zone that waits at the gate is urgent. One that has passed it is only checked.
	z, slots := k.observer.held.Get(zonefile.Apex(name)), k.inquiries.urgent.slots
	if e.gate.open {
		z, slots = k.observer.zone(zonefile.Apex(name)), k.inquiries.routine.slots
	}
	answeredMeanwhile := e.gate.seen != earlier // by another inquiry, while this one waited for its turn
	current := why == onSchedule && (answeredMeanwhile || e.gate.justAsked)
	if !answeredMeanwhile {
		e.gate.justAsked = false // it saves one inquiry at most
	}
	awaited := e.gate.asked != nil // even without a version to ask about, those who wait must be released
	needed := !current && !e.gate.settled && (z != nil || awaited)
	k.mu.Unlock()
	if !needed || !k.awaitArrival(e) {
		return
	}
	slots <- struct{}{}
	ev := k.observer.gather(ctx, name, z)
	<-slots
	// A parent's first version must have the right DS records, so its children's inquiries end first.
	for _, asked := range k.waitingBelow(e) {
		yield()
		select {
		case <-asked:
		case <-ctx.Done():
		}
	}
	if ctx.Err() == nil && k.conclude(e, ev) {
		k.release(e)
	}
	k.finish(e)
}

func (k *KeyKeeper) finish(list ...*entry) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range list {
		if e.gate.seen != nil {
			e.gate.finish()
		}
	}
}

// waitingBelow returns the first inquiries of the zones below e, if e itself waits at the gate.
func (k *KeyKeeper) waitingBelow(e *entry) (list []chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, child := range k.zones.below[e.apex] {
		if g := &child.gate; !e.gate.open && !g.open && g.seen == nil && g.asked != nil {
			list = append(list, g.asked)
		}
	}
	return list
}

// conclude applies the answers to the gate, and reports whether the zone must be released.
func (k *KeyKeeper) conclude(e *entry, ev *evidence) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	g := &e.gate
	s := e.state
	apex := e.apex
	last := k.observer.held.Get(apex)
	if !g.open && last == nil {
		return false // the gate was reset meanwhile
	}
	// Before its first answers, a zone may be missing from the Snapshot because it is still being loaded.
	removed := g.seen != nil && k.Snapshot.Load().Zones.Named(apex) == nil
	if removed || k.Settings.Secondary(apex) {
		k.resetGate(e)
		e.refusal = nil
		return false
	}
	g.supplement(ev, &s)
	g.seen = ev
	defer func() { g.justAsked = g.seen != nil && e.awaitsCheck() }() // the steps below may call checkSoon
	if g.open {
		// The keys have passed already, so the answers only check the version in service.
		last = k.Publisher.Serving(apex)
		if last == nil || !ev.outdates(&s, last) {
			k.holdBackDS(e)
			k.reassure(e)
			return false
		}
		// The keys in service are wrong, and must pass the gate again.
		g.open = false
		s.Doubt = contradicted
		e.unsaved = k.commit(e, s)
		e.state.Doubt = contradicted // even if that could not be stored
	}
	earlier := e.refusal
	_, _ = k.keysOf(e, last) // this tries the gate, which may open, and leaves the error in e.refusal
	if g.open {
		k.reassure(e)
	} else if earlier != nil && e.refusal != nil && earlier.Error() == e.refusal.Error() {
		return false // the zone is refused for the same reason as before
	}
	k.zones.refreshParents(e.apex)
	return true
}

// supplement adds to new answers what is known from other sources.
func (g *gate) supplement(ev *evidence, s *state) {
	// Without a state, the DS in the file of a parent that is served here is all that shows the zone's keys.
	if s.Phase == "" && len(ev.ds) == 0 {
		ev.ds = ev.parent.filed
	}
	followsFile := ev.followsFile(s)
	if followsFile {
		ev.ds = ev.parent.filed
	}
	if s.Doubt == unanswered && g.rival != nil {
		ev.copies = append(ev.copies, g.rival) // a server that nothing else leads to
	}
	// Silence does not take back an earlier contradiction.
	earlier := g.seen
	if earlier == nil {
		return
	}
	ev.firstAsked = earlier.firstAsked
	if followsFile && len(ev.ds) == 0 && earlier.followsFile(s) && len(earlier.ds) > 0 {
		return // those answers were about the signer whose DS has been deleted
	}
	if !ev.parentKnown() && len(ev.ds) == 0 && (!g.open || earlier.disputes(s)) {
		ev.ds = earlier.ds
	}
	if ev.atProvider == unknown && !ev.parent.allowsUnsigned() && !ev.rightDS(s) {
		ev.atProvider = earlier.atProvider
	}
	if !g.open {
		// In a rehearsal, the earlier copy is the provider's, which counts only while the parent has a DS.
		providerLeft := earlier.elsewhere == yes && len(ev.ds) == 0
		lacksCopies := len(ev.copies) == 0 || (earlier.signedOnOurs() && !ev.signedOnOurs())
		if !ev.complete && lacksCopies && !providerLeft {
			ev.copies = earlier.copies
		}
		// Nor does silence begin or end a rehearsal.
		if ev.elsewhere == unknown {
			ev.elsewhere = earlier.elsewhere
		}
	}
}

// holdBackDS stops offering a DS if the zone may have left DNSSEC since its state was stored. Without a DS the keys
// in service do no harm, but a parent that reads CDS records would add one while caches hold other answers.
func (k *KeyKeeper) holdBackDS(e *entry) {
	s := e.state
	watched := e.seen.parent.known // the DS did not vanish unobserved
	if !watched && k.effectiveSetting(e.apex).On && e.gate.seen.mayHaveLeft(&s) {
		e.unsaved = k.commit(e, s.startOver(time.Now()))
	}
}

// reassure ends the doubt about keys in use, as far as the answers allow.
func (k *KeyKeeper) reassure(e *entry) {
	s, ev := e.state, e.gate.seen
	if len(ev.rivals(&s)) > 0 || ev.disputes(&s) {
		return
	}
	if kept := s.keepReplaced(ev.copies, time.Now()); !kept.sameStep(&s) {
		s = kept
		if e.unsaved = k.commit(e, s); e.unsaved != nil {
			return // the next inquiry tries again
		}
	}
	e.gate.settled = ev.complete && ev.parentKnown() && len(e.gate.withheld()) == 0
	if e.gate.settled {
		ev.copies = nil // they would stay in memory permanently
	}
	if s.Doubt == unanswered && ev.answered() {
		s.Doubt = ""
		e.unsaved = k.commit(e, s)
	}
}

// release has the zones served as the gate now allows. Zones that are released meanwhile share one
// reading of the files.
func (k *KeyKeeper) release(list ...*entry) {
	var withdrawn, apexes []wire.Domain
	var causes []error
	k.mu.Lock()
	for _, e := range list {
		apex := e.apex
		if errors.Is(e.refusal, publish.ErrContradicted) {
			withdrawn = append(withdrawn, apex)
			causes = append(causes, e.refusal)
		}
		// An unsigned zone in service already has all edits of its file, and is read again only to pass a former signer's serial.
		if z := k.Publisher.Serving(apex); z == nil || z.Signed() || e.gate.former != nil {
			k.unread = append(k.unread, apex)
		}
		apexes = append(apexes, apex)
	}
	k.mu.Unlock()
	for i, apex := range withdrawn {
		k.Publisher.Signer.Withdraw(apex, causes[i])
	}
	// The first caller to get this lock rereads the files of all who wait for it.
	k.rereading <- struct{}{}
	k.mu.Lock()
	unread := k.unread
	k.unread = nil
	k.mu.Unlock()
	if len(unread) > 0 {
		k.Reread(unread)
	}
	<-k.rereading
	for _, apex := range apexes {
		_ = k.Publisher.Signer.Sync(apex) // the error is part of the status
	}
}

// unplugged is a network that only notes that it was needed.
type unplugged struct{ needed atomic.Bool }

func (u *unplugged) Exchange(context.Context, dnsclient.Client, netip.AddrPort, *dns.Msg) (*dns.Msg, error) {
	u.needed.Store(true)
	return nil, dnsclient.ErrTimeout
}

// Start signs the zones about which there is no server to ask, so that they are served from the first
// query on. Call it between loading the zones and Run.
func (k *KeyKeeper) Start() {
	list := k.entries()
	slices.SortFunc(list, func(a, b *entry) int { return len(b.state.Zone) - len(a.state.Zone) }) // children first
	var decided []*entry
	for _, e := range list {
		ob := k.observer // a copy, whose network is replaced
		z := ob.held.Get(e.apex)
		if z == nil || len(k.waitingBelow(e)) > 0 || ob.isArriving(e.apex) {
			continue
		}
		network := &unplugged{}
		ob.Network = network
		ev := ob.gather(context.Background(), e.state.Zone, z)
		if !network.needed.Load() && k.conclude(e, ev) {
			decided = append(decided, e)
		}
	}
	k.release(decided...)
	k.finish(decided...)
}

// Await waits a few seconds at most for the zones that have just come to the gate, and returns
// warnings about those that did not pass.
func (k *KeyKeeper) Await() []string {
	k.awaitAll()
	return k.warnings(lists.Filter(k.entries(), func(e *entry) bool {
		k.mu.Lock()
		defer k.mu.Unlock()
		return (e.refusal != nil && !e.gate.open) || (e.gate.seen != nil && k.Publisher.Serving(e.apex) == nil)
	}))
}

func (k *KeyKeeper) awaitAll() {
	ctx, cancel := context.WithTimeout(context.Background(), maxAwait)
	defer cancel()
	for _, e := range k.entries() {
		k.awaitAnswers(ctx, e)
	}
}

// awaitAnswers waits until the first answers have taken effect for a zone that waits at the gate, or has unchecked keys.
func (k *KeyKeeper) awaitAnswers(ctx context.Context, e *entry) {
	k.mu.Lock()
	k.forgetDeletedDS(e)
	asked := e.gate.asked
	trusted := e.gate.open && e.gate.seen == nil && e.state.Doubt != unanswered
	k.mu.Unlock()
	if asked != nil && !trusted {
		select {
		case <-asked:
		case <-ctx.Done():
		}
	}
}
