package primary

import (
	"context"
	"maps"
	"math"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer"
	"geodns/internal/transfer/failoverreport"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/notify"
)

// briefTimeout limits a request for briefings while the server is answering.
const briefTimeout = 3 * time.Second

// briefer asks other servers what this one has missed: failback delays, ramps and, on a primary,
// drains.
type briefer struct {
	*service.Parts
	pr       *Primary
	newZones chan *snapshot.Served // secondary zones that are served for the first time

	recovering sync.Mutex // held by recoverDrains, so that an older copy is never applied last

	mu sync.Mutex
	// known holds, by apex, the newest serial whose drains this server has applied.
	known map[wire.Domain]uint32
	asked sync.Map // the zones and secondaries that late need not ask again
}

func (b *briefer) catchUp(list []failoverreport.Briefing) {
	for i := range list {
		b.Conditions.CatchUp(list[i].Apex, list[i].Timers)
	}
}

// fetch asks about the zones whose timers may have started during an absence, and about the primary
// zones if drains is set.
func (b *briefer) fetch(ctx context.Context, zones []*snapshot.Served, absence time.Duration, drains bool) []failoverreport.Briefing {
	rules := b.Settings.Zones()
	secondaries := map[notify.Peer]*failoverreport.Peer{}
	primaries := map[config.Primary]*failoverreport.Peer{}
	for _, s := range zones {
		if s.Zone == nil || s.Steering == nil {
			continue
		}
		timers := s.Steering.MayMiss(absence)
		z := rules.Zone(s.Domain())
		for _, p := range z.Notify {
			keys := briefingKeys(&z.Zone, p)
			if len(keys) == 0 || s.Steering.Copy {
				continue
			}
			wanted := timers || (drains && len(gatherKeys(&z.Zone, p)) > 0)
			if !wanted {
				continue
			}
			if secondaries[p] == nil {
				secondaries[p] = b.pr.secondaryAt(p.Addr, keys)
			}
			secondaries[p].Zones = append(secondaries[p].Zones, s.Domain())
		}
		for _, p := range rules.Primaries[s.Domain()] {
			if primaries[p] == nil {
				primaries[p] = &failoverreport.Peer{Server: b.Settings.Primary(p), Keys: []string{p.Key}}
			}
			if timers {
				primaries[p].Zones = append(primaries[p].Zones, s.Domain())
			}
		}
	}
	all := slices.AppendSeq(slices.Collect(maps.Values(secondaries)), maps.Values(primaries))
	list := failoverreport.Briefings(ctx, all, b.Settings.Keys())
	for _, p := range all {
		if p.Err != nil {
			reason := fetch.WithoutRemedy(p.Err).Error()
			b.Log.Info("cannot ask another name server for drains, failback delays and ramps: using the local ones",
				"event", "briefing-unavailable", "server", p.Server.Addr, "reason", reason)
		}
	}
	return list
}

// briefingKeys returns the keys for asking a notified server, or none unless it gets the steering records.
func briefingKeys(z *transfer.Zone, p notify.Peer) []string {
	if _, strip := z.Allows(p.Addr.Addr(), p.Key); p.Key != "" && !strip {
		return []string{p.Key}
	}
	return gatherKeys(z, p)
}

// decides reports whether a server in a zone's transfer.notify is asked with a key from transfer.decisions.
func (b *briefer) decides(apex wire.Domain, at netip.AddrPort) bool {
	z := b.Settings.Zones().Zone(apex)
	return slices.ContainsFunc(z.Notify, func(p notify.Peer) bool { return p.Addr == at && len(gatherKeys(&z.Zone, p)) > 0 })
}

// late fetches the briefing of a secondary that is ahead, unless it has been applied. Call
// the result once the serial has been dealt with.
func (b *briefer) late(apex wire.Domain, at netip.AddrPort) (apply func()) {
	z := b.Settings.Zones().Zone(apex)
	i := slices.IndexFunc(z.Notify, func(p notify.Peer) bool { return p.Addr == at && len(gatherKeys(&z.Zone, p)) > 0 })
	if _, done := b.asked.LoadOrStore(at.String()+apex.String(), nil); done || i < 0 {
		return func() {}
	}
	peers := []*failoverreport.Peer{b.pr.secondaryAt(at, briefingKeys(&z.Zone, z.Notify[i]))}
	peers[0].Zones = []wire.Domain{apex}
	ctx, cancel := context.WithTimeout(context.Background(), briefTimeout)
	defer cancel()
	list := failoverreport.Briefings(ctx, peers, b.Settings.Keys())
	return func() { b.recoverDrains(list) }
}

// Gather fetches the decisions and briefings that a starting server needs, for at most start-wait.
// stopped is when the previous run ended. Call the result once the first verdicts are applied.
func (pr *Primary) Gather(ctx context.Context, stopped time.Time, upgraded bool) (apply func()) {
	var briefings []failoverreport.Briefing
	var both sync.WaitGroup
	both.Go(func() { pr.gatherDecisions(ctx) })
	if !upgraded { // an upgrade misses nothing
		ctx, cancel := context.WithTimeout(ctx, pr.Settings.Start.StartWait)
		defer cancel()
		briefings = pr.briefer.fetch(ctx, slices.Collect(pr.Snapshot.Load().Zones.Each), time.Since(stopped), true)
	}
	both.Wait()
	return func() {
		pr.briefer.recoverDrains(briefings) // first, or a cancelled drain could move a shared failover
		pr.Conditions.Gathered()
		pr.briefer.catchUp(briefings)
	}
}

// CatchUp catches up after an isolation and for new secondary zones, until ctx is done.
func (pr *Primary) CatchUp(ctx context.Context, reconnected due.Signal) {
	for b := pr.briefer; ; {
		var zones []*snapshot.Served
		select {
		case <-ctx.Done():
			return
		case <-reconnected:
			zones = slices.Collect(b.Snapshot.Load().Zones.Each)
		case s := <-b.newZones:
			for zones = append(zones, s); len(b.newZones) > 0; {
				zones = append(zones, <-b.newZones)
			}
		}
		limited, cancel := context.WithTimeout(ctx, briefTimeout)
		b.catchUp(b.fetch(limited, zones, math.MaxInt64, false))
		cancel()
	}
}

// CopyServed schedules a briefing if a secondary zone is new to this server.
func (pr *Primary) CopyServed(z *zone.Zone) {
	b, s := pr.briefer, pr.Snapshot.Load().Zones.Get(z.Apex())
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.known[z.Domain()]; !ok && s.Program() != nil {
		b.known[z.Domain()] = z.Serial()
		select {
		case b.newZones <- s:
		default: // the zone starts without the delays that are in progress elsewhere
		}
	}
}
