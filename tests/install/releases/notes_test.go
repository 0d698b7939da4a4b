package releases

import (
	"testing"

	"geodns/internal/dns/steertxt"
	"geodns/internal/zonestore"
)

// Stored versions have these notes, and servers of every release act on them.
func TestStoredNotes(t *testing.T) {
	for got, want := range map[string]string{
		zonestore.NoteStripChanged: "strip: in transfer.allow has changed",
		zonestore.NoteDiverged:     "a secondary had this serial from elsewhere",
		zonestore.RollbackNote(7):  "rollback to 7",
		steertxt.AliasNote:         "alias targets changed",
	} {
		if got != want {
			t.Errorf("a version is stored with the note %q, want %q as in earlier releases", got, want)
		}
	}
}
