package primary

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/notify"
)

// announce sends NOTIFY to a zone's current peers, and stops notifying any that were removed.
func (pr *Primary) announce(z *zone.Zone) {
	if peers := pr.peersToNotify(z); len(peers) > 0 {
		pr.notifier.Notify(z.Domain(), z.SOA(), peers)
	} else {
		pr.notifier.Forget(z.Domain())
	}
}

// announceAll sends one notification for each chosen zone. At startup all zones are chosen, because
// the previous process may have exited before secondaries got its last version.
func (pr *Primary) announceAll(chosen func(*zone.Zone) bool) {
	for s := range pr.Snapshot.Load().Zones.Each {
		apex := s.Domain()
		// Repeat if a new version appeared, so that the newest one is announced last.
		for z, announced := pr.Publisher.Serving(apex), (*zone.Zone)(nil); z != announced; announced, z = z, pr.Publisher.Serving(apex) {
			if z != nil && chosen(z) {
				pr.announce(z)
			}
		}
	}
}

// peersToNotify returns the servers to notify about a zone: the configured ones and, if enabled,
// the zone's name servers.
func (pr *Primary) peersToNotify(z *zone.Zone) []notify.Peer {
	peers := pr.newSelector().peers(z)
	return append(peers, pr.possibleConsumers(z, peers)...)
}

// possibleConsumers returns what "ns" stands for in the produced catalog, whose own NS record names no server: the name
// servers of the other zones. They are not watched for it, because some may have their zones configured by hand.
func (pr *Primary) possibleConsumers(z *zone.Zone, known []notify.Peer) (peers []notify.Peer) {
	cfg, rules := pr.Settings.Config(), pr.Settings.Zones()
	name := wire.NameString(z.Apex())
	if name != cfg.Catalog.Produce || cfg.Fleet.IsInternal(name) || !rules.Zone(z.Domain()).NotifyNS {
		return nil
	}
	for _, at := range pr.watcher.Addresses() {
		isKnown := slices.ContainsFunc(known, func(p notify.Peer) bool { return p.Addr == at })
		if !isKnown && !rules.Any.Notifies(at) && !cfg.Fleet.IsMember(at) {
			peers = append(peers, notify.Peer{Addr: at})
		}
	}
	return peers
}

func (s *selector) peers(z *zone.Zone) []notify.Peer {
	settings := s.pr.Settings
	r := settings.Zones().Zone(z.Domain())
	peers := slices.Clone(r.Notify)
	if fleet := &settings.Config().Fleet; fleet.Self != "" && fleet.IsInternal(wire.NameString(z.Apex())) {
		return slices.DeleteFunc(peers, func(p notify.Peer) bool { return !fleet.IsMemberKey(p.Key) })
	}
	if r.NotifyNS {
		for _, a := range s.nameServers(z).addrs {
			peers = append(peers, notify.Peer{Addr: netip.AddrPortFrom(a, dnsPort)})
		}
	}
	peers = settings.Confine(z.Domain(), s.pr.Snapshot.Load().Zones.Named(z.Domain()), peers)
	return slices.DeleteFunc(peers, func(p notify.Peer) bool { return !settings.Concerns(z.Domain(), p) })
}

// reloadPeers gives each zone the peers that it should have now, and notifies those of the zones that differ.
func (pr *Primary) reloadPeers() {
	pr.peering.Lock()
	defer pr.peering.Unlock()
	pr.facts.Store(nil) // the guard may have changed
	pr.watcher.ReloadPeers()
	pr.announceAll(pr.peersChanged)
	pr.logUnnotified()
}

// followAll looks up the name servers that the zones need under the current settings.
func (pr *Primary) followAll() {
	for s := range pr.Snapshot.Load().Zones.Each {
		pr.hosts.Follow(s.Domain())
	}
}

// RefreshNameServers follows a change of the resolver, or of the addresses that zone data may name.
func (pr *Primary) RefreshNameServers() {
	pr.hosts.Refresh()
	pr.reloadPeers()
}

// nameServersMoved schedules reloadPeers, after a name server's addresses or their routes have changed.
func (pr *Primary) nameServersMoved() {
	pr.moves.Add(1)
	pr.moved.Wake()
}

// followNameServers keeps the peers in step with the addresses of name servers, until ctx is done.
func (pr *Primary) followNameServers(ctx context.Context) {
	// Many look-ups can end together, and each pass visits all zones.
	const pause = time.Second
	for tick := time.Tick(routeInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			if pr.routes.Recheck() {
				pr.nameServersMoved()
			}
		case <-pr.moved:
			pr.reloadPeers()
			due.Sleep(ctx, pause)
		}
	}
}

// peersChanged reports whether a zone's peers have changed since the last notification.
func (pr *Primary) peersChanged(z *zone.Zone) bool {
	now, last := map[notify.Peer]bool{}, map[notify.Peer]bool{}
	for _, p := range pr.peersToNotify(z) {
		now[p] = true
	}
	for _, s := range pr.notifier.Status(z.Domain()) {
		last[notify.Peer{Addr: netip.MustParseAddrPort(s.Server), Key: s.Key}] = true
	}
	return !maps.Equal(now, last)
}

// Notify resends NOTIFY for a served zone.
func (pr *Primary) Notify(z *zone.Zone) error {
	peers := pr.peersToNotify(z)
	if len(peers) == 0 {
		return fmt.Errorf("no servers to notify for %s: %s", wire.NameString(z.Apex()),
			pr.Settings.Workflows().Config.Apply("list its secondaries under transfer.notify in the configuration"))
	}
	pr.Publisher.Storage.WaitStored(z.Domain())
	pr.notifier.Notify(z.Domain(), z.SOA(), peers)
	return nil
}

// NotifyStatus returns the state of a zone's last NOTIFY to each peer.
func (pr *Primary) NotifyStatus(apex wire.Domain) []control.NotifyStatus {
	return pr.notifier.Status(apex)
}
