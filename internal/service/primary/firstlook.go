package primary

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/divergence"
	"geodns/internal/transfer/notify"
)

// Once a version has left this server, a secondary with its serial may have it from here. So the secondaries that
// have not been polled yet are asked before a transfer, and before an update could pass their serials.

const (
	// lookTimeout is how long a transfer or an update waits for a secondary.
	lookTimeout = time.Second
	// lookPause is how long a silent secondary then delays no further request of the same client.
	lookPause = 10 * time.Minute
)

// BeforeTransfer implements transfer.Zones.
func (pr *Primary) BeforeTransfer(z *zone.Zone, to netip.Addr, key string, has *uint32) (ours bool) {
	apex := z.Domain()
	pr.Publisher.Storage.WaitStored(apex)
	member := pr.Settings.IsMemberKey(key)
	peers := pr.outsidePeers(apex)
	atAddress := slices.DeleteFunc(slices.Clone(peers), func(p notify.Peer) bool { return member || p.Addr.Addr() != to })
	var madeHere, firstRelay bool
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) {
		madeHere = x.IsMadeHere(z.Serial())
		firstRelay = x.Start == divergence.NewZone && !x.HasRelayed()
	})
	if member && !firstRelay { // a silent secondary must not delay the members
		peers = pr.peersUnless(apex, peers, func(c divergence.Copy) bool { return !isSuspect(c) || wire.NewerSerial(c.Serial, z.Serial()) })
	}
	if len(pr.unheard(apex, peers)) > 0 && (madeHere || pr.store.StoresUpdates(apex)) {
		if has != nil && len(atAddress) == 1 && len(pr.unheard(apex, atAddress)) > 0 {
			pr.judgeSighting(apex, divergence.Sighting{Peer: atAddress[0].Addr, Serial: *has})
		}
		pr.askUnheard(apex, peers, to)
	}
	if has != nil && wire.NewerSerial(*has, z.Serial()) {
		return false // it gets only the SOA
	}
	shared := !member && (pr.Settings.Secondary(apex) || (pr.Members != nil && pr.Members.AllFollow()))
	public := !pr.Settings.Access(apex).SendsUnasked(to, key)
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) {
		x.Relay(z.Serial())
		ours = member || x.RecordTransfer(z, to, has, shared, public)
	})
	if !member && pr.transferLogs.selectCopies(apex, func(c divergence.Copy) bool { return c.Origin == divergence.Foreign }) != nil {
		pr.lookAgain(apex) // the operator may be repairing a secondary
	}
	return ours
}

func isSuspect(c divergence.Copy) bool { return c.Pending && c.Origin == divergence.Foreign }

// WasSentWhole implements transfer.Zones.
func (pr *Primary) WasSentWhole(z *zone.Zone, to netip.Addr, serial uint32) (sent bool) {
	pr.transferLogs.edit(z.Domain(), func(x *divergence.TransferLog) { sent = x.WasSentWhole(z, to, serial) })
	return sent
}

// lookBeforeUpdate asks the secondaries before a zone's first update, unless it comes from another primary. Later
// updates wait only for the decisions on foreign serials.
func (pr *Primary) lookBeforeUpdate(apex wire.Domain) {
	first := !pr.zones.Edit(apex, func(z *zoneState) { z.updated = true }).updated
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) { first = first && x.Start != divergence.Inherited })
	peers := pr.peersUnless(apex, pr.outsidePeers(apex), func(c divergence.Copy) bool { return !first && !isSuspect(c) })
	pr.askUnheard(apex, peers, netip.Addr{})
}

// outsidePeers returns a zone's listed secondaries, except the members.
func (pr *Primary) outsidePeers(apex wire.Domain) (peers []notify.Peer) {
	for _, p := range pr.notified(apex) {
		if !pr.Settings.IsMemberKey(p.Key) && pr.Settings.Concerns(apex, p) {
			peers = append(peers, p)
		}
	}
	return peers
}

func (pr *Primary) findOutsidePeer(apex wire.Domain, addr netip.AddrPort) (notify.Peer, bool) {
	for _, p := range pr.outsidePeers(apex) {
		if p.Addr == addr {
			return p, true
		}
	}
	return notify.Peer{}, false
}

// unheard includes the secondaries without a copy, because one that is still loading its copy gives the same answer.
func (pr *Primary) unheard(apex wire.Domain, peers []notify.Peer) []notify.Peer {
	return pr.peersUnless(apex, peers, divergence.Copy.IsJudged)
}

func (pr *Primary) peersUnless(apex wire.Domain, peers []notify.Peer, omit func(divergence.Copy) bool) (list []notify.Peer) {
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) {
		list = slices.DeleteFunc(slices.Clone(peers), func(p notify.Peer) bool { return omit(*x.CopyAt(p.Addr)) })
	})
	return list
}

// askUnheard asks those of the peers that have shown no serial of a zone, while a client waits.
func (pr *Primary) askUnheard(apex wire.Domain, peers []notify.Peer, client netip.Addr) {
	var asking sync.WaitGroup
	for _, p := range pr.unheard(apex, peers) {
		look := lookKey{p.Addr, client}
		if pr.failedLooks.isRecent(look) {
			continue
		}
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), lookTimeout)
			defer cancel()
			seen, err := pr.askSecondary(ctx, p, apex)
			if !hasAnswered(err) {
				pr.failedLooks.add(look)
			}
			pr.recordAnswer(apex, divergence.Sighting{Peer: p.Addr}, seen, err)
		})
	}
	asking.Wait()
}

// lookAgain schedules a poll of a zone's secondaries. Otherwise one that is not behind would wait for minutes.
func (pr *Primary) lookAgain(apex wire.Domain) {
	pr.looks.Store(apex, nil)
	pr.looksDue.Wake()
}

// repeatLooks starts those polls whenever this server writes, until ctx is done.
func (pr *Primary) repeatLooks(ctx context.Context) {
	const pause = time.Second // lets a secondary load what it was sent
	for {
		select {
		case <-ctx.Done():
			return
		case <-pr.looksDue:
		}
		var apexes []wire.Domain
		for key := range pr.looks.Range {
			pr.looks.Delete(key)
			apexes = append(apexes, key.(wire.Domain))
		}
		due.Sleep(ctx, pause)
		for _, apex := range apexes {
			if !pr.Settings.Secondary(apex) && (!pr.Settings.Role().Phase.Writes() || !pr.watcher.PollAgain(apex)) {
				pr.lookAgain(apex)
			}
		}
	}
}

// lookKey includes the client, because a new one may be the silent secondary itself, behind NAT.
type lookKey struct {
	peer   netip.AddrPort
	client netip.Addr
}

// failedLooks holds when askUnheard last waited in vain.
type failedLooks struct {
	mu sync.Mutex
	at map[lookKey]time.Time
}

func (f *failedLooks) isRecent(look lookKey) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Since(f.at[look]) < lookPause
}

func (f *failedLooks) add(look lookKey) {
	const maxEntries = 4096
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at == nil || len(f.at) >= maxEntries {
		f.at = map[lookKey]time.Time{}
	}
	f.at[look] = time.Now()
}

// forgetPeer lets a secondary that has answered be asked again.
func (f *failedLooks) forgetPeer(peer netip.AddrPort) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.at, func(look lookKey, _ time.Time) bool { return look.peer == peer })
}
