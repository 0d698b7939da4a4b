package publish

import (
	"hash/maphash"
	"sync"

	"geodns/internal/dns/wire"
)

// stripes is the maximum number of zones that can change concurrently.
const stripes = 256

// locks is a striped lock that serialises changes to each zone.
type locks struct {
	seed maphash.Seed
	list [stripes]sync.Mutex
}

func newLocks() *locks { return &locks{seed: maphash.MakeSeed()} }

func (l *locks) stripe(apex wire.Domain) uint64 {
	return maphash.String(l.seed, string(apex)) % stripes
}

// lock acquires the zones' locks in a fixed order to avoid deadlock.
func (l *locks) lock(apexes ...wire.Domain) (unlock func()) {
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
