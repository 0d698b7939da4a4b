package member

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/change/publish"
	"geodns/internal/change/settings"
	"geodns/internal/change/versions"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// exportDirectory returns where copies are saved before another history replaces them.
func (m *Member) exportDirectory() string {
	return filepath.Join(filepath.Dir(m.Settings.Start.Store), "exported")
}

// Preserve implements secondary.Members.
func (m *Member) Preserve(old, next *zone.Zone) error {
	if old == nil || m.isCatalog(old) || next != nil && !m.lacksEdits(next, old) || next == nil && m.isFileAlone(old) {
		return nil
	}
	v, name := lineage.VersionOf(old), wire.NameString(old.Apex())
	file := fmt.Sprintf("%sterm-%d.serial-%d.%s.zone", strings.ReplaceAll(name, "/", "_"), v.Term, v.Serial, v.Digest)
	if name == "." {
		file = "root" + file
	}
	path := filepath.Join(m.exportDirectory(), file)
	err := os.MkdirAll(m.exportDirectory(), 0o750)
	if err == nil {
		err = atomicfile.Create(path, func(f *os.File) error { return versions.Write(f, old) })
	}
	switch {
	case errors.Is(err, fs.ErrExist): // an earlier transfer failed after the export
	case err != nil:
		return fmt.Errorf("this server has changes that the primary lacks, and cannot export them: %w; free some space in %s",
			err, m.exportDirectory())
	default:
		m.Log.Warn("this server had changes that the primary lacks: exported its copy",
			"event", "versions-exported", "zone", name, "file", path,
			"remedy", "apply what you need on the primary, then delete the file")
	}
	return nil
}

// isFileAlone reports whether only a file can change z. Such a zone may keep an earlier term, so that
// does not show whether the primary lost it or removed it.
func (m *Member) isFileAlone(z *zone.Zone) bool {
	rules, err := settings.NewZones(m.Settings.Config(), nil)
	return err == nil && rules.Zone(z.Apex()).Strict && rules.Zone(z.Apex()).Updates == nil
}

// lacksEdits reports whether old has updates or edits that never reached next. Drains and signatures do
// not count.
func (m *Member) lacksEdits(next, old *zone.Zone) bool {
	r, shared := lineage.Relate(lineage.VersionOf(next), lineage.VersionOf(old))
	if r.Includes() || publish.Difference(old, next).Empty() {
		return false
	}
	b := m.Publisher.Since(old, shared)
	return r == lineage.Unrelated || b.Edited || b.Updated
}

// exported returns the paths of the exported files.
func (m *Member) exported() (paths []string) {
	entries, _ := os.ReadDir(m.exportDirectory()) // it exists only after the first export
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".zone") {
			paths = append(paths, filepath.Join(m.exportDirectory(), e.Name()))
		}
	}
	return paths
}
