package publish

import (
	"hash/maphash"
	"sync"
)

// stripes is the maximum number of zones that can change concurrently.
const stripes = 256

// locks is a striped lock that serialises changes to each zone.
type locks struct {
	seed maphash.Seed
	list [stripes]sync.Mutex
}

func newLocks() *locks { return &locks{seed: maphash.MakeSeed()} }

func (l *locks) stripe(apex []byte) uint64 { return maphash.Bytes(l.seed, apex) % stripes }

// lock acquires the zones' locks in a fixed order to avoid deadlock.
func (l *locks) lock(apexes ...[]byte) (unlock func()) {
	var wanted [stripes]bool
	for _, a := range apexes {
		wanted[l.stripe(a)] = true
	}
	for i, w := range wanted {
		if w {
			l.list[i].Lock()
		}
	}
	return func() {
		for i, w := range wanted {
			if w {
				l.list[i].Unlock()
			}
		}
	}
}
