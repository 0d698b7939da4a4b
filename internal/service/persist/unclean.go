package persist

import "time"

// WarnOfUncleanStop logs a gap that the log would otherwise hide: a server that has crashed cannot log its own stop.
func (st *Store) WarnOfUncleanStop() {
	if st.DB == nil || st.found == nil || !st.DB.LeftOpen() {
		return
	}
	lastWrite := st.found.ModTime().UTC().Format(time.RFC3339)
	st.Log.Warn("this server did not stop cleanly, and is last known to have run at "+lastWrite,
		"event", "unclean-stop", "last-running", lastWrite,
		"remedy", "look for a crash, a kill or a power cut; another server's log shows what happened since then")
}
