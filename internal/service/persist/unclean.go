package persist

import "time"

// LastRan returns when the previous process last wrote to the store if it did not stop cleanly, and otherwise zero.
// A server that probes nodes writes every storeInterval.
func (st *Store) LastRan() time.Time {
	if st.found == nil || !st.DB.LeftOpen() {
		return time.Time{}
	}
	return st.found.ModTime()
}

// WarnOfUncleanStop logs a gap that the log would otherwise hide: a server that has crashed cannot log its own stop.
func (st *Store) WarnOfUncleanStop() {
	if st.LastRan().IsZero() {
		return
	}
	lastWrite := st.LastRan().UTC().Format(time.RFC3339)
	st.Log.Warn("this server did not stop cleanly, and is last known to have run at "+lastWrite,
		"event", "unclean-stop", "last-running", lastWrite,
		"remedy", "look for a crash, a kill or a power cut; geodns history shows what other servers saw since then")
}
