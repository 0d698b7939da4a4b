package primary

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/change/transfer/notify"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/server/control"
)

// announce sends NOTIFY to a zone's current peers, and stops notifying any that were removed.
func (pr *Primary) announce(z *zone.Zone) {
	if peers := pr.peersToNotify(z); len(peers) > 0 {
		pr.notifier.Notify(z.Apex(), z.SOA(), peers)
	} else {
		pr.notifier.Forget(z.Apex())
	}
}

// announceAll sends one notification for each chosen zone. At startup all zones are chosen, because
// the previous process may have exited before secondaries got its last version.
func (pr *Primary) announceAll(chosen func(*zone.Zone) bool) {
	for s := range pr.World.Load().Zones.Each {
		apex := s.Apex()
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
	r := pr.Settings.Zones().Zone(z.Apex())
	peers := slices.Clone(r.Notify)
	if fleet := &pr.Settings.Config().Fleet; fleet.Self != "" && fleet.IsInternal(wire.NameString(z.Apex())) {
		return slices.DeleteFunc(peers, func(p notify.Peer) bool { return !fleet.IsMemberKey(p.Key) })
	}
	if r.NotifyNS {
		for _, a := range pr.nameServers(z, pr.Settings.OwnAddresses()) {
			if pr.Settings.Guard.Check(a) == nil {
				peers = append(peers, notify.Peer{Addr: netip.AddrPortFrom(a, 53)})
			}
		}
	}
	return slices.DeleteFunc(peers, func(p notify.Peer) bool { return !pr.Settings.Concerns(z.Apex(), p) })
}

// nameServers looks up the addresses of a zone's name servers in the zones served here. It omits
// this server, the SOA MNAME (RFC 1996 2.1) and the configured peers. own comes from Settings.OwnAddresses.
func (pr *Primary) nameServers(z *zone.Zone, own func(netip.Addr) bool) (list []netip.Addr) {
	listed := pr.Settings.Zones().Zone(z.Apex()).Notify
	set, _ := z.ApexNode().Set(wire.TypeNS)
	soa := z.SOA().Data
	for host := range wire.Records(set.Records) {
		if wire.EqualFold(host, soa[:wire.NameLen(soa)]) {
			continue
		}
		addrs, _ := pr.World.Load().Addresses(wire.AppendLower(nil, host))
		for _, a := range addrs {
			if len(list) < maxNameServers && !own(a) && !slices.Contains(list, a) &&
				!slices.ContainsFunc(listed, func(p notify.Peer) bool { return p.Addr.Addr() == a }) {
				list = append(list, a)
			}
		}
	}
	return list
}

// maxNameServers limits how many of a zone's name servers are notified per change.
const maxNameServers = 32

// peersChanged reports whether a zone's peers have changed since the last notification.
func (pr *Primary) peersChanged(z *zone.Zone) bool {
	now, last := map[notify.Peer]bool{}, map[notify.Peer]bool{}
	for _, p := range pr.peersToNotify(z) {
		now[p] = true
	}
	for _, s := range pr.notifier.Status(z.Apex()) {
		last[notify.Peer{Addr: netip.MustParseAddrPort(s.Server), Key: s.Key}] = true
	}
	return !maps.Equal(now, last)
}

// unnotified returns the name servers that receive no NOTIFY, and so only see changes at their next
// refresh. It returns nil if transfers are disabled.
func (pr *Primary) unnotified() (servers []netip.Addr) {
	r := pr.Settings.Zones()
	if !r.Shares {
		return nil
	}
	own := pr.Settings.OwnAddresses()
	for s := range pr.World.Load().Zones.Each {
		rules := r.Zone(s.Apex())
		if s.Zone == nil || r.Secondary(s.Apex()) || len(rules.Allow) == 0 {
			continue
		}
		for _, a := range pr.nameServers(s.Zone, own) {
			if !slices.Contains(servers, a) && (!rules.NotifyNS || pr.Settings.Guard.Check(a) != nil) {
				servers = append(servers, a)
			}
		}
		if len(servers) >= maxUnnotified {
			break
		}
	}
	slices.SortFunc(servers, netip.Addr.Compare)
	return servers
}

func (pr *Primary) logUnnotified() {
	servers := pr.unnotified()
	if slices.Equal(servers, pr.logged) {
		return // already logged
	}
	pr.logged = servers
	if len(servers) == 0 {
		return
	}
	level, r := slog.LevelInfo, pr.Settings.Zones().Any
	if len(r.Notify) == 0 && !r.NotifyNS {
		level = slog.LevelWarn // no server is notified at all
	}
	pr.Log.Log(context.Background(), level, "some name servers are not notified of changes",
		"event", "name-servers-not-notified", "servers", servers, "remedy", pr.notifyRemedy(servers))
}

// notifyRemedy returns advice on how to configure NOTIFY for the given servers.
func (pr *Primary) notifyRemedy(servers []netip.Addr) string {
	r := pr.Settings.Zones().All
	if !r.NotifyNS && !slices.ContainsFunc(servers, func(a netip.Addr) bool { return pr.Settings.Guard.Check(a) != nil }) {
		if len(r.Notify) == 0 {
			return "set transfer.notify to [ns]"
		}
		return `add "ns" to transfer.notify`
	}
	list := lists.Map(servers, func(a netip.Addr) string { return strconv.Quote(netip.AddrPortFrom(a, 53).String()) })
	text := strings.Join(list, ", ")
	if len(r.Notify) > 0 || r.NotifyNS {
		return "add " + text + " to transfer.notify"
	}
	return "set transfer.notify to [" + text + "]"
}

const maxUnnotified = 20

// unnotifiedWarning reports name servers that get no NOTIFY.
func (pr *Primary) unnotifiedWarning() []plain.Problem {
	if r := pr.Settings.Zones().Any; len(r.Notify) > 0 || r.NotifyNS {
		return nil
	}
	servers := pr.unnotified()
	if len(servers) == 0 {
		return nil
	}
	const text = "some name servers are not notified of changes, so edits, " +
		"drains and failbacks can take up to one refresh interval to reach them: "
	return []plain.Problem{{
		Code: problem.NotNotified, Text: text + strings.Trim(fmt.Sprint(servers), "[]"), Remedy: pr.notifyRemedy(servers),
	}}
}

// Notify resends NOTIFY for a served zone.
func (pr *Primary) Notify(z *zone.Zone) error {
	peers := pr.peersToNotify(z)
	if len(peers) == 0 {
		return fmt.Errorf(
			"no servers to notify for %s: list its secondaries under transfer.notify in the configuration, then run geodns reload",
			wire.NameString(z.Apex()))
	}
	pr.Publisher.Storage.WaitStored(z.Apex())
	pr.notifier.Notify(z.Apex(), z.SOA(), peers)
	return nil
}

// NotifyStatus returns the state of a zone's last NOTIFY to each peer.
func (pr *Primary) NotifyStatus(apex []byte) []control.NotifyStatus { return pr.notifier.Status(apex) }
