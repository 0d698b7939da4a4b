package resolver

import (
	"encoding/binary"

	"geodns/internal/steer"
	"geodns/internal/wire"
	"geodns/internal/zone"
)

// The SvcParamKeys for address hints and mandatory keys (RFC 9460 7.3, 8).
const (
	keyMandatory = 0
	keyIPv4Hint  = 4
	keyIPv6Hint  = 6
)

// hints rewrites the address hints in the last answer RRset (HTTPS or SVCB) to match the addresses
// chosen for its target. Hints for a dead node or another site would defeat steering. An RRset
// without steered hints is left unchanged.
//
// Client-specific hints make the whole RRset client-specific, so if it was reached through an
// alias, an ECS query gets only the alias (RFC 7871 7.2.1; see steered).
func (v *Resolver) hints(owner []byte, n zone.Node, s *zone.RRset) {
	if v.stored {
		return
	}
	total := 0
	var found hintInfo
	for data, rest, ok := wire.NextRecord(s.Records); ok; data, rest, ok = wire.NextRecord(rest) {
		total += 2 + len(data) + v.hintRoom(n, data, &found)
		if found.costly {
			return
		}
	}
	if owner != nil && found.depends && v.q.EDNS.ECS.Present {
		v.traceOmitted(owner, s.Type)
		v.r.Answer = v.r.Answer[:len(v.r.Answer)-1]
		return
	}
	if !found.steered || total > len(s.Records)+maxHintRoom {
		return
	}
	out := v.r.Scratch(total)
	if out == nil {
		return
	}
	out = out[:0]
	for data, rest, ok := wire.NextRecord(s.Records); ok; data, rest, ok = wire.NextRecord(rest) {
		at := len(out)
		out = append(out, 0, 0)
		out = v.appendWithHints(out, n, data)
		binary.BigEndian.PutUint16(out[at:], uint16(len(out)-at-2))
	}
	v.r.Answer[len(v.r.Answer)-1].Records = out
}

// maxHintRoom limits how many bytes an RRset may grow when its address hints are rewritten.
const maxHintRoom = 4096

// serviceNode returns the node that a record's hints refer to: the owner for ".", otherwise the
// target (RFC 9460 2.5.2).
func (v *Resolver) serviceNode(n zone.Node, data []byte) (zone.Node, []byte, bool) {
	if len(data) < 3 || data[0]|data[1] == 0 {
		return zone.Node{}, nil, false // too short, or in alias mode
	}
	target, params := wire.Service(data)
	if len(target) == 1 {
		return n, params, true
	}
	if !v.other.Set(target) || !v.z.Contains(v.other.Bytes()) {
		return zone.Node{}, nil, false
	}
	m := v.z.Lookup(&v.other)
	return m.Node, params, m.Kind == zone.Exact
}

// hintInfo records whether an RRset's hints are steered, client-specific or over the cost limit.
type hintInfo struct{ steered, depends, costly bool }

// hintRoom returns how many bytes a record may grow when its address hints are rewritten.
func (v *Resolver) hintRoom(n zone.Node, data []byte, found *hintInfo) (room int) {
	n, params, ok := v.serviceNode(n, data)
	if !ok {
		return 0
	}
	hash := v.z.Hash(n.Rel())
	for one, rest := wire.NextServiceKey(params); one != nil; one, rest = wire.NextServiceKey(rest) {
		t := hintType(one)
		s, held := n.Set(t)
		if t == 0 || !held {
			continue
		}
		if rule := v.steering.Find(hash, n.Rel(), t); rule != nil {
			found.steered = true
			found.costly = found.costly || !v.chargeEffort(rule)
			found.depends = found.depends || rule.Depends()
			last, _ := v.lastResort(rule, t)
			room += len(s.Records) + len(last.Records)
		}
	}
	return room
}

// hintType returns the address type of a hint, or 0 for other parameters.
func hintType(one []byte) wire.Type {
	switch binary.BigEndian.Uint16(one) {
	case keyIPv4Hint:
		return wire.TypeA
	case keyIPv6Hint:
		return wire.TypeAAAA
	}
	return 0
}

// appendWithHints appends a record's RDATA, replacing its hints with the steered addresses.
func (v *Resolver) appendWithHints(out []byte, n zone.Node, data []byte) []byte {
	n, params, ok := v.serviceNode(n, data)
	if !ok {
		return append(out, data...)
	}
	out = append(out, data[:len(data)-len(params)]...)
	hash := v.z.Hash(n.Rel())
	mandatory := wire.ServiceKey(params, keyMandatory)
	for one, rest := wire.NextServiceKey(params); one != nil; one, rest = wire.NextServiceKey(rest) {
		t := hintType(one)
		s, held := n.Set(t)
		if t == 0 || !held {
			out = append(out, one...)
		} else if rule := v.steering.Find(hash, n.Rel(), t); rule == nil {
			out = append(out, one...)
		} else {
			out = v.hint(out, one, n, rule, &s, isMandatory(mandatory, one))
		}
	}
	return out
}

// isMandatory reports whether a hint's key is in the list of mandatory keys.
func isMandatory(keys, one []byte) bool {
	for ; len(keys) >= 2; keys = keys[2:] {
		if keys[0] == one[0] && keys[1] == one[1] {
			return true
		}
	}
	return false
}

// hint appends an address hint parameter containing the steered addresses. If there are none, it
// omits the parameter to avoid advertising dead nodes, unless the parameter is mandatory, in which
// case the original is kept (RFC 9460 8).
func (v *Resolver) hint(out, was []byte, n zone.Node, rule *steer.Rule, s *zone.RRset, mandatory bool) []byte {
	m := v.moment(false)
	t := v.traceHint(n, s.Type)
	res := v.chooser.Address(m, rule, familyOf(s.Type), t.choice())
	t.done(m, v.byECS(), res)
	if rule.Metered() {
		v.count(rule, s.Type, &res)
	}
	// Hints must not be cached for longer than their addresses.
	a := &v.r.Answer[len(v.r.Answer)-1]
	a.TTL = min(a.TTL, v.ttl(rule, s, &res))
	if res.Stage >= steer.LastResort {
		last := zone.RRset{}
		if res.Stage == steer.LastResort {
			last, _ = v.lastResort(rule, s.Type)
		}
		if len(last.Records) == 0 && mandatory {
			return append(out, was...)
		}
		if len(last.Records) == 0 {
			return out
		}
		s, res.Pick, res.Scope = &last, nil, 0
		a.TTL = min(a.TTL, last.TTL)
	}
	if v.byECS() {
		// Use the longest scope, because the RRset may have several targets with different scopes.
		v.r.Scope = max(v.r.Scope, res.Scope)
	}
	at := len(out)
	out = append(out, was[0], was[1], 0, 0)
	if res.Pick != nil {
		for _, i := range res.Pick {
			out = append(out, recordAt(s.Records, i)...)
		}
	} else {
		for data, rest, ok := wire.NextRecord(s.Records); ok; data, rest, ok = wire.NextRecord(rest) {
			out = append(out, data...)
		}
	}
	binary.BigEndian.PutUint16(out[at+2:], uint16(len(out)-at-4))
	return out
}

// recordAt returns address i of a packed set of fixed-length records.
func recordAt(records []byte, i uint16) []byte {
	size := 2 + int(binary.BigEndian.Uint16(records))
	return records[int(i)*size+2:][:size-2]
}
