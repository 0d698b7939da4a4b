package persist

import (
	"net/netip"
	"slices"

	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/zonestore"
)

// The package starts a server without zones, on loopback, and that process loads whatever is then put into its directory.
// If it restarts as one of fleet.servers, it must not answer from those versions, which the fleet never published. A server
// that changes to the list must keep answering, though, and only unconfiguredKey tells the two apart.

// unconfiguredKey is stored if the last process started in that way.
var unconfiguredKey = zonestore.MakeMarkKey(storelayout.Unconfigured, "")

// NoteUnconfigured stores or deletes unconfiguredKey, once the zones are loaded at startup.
func (st *Store) NoteUnconfigured() {
	cfg := st.Settings.Start
	public := slices.ContainsFunc(cfg.Listen, func(at netip.AddrPort) bool { return !at.Addr().IsLoopback() })
	unconfigured := !public && cfg.Fleet.Self == "" && st.Snapshot.Load().Zones.Len() == 0
	switch noted := len(st.Entries(unconfiguredKey.Kind)) > 0; {
	case unconfigured && !noted:
		_ = st.Replace([]zonestore.Entry{{Key: unconfiguredKey}}) // counted as a store error
	case noted && !unconfigured:
		_ = st.Replace(nil, unconfiguredKey)
	}
}

// ForgetUnpublished makes a new member forget what an unconfigured process loaded. Those versions have only their
// files' records, so nothing is lost.
func (st *Store) ForgetUnpublished() {
	if st.Settings.Start.Fleet.Self == "" || len(st.Entries(unconfiguredKey.Kind)) == 0 {
		return
	}
	for _, z := range st.PreviousZones() {
		if publish.SourceOf(&z).Modified {
			continue
		}
		if err := st.DB.Forget(z.Apex); err != nil {
			st.CountError()
			st.Log.Warn("cannot delete a version that the fleet has not published", "event", "history-delete-failed",
				"zone", z.Apex.String(), "error", err)
		}
	}
}
