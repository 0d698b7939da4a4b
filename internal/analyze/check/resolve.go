package check

import (
	"bytes"
	"cmp"
	"iter"
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// kind is the result of looking up a name in this zone.
type kind uint8

const (
	outside    kind = iota // not in the zone
	missing                // NXDOMAIN
	exists                 // the name exists, possibly as an empty non-terminal
	wildcard               // the name matches a wildcard
	delegated              // the name is at or below a zone cut
	redirected             // the name is below a DNAME
)

// found reports whether the name exists or matches a wildcard.
func (k kind) found() bool { return k == exists || k == wildcard }

// resolve looks up a name, ignoring case (RFC 1034 4.3.2). The returned node is the exact match,
// wildcard, zone cut or DNAME at which the lookup ended.
func (z *zoneData) resolve(text []byte) (kind, zone.Node) {
	var name wire.Name
	if !wire.Below(text, z.apex) || !name.Set(text) {
		return outside, zone.Node{}
	}
	m := z.zone.Lookup(&name)
	switch m.Kind {
	case zone.Exact:
		return exists, m.Node
	case zone.Cut:
		return delegated, m.Node
	case zone.Redirected:
		return redirected, m.Node
	}
	if w, ok := z.zone.Wildcard(&m); ok {
		return wildcard, w
	}
	return missing, zone.Node{}
}

// nameOf returns the absolute name of a node.
func (z *zoneData) nameOf(n zone.Node) []byte { return slices.Concat(n.Rel(), z.apex) }

// has reports whether a node has records of any of the given types.
func has(n zone.Node, types ...wire.Type) bool {
	return slices.ContainsFunc(types, func(t wire.Type) bool {
		_, ok := n.Set(t)
		return ok
	})
}

func hasAddress(n zone.Node) bool { return has(n, wire.TypeA, wire.TypeAAAA) }

// alias returns the target of a node's CNAME, or nil.
func alias(n zone.Node) []byte {
	s, _ := n.Set(wire.TypeCNAME)
	target, _, _ := wire.NextRecord(s.Records)
	return target
}

// empty reports whether a node has no records, only names below it.
func empty(n zone.Node) bool {
	it := n.All()
	return !it.Next()
}

// lookup is like find, but ignores case.
func (z *zoneData) lookup(text []byte) nameID {
	var lower [wire.MaxName]byte
	return z.find(wire.AppendLower(lower[:0], text))
}

// of iterates over a name's records of the given types, in file order.
func (z *zoneData) of(n nameID, types ...wire.Type) iter.Seq[recID] {
	return func(yield func(recID) bool) {
		if n == 0 {
			return
		}
		for r := z.nm(n).first; r != 0; r = z.rec(r).next {
			if slices.Contains(types, z.rec(r).typ) && !yield(r) {
				return
			}
		}
	}
}

// addressesOf returns the sorted addresses of a name, including glue. It ignores case.
func (z *zoneData) addressesOf(name []byte) (addrs []netip.Addr) {
	for r := range z.of(z.lookup(name), wire.TypeA, wire.TypeAAAA) {
		if a, ok := netip.AddrFromSlice(z.data(r)); ok {
			addrs = append(addrs, a)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return addrs
}

// all iterates over the zone's records of the given types in file order, skipping those hidden by a
// zone cut or DNAME.
func (z *zoneData) all(types ...wire.Type) iter.Seq[recID] {
	return func(yield func(recID) bool) {
		for i := range z.records {
			p := &z.records[i]
			if p.owner != 0 && slices.Contains(types, p.typ) && !z.nm(p.owner).hidden && !yield(recID(i+1)) {
				return
			}
		}
	}
}

// set returns the first record of type t owned by n, or 0 if there is none.
func (z *zoneData) set(n nameID, t wire.Type) recID {
	for r := range z.of(n, t) {
		return r
	}
	return 0
}

// findRecord returns the record of a lower-case name that has the given RDATA, or 0.
func (z *zoneData) findRecord(owner []byte, t wire.Type, data []byte) recID {
	for r := range z.of(z.find(owner), t) {
		if bytes.Equal(z.data(r), data) {
			return r
		}
	}
	return 0
}

// set is an RRset, with its records in file order.
type set struct {
	typ  wire.Type
	recs []recID
}

// node is a name and its RRsets, as passed to the rules.
type node struct {
	*name
	id    nameID
	owner []byte
	sets  []set
	recs  []recID // backing array for the records in sets
}

func (n *node) get(t wire.Type) []recID {
	for i := range n.sets {
		if n.sets[i].typ == t {
			return n.sets[i].recs
		}
	}
	return nil
}

// load fills n with the RRsets of a name.
func (n *node) load(z *zoneData, id nameID) {
	n.name = z.nm(id)
	n.id = id
	n.owner = z.owner(id)
	n.sets, n.recs = n.sets[:0], n.recs[:0]
	for r := n.first; r != 0; r = z.rec(r).next {
		n.recs = append(n.recs, r)
	}
	slices.SortStableFunc(n.recs, func(a, b recID) int { return cmp.Compare(z.rec(a).typ, z.rec(b).typ) })
	for i, r := range n.recs {
		if t := z.rec(r).typ; i == 0 || t != z.rec(n.recs[i-1]).typ {
			n.sets = append(n.sets, set{typ: t})
		}
		last := &n.sets[len(n.sets)-1]
		last.recs = n.recs[i-len(last.recs) : i+1]
	}
}
