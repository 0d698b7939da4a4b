// Package delegation owns what a server knows about its zones' delegations. It asks each parent (parents.go), compares
// the referral with the zone (compare.go), and asks the listed servers (servers.go) and the resolvers (resolve.go).
// It only reports, and changes no answer.
//
// Every server of a fleet watches by itself, because only another server can see that its port is closed. So a takeover
// loses nothing. A zone has faults only once it has been delegated to us, which a restarted server reads from a file,
// and a rebuilt one hears from the others (memory.go).
package delegation

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/miekg/dns"

	"geodns/internal/base/due"
	"geodns/internal/cluster/fleet"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/outboundquery"
	"geodns/internal/steer/snapshot"
)

const (
	// checkEvery is the pause between the checks of a zone, and recheckEvery the same while it has faults or has yet to arrive.
	checkEvery, recheckEvery = 5 * time.Minute, time.Minute
	// queryGap is the mean time between two queries of the whole fleet to parents and resolvers.
	queryGap = 334 * time.Millisecond
	// Below fewZones, the gap shrinks, because a whole round is only a few queries.
	fewZones = 10
	// blindPatience is how long the checks of a zone may fail before that is a problem.
	blindPatience = 24 * time.Hour
	// tendEvery is how often the watcher looks for new zones, and exchanges its memory.
	tendEvery = 10 * time.Second
)

// Fleet is what the watcher needs of *fleet.Fleet.
type Fleet interface {
	fleet.Carrier
	Status() fleet.Status
}

// Uses holds the services that the watcher calls.
type Uses struct {
	outboundquery.Asker
	Log      *slog.Logger
	Snapshot *snapshot.Current
	Fleet    Fleet
	File     string // "" to remember nothing across restarts
}

// Watcher checks the delegations of all public zones, one at a time. It is safe for concurrent use.
type Watcher struct {
	Uses
	parents parents                     // only the goroutine of the checks uses it
	views   map[netip.AddrPort]*parents // likewise; see parentsAt
	loop    due.Loop

	mu    sync.Mutex
	zones map[wire.Domain]*entry
	// listed is the table that zones was made from. It must not keep replaced zones in memory.
	listed weak.Pointer[snapshot.Table]
	// These order the zones by the start of their last check. Those that resolvers fail on do not wait behind lesser faults.
	sound, faulty, failing due.Queue
	reloaded               time.Time
	// sampled is when a zone was last resolved, or drawn by keepSampling.
	sampled time.Time
	// silent names the zone that reports an address as silent. Other zones do not wait for that address.
	silent map[netip.Addr]string
	memory memory
}

// entry is what is known about one zone.
type entry struct {
	apex wire.Domain
	name string // apex as text
	record
	last finding
	item due.Item
	// checked is when the last check began, and disputed when another server last said that the zone works.
	checked, disputed time.Time
	// savedFaults counts its faults in the file. A dispute changes that without a new record.
	savedFaults int
}

// New returns a watcher with the memory of the last run.
func New(u Uses) *Watcher {
	u.AvoidsStub = true
	w := &Watcher{Uses: u, loop: due.NewLoop(), zones: map[wire.Domain]*entry{}, silent: map[netip.Addr]string{}}
	w.parents.Asker = u.Asker
	w.parents.AwaitTurn = (&pacer{gap: w.gapPerServer}).awaitTurn
	w.views = map[netip.AddrPort]*parents{}
	w.restoreMemory()
	w.listZones()
	return w
}

func (w *Watcher) gapPerServer() time.Duration {
	servers := max(1, len(w.Settings.Config().Fleet.Servers), len(w.Fleet.Status().Servers))
	w.mu.Lock()
	defer w.mu.Unlock()
	return queryGap * time.Duration(servers*min(len(w.zones), fewZones)) / fewZones
}

// Run watches until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	var checks sync.WaitGroup
	checks.Go(func() { w.loop.Run(ctx, func() time.Duration { return w.checkNext(ctx) }) })
	for due.Rest(ctx, tendEvery) {
		w.listZones()
		w.exchangeMemory()
		w.exchangeOpinions()
		w.keepSampling()
		w.saveMemory(savePausePerZone)
	}
	checks.Wait()
	w.saveMemory(0)
}

