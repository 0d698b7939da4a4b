package zone

import (
	"geodns/internal/base/prefetch"
	"geodns/internal/dns/wire"
)

// A look-up in a large zone waits for memory twice: for the index, then for the node. A caller with
// several names can overlap these waits, by taking each step for all names before the next.

// HashName returns the Match.Hash that name has if it exists. name must be at or below the apex.
func (z *Zone) HashName(name *wire.Name) uint64 {
	h := z.index.seed
	for i := name.NLabels - z.labels; i > 0; i-- {
		h = hashLabel(h, name.Buf[int(name.Labels[i-1])+1:name.Labels[i]])
	}
	return h
}

// PrefetchSlot starts loading the index entry for a hash.
func (z *Zone) PrefetchSlot(h uint64) {
	if x := &z.index; x.pages == nil {
		prefetch.Line(&x.flat[x.start(h)])
	} else {
		i := x.start(h)
		prefetch.Line(&x.pages[i/pageSize][i%pageSize])
	}
}

// PrefetchNode starts loading the node that a look-up of the hash is likely to read.
func (z *Zone) PrefetchNode(h uint64) {
	const probes, typicalNode = 8, 64
	x := &z.index
	for i, n := x.start(h), 0; i < x.slots && n < probes; i, n = i+1, n+1 {
		e := x.slot(i)
		if e == 0 {
			return
		}
		if (e^uint32(h))&^x.place == 0 {
			b := z.arena.at(e & x.place)
			prefetch.Slice(b[:min(len(b), typicalNode)])
			return // the tag is rarely wrong
		}
	}
}
