package steer

import (
	"iter"

	"geodns/internal/base/paged"
	"geodns/internal/base/prefetch"
	"geodns/internal/geo/place"
)

// index maps owners to rules, reusing the name hash that the zone has already computed. It uses
// open addressing and is at most half full.
type index struct {
	slots paged.List[slot]
}

type slot struct {
	hash uint64
	rule *Rule // the owner's first rule
}

func newIndex(n int) index {
	size := 4
	for size < 2*n {
		size *= 2
	}
	return index{paged.Of(make([]slot, size))}
}

// clone returns a modifiable copy with room for n owners.
func (x *index) clone(n int) index {
	if 2*n <= x.slots.Len() {
		return index{x.slots.Clone(x.slots.Len())}
	}
	larger := newIndex(n)
	for _, s := range x.slots.All {
		if s.rule != nil {
			larger.add(s.hash, s.rule)
		}
	}
	return larger
}

func (x *index) find(hash uint64, rel []byte) *Rule {
	r, _ := x.search(hash, rel)
	return r
}

// all yields the rules of an owner.
func (x *index) all(hash uint64, rel []byte) iter.Seq[*Rule] {
	return func(yield func(*Rule) bool) {
		for r := x.find(hash, rel); r != nil && yield(r); {
			r = r.next
		}
	}
}

// search returns an owner's first rule and its slot, or nil and the free slot for that owner.
func (x *index) search(hash uint64, rel []byte) (*Rule, int) {
	mask := x.slots.Len() - 1
	if mask < 0 {
		return nil, 0
	}
	for i := int(hash) & mask; ; i = (i + 1) & mask {
		if s := x.slots.At(i); s.rule == nil || (s.hash == hash && string(s.rule.Owner) == string(rel)) {
			return s.rule, i
		}
	}
}

// add inserts a rule after any others with the same owner.
func (x *index) add(hash uint64, r *Rule) {
	last, i := x.search(hash, r.Owner)
	if last == nil {
		x.slots.Set(i, slot{hash, r})
		return
	}
	for last.next != nil {
		last = last.next
	}
	last.next = r
}

// remove deletes an owner's rules, using backward-shift deletion to keep probe sequences intact.
func (x *index) remove(hash uint64, rel []byte) {
	r, gap := x.search(hash, rel)
	if r == nil {
		return
	}
	mask := x.slots.Len() - 1
	for i := (gap + 1) & mask; x.slots.At(i).rule != nil; i = (i + 1) & mask {
		if s := x.slots.At(i); (i-int(s.hash))&mask >= (i-gap)&mask {
			x.slots.Set(gap, s)
			gap = i
		}
	}
	x.slots.Set(gap, slot{})
}

// PrefetchRule starts loading the first rule of the name with the given zone.Match.Hash, and returns
// it. It may miss a rule, and then returns nil.
func (p *Program) PrefetchRule(hash uint64) *Rule {
	slots := &p.index.slots
	for i, mask := int(hash), slots.Len()-1; mask >= 0; i++ {
		if s := slots.At(i & mask); s.rule == nil {
			break
		} else if s.hash == hash {
			prefetch.All(s.rule)
			return s.rule
		}
	}
	return nil
}

// PrefetchChoice starts loading what a choice reads besides the rule. It returns the view in which
// the client will be looked up, or nil.
func (r *Rule) PrefetchChoice(f Family) *place.View {
	const mostSites, mostIndexes = 4, 64 // a query reads only a small part of a large rule
	fam := &r.family[f]
	prefetch.Slice(r.Owner)
	prefetch.Slice(fam.bySite[:min(len(fam.bySite), mostSites)])
	prefetch.Slice(fam.twice[:min(cap(fam.twice), mostIndexes)])
	if r.ranking == nil {
		return nil
	}
	return r.ranking.Load().View
}
