package persist

import (
	"errors"
	"maps"

	"geodns/internal/dns/wire"
	"geodns/internal/zonestore"
)

// Locked reports whether Open failed because another process had the store.
func (st *Store) Locked() bool { return errors.Is(st.Err, zonestore.ErrInUse) }

// InUse reports whether another process has the store now. Call it only if Locked is true.
func (st *Store) InUse() bool { return zonestore.InUse(st.Settings.Start.Store) }

// interimBeyond returns the serials in Interim that are newer than the stored ones.
func (st *Store) interimBeyond(stored map[wire.Domain]uint32) map[wire.Domain]uint32 {
	newer := maps.Clone(st.Interim)
	maps.DeleteFunc(newer, func(apex wire.Domain, serial uint32) bool {
		last, ok := stored[apex]
		return ok && !wire.NewerSerial(serial, last)
	})
	return newer
}

// retireInterim makes the next version of each zone pass its serial in Interim, which secondaries may have.
func (st *Store) retireInterim() {
	if len(st.Interim) == 0 {
		return
	}
	stored, _ := zonestore.Serials(st.Settings.Start.Store) // Open has just read the file
	for apex, serial := range st.interimBeyond(stored) {
		if noted, ok := st.DB.Unstored(apex); ok && wire.NewerSerial(noted, serial) {
			continue
		}
		if err := st.DB.NoteUnstored(apex, serial); err != nil {
			st.CountError()
			st.Log.Warn("cannot record the serial that a zone had while the store was locked: its serial may go back",
				"event", "serials-write-failed", "zone", apex.String(), "error", err)
		}
	}
}
