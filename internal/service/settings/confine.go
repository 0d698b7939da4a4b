package settings

import (
	"fmt"
	"net/netip"
	"slices"

	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer"
	"geodns/internal/transfer/notify"
)

// Other servers answer everyone by default. So a private zone goes only to members, to the peers that were
// listed for it, and to addresses that may query it anyway.
//
// The version in service decides whether a zone is private, because the configuration may be ahead of it, or behind.

// trust lists the peers that get z although it is private. A zone below a private zone may have them only from there.
func (z *Zone) trust(t config.ZoneTransfer) {
	z.trusted = &Zone{}
	z.trusted.addPeers(t)
	inherited := slices.DeleteFunc(slices.Clone(z.trusted.Allow), func(p transfer.Peer) bool { return slices.Contains(z.Allow, p) })
	z.Allow = append(slices.Clip(z.Allow), inherited...)
	z.Own += len(inherited)
	z.addPeers(config.ZoneTransfer{Notify: t.Notify, NotifyNS: t.NotifyNS})
}

// DescribeTrusted returns a text that changes whenever other peers get the zone although it is private, or "" if none do.
func (z *Zone) DescribeTrusted() string {
	if z.trusted == nil || len(z.trusted.Allow) == 0 {
		return ""
	}
	return fmt.Sprint(z.trusted.Allow)
}

// Sharing is how far a server gives private zones to peers that were not listed for them.
type Sharing uint32

// Values of Sharing. A hidden primary has the last, and the middle one while it becomes one or stops being one.
const (
	SharesNone    Sharing = iota
	SharesDefault         // the zones that have no other list than that of "*"
	SharesAll
)

// SetSharing sets the most that Sharing returns.
func (c *Current) SetSharing(s Sharing) { c.sharing.Store(uint32(s)) }

// Sharing returns what is in force. A configuration that is not a hidden primary's lowers it at once.
func (c *Current) Sharing() Sharing {
	if s := Sharing(c.sharing.Load()); s != SharesAll || c.Zones().HidesAll {
		return s
	}
	return SharesDefault
}

// DependsOnSharing reports whether some peer gets a private zone only from a hidden primary.
func (c *Current) DependsOnSharing(apex wire.Domain, access *snapshot.Access) bool {
	z := c.Zones().Zone(apex)
	return !access.IsPublic() && !z.Catalog && slices.ContainsFunc(z.Allow, func(p transfer.Peer) bool {
		mayQuery := p.Key == "" && access.Covers(&snapshot.Access{Private: true, Networks: []netip.Prefix{p.Prefix}})
		return !mayQuery && !c.IsMemberKey(p.Key) && (z.trusted == nil || !slices.Contains(z.trusted.Allow, p))
	})
}

func (c *Current) shares(z *Zone) bool {
	s := c.Sharing()
	return s == SharesAll || (s == SharesDefault && (z.Access.IsPublic() || z.Access.Equal(c.Zones().All.Access)))
}

// Reaches implements transfer.Rules. It does not allocate.
func (c *Current) Reaches(apex []byte, served *snapshot.Access, from netip.Addr, key string) bool {
	z := findZone(c.Zones(), apex)
	allowed, _ := z.Allows(from, key)
	return allowed && !c.confines(z, served, from, key)
}

// confines reports whether a zone is kept from a peer, even if that is listed. A catalog leaves out the private zones instead.
func (c *Current) confines(z *Zone, served *snapshot.Access, from netip.Addr, key string) bool {
	if served.Admits(from) || z.Catalog || c.shares(z) || c.IsMemberKey(key) {
		return false
	}
	if z.trusted == nil || served.Disputed { // the primary may have another entry for the zone, without these peers
		return true
	}
	isTrusted, _ := z.trusted.Allows(from, key)
	return !isTrusted
}

// Notified returns the configured servers that hear of a zone's changes. served may be nil.
func (c *Current) Notified(apex wire.Domain, served *snapshot.Served) []notify.Peer {
	return c.Confine(apex, served, slices.Clone(c.Zones().Zone(apex).Notify))
}

// Confine deletes from peers the servers that a private zone is kept from.
func (c *Current) Confine(apex wire.Domain, served *snapshot.Served, peers []notify.Peer) []notify.Peer {
	z := c.Zones().Zone(apex)
	access := z.Access
	if served != nil {
		access = served.Access
	}
	return slices.DeleteFunc(peers, func(p notify.Peer) bool {
		isListed := z.trusted != nil && (z.trusted.Notifies(p.Addr) || (z.trusted.NotifyNS && !z.Notifies(p.Addr)))
		return !isListed && c.confines(z, access, p.Addr.Addr(), p.Key)
	})
}
