package transfer

import (
	"net/netip"
	"slices"

	"geodns/internal/change/update"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// Peer identifies clients that may transfer a zone. A client matches if its address is in Prefix
// or, when Prefix is zero, if its request is signed with Key.
type Peer struct {
	Prefix netip.Prefix
	Key    string // in lower case with the trailing dot
	// Strip omits the steering records even if the peer asks for them. Unasked sends them even if it does not.
	Strip, Unasked bool
}

func (p *Peer) is(from netip.Addr, key string) bool {
	if p.Key != "" {
		return p.Key == key
	}
	return p.Prefix.Contains(from)
}

// Zone holds the access rules for one zone.
type Zone struct {
	// Allow lists the peers that may transfer the zone.
	Allow []Peer
	// Own is the number of entries at the end of Allow that not every zone has.
	Own int
	// Access restricts who may query the zone.
	Access *snapshot.Access
	// Catalog is true if the zone is a produced or consumed catalog.
	Catalog bool
	// Primaries lists the addresses that the zone is transferred from, which may also send NOTIFY.
	// It is empty if this server is the primary.
	Primaries []netip.Addr
	// PrimaryKeys lists the keys used for transfers from the primaries.
	PrimaryKeys []string
	// Deciders are the keys that may report failover decisions.
	Deciders []string
	// NotifyKeys are the keys that secondaries are notified with.
	NotifyKeys []string
	// Updates maps key names to their grants. If nil, all updates are refused.
	Updates map[string]update.Grants
	// Granted is like Updates, but is also set for a secondary zone.
	Granted map[string]update.Grants
	// Shared lets dynamic updates reference this zone through with=, even if their TSIG key may not
	// read its steering records.
	Shared bool
}

// Allows reports whether a peer may transfer the zone and whether steering records must be
// stripped. If several entries match, the most permissive wins.
func (z *Zone) Allows(from netip.Addr, key string) (ok, strip bool) {
	from = from.Unmap()
	strip = true
	for i := range z.Allow {
		if p := &z.Allow[i]; p.is(from, key) {
			ok, strip = true, strip && p.Strip
		}
	}
	return ok, ok && strip
}

// SendsUnasked reports whether a peer gets the steering records without asking for them.
func (z *Zone) SendsUnasked(from netip.Addr, key string) bool {
	return slices.ContainsFunc(z.Allow, func(p Peer) bool { return p.Unasked && p.is(from.Unmap(), key) })
}

// SendsAll reports whether a geodns secondary's copy must have all records: neither steering records nor a
// catalog's members are left out. One that no entry knows by this address or key may be using any of them.
func (z *Zone) SendsAll(from netip.Addr, key string) bool {
	if z.Catalog && z.Own > 0 && !z.allowsEverywhere(from, key) {
		return false
	}
	if allowed, strip := z.Allows(from, key); allowed {
		return !strip
	}
	return !slices.ContainsFunc(z.Allow, func(p Peer) bool { return p.Strip })
}

// Concerns reports whether a client may query, update or notify the zone. served is the restriction of the version in service.
func (z *Zone) Concerns(served *snapshot.Access, from netip.Addr, key string) bool {
	if (z.Access.Admits(from) && served.Admits(from)) || z.mayNotify(from) {
		return true
	}
	return key != "" && (len(z.Granted[key]) > 0 || slices.Contains(z.PrimaryKeys, key) || slices.Contains(z.Deciders, key))
}

// allowsEverywhere reports whether a peer may transfer all zones.
func (z *Zone) allowsEverywhere(from netip.Addr, key string) bool {
	return slices.ContainsFunc(z.Allow[:len(z.Allow)-z.Own], func(p Peer) bool { return p.is(from.Unmap(), key) })
}

// editable returns the steering records that a key's transfers show, or nil if it is not the key of a tool
// that sends updates. Such tools delete what a transfer shows and their files lack.
func (z *Zone) editable(of *zone.Zone, key string) func(rel []byte) bool {
	grants := z.Granted[key]
	if len(grants) == 0 || slices.Contains(z.Deciders, key) || slices.Contains(z.NotifyKeys, key) {
		return nil
	}
	return func(rel []byte) bool { return grants.Steers(of, rel) }
}

// mayReadDecisions reports whether a peer may read this server's failover decisions.
func (z *Zone) mayReadDecisions(from netip.Addr, key string) bool {
	allowed, strip := z.Allows(from, key)
	hasPrimaryKey := key != "" && slices.Contains(z.PrimaryKeys, key)
	return (allowed && !strip) || hasPrimaryKey
}

// mayNotify reports whether a peer may send NOTIFY for the zone. Only the address counts (RFC 1996
// 3.10), not the port or key, because a NOTIFY merely triggers a query to the primaries.
func (z *Zone) mayNotify(from netip.Addr) bool {
	return slices.ContainsFunc(z.Primaries, func(a netip.Addr) bool { return a.Unmap() == from.Unmap() })
}
