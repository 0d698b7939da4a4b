package member

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"geodns/internal/cluster/role"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// An export asks for a person only while it has something that was acknowledged or committed, and is not served. After
// that it is settled: it moves to another directory, and is deleted later.

// settledFor is how long a settled export is kept at least. Removed zones are kept as long.
const settledFor = 30 * 24 * time.Hour

func (m *Member) settledDirectory() string { return filepath.Join(m.exportDirectory(), "settled") }

// fileState is what is known of a zone's file. The zero value means that nothing is known.
type fileState struct {
	loaded  zone.Digest // of the file that the primary has loaded
	inForce bool        // this server has that file
	absent  bool        // it has none
}

// settleExports moves the exports whose changes are no longer missing.
func (m *Member) settleExports() {
	if phase := m.Settings.Role().Phase; phase != role.Following && phase != role.Writing {
		return // the zones are about to change
	}
	for _, path := range m.exported() {
		c, ok := readClaim(path)
		if !ok || !m.isSettled(c) {
			continue
		}
		moved := filepath.Join(m.settledDirectory(), filepath.Base(path))
		// After a failure the warning stays, and its remedy still works.
		if os.MkdirAll(m.settledDirectory(), 0o750) == nil && os.Rename(path, moved) == nil {
			m.noteSettled(c.Zone, moved)
		}
	}
}

func (m *Member) isSettled(c claim) bool {
	apex := apexOf(c.Zone)
	served := m.Publisher.Serving(apex)
	if served != nil && served.Digest() == c.Version {
		return false // the version that replaces it has not been installed yet
	}
	file := m.fileState(apex)
	if removed := served == nil && file.absent && !m.Secondary.Catalogued(string(apex)); removed {
		return true
	}
	return c.isServed(served) || len(m.openCauses(c, file)) == 0
}

// openCauses returns the causes of an export's changes that may still be a loss.
func (m *Member) openCauses(c claim, file fileState) []cause {
	sameFile := c.File != 0 && c.File == file.loaded
	return slices.DeleteFunc(slices.Clone(c.Causes), func(what cause) bool {
		switch what {
		case byUpdate: // the client got no reply, or SERVFAIL
			return m.takeover != nil && m.takeover.auto.Kept(c.Role)
		case byCommit: // a checkout only moves forward, so its file has that commit or a later one
			return sameFile || file.inForce
		case byEdit:
			return sameFile
		}
		return false
	})
}

func (m *Member) fileState(apex []byte) fileState {
	served := m.Publisher.Serving(apex)
	state := fileState{loaded: lineage.Of(served).File}
	if m.Writing() {
		hasFile := m.Files.Dir.HasZone(wire.NameString(apex))
		state.inForce = served != nil && hasFile && !m.Files.IsHeld(apex)
		state.absent = !hasFile
		return state
	}
	m.checkout.mu.Lock()
	defer m.checkout.mu.Unlock()
	if last := m.checkout.result.Load(); last == nil || last.err != nil {
		return state
	}
	state.absent = true
	for _, f := range m.checkout.files {
		if string(f.apex) == string(apex) {
			state.absent = false
			state.inForce = f.matches && f.compared == identity(served)
		}
	}
	return state
}

// noteSettled logs a settled export, and deletes the old ones.
func (m *Member) noteSettled(name, path string) {
	m.Log.Info("this server had another version of a zone, but nothing acknowledged or committed is missing",
		"event", "export-settled", "zone", name, "file", path)
	for _, other := range zoneFilesIn(m.settledDirectory()) {
		if info, err := os.Stat(other); err == nil && other != path && time.Since(info.ModTime()) > settledFor {
			_ = os.Remove(other) // the next export tries again
		}
	}
}
