package member

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/role"
	"geodns/internal/control"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/files"
	"geodns/internal/service/persist"
	"geodns/internal/service/secondary"
	"geodns/internal/service/settings"
	"geodns/internal/service/versions"
)

const (
	// exportHeading begins an exported file. The names that it was made for follow on the same line.
	exportHeading = "; the primary lacks changes to: "
	// maxExportNames limits their text, so that a notice fits into a packet.
	maxExportNames = 250
)

// exports owns the directory of exported copies. It saves each version whose changes would be lost, and settles the
// exports that turn out to be no loss.
type exports struct {
	Log       *slog.Logger
	Settings  *settings.Current
	Store     *persist.Store
	Publisher *publish.Publisher
	Secondary *secondary.Secondary
	Files     *files.Loader

	takeover *takeover // nil without fleet.etcd
	zones    *zoneSet
	checkout *checkout
}

// exportDirectory returns where copies are saved before another history replaces them.
func (ex *exports) exportDirectory() string {
	return storelayout.Exported.Path(ex.Settings.Start.Store)
}

// preserveCopy exports what would be lost if next replaced old. Either may be nil.
func (ex *exports) preserveCopy(old, next *zone.Zone) error {
	switch {
	case old == nil:
		return nil
	case ex.zones.isCatalog(old):
		return ex.preserveOrphans(old, next)
	case next == nil:
		return ex.preserveZone(old, false)
	}
	return ex.preserveChanges(old, next)
}

// preserveOrphans exports the zones that the members' catalog loses to a primary that may never have known them.
// Only the old catalog shows that, so they are exported before it is replaced. A restart could follow at any time.
func (ex *exports) preserveOrphans(old, next *zone.Zone) error {
	if relation, _ := lineage.Relate(lineage.VersionOf(next), lineage.VersionOf(old)); next == nil || relation.Includes() {
		return nil
	}
	was, _ := catalog.Members(old)
	is, _ := catalog.Members(next)
	if was == nil || is == nil {
		return nil
	}
	for _, gone := range catalog.Compare(was, is).Removed {
		if !ex.Settings.FromMembers(gone.Name) || ex.Store.WasRemoved(gone.Name) {
			continue
		}
		z := ex.Publisher.Newest(gone.Name)
		stamp := lineage.Of(z)
		if fromOtherPrimary := stamp.Term != 0 && stamp.Role != lineage.Of(next).Role; !fromOtherPrimary {
			continue
		}
		if err := ex.preserveZone(z, true); err != nil {
			return err
		}
	}
	return nil
}

// preserveChanges exports old if next lacks some of its changes.
func (ex *exports) preserveChanges(old, next *zone.Zone) error {
	names, branch := ex.missingNames(old, next)
	if len(names) == 0 {
		return nil
	}
	c := ex.newClaim(old, next, names, branch)
	if endedWithZone := ex.Store.WasRemoved(old.Domain()); endedWithZone {
		c.Causes = nil
	}
	return ex.export(old, names, c)
}

// preserveZone exports a zone that the catalog of a later term lacks. orphan is as in claim.
func (ex *exports) preserveZone(old *zone.Zone, orphan bool) error {
	if ex.isFileAlone(old) {
		return nil
	}
	return ex.export(old, []string{wire.NameString(old.Apex())}, ex.claimZone(old, orphan))
}

func (ex *exports) claimZone(old *zone.Zone, orphan bool) claim {
	c := ex.newClaim(old, nil, nil, publish.UnknownBranch)
	if !orphan { // the primary knew the zone, and has removed it
		c.Causes = nil
	}
	c.Whole = true
	c.Orphan = orphan
	c.Records = recordsDigest(old, authoredNames(old))
	return c
}

// SaveRemoved exports the last version of a zone that was removed on purpose, so the export needs no action. It also
// works on a server without fleet.servers.
func SaveRemoved(log *slog.Logger, s *settings.Current, old *zone.Zone) (path string, err error) {
	ex := &exports{Log: log, Settings: s}
	name := wire.NameString(old.Apex())
	path = filepath.Join(ex.settledDirectory(), nameExport(old))
	if err := writeExport(path, old, []string{name}, ex.claimZone(old, false)); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	ex.logSettled(name, path)
	return path, nil
}

// preserveUncommitted exports a version whose file was in no commit, after a file from git has replaced it.
func (ex *exports) preserveUncommitted(was, is *zone.Zone) {
	if is == nil {
		return
	}
	names := changedNames(was, is, ex.Publisher.Storage.UncommittedNames(was))
	if len(names) == 0 {
		return
	}
	if err := ex.export(was, names, ex.newClaim(was, is, names, publish.Branch{Edited: true})); err != nil {
		ex.Log.Error("an uncommitted edit of the former primary is no longer served", "event", "export-failed",
			"zone", wire.NameString(was.Apex()), "error", err)
	}
}

