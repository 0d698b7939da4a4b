package member

import (
	"time"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service"
)

// Only the primary knows which signed updates it has applied. Its successor knows when their results arrived, and
// an update that was signed later cannot be among them.

// arrivals holds the Unix time at which each zone with updates last came from another member.
type arrivals struct{ service.Notes[int64] }

func (a *arrivals) note(z *zone.Zone) {
	if lineage.Of(z).Content != lineage.FilesOnly {
		a.Edit(z.Domain(), func(at *int64) { *at = time.Now().Unix() })
	}
}

// MayHaveApplied implements transfer.Members.
func (m *Member) MayHaveApplied(apex wire.Domain, signed uint64) bool {
	if m == nil {
		return false
	}
	// Signing times are whole seconds. An update from the second of a switchover is far more likely to be new.
	return int64(signed) <= m.arrivals.Get(apex) && int64(signed) < m.Settings.Role().Since.Unix()
}
