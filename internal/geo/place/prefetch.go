package place

import "geodns/internal/base/prefetch"

// PrefetchIndex4 starts loading the first thing that Find4 reads.
func (v *View) PrefetchIndex4(a uint32) { prefetch.Line(&v.four.index[widen4(a)>>(v.four.shift&63)]) }

// PrefetchRange4 starts loading the second thing that Find4 reads. It should follow PrefetchIndex4.
func (v *View) PrefetchRange4(a uint32) {
	f := &v.four
	h := widen4(a) >> (f.shift & 63)
	first := int(f.index[h])
	end := min(int(f.index[h+1])+2, f.len)
	const few = 256 // bytes; in a longer list, the search skips most cache lines
	if b := f.data[margin+first*f.size : margin+end*f.size]; len(b) <= few {
		prefetch.Slice(b)
	} else {
		prefetch.Line(&b[len(b)/2])
	}
}
