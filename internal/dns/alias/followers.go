package alias

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file is for the readers of an alias's addresses, whose plain records may be only those in service.

// IsNarrowed reports whether the policy of an alias chooses among the addresses in its notes, and its plain records
// are only for other software.
func IsNarrowed(z *zone.Zone, owner []byte) bool {
	if !Present(z) {
		return false
	}
	if copies := copiesFor(z, owner); copies != nil {
		return copies[0].Narrowed
	}
	found := FoundFor(z, owner)
	return found != nil && found[0].Steered == fullName(z, owner)
}

// AllAddresses returns the addresses that geodns chooses among for a node, which may be invalid. They are more
// than its A and AAAA records if it is an alias that has addresses out of service.
func AllAddresses(z *zone.Zone, n zone.Node) []netip.Addr {
	if !n.Valid() || !IsNarrowed(z, n.Rel()) {
		return n.Addresses()
	}
	found := FoundFor(z, n.Rel())
	return merged(found)
}

// Widened returns z with the addresses that its aliases have out of service, for a copy that will get no further
// version. The standbys of a manual failover stay out.
func Widened(z *zone.Zone) (*zone.Zone, error) {
	c := &zone.Changeset{}
	for _, f := range Followers(z) {
		copies := copiesFor(z, f.Owner)
		ownKeepsChoice := slices.ContainsFunc(parsePolicies(z, f.Owner), func(s steertxt.Steer) bool { return s.KeepsChoice() })
		if !IsNarrowed(z, f.Owner) || ownKeepsChoice || slices.ContainsFunc(copies, keepsChoice) {
			continue
		}
		for _, a := range f.Withheld {
			c.Add = append(c.Add, wire.RR{Owner: []byte(fullName(z, f.Owner)), Type: typeOf(a), TTL: publishedTTL(z, f.Owner), Data: a.AsSlice()})
		}
	}
	if c.Empty() {
		return z, nil
	}
	return z.Apply(c)
}

// Follower is an alias that follows the service of steered names.
type Follower struct {
	// Owner is relative to the apex.
	Owner []byte
	// Steered lists those names, sorted. It is the alias itself if that has a policy of its own.
	Steered []wire.Domain
	// Published holds the alias's addresses, and Withheld the other addresses of its targets.
	Published, Withheld []netip.Addr
}

// FollowerAt returns the Follower at a relative name. ok is false if the name is none.
func FollowerAt(z *zone.Zone, owner []byte) (f Follower, ok bool) {
	if !Present(z) {
		return f, false
	}
	found := FoundFor(z, owner)
	if SteeredNames(found) == nil {
		return f, false
	}
	f = Follower{Owner: owner, Steered: SteeredNames(found), Published: merged(asPublished(found))}
	for _, a := range merged(found) {
		if !slices.Contains(f.Published, a) {
			f.Withheld = append(f.Withheld, a)
		}
	}
	return f, true
}

// Followers returns all Followers of z, which may be nil. It reads the whole zone.
func Followers(z *zone.Zone) (list []Follower) {
	for _, owner := range Owners(z) {
		if f, ok := FollowerAt(z, []byte(owner)); ok {
			list = append(list, f)
		}
	}
	return list
}
