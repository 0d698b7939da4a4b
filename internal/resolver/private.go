package resolver

import (
	"encoding/binary"
	"net/netip"

	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/world"
)

// Permissions decides what a World's entries can't. It is asked only about private zones and catalogs,
// and must not block or allocate.
type Permissions interface {
	// Knows reports whether a client may know that a zone exists: it may query it, transfer it or update it.
	Knows(apex []byte, from netip.Addr, key string) bool
	// MayUpdate reports whether a key may update a zone.
	MayUpdate(apex []byte, key string) bool
}

// source returns the address that decides about access. It is never the client subnet, which anyone can set.
func (v *Resolver) source() netip.Addr {
	var ip [16]byte
	binary.BigEndian.PutUint64(ip[:], v.in.Source.Hi)
	binary.BigEndian.PutUint64(ip[8:], v.in.Source.Lo)
	if v.in.Source.V4 {
		return netip.AddrFrom4([4]byte(ip[12:]))
	}
	return netip.AddrFrom16(ip)
}

// visible returns s or, if s is private and the client is an outsider, the closest zone above it that
// the client may query. s may be nil.
func (v *Resolver) visible(s *world.Served) *world.Served {
	if s == nil || s.Access == nil {
		return s
	}
	return v.closestVisible(s)
}

func (v *Resolver) closestVisible(s *world.Served) *world.Served {
	for s != nil && v.Permissions != nil && !s.Access.Admits(v.source()) {
		if v.q.Type == wire.TypeSOA && v.q.Name.Len == len(s.Apex()) && v.Permissions.Knows(s.Apex(), v.source(), v.in.Key) {
			break // secondaries poll the serial
		}
		if v.seeksZone(s) {
			break
		}
		v.other.Set(s.Apex())
		s, _ = v.w.Zones.Find(&v.other, true)
	}
	return s
}

// seeksZone reports whether an outsider that may update s asks which zone has a name, as nsupdate does
// (RFC 2136 4.3). If a zone above s answered, the update would go there.
func (v *Resolver) seeksZone(s *world.Served) bool {
	return v.q.Type == wire.TypeSOA && v.in.Key != "" && v.q.Name.Len > len(s.Apex()) && v.Permissions != nil &&
		!s.Access.Admits(v.source()) && v.Permissions.MayUpdate(s.Apex(), v.in.Key)
}

// deniesMember answers NXDOMAIN, and returns true, if the query is about a catalog's entry for a zone that
// the client must not know.
func (v *Resolver) deniesMember() bool {
	member := catalog.MemberAt(v.z, v.q.Name.Bytes())
	if member == nil || v.Permissions == nil || !v.other.Set(member) || v.Permissions.Knows(v.other.Bytes(), v.source(), v.in.Key) {
		return false
	}
	v.r.Rcode, v.matched = wire.RcodeNXDomain, v.q.Name.NLabels-v.z.Labels()
	v.negative()
	return true
}
