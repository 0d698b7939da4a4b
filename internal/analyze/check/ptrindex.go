package check

import (
	"bytes"
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file maps addresses to the owners of their PTR records, and back. The owner is not the usual reverse name if the
// provider redirects that name, to a classless zone or to a forward zone (RFC 2317).

// ptrIndex holds what the checked reverse zones redirect.
type ptrIndex struct {
	// cnames and dnames map a target, in lower case, to the name in a reverse zone that is redirected to it.
	cnames, dnames map[wire.Domain][]byte
	// classless lists the classless zones by their networks.
	classless map[string][]classlessZone
}

func newPTRIndex() ptrIndex {
	return ptrIndex{cnames: map[wire.Domain][]byte{}, dnames: map[wire.Domain][]byte{}, classless: map[string][]classlessZone{}}
}

// add indexes a reverse zone.
func (x *ptrIndex) add(z *zoneData) {
	for r := range z.all(wire.TypeCNAME, wire.TypeDNAME) {
		sources := x.cnames
		if z.rec(r).typ == wire.TypeDNAME {
			sources = x.dnames
		}
		target := wire.Domain(lowered(z.data(r)))
		if _, shared := sources[target]; shared {
			sources[target] = nil // a PTR for several addresses says nothing about one of them
		} else {
			sources[target] = withoutClasslessLabels(z.owner(z.rec(r).owner), z.apex)
		}
	}
	if zone, ok := readClassless(z); ok {
		x.classless[string(zone.network)] = append(x.classless[string(zone.network)], zone)
	}
}

// addressAt returns the address that a PTR record is for.
func (x *ptrIndex) addressAt(z *zoneData, ptr recID) (a netip.Addr, ok bool) {
	owner := z.owner(z.rec(ptr).owner)
	if a, ok = addressOf(owner); ok {
		return a, true
	}
	if source := x.cnames[wire.Domain(owner)]; source != nil {
		return addressOf(source)
	}
	for target := wire.Parent(owner); target != nil; target = wire.Parent(target) {
		if source := x.dnames[wire.Domain(target)]; source != nil {
			return addressOf(slices.Concat(owner[:len(owner)-len(target)], source))
		}
	}
	return addressOf(withoutClasslessLabels(owner, z.apex))
}

// classlessName returns the name for an address in the smallest classless zone that seems to have it, or nil.
func (x *ptrIndex) classlessName(a netip.Addr) []byte {
	if !a.Is4() {
		return nil
	}
	octets := a.As4()
	for shared := 3; shared >= 0; shared-- {
		var best *classlessZone
		for _, zone := range x.classless[string(octets[:shared])] {
			if zone.values.has(int(octets[shared])) && (best == nil || zone.values.size() < best.values.size()) {
				best = &zone
			}
		}
		if best != nil {
			usual := reverseOf(a)
			return slices.Concat(usual[:len(usual)-len(lastLabels(usual, shared+2))], best.apex)
		}
	}
	return nil
}

// ptrPlace is where clients look for the PTR records of an address.
type ptrPlace struct {
	home *checker
	name []byte
	ptrs []recID
}

// findPTR looks up an address as a client would. ok is false if the lookup leaves the checked zones.
func (zs *zoneSet) findPTR(a netip.Addr) (place ptrPlace, ok bool) {
	name := reverseOf(a)
	if c, k, _ := zs.resolve(name); c == nil || !inReverse(c.z.apex) || k == delegated {
		name = zs.ptrs.classlessName(a)
	}
	for range maxChainWalk {
		c, k, n := zs.resolve(name)
		switch {
		case c == nil, k == delegated, k == outside:
			return place, false
		case k == missing:
			return ptrPlace{home: c, name: name}, true
		case k == redirected:
			name = substitute(name, c.z.nameOf(n), n)
		case n.HasCNAME():
			name = lowered(alias(n))
		default:
			return ptrPlace{c, name, slices.Collect(c.z.of(c.z.find(c.z.nameOf(n)), wire.TypePTR))}, true
		}
	}
	return place, false
}

// substitute applies the DNAME of a node, whose name is owner, to a name below it.
func substitute(name, owner []byte, n zone.Node) []byte {
	set, _ := n.Set(wire.TypeDNAME)
	target, _, _ := wire.NextRecord(set.Records)
	return slices.Concat(name[:len(name)-len(owner)], lowered(target))
}

// missingCNAME returns the record that would lead from a place without a PTR to a classless zone's PTR, or "".
func (zs *zoneSet) missingCNAME(place ptrPlace, a netip.Addr) string {
	name := zs.ptrs.classlessName(a)
	if _, k, n := zs.resolve(name); k != exists || !has(n, wire.TypePTR) || !bytes.Equal(place.name, reverseOf(a)) {
		return ""
	}
	return text(place.name) + " CNAME " + text(name)
}
