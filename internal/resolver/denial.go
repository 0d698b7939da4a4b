package resolver

import (
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file builds proofs of nonexistence from a signed zone's NSEC (RFC 4035 3.1.3) or NSEC3 (RFC
// 5155 7.2) records.

// needsProofs reports whether the client set the DO bit and the zone is signed.
func (r *Resolver) needsProofs() bool { return r.q.EDNS.DO && r.z.Signed() }

// relative returns name without the apex.
func (r *Resolver) relative(name *wire.Name) []byte {
	return name.Buf[:name.Labels[name.NLabels-r.z.Labels()]]
}

// denyName proves that a name doesn't exist and that no wildcard matches it.
func (r *Resolver) denyName(name *wire.Name, m *zone.Match) {
	if !r.needsProofs() {
		return
	}
	if r.z.NSEC3() != nil {
		// RFC 5155 7.2.2.
		at := r.encloserProof(name, m.Label)
		r.nsec3(r.hash.wildcard(name.Suffix(at)), false)
		return
	}
	// RFC 4035 3.1.3.2.
	r.nsec(r.relative(name))
	var star [wire.MaxName + 1]byte
	r.nsec(append(append(star[:0], 1, '*'), m.Node.Rel()...))
}

// denyType proves that a name, or its matching wildcard, lacks the queried type.
func (r *Resolver) denyType(name *wire.Name, n zone.Node, encloser *zone.Match) {
	if !r.needsProofs() {
		return
	}
	if r.z.NSEC3() != nil {
		if encloser != nil {
			// RFC 5155 7.2.5.
			at := r.encloserProof(name, encloser.Label)
			r.nsec3(r.hash.wildcard(name.Suffix(at)), true)
			return
		}
		// RFC 5155 7.2.3, or 7.2.4 if opt-out leaves the name without an NSEC3.
		if !r.nsec3(r.hash.name(name.Suffix(0)), true) {
			r.encloserProof(name, 1)
		}
		return
	}
	// RFC 4035 3.1.3.1, 3.1.3.4. An empty non-terminal has no NSEC, so use the one that covers it.
	if s, ok := n.Set(wire.TypeNSEC); ok {
		r.deny(r.ownerOf(n), n, &s)
	} else {
		r.nsec(n.Rel())
	}
	if encloser != nil {
		r.nsec(r.relative(name))
	}
}

// denyExpansion proves that there is no closer match than the wildcard (RFC 4035 3.1.3.3, RFC 5155
// 7.2.6).
func (r *Resolver) denyExpansion(name *wire.Name, m *zone.Match) {
	if !r.needsProofs() {
		return
	}
	if r.z.NSEC3() != nil {
		r.nsec3(r.hash.name(name.Suffix(m.Label-1)), false)
		return
	}
	r.nsec(r.relative(name))
}

// denyDS adds a delegation's DS records, or proves that it has no DS (RFC 4035 3.1.4, RFC 5155
// 7.2.7).
func (r *Resolver) denyDS(n zone.Node, cut []byte) {
	if !r.z.Signed() {
		return // An unsigned zone cannot provide a proof.
	}
	if s, ok := n.Set(wire.TypeDS); ok {
		r.reply.Authority = put(r.reply.Authority, cut, &s, s.TTL)
		r.reply.Authority = signatures(r.reply.Authority, cut, n, s.Type, s.TTL)
		return
	}
	if r.z.NSEC3() != nil {
		if r.other.Set(cut) && !r.nsec3(r.hash.name(r.other.Bytes()), true) {
			r.encloserProof(&r.other, 1)
		}
		return
	}
	if s, ok := n.Set(wire.TypeNSEC); ok {
		r.deny(cut, n, &s)
	}
}

// encloserProof adds the closest encloser proof (RFC 5155 7.2.1): the NSEC3 of the nearest ancestor
// that has one, and the NSEC3 that covers the next closer name. The search starts at the given
// label index. It returns the label index of the closest provable encloser.
func (r *Resolver) encloserProof(name *wire.Name, at int) int {
	apex := name.NLabels - r.z.Labels()
	for ; at < apex; at++ {
		if r.nsec3(r.hash.name(name.Suffix(at)), true) {
			break
		}
	}
	if at == apex {
		r.nsec3(r.hash.name(name.Suffix(at)), true)
	}
	if at > 0 {
		r.nsec3(r.hash.name(name.Suffix(at-1)), false)
	}
	return at
}

// nsec adds the NSEC that matches or covers a name below the apex.
func (r *Resolver) nsec(rel []byte) {
	n, _, ok := r.z.Denial(rel)
	if !ok {
		return
	}
	if s, ok := n.Set(wire.TypeNSEC); ok {
		r.deny(r.ownerOf(n), n, &s)
	}
}

// nsec3 adds the NSEC3 that matches a name or, if match is false, covers it. It returns false if
// there is no such record or hashing would exceed the limits.
func (r *Resolver) nsec3(to target, match bool) bool {
	hash, ok := r.hash.label(r.z, to)
	if !ok {
		return false
	}
	n, exact, ok := r.z.Denial(hash)
	if !ok || exact != match {
		return false
	}
	s, ok := n.Set(wire.TypeNSEC3)
	if ok {
		r.deny(r.ownerOf(n), n, &s)
	}
	return ok
}

// deny adds an NSEC or NSEC3 and its signatures to the authority section, unless already present.
func (r *Resolver) deny(owner []byte, n zone.Node, s *zone.RRset) {
	if owner == nil {
		return
	}
	if holds(r.reply.Authority, s) {
		return
	}
	r.reply.Authority = put(r.reply.Authority, owner, s, s.TTL)
	r.reply.Authority = signatures(r.reply.Authority, owner, n, s.Type, s.TTL)
}

// ownerOf builds a node's full name in the reply's scratch buffer.
func (r *Resolver) ownerOf(n zone.Node) []byte {
	rel := n.Rel()
	owner := r.reply.Scratch(len(rel) + len(r.z.Apex()))
	if owner != nil {
		copy(owner[copy(owner, rel):], r.z.Apex())
	}
	return owner
}
