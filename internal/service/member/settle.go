package member

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/cluster/role"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// An export asks for a person only while it has something that was acknowledged or committed, and is not served. After
// that it is settled: it moves to another directory, and is deleted later.

// settledFor is how long a settled export is kept. Removed zones are kept as long.
const settledFor = 30 * 24 * time.Hour

func (ex *exports) settledDirectory() string { return filepath.Join(ex.exportDirectory(), "settled") }

// fileState is what is known of a zone's file. The zero value means that nothing is known.
type fileState struct {
	loaded  zone.Digest // of the file that the primary has loaded
	inForce bool        // this server has that file
	absent  bool        // it has none
}

// settleExports moves the exports whose changes are no longer missing.
func (ex *exports) settleExports() {
	paths := ex.exported()
	if len(paths) == 0 {
		return
	}
	ex.Files.Lock() // a new primary holds the lock until it has read its files
	defer ex.Files.Unlock()
	if phase := ex.Settings.Role().Phase; phase != role.Following && phase != role.Writing {
		return // the zones are about to change
	}
	stateOf := ex.fileStates()
	for _, path := range paths {
		if c, ok := readClaim(path); ok && ex.isSettled(c, stateOf(zonefile.Apex(c.Zone))) {
			ex.settle(c.Zone, path)
		}
	}
}

// settle moves an export. After a failure the warning stays, and its remedy still works.
func (ex *exports) settle(name, path string) {
	moved := filepath.Join(ex.settledDirectory(), filepath.Base(path))
	if os.MkdirAll(ex.settledDirectory(), 0o750) != nil || os.Rename(path, moved) != nil {
		return
	}
	_ = os.Chtimes(moved, time.Time{}, time.Now()) // settledFor counts from now
	ex.logSettled(name, moved)
}

func (ex *exports) isSettled(c claim, file fileState) bool {
	apex := zonefile.Apex(c.Zone)
	served := ex.Publisher.Serving(apex)
	if served != nil && served.Digest() == c.Version {
		return false // the version that replaces it has not been installed yet
	}
	gone := served == nil && file.absent && !ex.Secondary.Catalogued(apex)
	// An orphan's file may just not have arrived, except on the server that loaded it.
	if removedOnPurpose := gone && (!c.Orphan || ex.made(c)); removedOnPurpose {
		return true
	}
	return c.isServed(served) || len(ex.openCauses(c, file)) == 0
}

// made reports whether this server was the primary that made an export's version.
func (ex *exports) made(c claim) bool { return c.Role.Primary == fleetOf(ex.Settings).Self }

// openCauses returns the causes of an export's changes that may still be a loss.
func (ex *exports) openCauses(c claim, file fileState) []cause {
	sameFile := c.File != 0 && c.File == file.loaded
	return slices.DeleteFunc(slices.Clone(c.Causes), func(what cause) bool {
		switch what {
		case byUpdate: // the client got no reply, or SERVFAIL
			return ex.takeover != nil && ex.takeover.auto.Kept(c.Role)
		case byCommit:
			// A checkout only moves forward. So the commit is included if the server that had it agrees with the
			// primary, or if the primary has pulled since.
			return sameFile || (file.inForce && (file.loaded != c.Against || ex.made(c)))
		case byEdit:
			return sameFile
		}
		return false
	})
}

// fileStates returns a function that describes a zone's file. The caller holds the lock on reloads.
func (ex *exports) fileStates() func(apex wire.Domain) fileState {
	if isWriting(ex.Settings) {
		return ex.loadedFile
	}
	return ex.checkout.comparedFiles()
}

// loadedFile describes a zone's file on the primary.
func (ex *exports) loadedFile(apex wire.Domain) fileState {
	served := ex.Publisher.Serving(apex)
	read := !ex.Files.Unread()
	hasFile := ex.Files.Dir.HasZone(apex.String())
	inForce := served != nil && hasFile && !ex.Files.IsHeld(apex)
	return fileState{loaded: lineage.Of(served).File, inForce: read && inForce, absent: read && !hasFile}
}

func (ex *exports) logSettled(name, path string) {
	ex.Log.Info("kept a copy of a replaced version of a zone; it needs no action",
		"event", "export-settled", "zone", name, "file", path)
}

// pruneSettled deletes the old settled exports every hour, until ctx is done.
func (ex *exports) pruneSettled(ctx context.Context) {
	for due.Sleep(ctx, time.Hour) {
		for _, path := range zoneFilesIn(ex.settledDirectory()) {
			if info, err := os.Stat(path); err == nil && time.Since(info.ModTime()) > settledFor {
				_ = os.Remove(path) // the next pass tries again
			}
		}
	}
}