// export saves a version whose records at the given names are about to be replaced.
func (ex *exports) export(old *zone.Zone, names []string, c claim) error {
	name := wire.NameString(old.Apex())
	file := nameExport(old)
	dir := ex.exportDirectory()
	if _, err := os.Stat(filepath.Join(dir, file)); err == nil {
		return nil // this version has a warning already, which only settleExports may end
	}
	harmless := len(ex.openCauses(c, fileState{loaded: c.Against})) == 0
	if harmless {
		dir = ex.settledDirectory()
	}
	path := filepath.Join(dir, file)
	switch err := writeExport(path, old, names, c); {
	case errors.Is(err, fs.ErrExist): // an earlier transfer failed after the export
	case err != nil:
		return fmt.Errorf("this server has changes to %s that the primary lacks, and cannot export them: %w; free some space in %s",
			name, err, ex.exportDirectory())
	case harmless:
		ex.logSettled(name, path)
	default:
		ex.Log.Warn("this server had changes that are no longer served: exported its copy",
			"event", "versions-exported", "zone", name, "file", path, "names", listNames(names),
			"remedy", "pull the commits and repeat the updates that you need; delete the file if you need none")
	}
	return nil
}

func nameExport(z *zone.Zone) string {
	v := lineage.VersionOf(z)
	name := strings.ReplaceAll(wire.NameString(z.Apex()), "/", "_")
	if name == "." { // the file would be hidden
		name = "root."
	}
	return fmt.Sprintf("%sterm-%d.serial-%d.%s.zone", name, v.Term, v.Serial, v.Digest)
}

func writeExport(path string, z *zone.Zone, names []string, c claim) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return err
	}
	return atomicfile.Create(path, func(f *os.File) error {
		_, err := f.WriteString(exportHeading + listNames(names) + "\n" + c.line())
		return cmp.Or(err, versions.Write(f, z))
	})
}

// isFileAlone reports whether only a file can change z. Such a zone may keep an earlier term, so that
// does not show whether the primary lost it or removed it.
func (ex *exports) isFileAlone(z *zone.Zone) bool {
	rules, err := settings.NewZones(ex.Settings.Config(), nil)
	return err == nil && rules.Zone(z.Domain()).Strict && rules.Zone(z.Domain()).Updates == nil
}

// missingNames returns the names at which old has updates or edits that never reached next, sorted, and what made them.
// Drains and signatures do not count.
func (ex *exports) missingNames(old, next *zone.Zone) (names []string, branch publish.Branch) {
	was, is := lineage.VersionOf(old), lineage.VersionOf(next)
	relation, shared := lineage.Relate(is, was)
	if relation.Includes() {
		return nil, branch
	}
	// branch is what changed here after the last shared version. Without such a version, every difference counts.
	branch = publish.UnknownBranch
	if relation != lineage.Unrelated {
		branch = ex.Publisher.Storage.Since(old, shared)
	}
	// If only this side's file was edited, and this server is about to be the primary, it merges that file again.
	// Only its updates can then be lost.
	onlyEditedHere := branch.FileBefore != 0 && branch.FileBefore == is.File
	if onlyEditedHere && ex.Settings.Role().Phase == role.Gathering {
		ex.Files.Vouch(old.Domain(), was.File, is.File)
		if !branch.Updated {
			return nil, branch
		}
	}
	return changedNames(old, next, branch.Names), branch
}

// changedNames returns the names at which two versions differ, sorted. Unless among is nil, only its names count.
func changedNames(old, next *zone.Zone, among map[string]bool) (names []string) {
	c := publish.Difference(old, next)
	for _, rr := range slices.Concat(c.Del, c.Add) {
		if among == nil || among[string(rr.Owner)] {
			names = append(names, wire.NameString(rr.Owner))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func listNames(names []string) string {
	n := min(len(names), humanize.MaxListed)
	for n > 1 && len(humanize.List(names, n)) > maxExportNames {
		n--
	}
	return humanize.List(names, n)
}

// exported returns the paths of the exported files.
func (ex *exports) exported() []string { return zoneFilesIn(ex.exportDirectory()) }

func zoneFilesIn(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // it exists only after the first export
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".zone") {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// problems describes the exported files, for the status of a server that calls this one who.
func (ex *exports) problems(code problem.Code, who string) (list []problem.Problem) {
	paths := ex.exported()
	for _, path := range paths[:min(len(paths), humanize.MaxListed)] {
		text := who + " had changes that are no longer served" + humanize.Aside(namesIn(path)) + ", and exported its copy to " + path
		p := problem.Problem{Code: code, File: filepath.Base(path), Text: text}.
			Advise("compare that file with the output of", control.OnPrimary().CommandOn("zone export", originOf(path))).
			Then("then pull the commits or repeat the updates that you need")
		list = append(list, p)
	}
	if more := len(paths) - len(list); more > 0 {
		list = append(list, problem.Problem{Code: code, Text: fmt.Sprintf("%s has %d more exports in %s", who, more, ex.exportDirectory())})
	}
	return list
}

// originOf returns the zone of an exported file, whose name lacks some characters, or else a placeholder.
func originOf(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return "ZONE"
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if origin, ok := strings.CutPrefix(lines.Text(), "$ORIGIN "); ok {
			return origin
		}
	}
	return "ZONE"
}

// namesIn returns the names in an exported file's heading, or "" if it has none.
func namesIn(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(f, int64(len(exportHeading)+maxExportNames)))
	line, _, _ := strings.Cut(string(start), "\n")
	_, names, _ := strings.Cut(line, exportHeading)
	return names
}
