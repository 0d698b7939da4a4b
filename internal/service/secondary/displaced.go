package secondary

import (
	"fmt"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/fetch"
)

// maxDisplaced limits the records that logDisplaced lists.
const maxDisplaced = 100

// displaced returns the records that a transfer is about to remove, although the primary may never
// have had them, and the version that has them. These are the updates of a former local zone, or the
// records of a copy that came from another history.
func (sec *Secondary) displaced(apex wire.Domain, got *fetch.Result) (gone []wire.RR, old *zone.Zone) {
	if got.Kind != fetch.KindAXFR {
		return nil, nil
	}
	old = sec.Publisher.Serving(apex)
	if sec.storedCopy(apex) {
		if old == nil {
			return nil, nil
		}
		sameHistory := wire.NewerSerial(got.Serial, old.Serial()) && fetch.CauseOf(got.Fallback) != fetch.OutOfSync
		if sameHistory {
			return nil, nil
		}
		return publish.Removed(old, got.Zone), old
	}
	if !sec.Publisher.Storage.DiffersFromFile(apex) {
		return nil, nil
	}
	if old == nil {
		var err error
		if old, err = sec.store.DB.LoadZone(apex); err != nil {
			return nil, nil
		}
	}
	return sec.Publisher.Storage.Dynamic(old, publish.Removed(old, got.Zone)), old
}

// logDisplaced reports the result of displaced, once the new version is stored.
func (sec *Secondary) logDisplaced(gone []wire.RR, old, now *zone.Zone) {
	name := wire.NameString(old.Apex())
	remedy := "to keep them, add them on the primary"
	if wire.NewerSerial(now.Serial(), old.Serial()) {
		if info, err := sec.store.DB.Zone(old.Domain()); err == nil && !wire.NewerSerial(info.Oldest, old.Serial()) {
			remedy += fmt.Sprintf("; geodns zone export %s --serial %d prints the replaced version here", name, old.Serial())
		}
	}
	sec.Log.Warn("transfer removed records that the primary may never have had, such as dynamic updates", "event", "records-displaced",
		"zone", name, "had", old.Serial(), "serial", now.Serial(), "count", len(gone),
		"records", zonefile.Lines(gone, maxDisplaced), "remedy", remedy)
}
