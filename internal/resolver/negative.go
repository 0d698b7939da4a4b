package resolver

import (
	"encoding/binary"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// negative adds the SOA with the negative caching TTL, min(TTL, MINIMUM) (RFC 2308 3).
func (r *Resolver) negative() {
	n := r.z.ApexNode()
	s, ok := n.Set(wire.TypeSOA)
	if !ok {
		return
	}
	ttl := min(s.TTL, minimum(s.Records))
	r.reply.Authority = put(r.reply.Authority, r.z.Apex(), &s, ttl)
	if r.q.EDNS.DO {
		r.reply.Authority = signatures(r.reply.Authority, r.z.Apex(), n, s.Type, ttl)
	}
}

// minimum returns the MINIMUM field of a packed SOA set.
func minimum(records []byte) uint32 {
	if len(records) < 4 {
		return 0
	}
	return binary.BigEndian.Uint32(records[len(records)-4:])
}

// unresolved reports whether n lacks records of type t only because its ALIAS has not been looked up yet.
func (r *Resolver) unresolved(n zone.Node, t wire.Type) bool {
	address := t == wire.TypeA || t == wire.TypeAAAA
	return address && r.steering != nil && !r.stored && r.steering.Unresolved(n.Rel())
}

// failUnresolved answers for such an ALIAS. NODATA would claim that the name has no address, which a mail
// server takes as a permanent error (RFC 5321 5.1).
func (r *Resolver) failUnresolved() Outcome {
	o := r.fail(Unresolved, "")
	r.reply.SetEDE(wire.EDENotReady, "the addresses of this name are not known yet")
	return o
}
