package server

import "sync/atomic"

// zoneTally collects one worker's queries by zone until the end of a batch. Adding to a zone's own
// counter on every query would make the workers contend for its cache line.
type zoneTally struct {
	used    int
	pending [8]struct {
		zone *atomic.Uint64
		n    uint64
	}
}

// count counts a query for the zone with the given snapshot.Served.Queries, unless that is nil.
func (t *zoneTally) count(zone *atomic.Uint64) {
	for i := range t.pending[:t.used] {
		if p := &t.pending[i]; p.zone == zone {
			p.n++
			return
		}
	}
	if zone == nil {
		return
	}
	if t.used == len(t.pending) {
		t.flush()
	}
	t.pending[t.used].zone, t.pending[t.used].n = zone, 1
	t.used++
}

// flush adds the pending counts to the zones' counters.
func (t *zoneTally) flush() {
	for _, p := range t.pending[:t.used] {
		p.zone.Add(p.n)
	}
	t.used = 0
}
