package primary

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer"
	"geodns/internal/transfer/notify"
)

// This file reports the name servers that get no NOTIFY, and so see changes only at their next refresh.

// maxUnnotified limits the servers in one message.
const maxUnnotified = 20

// server returns the address, or the host if it has none.
func (o omission) server() string {
	if o.addr.IsValid() {
		return o.addr.String()
	}
	return o.host
}

func (o omission) String() string {
	if o.cause == "" {
		return o.server()
	}
	return o.host + " (" + o.cause + ")"
}

// unnotified returns the first few omissions that match, from the zones that may be transferred.
func (pr *Primary) unnotified(matches func(omission) bool) (list []omission) {
	r := pr.Settings.Zones()
	if !r.Shares {
		return nil
	}
	choose := pr.newSelector()
	for s := range pr.Snapshot.Load().Zones.Each {
		var omitted []omission
		switch rules := r.Zone(s.Domain()); {
		case s.Zone == nil || len(rules.Allow) == 0:
		case !s.Access.IsPublic() && rules.DescribeTrusted() == "": // its peers are for the other zones
		case rules.NotifyNS:
			omitted = choose.nameServers(s.Zone).omitted
		case !r.Secondary(s.Domain()) && pr.allowsOutsiders(rules.Allow):
			omitted = choose.unlisted(s.Zone)
		}
		for _, o := range omitted {
			if matches(o) && !slices.ContainsFunc(list, func(other omission) bool { return other.server() == o.server() }) {
				list = append(list, o)
			}
		}
		if len(list) >= maxUnnotified {
			list = list[:maxUnnotified]
			break
		}
	}
	slices.SortFunc(list, func(a, b omission) int { return cmp.Or(a.addr.Compare(b.addr), cmp.Compare(a.host, b.host)) })
	return list
}

// allowsOutsiders reports whether any server outside fleet.servers may transfer a zone.
func (pr *Primary) allowsOutsiders(allow []transfer.Peer) bool {
	fleet := &pr.Settings.Config().Fleet
	return slices.ContainsFunc(allow, func(p transfer.Peer) bool { return !fleet.IsMemberKey(p.Key) })
}

// hasOutsiders reports whether any of the peers is outside fleet.servers.
func (pr *Primary) hasOutsiders(peers []notify.Peer) bool {
	fleet := &pr.Settings.Config().Fleet
	return slices.ContainsFunc(peers, func(p notify.Peer) bool { return !fleet.IsMember(p.Addr) })
}

// unlisted returns the name servers of a zone that are left out because it lacks "ns". They have no cause.
func (s *selector) unlisted(z *zone.Zone) (list []omission) {
	// Nothing is looked up for this zone, so an outside host may be any of the configured peers.
	hasPeers := s.pr.hasOutsiders(s.pr.Settings.Zones().Any.Notify)
	hosts, _ := z.NameServers()
	for _, host := range hosts {
		addrs, outside := s.pr.localAddresses(host)
		o := omission{host: wire.NameString([]byte(host)), harmless: hasPeers || s.pr.Settings.Zones().Any.NotifyNS}
		if outside != "" && !hasPeers {
			list = append(list, o)
		}
		for _, o.addr = range addrs {
			if !s.covered(z, o.addr) {
				list = append(list, o)
			}
		}
	}
	return list
}

// logUnnotified logs all omissions if they have changed. The caller holds pr.peering.
func (pr *Primary) logUnnotified() {
	list := pr.unnotified(func(omission) bool { return true })
	if slices.Equal(list, pr.logged) {
		return
	}
	pr.logged = list
	if len(list) == 0 {
		return
	}
	level := slog.LevelInfo
	if slices.ContainsFunc(list, omission.matters) {
		level = slog.LevelWarn
	}
	attrs := []any{"servers", lists.Map(list, omission.server)}
	if caused := slices.DeleteFunc(slices.Clone(list), func(o omission) bool { return o.cause == "" }); len(caused) > 0 {
		attrs = append(attrs, "cause", strings.Join(lists.Strings(caused), ", "))
	}
	if remedy := pr.notifyRemedy(list); remedy != "" {
		attrs = append(attrs, "remedy", remedy)
	}
	pr.Log.With(attrs...).Log(context.Background(), level, "some name servers are not notified of changes",
		"event", "name-servers-not-notified")
}

func (o omission) matters() bool { return !o.harmless }

// unnotifiedWarning reports the name servers that are known to get no NOTIFY at all.
func (pr *Primary) unnotifiedWarning() []problem.Problem {
	if r := pr.Settings.Zones().Any; pr.hasOutsiders(r.Notify) && !r.NotifyNS {
		return nil
	}
	list := pr.unnotified(omission.matters)
	if len(list) == 0 {
		return nil
	}
	const text = "some name servers are not notified of changes, so edits, " +
		"drains and failbacks can take up to one refresh interval to reach them: "
	return []problem.Problem{{Code: problem.NotNotified, Text: text + strings.Join(lists.Strings(list), ", "), Remedy: pr.notifyRemedy(list)}}
}

// notifyRemedy returns how to get the omitted servers notified, or "" if they all are, at other addresses.
func (pr *Primary) notifyRemedy(list []omission) string {
	var items []string // for transfer.notify
	var needsNS, needsAddress, unresolved bool
	for _, o := range list {
		switch {
		case o.cause != "" && o.harmless:
		case !o.addr.IsValid() && o.cause != "":
			unresolved = true
		case !o.addr.IsValid():
			needsNS = true
		default:
			needsAddress = needsAddress || o.cause != "" || pr.Settings.Guard.Check(o.addr) != nil
			items = append(items, strconv.Quote(netip.AddrPortFrom(o.addr, dnsPort).String()))
		}
	}
	if len(items) > 0 && !needsAddress {
		items = nil
		needsNS = true
	}
	if needsNS {
		items = append(items, "ns")
	}
	var steps []string
	switch r := pr.Settings.Zones().Any; {
	case len(items) == 0:
	case pr.hasOutsiders(r.Notify) || r.NotifyNS:
		steps = append(steps, "add "+strings.Join(items, ", ")+" to transfer.notify")
	default:
		steps = append(steps, "set transfer.notify to ["+strings.Join(items, ", ")+"]")
	}
	if unresolved {
		steps = append(steps,
			`correct the NS records or probe-resolver, or replace "ns" in transfer.notify with the secondaries' addresses`)
	}
	return strings.Join(steps, "; ")
}
