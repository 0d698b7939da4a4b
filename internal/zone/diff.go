package zone

import (
	"bytes"
	"slices"

	"geodns/internal/wire"
)

// Diff returns the changes that turn old into new, two versions of one zone. It runs in time linear
// in the zone size. An RRset whose TTL changed is removed and added in full.
func Diff(old, new *Zone) *Changeset {
	return &Changeset{Del: old.recordsNotIn(new), Add: new.recordsNotIn(old)}
}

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

// recordsNotIn returns the records that are in z but not in other.
func (z *Zone) recordsNotIn(other *Zone) (list []wire.RR) {
	empty := Node{[]byte{0, 0, 0, 0}}
	z.index.each(func(pos uint32) bool {
		a := Node{z.at(pos)}
		rel := a.Rel()
		b, _, _, ok := other.index.find(&other.arena, other.index.hashRel(rel), nil, rel)
		if !ok {
			b = empty
		}
		var owner []byte // allocated only for names that differ
		for it := a.All(); it.Next(); {
			s := &it.Set
			o := matching(b, s)
			if o.TTL == s.TTL && bytes.Equal(o.Records, s.Records) {
				continue
			}
			if owner == nil {
				owner = append(append(make([]byte, 0, len(rel)+len(z.apex)), rel...), z.apex...)
			}
			list = missing(list, owner, s, &o)
		}
		return true
	})
	return list
}

// matching returns n's set with the same type and covered type as s, or the zero RRset.
func matching(n Node, s *RRset) RRset {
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
	var have map[string]bool
	if other.TTL == s.TTL {
		have = make(map[string]bool, other.Count())
		for data := range wire.Records(other.Records) {
			have[string(data)] = true
		}
	}
	for data := range wire.Records(s.Records) {
		if !have[string(data)] {
			to = append(to, wire.RR{Owner: owner, Type: s.Type, TTL: s.TTL, Data: data})
		}
	}
	return to
}
