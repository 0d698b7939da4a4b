package resolver

import (
	"encoding/binary"
	"net/netip"

	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
)

// Permissions decides what a Snapshot's entries can't. It is asked only about private zones and catalogs,
// and must not block or allocate.
type Permissions interface {
	// Knows reports whether a client may know that a zone exists: it may query it, transfer it or update it.
	// served is the restriction of the version in service.
	Knows(apex []byte, served *snapshot.Access, from netip.Addr, key string) bool
	// MayUpdate reports whether a key may update a zone.
	MayUpdate(apex []byte, key string) bool
}

// source returns the address that decides about access. It is never the client subnet, which anyone can set.
func (r *Resolver) source() netip.Addr {
	var ip [16]byte
	binary.BigEndian.PutUint64(ip[:], r.in.Source.Hi)
	binary.BigEndian.PutUint64(ip[8:], r.in.Source.Lo)
	if r.in.Source.V4 {
		return netip.AddrFrom4([4]byte(ip[12:]))
	}
	return netip.AddrFrom16(ip)
}

// visible returns s or, if s is private and the client is an outsider, the closest zone above it that
// the client may query. s may be nil.
func (r *Resolver) visible(s *snapshot.Served) *snapshot.Served {
	if s == nil || s.Access == nil {
		return s
	}
	return r.closestVisible(s)
}

func (r *Resolver) closestVisible(s *snapshot.Served) *snapshot.Served {
	for s != nil && r.Permissions != nil && !s.Access.Admits(r.source()) {
		if r.q.Type == wire.TypeSOA && r.q.Name.Len == len(s.Apex()) && r.Permissions.Knows(s.Apex(), s.Access, r.source(), r.in.Key) {
			break // secondaries poll the serial
		}
		if r.seeksZone(s) {
			break
		}
		r.other.Set(s.Apex())
		s, _ = r.w.Zones.Find(&r.other, true)
	}
	return s
}

// seeksZone reports whether an outsider that may update s asks which zone has a name, as nsupdate does
// (RFC 2136 4.3). If a zone above s answered, the update would go there.
func (r *Resolver) seeksZone(s *snapshot.Served) bool {
	asksForZone := r.q.Type == wire.TypeSOA && r.in.Key != "" && r.q.Name.Len > len(s.Apex())
	return asksForZone && r.Permissions != nil && !s.Access.Admits(r.source()) && r.Permissions.MayUpdate(s.Apex(), r.in.Key)
}

// deniesMember answers NXDOMAIN, and returns true, if the query is about a catalog's entry for a zone that
// the client must not know.
func (r *Resolver) deniesMember() bool {
	member := catalog.MemberAt(r.z, r.q.Name.Bytes())
	if member == nil || r.Permissions == nil || !r.other.Set(member) {
		return false
	}
	if apex := r.other.Bytes(); r.Permissions.Knows(apex, r.w.Zones.Get(apex).Restriction(), r.source(), r.in.Key) {
		return false
	}
	r.reply.Rcode = wire.RcodeNXDomain
	r.matched = r.q.Name.NLabels - r.z.Labels()
	r.negative()
	return true
}
