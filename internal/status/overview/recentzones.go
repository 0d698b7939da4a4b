package overview

import (
	"slices"
	"sync"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
)

const maxRecentZones = 20

// RecentZones remembers the zones that changed last, so that the page lists them among thousands. The zero RecentZones is
// ready for use, and is safe for concurrent use.
type RecentZones struct {
	mu    sync.Mutex
	zones []wire.Domain
}

// Note records that a new version of a zone is being served.
func (r *RecentZones) Note(apex wire.Domain) {
	r.mu.Lock()
	defer r.mu.Unlock()
	others := slices.DeleteFunc(r.zones, func(z wire.Domain) bool { return z == apex })
	r.zones = last(append(others, apex), maxRecentZones)
}

func (r *RecentZones) list() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return lists.Strings(r.zones)
}
