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

// catchUpTimeout limits a request for catch-up states while the server is answering.
const catchUpTimeout = 3 * time.Second

// catchUp asks other servers what this one has missed: failback delays, ramps and, on a primary,
// drains.
type catchUp struct {
	*service.Parts
	pr       *Primary
	newZones chan *snapshot.Served // secondary zones that are served for the first time

	recovering sync.Mutex // held by recoverDrains, so that an older copy is never applied last

	mu sync.Mutex
	// known holds, by apex, the newest serial whose drains this server has applied.
	known map[wire.Domain]uint32
	asked sync.Map // the zones and secondaries that late need not ask again
}

func (cu *catchUp) catchUp(list []failoverreport.CatchUpState) {
	for i := range list {
		cu.Conditions.CatchUp(list[i].Apex, list[i].Timers)
	}
}

// fetch asks about the zones whose timers may have started during an absence, and about the primary
// zones if drains is set.
func (cu *catchUp) fetch(ctx context.Context, zones []*snapshot.Served, absence time.Duration, drains bool) []failoverreport.CatchUpState {
	rules := cu.Settings.Zones()
	secondaries := map[notify.Peer]*failoverreport.Peer{}
	primaries := map[config.Primary]*failoverreport.Peer{}
	for _, s := range zones {
		if s.Zone == nil || s.Steering == nil {
			continue
		}
		timers := s.Steering.MayMiss(absence)
		z := rules.Zone(s.Domain())
		for _, p := range cu.Settings.Notified(s.Domain(), s) {
			keys := findCatchUpKeys(&z.Zone, p)
			if len(keys) == 0 || s.Steering.Copy {
				continue
			}
			wanted := timers || (drains && len(gatherKeys(&z.Zone, p)) > 0)
			if !wanted {
				continue
			}
			if secondaries[p] == nil {
				secondaries[p] = cu.pr.secondaryAt(p.Addr, keys)
			}
			secondaries[p].Zones = append(secondaries[p].Zones, s.Domain())
		}
		for _, p := range rules.Primaries[s.Domain()] {
			if primaries[p] == nil {
				primaries[p] = &failoverreport.Peer{Server: cu.Settings.Primary(p), Keys: []string{p.Key}}
			}
			if timers {
				primaries[p].Zones = append(primaries[p].Zones, s.Domain())
			}
		}
	}
	all := slices.AppendSeq(slices.Collect(maps.Values(secondaries)), maps.Values(primaries))
	list := failoverreport.FetchCatchUpStates(ctx, all, cu.Settings.Keys())
	for _, p := range all {
		if p.Err != nil {
			reason := fetch.WithoutRemedy(p.Err).Error()
			cu.Log.Info("cannot ask another name server for drains, failback delays and ramps: using the local ones",
				"event", "briefing-unavailable", "server", p.Server.Addr, "reason", reason)
		}
	}
	return list
}

// findCatchUpKeys returns the keys for asking a notified server, or none unless it gets the steering records.
func findCatchUpKeys(z *transfer.Zone, p notify.Peer) []string {
	if _, strip := z.Allows(p.Addr.Addr(), p.Key); p.Key != "" && !strip {
		return []string{p.Key}
	}
	return gatherKeys(z, p)
}

// decides reports whether a server in a zone's transfer.notify is asked with a key from transfer.decisions.
func (cu *catchUp) decides(apex wire.Domain, at netip.AddrPort) bool {
	z := cu.Settings.Zones().Zone(apex)
	return slices.ContainsFunc(z.Notify, func(p notify.Peer) bool { return p.Addr == at && len(gatherKeys(&z.Zone, p)) > 0 })
}

// late fetches the catch-up state of a secondary that is ahead, unless it has been applied. Call
// the result once the serial has been dealt with.
func (cu *catchUp) late(apex wire.Domain, at netip.AddrPort) (apply func()) {
	z := cu.Settings.Zones().Zone(apex)
	i := slices.IndexFunc(z.Notify, func(p notify.Peer) bool { return p.Addr == at && len(gatherKeys(&z.Zone, p)) > 0 })
	if _, done := cu.asked.LoadOrStore(at.String()+apex.String(), nil); done || i < 0 {
		return func() {}
	}
	peers := []*failoverreport.Peer{cu.pr.secondaryAt(at, findCatchUpKeys(&z.Zone, z.Notify[i]))}
	peers[0].Zones = []wire.Domain{apex}
	ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
	defer cancel()
	list := failoverreport.FetchCatchUpStates(ctx, peers, cu.Settings.Keys())
	return func() { cu.recoverDrains(list) }
}

// Gather fetches the decisions and catch-up states that a starting server needs, for at most start-wait.
// stopped is when the previous run ended. Call the result once the first verdicts are applied.
func (pr *Primary) Gather(ctx context.Context, stopped time.Time, upgraded bool) (apply func()) {
	var catchUpStates []failoverreport.CatchUpState
	var both sync.WaitGroup
	both.Go(func() { pr.gatherDecisions(ctx) })
	if !upgraded { // an upgrade misses nothing
		ctx, cancel := context.WithTimeout(ctx, pr.Settings.Start.StartWait)
		defer cancel()
		catchUpStates = pr.catchUp.fetch(ctx, slices.Collect(pr.Snapshot.Load().Zones.Each), time.Since(stopped), true)
	}
	both.Wait()
	return func() {
		pr.catchUp.recoverDrains(catchUpStates) // first, or a cancelled drain could move a shared failover
		pr.Conditions.Gathered()
		pr.catchUp.catchUp(catchUpStates)
	}
}

// CatchUp catches up after an isolation and for new secondary zones, until ctx is done.
func (pr *Primary) CatchUp(ctx context.Context, reconnected due.Signal) {
	for cu := pr.catchUp; ; {
		var zones []*snapshot.Served
		select {
		case <-ctx.Done():
			return
		case <-reconnected:
			zones = slices.Collect(cu.Snapshot.Load().Zones.Each)
		case s := <-cu.newZones:
			for zones = append(zones, s); len(cu.newZones) > 0; {
				zones = append(zones, <-cu.newZones)
			}
		}
		limited, cancel := context.WithTimeout(ctx, catchUpTimeout)
		cu.catchUp(cu.fetch(limited, zones, math.MaxInt64, false))
		cancel()
	}
}

// CopyServed schedules a catch-up if a secondary zone is new to this server.
func (pr *Primary) CopyServed(z *zone.Zone) {
	cu, s := pr.catchUp, pr.Snapshot.Load().Zones.Get(z.Apex())
	cu.mu.Lock()
	defer cu.mu.Unlock()
	if _, ok := cu.known[z.Domain()]; !ok && s.Program() != nil {
		cu.known[z.Domain()] = z.Serial()
		select {
		case cu.newZones <- s:
		default: // the zone starts without the delays that are in progress elsewhere
		}
	}
}
