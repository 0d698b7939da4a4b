package zonestore

import (
	"strconv"
	"strings"
)

// Values of Version.Note that programs act on. They read like sentences, but they are stored, and so can never be reworded.
const (
	// NoteStripChanged marks a version that secondaries must transfer in full, because they may now get other records.
	NoteStripChanged = "strip: in transfer.allow has changed"
	// NoteDiverged marks a version that secondaries must transfer in full, because one may have other records under the previous serial.
	NoteDiverged = "a secondary had this serial from elsewhere"

	noteRollback = "rollback to "
)

// RollbackNote returns the note of a version that restores the records of a serial.
func RollbackNote(serial uint32) string { return noteRollback + strconv.FormatUint(uint64(serial), 10) }

// IsRollback reports whether the version has a RollbackNote.
func (v Version) IsRollback() bool { return strings.HasPrefix(v.Note, noteRollback) }

// NeedsFullTransfer reports whether the change to this version must not be sent by IXFR.
func (v Version) NeedsFullTransfer() bool {
	return v.Note == NoteStripChanged || v.Note == NoteDiverged
}
