package alias

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// HasNarrowedHints reports whether an HTTPS or SVCB RRset has address hints for an alias whose plain records follow
// the addresses in service. Other software would keep a dead node in those hints. owner is relative to the apex.
func HasNarrowedHints(z *zone.Zone, owner []byte, t wire.Type) bool {
	if t != wire.TypeHTTPS && t != wire.TypeSVCB {
		return false
	}
	for data := range wire.Records(set(z, owner, "", t).Records) {
		hasHints := len(wire.WithoutHints(data)) < len(data)
		if hasHints && followsService(z, hintedHost(z, owner, data)) {
			return true
		}
	}
	return false
}

// hintedHost returns the full name whose addresses a record's hints stand for.
func hintedHost(z *zone.Zone, owner, data []byte) []byte {
	if target, _ := wire.Service(data); len(target) > 1 {
		return target
	}
	// RFC 9460 2.5.2: "." is the owner. A prefix such as _8443._https is not a part of the host's name.
	for len(owner) > 1 && owner[1] == '_' {
		owner = owner[1+owner[0]:]
	}
	return slices.Concat(owner, z.Apex())
}

// followsService reports whether a host is such an alias, or leads to one by the CNAMEs of z.
func followsService(z *zone.Zone, host []byte) bool {
	for range maxPath {
		var name wire.Name
		name.Set(host)
		if !z.Contains(name.Bytes()) {
			return false
		}
		n, _ := z.Find(name.Bytes())
		if !n.Valid() {
			return false
		}
		cname, ok := n.Set(wire.TypeCNAME)
		if !ok {
			return SteeredNames(FoundFor(z, n.Rel())) != nil
		}
		host = cname.First()
	}
	return false
}
