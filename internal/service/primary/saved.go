package primary

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/divergence"
)

// savedCopies owns the files with the secondaries' copies whose records this server lacks. A file causes a warning
// until it is deleted, or moves to the folder of settled ones.
type savedCopies struct {
	log   *slog.Logger
	dir   string // "" without a store
	write func(io.Writer, *zone.Zone) error
}

const (
	settledFolder = "settled"
	// maxSaved limits a zone's files in each of the two folders.
	maxSaved = 4
)

// nameCopy returns the same name for the equal copies of several secondaries.
func nameCopy(apex wire.Domain, serial uint32, s divergence.Summary) string {
	return fmt.Sprintf("%sserial-%d.%016x.zone", url.PathEscape(apex.String()), serial, s.Hash())
}

// listCopies returns the paths of the files in a folder, by the beginning of their names. That is the zone's name as text,
// unless an operator has renamed the file.
func listCopies(dir string) map[string][]string {
	all := map[string][]string{}
	entries, _ := os.ReadDir(dir) // it exists only after the first copy
	for _, e := range entries {
		if i := strings.LastIndex(e.Name(), ".serial-"); i >= 0 && strings.HasSuffix(e.Name(), ".zone") {
			name, _ := url.PathUnescape(e.Name()[:i+1])
			all[name] = append(all[name], filepath.Join(dir, e.Name()))
		}
	}
	return all
}

// hasEqual reports whether a copy with the same records has been saved under a serial up to newest.
func (sc savedCopies) hasEqual(apex wire.Domain, s divergence.Summary, newest uint32) bool {
	if sc.dir == "" {
		return false
	}
	settled := listCopies(filepath.Join(sc.dir, settledFolder))[apex.String()]
	return slices.ContainsFunc(slices.Concat(listCopies(sc.dir)[apex.String()], settled), func(path string) bool {
		var serial uint32
		_, err := fmt.Sscanf(path[strings.LastIndex(path, ".serial-"):], ".serial-%d.", &serial)
		return err == nil && !wire.NewerSerial(serial, newest) && filepath.Base(path) == nameCopy(apex, serial, s)
	})
}

// save writes a copy, unless the operator has already given it up.
func (sc savedCopies) save(theirs *zone.Zone, c divergence.Copy, s divergence.Summary) (givenUp bool) {
	if sc.dir == "" {
		return false
	}
	name, file := wire.NameString(theirs.Apex()), nameCopy(theirs.Domain(), c.Serial, s)
	if _, err := os.Stat(filepath.Join(sc.dir, settledFolder, file)); err == nil {
		return true
	}
	path := filepath.Join(sc.dir, file)
	err := cmp.Or(os.MkdirAll(sc.dir, 0o750), atomicfile.Create(path, func(f *os.File) error {
		_, err := fmt.Fprintf(f, "; the copy of the secondary %s\n", c.Peer)
		return cmp.Or(err, sc.write(f, theirs))
	}))
	if err == nil {
		trimCopies(sc.dir, theirs.Domain())
		sc.log.Warn("a secondary has other records than this server: saved its copy",
			"event", "secondary-copy-saved", "zone", name, "secondary", c.Peer, "serial", c.Serial, "file", path)
	} else if !errors.Is(err, fs.ErrExist) {
		sc.log.Error("cannot save a secondary's copy, which has other records than this server",
			"event", "secondary-copy-unsaved", "zone", name, "error", err, "remedy", "save it with "+digCommand(c.Peer, name))
	}
	return false
}

// trimCopies keeps a zone's newest files, and its first, which a secondary that keeps changing must not push out.
func trimCopies(dir string, name wire.Domain) {
	paths := listCopies(dir)[name.String()]
	written := func(path string) (at time.Time) {
		if info, err := os.Stat(path); err == nil {
			at = info.ModTime()
		}
		return at
	}
	slices.SortStableFunc(paths, func(a, b string) int { return written(a).Compare(written(b)) })
	for i := 1; i <= len(paths)-maxSaved; i++ {
		_ = os.Remove(paths[i]) // the next copy tries again
	}
}

// settle ends the warning about some files of a zone, and keeps them.
func (sc savedCopies) settle(name wire.Domain, paths ...string) {
	dir := filepath.Join(sc.dir, settledFolder)
	for _, path := range paths {
		// After a failure, the warning stays, and advises deleting the file.
		_ = cmp.Or(os.MkdirAll(dir, 0o750), os.Rename(path, filepath.Join(dir, filepath.Base(path))))
		trimCopies(dir, name)
	}
}

// settleIfServed reports whether z has the records of a copy that was different, and then deletes the copy's file.
func (sc savedCopies) settleIfServed(z *zone.Zone, c divergence.Copy) bool {
	served := c.Summary != divergence.Summary{} && c.Summary.CompareWith(z) != divergence.Different
	if served && sc.dir != "" {
		_ = os.Remove(filepath.Join(sc.dir, nameCopy(z.Domain(), c.Serial, c.Summary))) // the operator may have deleted it
	}
	return served
}

func (pr *Primary) savedWarnings() (list []problem.Problem) {
	for name, paths := range listCopies(pr.saved.dir) {
		apex := zonefile.Apex(name)
		p := problem.Problem{
			Code: problem.CopySaved, Zone: name,
			Text: "a secondary had other records in " + name + " than this server, which has saved that copy as " + humanize.List(paths, maxSaved),
		}
		const repeat = "repeat the changes that you need from that copy; then"
		if pr.HasZone(apex) && !pr.Settings.Secondary(apex) {
			p = p.Advise(repeat+", "+unlessPromoted+"run", publish.ConfirmCommand(name))
		} else {
			p.Remedy = repeat + " delete the saved copy"
		}
		if _, refuses := pr.findRefusal(apex); refuses {
			p.Text += "; until you confirm, the zone's edits are held, and its updates are refused"
		}
		list = append(list, p)
	}
	return list
}