// Recheck follows a reload: it applies the settings, and makes every zone due. The zones keep their order, so that frequent
// reloads starve none.
func (w *Watcher) Recheck() {
	w.mu.Lock()
	w.reloaded = time.Now()
	w.listed = weak.Pointer[snapshot.Table]{}
	w.mu.Unlock()
	w.listZones()
}

// listZones adds the new zones, and forgets those that are gone or no longer watched.
func (w *Watcher) listZones() {
	w.mu.Lock()
	defer w.mu.Unlock()
	table := w.Snapshot.Load().Zones
	if w.listed.Value() == table {
		return
	}
	w.listed = weak.Make(table)
	watched := map[wire.Domain]*entry{}
	if w.isOn() {
		for s := range table.Each {
			apex := s.Domain()
			if s.Access.IsPublic() && w.watchesZone(apex) {
				watched[apex] = w.entryOf(apex)
			}
			delete(w.memory.restored, apex)
		}
	}
	for apex, e := range w.zones {
		if watched[apex] == nil {
			w.setRecord(e, record{})
			w.queueOf(e).Set(&e.item, time.Time{})
		}
	}
	w.zones = watched
	w.loop.Wake()
}

// isOn reports whether this server watches at all. One that only its own machine can reach is a demo or a test.
func (w *Watcher) isOn() bool {
	cfg := w.Settings.Config()
	reachable := slices.ContainsFunc(cfg.Listen, func(at netip.AddrPort) bool { return !at.Addr().IsLoopback() })
	return !cfg.DNSSEC.Resolver.Off && (reachable || cfg.DNSSEC.Resolver.Addr.IsValid())
}

// watchesZone leaves out the zones that no parent delegates, and whose names are not the parent's business.
func (w *Watcher) watchesZone(apex wire.Domain) bool {
	name := apex.String()
	z := w.Settings.Zones().Zone(apex)
	private := z.Catalog || (z.Access != nil && z.Access.Private)
	reserved := slices.ContainsFunc([]string{"internal.", "invalid.", "local.", "localhost.", "home.arpa."},
		func(top string) bool { return dns.IsSubDomain(top, name) })
	return name != "." && !private && !reserved && !z.Unwatched
}

// entryOf returns a zone's entry. A new one is due before all others.
func (w *Watcher) entryOf(apex wire.Domain) *entry {
	if e := w.zones[apex]; e != nil {
		return e
	}
	e := &entry{apex: apex, name: apex.String()}
	e.item.Value = e
	if z := w.servedZone(apex); z != nil {
		e.last.service.hosts = nameServersOf(z)
	}
	w.setRecord(e, w.memory.restored[apex])
	w.queueOf(e).Set(&e.item, neverChecked())
	return e
}

// neverChecked returns a time before all checks. The zero time would take an item out of its queue.
func neverChecked() time.Time { return time.Unix(1, 0) }

// checkSoon puts a zone even before the new ones.
func (w *Watcher) checkSoon(e *entry) {
	if e.item.Scheduled() { // otherwise it is being checked
		w.queueOf(e).Set(&e.item, neverChecked().Add(-time.Millisecond))
		w.loop.Wake()
	}
}

// keepSampling keeps hours of new or undelegated zones from delaying the news that all zones fail.
func (w *Watcher) keepSampling() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.sampled) < checkEvery+recheckEvery {
		return
	}
	w.sampled = time.Now()
	for _, e := range w.zones {
		if e.Resolver.IsValid() && !e.Faults.breakDelegation() && !e.Faults.stopResolvers() {
			w.checkSoon(e)
			return
		}
	}
}

func (w *Watcher) queueOf(e *entry) *due.Queue {
	if e.Faults.stopResolvers() {
		return &w.failing
	}
	if len(e.Faults) > 0 || e.last.unserved {
		return &w.faulty
	}
	return &w.sound
}

// checkNext checks the next due zone of each queue, so that none starves another. It returns the time until more is due.
func (w *Watcher) checkNext(ctx context.Context) time.Duration {
	w.checkOldest(ctx, &w.failing, recheckEvery)
	w.checkOldest(ctx, &w.faulty, recheckEvery)
	w.checkOldest(ctx, &w.sound, checkEvery)
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(w.timeUntilDue(&w.failing, recheckEvery), w.timeUntilDue(&w.faulty, recheckEvery), w.timeUntilDue(&w.sound, checkEvery))
}

