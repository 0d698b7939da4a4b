package delegation

import (
	"net/netip"
	"slices"

	"geodns/internal/base/egress"
	"geodns/internal/base/localaddr"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/notify"
)

// us tells our addresses from those of others.
type us struct {
	isOwn     func(netip.Addr) bool // of this server
	isInFleet func(netip.Addr) bool
	fleet     *config.Fleet
	notified  []notify.Peer
	// unplaced is set if no public IPv4 address of ours is known, so that any may lead here through NAT.
	unplaced bool
	// mayBeHidden is set if the zone may be served at addresses that the configuration does not name.
	mayBeHidden bool
}

func (w *Watcher) describeUs(apex wire.Domain) us {
	cfg := w.Settings.Config()
	z := w.Settings.Zones().Zone(apex)
	u := us{isOwn: w.Settings.OwnAddresses(), isInFleet: w.Settings.FleetAddresses(), fleet: &cfg.Fleet, notified: z.Notify}

	known := slices.DeleteFunc(localaddr.Addresses(), func(a netip.Addr) bool { return !u.isOwn(a) })
	for _, at := range cfg.Listen {
		known = append(known, at.Addr())
	}
	for _, m := range cfg.Fleet.Servers {
		known = append(known, m.Address.Addr(), m.Second.Addr())
	}
	u.unplaced = !slices.ContainsFunc(known, isPublicIPv4)

	// A provider transfers a zone at other addresses than those at which it answers.
	hasOutsideSecondary := w.Settings.HasOutsideSecondary(apex)
	hasOutsidePrimary := w.Settings.Secondary(apex) && !w.Settings.FromMembers(apex)
	hasBalancer := len(cfg.ProxyAllow) > 0
	u.mayBeHidden = u.unplaced || hasOutsideSecondary || hasOutsidePrimary || hasBalancer
	return u
}

func isPublicIPv4(a netip.Addr) bool { return a.Is4() && a.IsGlobalUnicast() && !egress.IsInternal(a) }

// serves reports whether an address is known to answer with our version of the zone.
func (u us) serves(a netip.Addr) bool {
	isNotified := slices.ContainsFunc(u.notified, func(p notify.Peer) bool { return p.Addr.Addr() == a })
	return u.isInFleet(a) || isNotified
}

// memberAt returns the member with one of a server's addresses, or nil. fleet.servers may list only another family.
func (u us) memberAt(s server, a netip.Addr) *config.Member {
	for _, candidate := range append([]netip.Addr{a}, s.addrs...) {
		if m := u.fleet.MemberWith(candidate); m != nil {
			return m
		}
	}
	return nil
}

// mayNeedHairpin reports whether an address may be behind the same NAT as this server. Many routers drop such traffic.
func (u us) mayNeedHairpin(a netip.Addr) bool {
	self := u.fleet.Member(u.fleet.Self)
	other := u.fleet.MemberWith(a)
	if self == nil || other == nil {
		return u.unplaced && isPublicIPv4(a)
	}
	behindNAT := slices.ContainsFunc(self.Addresses(), func(at netip.AddrPort) bool { return u.fleet.Placement[at.Addr()].Absent })
	return behindNAT && a.Is4() && self.Site == other.Site
}
