package resolver

import (
	"encoding/binary"
	"math"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

func isService(t wire.Type) bool { return t == wire.TypeHTTPS || t == wire.TypeSVCB }

// hinter rewrites the address hints of one HTTPS or SVCB RRset.
type hinter struct {
	use    Use
	shared bool // see search
	owner  zone.Node
	out    []byte
	room   int // how many octets the RRset may still grow
	ttl    uint32
	// steered and depends are set if they are in the search for any hint.
	steered, depends bool
}

// hints replaces the address hints in s, an HTTPS or SVCB RRset at n, with the addresses chosen for
// their targets. Hints for a dead node or another site would defeat steering. It returns false if
// the RRset must be left out, because it has to be shared but depends on the client.
func (r *Resolver) hints(n zone.Node, s *zone.RRset, use Use, shared bool) bool {
	if r.stored {
		return true
	}
	if r.hinted == nil {
		r.hinted = make([]byte, 0, math.MaxUint16) // as large as any response
	}
	start := len(r.hinted)
	h := hinter{use: use, shared: shared, owner: n, out: r.hinted, room: cap(r.hinted) - start - len(s.Records), ttl: s.TTL}
	if h.room < 0 {
		return false
	}
	for data, rest, ok := wire.NextRecord(s.Records); ok; data, rest, ok = wire.NextRecord(rest) {
		at := len(h.out)
		h.out = append(h.out, 0, 0)
		h.hintRecord(r, data)
		if h.depends {
			return false
		}
		binary.BigEndian.PutUint16(h.out[at:], uint16(len(h.out)-at-2))
	}
	if h.steered {
		r.hinted = h.out
		s.Records = h.out[start:]
		s.TTL = h.ttl
	}
	return true
}

// hintRecord appends a record's RDATA with steered hints. A hint without an address is left out.
func (h *hinter) hintRecord(r *Resolver, data []byte) {
	target, params := wire.Service(data)
	if target == nil || data[0]|data[1] == 0 { // RFC 9460 2.4.2: alias mode has no parameters
		h.out = append(h.out, data...)
		return
	}
	h.out = append(h.out, data[:len(data)-len(params)]...)
	first := len(h.out)
	for one, rest := wire.NextServiceKey(params); one != nil; one, rest = wire.NextServiceKey(rest) {
		x := h.searchHint(r, target, one)
		if x == nil || !x.steered {
			h.out = append(h.out, one...)
			continue
		}
		h.steered = true
		h.depends = h.depends || x.depends
		h.ttl = min(h.ttl, x.ttl)
		if !h.appendHint(one, x) {
			h.out = h.out[:first+len(wire.WithoutMandatory(h.out[first:], one[:2]))]
		}
	}
}

// searchHint finds the addresses for a parameter. It returns nil if that is not an address hint.
func (h *hinter) searchHint(r *Resolver, target, one []byte) *search {
	t := wire.TypeA
	if key := binary.BigEndian.Uint16(one); key == wire.KeyIPv6Hint {
		t = wire.TypeAAAA
	} else if key != wire.KeyIPv4Hint {
		return nil
	}
	x := r.newSearch(t, h.use, h.shared)
	if len(target) > 1 {
		r.searchName(x, target)
	} else {
		r.searchNode(x, r.hostOf(h.owner, t, one[4:])) // RFC 9460 2.5.2: "." is the owner
	}
	return x
}

// hostOf returns the node that the hints of the target "." refer to. An owner such as
// _8443._https.www (RFC 9460 2.3) rarely has addresses, so hints that list one of www follow www.
func (r *Resolver) hostOf(owner zone.Node, t wire.Type, hint []byte) zone.Node {
	rel := owner.Rel()
	if _, ok := r.allAddresses(owner, t); ok {
		return owner
	}
	for len(rel) > 1 && rel[1] == '_' {
		rel = rel[1+rel[0]:]
	}
	var name [wire.MaxName]byte
	n, _ := r.z.Find(append(append(name[:0], rel...), r.z.Apex()...)) // an ancestor always exists
	s, _ := r.allAddresses(n, t)
	for a, rest, ok := wire.NextRecord(s.Records); ok && r.chargeEffort(1); a, rest, ok = wire.NextRecord(rest) {
		for at := 0; at+len(a) <= len(hint); at += len(a) {
			if string(hint[at:at+len(a)]) == string(a) {
				return n
			}
		}
	}
	return owner
}

// allAddresses returns a node's addresses of one type, with those that an ALIAS has out of service.
func (r *Resolver) allAddresses(n zone.Node, t wire.Type) (zone.RRset, bool) {
	return r.steering.Find(r.z.Hash(n.Rel()), n.Rel(), t).SetAt(n, t)
}

// appendHint appends, in place of the hint was, as many of the addresses found as fit. It reports
// whether there are any.
func (h *hinter) appendHint(was []byte, x *search) bool {
	if x.records == nil {
		return false
	}
	size := int(binary.BigEndian.Uint16(x.records))
	n := len(x.records) / (2 + size)
	if x.res.Pick != nil {
		n = len(x.res.Pick)
	}
	h.room += len(was) - 4
	n = min(n, h.room/size)
	h.room -= n * size
	h.out = binary.BigEndian.AppendUint16(append(h.out, was[:2]...), uint16(n*size))
	for i := range n {
		if x.res.Pick != nil {
			i = int(x.res.Pick[i])
		}
		h.out = append(h.out, x.records[i*(2+size)+2:][:size]...)
	}
	return true
}
