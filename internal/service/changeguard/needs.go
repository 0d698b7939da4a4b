package changeguard

import (
	"bytes"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file says what each record needs from its target.

// linkKind says what a record needs from its target.
type linkKind uint8

const (
	cnameLink        linkKind = iota // whatever the target had
	aliasLink                        // an address, unless another target has one
	poolLink                         // an address, unless a health check notices its lack
	senderLink                       // an address, for a: in an SPF record
	relayLink                        // any record, for mx: in an SPF record
	hostLink                         // an address, for NS, MX and SRV
	includeLink                      // any record, for the other terms of SPF
	textLink                         // a text, for the CNAME of a DKIM key or a DMARC policy
	dnameLink                        // any name below the target
	serviceLink                      // an address, for HTTPS and SVCB
	serviceAliasLink                 // any record, for their AliasMode
)

func (k linkKind) needsAddress() bool {
	return slices.Contains([]linkKind{aliasLink, poolLink, senderLink, hostLink, serviceLink}, k)
}

// hasRule reports whether geodns check judges such links. It only cannot know that a zone is held, or has no file.
func (k linkKind) hasRule() bool { return k == hostLink || k == includeLink }

// link is the pointer of one RRset to one name. Names are absolute, in lower-case wire form.
type link struct {
	kind          linkKind
	apex          wire.Domain
	owner, target []byte
	rrType        wire.Type
	// asOutsider is true if the link is followed for those of its clients that may not query a private target.
	asOutsider bool
}

// eachLink calls f for each name that an RRset needs. f must not keep the names.
func (r *targetReader) eachLink(owner []byte, s *zone.RRset, f func(p link)) {
	r.each(owner, s, func(target []byte) {
		p := link{apex: r.z.Domain(), owner: owner, target: target, rrType: s.Type}
		switch t := kindOf(r.z, owner, s.Type); {
		case string(target) == root, bytes.HasPrefix(target, []byte(siteLabel)):
			return // they point to no single name
		case t == wire.TypeDNAME:
			p.kind = dnameLink
		case t == wire.TypeCNAME && isMailPolicyName(owner):
			p.kind = textLink
		case t == wire.TypeCNAME:
			p.kind = cnameLink
		case (t == wire.TypeSPF || isService(t)) && bytes.Equal(owner, target):
			return // deleting a name's own records is no loss
		case isService(t):
			p.kind = kindOfService(s)
		case t == wire.TypeSPF:
			p.kind = kindOfTerm(s, target)
		case t != wire.TypeTXT:
			p.kind = hostLink
		case steertxt.IsAlias(s.First()):
			p.kind = aliasLink
		default:
			p.kind = poolLink
		}
		f(p)
	})
}

// isMailPolicyName reports whether clients ask a name only for a DMARC policy or a DKIM key.
func isMailPolicyName(name []byte) bool {
	return bytes.HasPrefix(name, []byte("\x06_dmarc")) || bytes.Contains(name, []byte("\x0a_domainkey"))
}

func isService(t wire.Type) bool { return t == wire.TypeHTTPS || t == wire.TypeSVCB }

// kindOfService judges the whole RRset, because clients ignore the other records beside an alias (RFC 9460 2.4.1).
func kindOfService(s *zone.RRset) linkKind {
	for data := range wire.Records(s.Records) {
		if bytes.HasPrefix(data, []byte{0, 0}) {
			return serviceAliasLink
		}
	}
	return serviceLink
}

// hasAddressHints reports whether clients can use an HTTPS or SVCB record without its target's addresses (RFC 9460 7.3).
func hasAddressHints(data []byte) bool {
	const ipv4hint, ipv6hint = 4, 6
	_, keys := wire.Service(data)
	return wire.ServiceKey(keys, ipv4hint) != nil || wire.ServiceKey(keys, ipv6hint) != nil
}

func kindOfTerm(s *zone.RRset, target []byte) linkKind {
	for data := range wire.Records(s.Records) {
		record, _ := spf.Parse(data)
		for _, t := range record.Terms {
			if t.Kind == spf.A && bytes.Equal(t.Target, target) {
				return senderLink
			} else if t.Kind == spf.MX && bytes.Equal(t.Target, target) {
				return relayLink
			}
		}
	}
	return includeLink
}

// findIn returns the record of z that has the link. z may be nil.
func (p *link) findIn(z *zone.Zone) (rr wire.RR, found bool) {
	if z == nil {
		return rr, false
	}
	s := z.Set(p.owner, p.rrType)
	for _, rr := range s.AppendTo(nil, p.owner) {
		one := zone.RRset{Type: rr.Type, Records: wire.AppendRecord(nil, rr.Data)}
		readTargets(z).each(p.owner, &one, func(target []byte) { found = found || bytes.Equal(target, p.target) })
		if found {
			return rr, true
		}
	}
	return rr, false
}

func (p *link) name() []byte { return nameOfOwner(p.apex, p.owner) }

// nameOfOwner returns the name that clients ask for to get the records of an owner. An ALIAS is stored below that name.
func nameOfOwner(apex wire.Domain, owner []byte) []byte {
	if rel, ok := alias.OwnerOf(owner[:len(owner)-len(apex)], steertxt.AliasLabels); ok {
		return slices.Concat(rel, []byte(apex))
	}
	return owner
}
