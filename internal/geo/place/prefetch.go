package place

import "geodns/internal/base/prefetch"

// PrefetchIndex4 starts loading the first thing that Find4 reads.
func (v *View) PrefetchIndex4(a uint32) { prefetch.Line(&v.four.index[uint64(a)>>(v.four.shift&63)]) }

// PrefetchRange4 starts loading the second thing that Find4 reads. It should follow PrefetchIndex4.
func (v *View) PrefetchRange4(a uint32) {
	f := &v.four
	h := uint64(a) >> (f.shift & 63)
	const few = 32 // in a longer list, the search skips most cache lines
	if b := f.bounds[f.index[h]:min(int(f.index[h+1])+2, len(f.bounds))]; len(b) <= few {
		prefetch.Slice(b)
	} else {
		prefetch.Line(&b[len(b)/2])
	}
}
