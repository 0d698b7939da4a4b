package primary

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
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
	apex := z.Apex()
	pr.Publisher.Storage.WaitStored(apex)
	member := pr.Settings.IsMemberKey(key)
	peers := pr.outsidePeers(apex)
	atAddress := slices.DeleteFunc(slices.Clone(peers), func(p notify.Peer) bool { return member || p.Addr.Addr() != to })
	var mayReplace, firstRelay bool
	pr.ledger.edit(apex, func(x *zoneLedger) {
		mayReplace = x.isMadeHere(z.Serial()) || slices.ContainsFunc(x.seen, seenCopy.wasAwayEarlier)
		firstRelay = x.newZone && x.relayed.Count == 0
	})
	if mayReplace && (!member || firstRelay) {
		if has != nil && len(atAddress) == 1 && len(pr.unheard(apex, atAddress)) > 0 {
			pr.judgeSighting(apex, sighting{peer: atAddress[0].Addr, serial: *has, source: byFirstLook})
		}
		pr.askUnheard(apex, peers, to)
	}
	if has != nil && wire.NewerSerial(*has, z.Serial()) {
		return false // it gets only the SOA
	}
	shared := !member && (pr.Settings.Secondary(apex) || (pr.Members != nil && pr.Members.AllFollow()))
	pr.ledger.edit(apex, func(x *zoneLedger) {
		x.relayed = x.relayed.extendedTo(z.Serial())
		ours = member || x.recordTransfer(z, to, has, shared)
	})
	return ours
}

// WasSentWhole implements transfer.Zones.
func (pr *Primary) WasSentWhole(z *zone.Zone, to netip.Addr, serial uint32) (sent bool) {
	pr.ledger.edit(z.Apex(), func(x *zoneLedger) {
		sent = !x.hasForeign(to, serial) && slices.ContainsFunc(x.sent, func(d delivery) bool {
			return d.To == to && d.Term == lineage.Of(z).Term && !d.Abandoned && !wire.NewerSerial(serial, d.Serials.last())
		})
	})
	return sent
}

// lookBeforeUpdate asks the secondaries before a zone's first update, unless it comes from another primary.
func (pr *Primary) lookBeforeUpdate(apex []byte) {
	var first bool
	pr.ledger.edit(apex, func(x *zoneLedger) {
		first = !x.updated && !x.inherited
		x.updated = true
	})
	if first {
		pr.askUnheard(apex, pr.outsidePeers(apex), netip.Addr{})
	}
}

// outsidePeers returns a zone's listed secondaries, except the members.
func (pr *Primary) outsidePeers(apex []byte) (peers []notify.Peer) {
	for _, p := range pr.Settings.Zones().Zone(apex).Notify {
		if !pr.Settings.IsMemberKey(p.Key) && pr.Settings.Concerns(apex, p) {
			peers = append(peers, p)
		}
	}
	return peers
}

func (pr *Primary) findOutsidePeer(apex []byte, addr netip.AddrPort) (notify.Peer, bool) {
	for _, p := range pr.outsidePeers(apex) {
		if p.Addr == addr {
			return p, true
		}
	}
	return notify.Peer{}, false
}

func (pr *Primary) unheard(apex []byte, peers []notify.Peer) (list []notify.Peer) {
	pr.ledger.edit(apex, func(x *zoneLedger) {
		for _, p := range peers {
			// A secondary that is still loading its copy answers as if it had none.
			if c := x.copyAt(p.Addr); !c.serial.ok || c.pending {
				list = append(list, p)
			}
		}
	})
	return list
}

// askUnheard asks those of the peers that have shown no serial of a zone, while a client waits.
func (pr *Primary) askUnheard(apex []byte, peers []notify.Peer, client netip.Addr) {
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
			pr.recordAnswer(apex, p.Addr, byFirstLook, seen, err)
		})
	}
	asking.Wait()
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