func (w *Watcher) timeUntilDue(queue *due.Queue, pause time.Duration) time.Duration {
	if queue.Wait(w.outdatedUpTo(pause)) == 0 {
		return 0
	}
	return queue.Wait(time.Now().Add(-pause))
}

// outdatedUpTo returns the time up to which checks must be repeated.
func (w *Watcher) outdatedUpTo(pause time.Duration) time.Time {
	return due.Later(time.Now().Add(-pause), w.reloaded.Add(-time.Nanosecond))
}

func (w *Watcher) checkOldest(ctx context.Context, queue *due.Queue, pause time.Duration) {
	w.mu.Lock()
	outdated := w.outdatedUpTo(pause)
	item := queue.Take(outdated)
	w.mu.Unlock()
	if item == nil {
		return
	}
	e := item.Value.(*entry)
	began := time.Now()
	found := w.examineZone(ctx, e, outdated)

	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() != nil || w.zones[e.apex] != e {
		return
	}
	next := e.record.after(found, began)
	w.logChanges(e, next)
	w.setRecord(e, next)
	e.last = found
	e.checked = began
	if found.resolution.outcome == resolved {
		w.sampled = began
	}
	w.queueOf(e).Set(&e.item, began)
}

// examineZone asks about one zone. What it has learned about the parent's own servers counts unless it is outdated.
func (w *Watcher) examineZone(ctx context.Context, e *entry, outdated time.Time) finding {
	z := w.servedZone(e.apex)
	if z == nil {
		return finding{why: "the zone is not served here", unserved: true}
	}
	w.mu.Lock()
	was := e.record
	w.mu.Unlock()

	c := comparison{name: e.name, zone: z, us: w.describeUs(z.Domain())}
	found := w.judgeParent(ctx, &w.parents, &c, was, outdated)
	if found.faults.breakDelegation() || (found.state == unknown && was.Delegated) {
		found = w.confirmFinding(ctx, &c, was, found, outdated)
	}
	if found.state == delegated {
		found.unjudgedDS = c.providerSilent
		w.askServers(ctx, &c, &found)
	}
	found.service = c.describeService()
	w.addOutage(ctx, &c, was, &found)
	return found
}

func (w *Watcher) judgeParent(ctx context.Context, ps *parents, c *comparison, was record, outdated time.Time) finding {
	ref, err := ps.fetchReferral(ctx, c.name, outdated)
	if err != nil {
		return finding{why: err.Error()}
	}
	return w.judge(ctx, c, ref, was)
}

// judge puts a referral into c, and compares it with the zone.
func (w *Watcher) judge(ctx context.Context, c *comparison, ref referral, was record) finding {
	*c = comparison{name: c.name, zone: c.zone, us: c.us, referral: ref}
	if c.hasForeignDS() {
		c.providerKeys, c.providerSilent = w.fetchProviderKeys(ctx, c)
	}
	return c.judgeReferral(was)
}

func (w *Watcher) servedZone(apex wire.Domain) *zone.Zone {
	if s := w.Snapshot.Load().Zones.Named(apex); s != nil {
		return s.Zone
	}
	return nil
}

// setRecord replaces a zone's record, and updates what is derived from it.
func (w *Watcher) setRecord(e *entry, next record) {
	if e.equals(next) {
		return
	}
	for _, f := range e.Faults {
		if w.silent[f.Address] == e.name {
			delete(w.silent, f.Address)
		}
	}
	for _, f := range next.Faults {
		if f.Silent {
			w.silent[f.Address] = e.name
		}
	}
	queued := e.item.Scheduled()
	checked := e.item.At
	w.queueOf(e).Set(&e.item, time.Time{})
	e.record = next
	if queued {
		w.queueOf(e).Set(&e.item, checked)
	}
	w.memory.unsaved = true
}

func (w *Watcher) logChanges(e *entry, next record) {
	if next.Delegated && !e.Delegated {
		w.Log.Info("the parent delegates the zone to our name servers", "event", "delegation-found", "zone", e.name)
	}
	for _, f := range next.Faults {
		if !slices.ContainsFunc(e.Faults, f.isSameAs) {
			w.Log.Warn("the delegation has a fault", "event", "delegation-faulty", "zone", e.name, "problem", f.Text, "remedy", f.Remedy)
		}
	}
	if len(e.Faults) > 0 && len(next.Faults) == 0 {
		w.Log.Info("the delegation has no known fault any more", "event", "delegation-repaired", "zone", e.name)
	}
}
