// Package aliases owns the look-ups of ALIAS targets that are not served here. It passes their addresses to
// publish.AliasSync, which writes them into the zones. A secondary's zones have no targets here.
//
// Invariant: a host has one look-up at a time, however many names follow it, and a failed look-up changes
// no address. What was last published comes from the zones, so nothing here is stored.
package aliases

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/due"
	"geodns/internal/base/egress"
	"geodns/internal/change/publish"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// maxInFlight limits the hosts that are looked up at once.
const maxInFlight = 64

// Options configures a Follower.
type Options struct {
	Zones    *publish.AliasSync
	Snapshot *snapshot.Current
	Guard    *egress.Guard
	// Ask returns the records of one type; see Asker.
	Ask func(ctx context.Context, host string, t uint16) (Reply, error)
	Log *slog.Logger
}

// Follower looks up the outside targets of aliases. It is safe for concurrent use.
type Follower struct {
	o    Options
	loop due.Loop
	// absences has its own lock.
	absences absences

	mu       sync.Mutex
	targets  map[wire.Domain]*target
	queue    due.Queue
	inFlight int
	finished due.Signal // set after each look-up
	// answered and failed count the look-ups.
	answered, failed uint64
}

// New returns a Follower.
func New(o Options) *Follower {
	return &Follower{o: o, loop: due.NewLoop(), targets: map[wire.Domain]*target{}, finished: due.NewSignal()}
}

// Run looks up targets and publishes their changes until ctx is done.
func (f *Follower) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { f.o.Zones.Run(ctx) })
	work.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-f.o.Zones.HostsChanged:
				f.adopt()
			}
		}
	})
	f.loop.Run(ctx, func() time.Duration {
		f.mu.Lock()
		defer f.mu.Unlock()
		for f.inFlight < maxInFlight {
			it := f.queue.Take(time.Now())
			if it == nil {
				return f.queue.Wait(time.Now())
			}
			f.inFlight++
			work.Go(func() { f.look(ctx, it.Value.(*target)) })
		}
		return due.MaxWait
	})
}

// adopt makes the targets match the hosts that the zones need.
func (f *Follower) adopt() {
	f.mu.Lock()
	defer f.mu.Unlock()
	old := f.targets
	f.targets = map[wire.Domain]*target{}
	for _, host := range f.o.Zones.Hosts() {
		t := old[host]
		if t == nil {
			t = &target{host: host}
			t.next.Value = t
			f.queue.Set(&t.next, time.Now())
		} else if cur, _ := f.o.Zones.Answer(host); t.asked && !t.held && !cur.Equal(t.seen) {
			f.hurry(t) // it was dropped and added again, and has lost its answer
		}
		f.targets[host] = t
		delete(old, host)
	}
	for _, t := range old {
		f.queue.Set(&t.next, time.Time{})
	}
	f.loop.Wake()
}

// Refresh looks all targets up again now, after the resolver or the allowed addresses have changed.
func (f *Follower) Refresh() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, t := range f.targets {
		f.hurry(t)
	}
	f.loop.Wake()
}

// hurry makes a target's next look-up due now, or when the one in flight ends. The caller holds f.mu.
func (f *Follower) hurry(t *target) {
	if t.again = !t.next.Scheduled(); !t.again {
		f.queue.Set(&t.next, time.Now())
	}
}

// AwaitFirst waits until the targets that have never had an address were looked up and published, but at
// most for the given time. Otherwise, resolvers would cache the empty answers of a new server. Run must be running.
func (f *Follower) AwaitFirst(ctx context.Context, most time.Duration) {
	f.o.Zones.Sync(ctx)
	f.adopt()
	for timeout := time.After(most); f.awaitsFirst(); {
		select {
		case <-f.finished:
		case <-timeout:
			return
		case <-ctx.Done():
			return
		}
	}
	f.o.Zones.Sync(ctx)
}

func (f *Follower) awaitsFirst() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for host, t := range f.targets {
		if cur, _ := f.o.Zones.Answer(host); cur.Pending && !t.asked {
			return true
		}
	}
	return false
}

// look looks a target up, and schedules its next look-up.
func (f *Follower) look(ctx context.Context, t *target) {
	var l lookup
	var queries sync.WaitGroup
	for i, qtype := range [...]uint16{dns.TypeA, dns.TypeAAAA} {
		queries.Go(func() { l.replies[i], l.errs[i] = f.o.Ask(ctx, t.host.String(), qtype) })
	}
	queries.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.finished.Wake()
	defer f.loop.Wake()
	f.inFlight--
	if f.targets[t.host] != t || ctx.Err() != nil {
		return
	}
	if t.again {
		t.again = false
		f.queue.Set(&t.next, time.Now())
		return
	}
	cur, _ := f.o.Zones.Answer(t.host)
	before, now := *t, time.Now()
	next, wait := t.take(&l, cur, now, rules{refusal: f.refusal, failsCheck: func() bool { return f.failsCheck(t.host, cur.Addrs) }})
	if t.err == nil {
		f.answered++
	} else {
		f.failed++
	}
	f.o.Zones.SetAnswer(t.host, next)
	f.queue.Set(&t.next, now.Add(wait))
	f.logChanges(&before, t, cur, next)
}

func (f *Follower) refusal(a netip.Addr) string {
	if r := f.o.Guard.CheckRange(a); r != nil {
		return r.Error()
	}
	return ""
}

// failsCheck reports whether one of a host's addresses is down in a zone that uses the host.
func (f *Follower) failsCheck(host wire.Domain, addrs []netip.Addr) bool {
	snap := f.o.Snapshot.Load()
	return slices.ContainsFunc(f.o.Zones.Zones(host), func(apex wire.Domain) bool {
		s := snap.Zones.Named(apex)
		return s != nil && report.AnyDown(s.Steering, snap.Verdicts, addrs)
	})
}

func (f *Follower) logChanges(before, t *target, cur, next alias.Answer) {
	log := f.o.Log.With("target", t.host.String())
	switch {
	case t.err != nil && before.err == nil:
		log.Warn("cannot look up ALIAS target: its names keep the addresses that they had", "event", "alias-lookup-failed",
			"error", t.err, "remedy", resolverRemedy)
	case t.err == nil && before.err != nil:
		log.Info("ALIAS target can be looked up again", "event", "alias-lookup-recovered")
	}
	if t.absent != "" && before.absent == "" {
		log.Error("ALIAS target "+t.absent+": its names keep their addresses for at most an hour",
			"event", "alias-target-gone", "remedy", goneRemedy)
	}
	if t.dropped != "" && before.dropped == "" {
		log.Warn("address of ALIAS target not published", "event", "alias-address-dropped", "error", t.dropped, "remedy", droppedRemedy)
	}
	if !slices.Equal(cur.Addrs, next.Addrs) {
		log.Info("addresses of ALIAS target changed", "event", "alias-target-changed", "addresses", next.Addrs)
	}
}
