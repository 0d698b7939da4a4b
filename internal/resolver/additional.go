package resolver

import (
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// Limits on the number of names looked up for additional data. More would not fit in a datagram.
const (
	maxExtraUDP = 64
	maxExtraTCP = 512
)

// LookupsLimited reports whether the answer has used up its lookups for additional data.
func (v *Resolver) LookupsLimited() bool {
	return v.extra >= maxExtraTCP || v.extra >= maxExtraUDP && !v.in.TCP
}

// additional adds any in-zone addresses of the answer's targets (RFC 1035 3.3.9, RFC 2782, RFC 9460
// 4.1).
func (v *Resolver) additional() {
	for i := 0; i < len(v.r.Answer); i++ {
		s := &v.r.Answer[i]
		if v.truncates(s) {
			return
		}
		switch s.Type {
		case wire.TypeNS, wire.TypeMX, wire.TypeSRV:
			v.targets(s)
		case wire.TypeSVCB, wire.TypeHTTPS:
			v.service(*s)
		}
	}
	// Also follow the targets of any SVCB and HTTPS records added to the additional section.
	for i := 0; i < len(v.r.Additional); i++ {
		if s := &v.r.Additional[i]; isService(s.Type) {
			v.service(*s)
		}
	}
}

// truncates reports whether s is certain to exceed the response size limit, in which case
// additional data can be skipped.
func (v *Resolver) truncates(s *wire.Set) bool { return v.in.Limit > 0 && s.Exceeds(v.in.Limit) }

// targets adds the addresses of the hosts that the records of s point to.
func (v *Resolver) targets(s *wire.Set) {
	var picked [steer.MaxMembers / 64]uint64
	for _, i := range s.Pick {
		picked[i/64] |= 1 << (i % 64)
	}
	records := s.Records
	for i := 0; !v.LookupsLimited(); i++ {
		data, rest, ok := wire.NextRecord(records)
		if !ok {
			return
		}
		if s.Pick == nil || picked[i/64]>>(i%64)&1 != 0 {
			v.addresses(wire.Target(s.Type, data))
		}
		records = rest
	}
}

// addresses adds a name's A and AAAA records, including synthesised ones, unless already present.
func (v *Resolver) addresses(target []byte) {
	n, ok := v.lookup(target)
	if !ok {
		return
	}
	v.extraSet(target, n, wire.TypeA)
	v.extraSet(target, n, wire.TypeAAAA)
}

// lookup returns the node for target, or the matching wildcard. Below a delegation it returns the
// glue node.
func (v *Resolver) lookup(target []byte) (zone.Node, bool) {
	if v.LookupsLimited() || !v.other.Set(target) || !v.z.Contains(v.other.Bytes()) {
		return zone.Node{}, false
	}
	v.extra++
	m, in := v.z.Lookup(&v.other), v.z
	if v.steering != nil {
		in = v.hide(&v.other, &m)
	}
	switch m.Kind {
	case zone.Exact:
		return m.Node, true
	case zone.Missing:
		// We are not authoritative for data at a delegated wildcard.
		n, ok := in.Wildcard(&m)
		return n, ok && !n.Cut()
	case zone.Cut:
		return v.z.Find(v.other.Bytes())
	}
	return zone.Node{}, false
}

// extraSet adds n's RRset of type t to the additional section, unless the reply already contains
// it.
func (v *Resolver) extraSet(owner []byte, n zone.Node, t wire.Type) {
	s, ok := n.Set(t)
	if !ok || v.present(owner, t) {
		return
	}
	if v.steering != nil && v.extraSteered(owner, n, &s) {
		return
	}
	v.r.Additional = put(v.r.Additional, owner, &s, s.TTL)
	if v.q.EDNS.DO {
		v.r.Additional = signatures(v.r.Additional, owner, n, t, s.TTL)
	}
}

// present reports whether an RRset is already in the reply, so that duplicates are suppressed (RFC
// 2181 5.5). owner must be the name that was looked up last.
func (v *Resolver) present(owner []byte, t wire.Type) bool {
	additional, rel := v.r.Additional, v.other.Buf[:v.other.Len-len(v.z.Apex())]
	if stamp := &v.added[(v.z.Hash(rel)>>32+uint64(t))%uint64(len(v.added))]; *stamp != v.stamp {
		*stamp, additional = v.stamp, nil
	}
	for _, section := range [...][]wire.Set{v.r.Answer, additional} {
		for i := range section {
			if a := &section[i]; a.Type == t && v.owns(owner, a) {
				return true
			}
		}
	}
	return false
}

// owns reports whether a set in the reply has the given owner.
func (v *Resolver) owns(owner []byte, a *wire.Set) bool {
	have := a.Owner
	if have == nil {
		have = v.q.Name.Bytes()
	}
	return wire.EqualFold(have, owner)
}

// service adds the additional data for an SVCB or HTTPS RRset (RFC 9460 4.1): the targets'
// addresses and, in alias mode, the targets' SVCB or HTTPS records. Alias loops terminate because
// no RRset is added twice.
func (v *Resolver) service(s wire.Set) {
	owner := s.Owner
	if owner == nil {
		owner = v.q.Name.Bytes()
	}
	for data, rest, ok := wire.NextRecord(s.Records); ok; data, rest, ok = wire.NextRecord(rest) {
		target, _ := wire.Service(data)
		if target == nil {
			continue
		}
		alias := data[0]|data[1] == 0
		if len(target) == 1 {
			// RFC 9460 2.5: "." means the owner or, in alias mode, that the service is unavailable.
			if alias {
				continue
			}
			target = owner
		}
		n, ok := v.lookup(target)
		if !ok {
			continue
		}
		if alias {
			v.extraSet(target, n, s.Type)
		}
		v.extraSet(target, n, wire.TypeA)
		v.extraSet(target, n, wire.TypeAAAA)
	}
}

// glue adds the addresses of a delegation's name servers: first the required in-domain glue (RFC
// 9471 3.1), then sibling glue. Names outside the zone are skipped.
func (v *Resolver) glue(cut []byte, s *zone.RRset) {
	for pass := 0; pass < 2; pass++ {
		for target, rest, ok := wire.NextRecord(s.Records); ok; target, rest, ok = wire.NextRecord(rest) {
			if v.LookupsLimited() {
				v.r.TC = v.r.TC || pass == 0 && !v.in.TCP
				break
			}
			if wire.Below(target, cut) == (pass == 0) {
				v.addresses(target)
			}
		}
		if pass == 0 {
			v.r.Required = len(v.r.Additional)
		}
	}
}
