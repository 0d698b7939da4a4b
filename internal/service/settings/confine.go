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

// Reaches implements transfer.Rules. It does not allocate.
func (c *Current) Reaches(apex []byte, served *snapshot.Access, from netip.Addr, key string) bool {
	z := findZone(c.Zones(), apex)
	allowed, _ := z.Allows(from, key)
	if z.Catalog && c.isStarved(from, key) {
		return false // the catalog would be empty, and a secondary deletes each zone that its catalog lacks
	}
	return allowed && !c.confines(z, served, from, key)
}

// isStarved reports whether a client is one of config.Config.StarvedPeers. It does not allocate.
func (c *Current) isStarved(from netip.Addr, key string) bool {
	zs := c.Zones()
	isListed, _ := zs.starved.Allows(from, key)
	return isListed && !zs.All.Access.Admits(from) && !c.IsMemberKey(key)
}

// confines reports whether a zone is kept from a peer, even if that is listed. A catalog leaves out the private zones instead.
func (c *Current) confines(z *Zone, served *snapshot.Access, from netip.Addr, key string) bool {
	if served.Admits(from) || z.Catalog || c.IsMemberKey(key) {
		return false
	}
	if z.isKeptBy(served, from, key) {
		return false
	}
	if z.trusted == nil || served.Disputed { // the primary may have another entry for the zone, without these peers
		return true
	}
	isTrusted, _ := z.trusted.Allows(from, key)
	return !isTrusted
}

// namedPeer is a peer with its name in a snapshot.Access.
type namedPeer struct {
	name  string
	rules transfer.Zone
}

func newNamedPeer(p config.Peer) namedPeer {
	return namedPeer{p.Name(), transfer.Zone{Allow: []transfer.Peer{{Prefix: p.Prefix, Key: p.Key}}}}
}

// isKeptBy reports whether the served version goes to a peer, whatever the zone's entry says by now. It does not allocate.
func (z *Zone) isKeptBy(served *snapshot.Access, from netip.Addr, key string) bool {
	for i := range z.keepers {
		p := &z.keepers[i]
		isPeer, _ := p.rules.Allows(from, key)
		if isPeer && (served.Repeats(p.name) || (served.HandedOn && z.Access.Withheld)) {
			return true
		}
	}
	return false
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
