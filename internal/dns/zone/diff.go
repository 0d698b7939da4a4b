package zone

import (
	"bytes"
	"slices"

	"geodns/internal/dns/wire"
)

// Diff returns the changes between two versions of a zone. It skips the names whose memory they share. An
// RRset whose TTL changed is removed and added in full.
func Diff(old, new *Zone) *Changeset { return DiffExcept(old, new, nil) }

// DiffExcept is like Diff, but ignores the RRsets for which skip returns true. skip receives names
// relative to the apex, and may be nil.
func DiffExcept(old, new *Zone, skip func(rel []byte, t wire.Type) bool) *Changeset {
	d := differ{old: old, new: new, skip: skip}
	if added := new.records - old.records; skip == nil && added > manyAdded {
		d.Add = make([]wire.RR, 0, added+manyAdded) // growing the list would take twice the memory
	}
	eachDifferent(old, new, d.compare)
	return &d.Changeset
}

// manyAdded is the growth of a zone, in records, above which Diff allocates its list at once.
const manyAdded = 1000

// SOAFirst moves the SOAs to the front, as in IXFR (RFC 1995 4).
func (c *Changeset) SOAFirst() {
	for _, list := range [...][]wire.RR{c.Del, c.Add} {
		if i := slices.IndexFunc(list, func(rr wire.RR) bool { return rr.Type == wire.TypeSOA }); i > 0 {
			soa := list[i]
			copy(list[1:i+1], list[:i])
			list[0] = soa
		}
	}
}

// differ collects the records that differ between two versions.
type differ struct {
	Changeset
	old, new *Zone
	skip     func(rel []byte, t wire.Type) bool
}

// compare records the differences between two nodes of one name. A version that lacks the name has no node.
func (d *differ) compare(was, is Node) {
	if was.Valid() {
		d.Del = d.recordsNotIn(d.Del, was, is)
	}
	if is.Valid() {
		d.Add = d.recordsNotIn(d.Add, is, was)
	}
}

// recordsNotIn appends to list the records that are in n but not in other.
func (d *differ) recordsNotIn(list []wire.RR, n, other Node) []wire.RR {
	var owner []byte // allocated only for names that differ
	for it := n.All(); it.Next(); {
		s := &it.Set
		if d.skip != nil && d.skip(n.Rel(), s.Type) {
			continue
		}
		o := matching(other, s)
		if o.TTL == s.TTL && bytes.Equal(o.Records, s.Records) {
			continue
		}
		if owner == nil {
			owner = slices.Concat(n.Rel(), d.new.apex)
		}
		list = missing(list, owner, s, &o)
	}
	return list
}

// matching returns n's set with the same type and covered type as s, or the zero RRset.
func matching(n Node, s *RRset) RRset {
	if !n.Valid() {
		return RRset{}
	}
	for it := n.All(); it.Next(); {
		if it.Set.Type == s.Type && it.Set.Covered() == s.Covered() {
			return it.Set
		}
	}
	return RRset{}
}

// missing appends the records that are in s but not in other. If the TTLs differ, it appends all
// records of s.
func missing(to []wire.RR, owner []byte, s, other *RRset) []wire.RR {
	if other.TTL != s.TTL {
		return s.AppendTo(to, owner)
	}
	have := make(map[string]bool, other.Count())
	for data := range wire.Records(other.Records) {
		have[string(data)] = true
	}
	for data := range wire.Records(s.Records) {
		if !have[string(data)] {
			to = append(to, wire.RR{Owner: owner, Type: s.Type, TTL: s.TTL, Data: data})
		}
	}
	return to
}
