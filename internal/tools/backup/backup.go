// Package backup owns geodns backup: a tar archive of a running server's store, keys, configuration and zone files.
//
// Invariant: the server supplies only the contents of its store. The command chooses the paths and reads the
// rest, so the server's sandbox does not matter, and the server cannot decide where a restore writes.
package backup

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/lists"
	"geodns/internal/base/osfile"
	"geodns/internal/base/storelayout"
	"geodns/internal/config"
	"geodns/internal/control"
)

// Summary describes a finished backup.
type Summary struct {
	Entries  int
	Warnings []string
}

// Write creates a backup that only its owner can read. It never replaces a file.
func Write(ctx context.Context, file, configFile string, server *control.Client) (Summary, error) {
	if _, err := os.Lstat(file); err == nil {
		return Summary{}, fmt.Errorf("%s already exists; choose another name, or remove it", file)
	}
	a, err := newArchive(configFile)
	if err != nil {
		return Summary{}, err
	}
	err = atomicfile.CreateAs(file, 0o600, func(f *os.File) (err error) {
		if a.self, err = f.Stat(); err != nil {
			return err
		}
		return a.fill(ctx, f, server)
	})
	if err != nil {
		return Summary{}, fmt.Errorf("cannot write the backup %s: %w", file, advise(err))
	}
	return Summary{len(a.added), a.warnings}, nil
}

// Send writes a backup to out. It completes the archive in a temporary file
// first, so that a slow reader cannot hold up updates, and gets nothing if the backup fails.
func Send(ctx context.Context, out io.Writer, configFile string, server *control.Client) (Summary, error) {
	a, err := newArchive(configFile)
	if err != nil {
		return Summary{}, err
	}
	if f, ok := out.(*os.File); ok {
		if a.self, err = f.Stat(); err == nil && a.self.Mode().IsRegular() {
			_ = f.Chmod(0o600) // the shell has created it for all to read; another user's file stays as it is
		}
	}
	spool, err := os.CreateTemp("", "geodns-backup")
	if err != nil {
		return Summary{}, fmt.Errorf("%w; set TMPDIR to a directory with room for the backup", err)
	}
	defer spool.Close()
	if err := os.Remove(spool.Name()); err != nil { // so that not even a kill leaves secrets behind
		return Summary{}, err
	}
	if err := a.fill(ctx, spool, server); err != nil {
		return Summary{}, fmt.Errorf("cannot prepare the backup in %s: %w", os.TempDir(), advise(err))
	}
	if _, err := io.Copy(out, io.NewSectionReader(spool, 0, math.MaxInt64)); err != nil {
		return Summary{}, fmt.Errorf("cannot write the backup: %w", err)
	}
	return Summary{len(a.added), a.warnings}, nil
}

func advise(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w; run this as root", err)
	}
	return err
}

func newArchive(configFile string) (*archive, error) {
	c, paths, err := sources(configFile)
	return &archive{config: c, paths: paths, added: map[string]bool{}}, err
}

// fill writes the whole archive.
func (a *archive) fill(ctx context.Context, w io.Writer, server *control.Client) error {
	resumePulls := pausePulls(ctx, a.config.Zones)
	defer resumePulls()
	a.Writer = tar.NewWriter(w)
	// The store comes first: newer files and keys then look like a change just before a crash.
	if a.config.Store != "" {
		if err := server.CopyStore(ctx, a.config.Store, a.addStore); err != nil {
			return err
		}
	}
	for _, path := range a.paths {
		if err := a.addTree(path); err != nil {
			return err
		}
	}
	return a.Close()
}

// sources returns the configuration, and the absolute paths to copy besides the store.
func sources(configFile string) (c *config.Config, paths []string, err error) {
	if configFile, err = filepath.Abs(configFile); err != nil {
		return nil, nil, err
	}
	c, err = config.LoadCopy(configFile, func(path string) string {
		paths = append(paths, path)
		return path
	})
	if err != nil {
		return nil, nil, err
	}
	dir := filepath.Dir(configFile)
	if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil || filepath.Base(dir) == "geodns" {
		paths = append(paths, dir) // any other directory may be /etc, or a home
	}
	for _, file := range storelayout.ListFiles(storelayout.Copied) {
		// The configuration says where the keys are, and the secondaries' copies come with their parent directory.
		if c.Store != "" && file != storelayout.Keys && file != storelayout.SecondaryCopies {
			paths = append(paths, file.Path(c.Store))
		}
	}
	return c, slices.Insert(paths, 0, c.KeyDirectory()), nil
}

type archive struct {
	*tar.Writer
	config      *config.Config
	paths       []string // what to copy besides the store
	self, store fs.FileInfo
	added       map[string]bool
	warnings    []string
}

func (a *archive) addStore(size int64, contents io.Reader) error {
	dir, err := resolve(filepath.Dir(a.config.Store))
	if err != nil {
		return err
	}
	path := filepath.Join(dir.path, filepath.Base(a.config.Store))
	store, err := resolve(path)
	if err != nil {
		return err
	}
	if a.store, err = os.Lstat(store.path); err != nil {
		return err
	}
	err = cmp.Or(a.addEntry(filepath.Dir(a.config.Store)), a.add(path, a.store, size, contents))
	// Newer serials that a restore left in place would make the store look damaged.
	for _, file := range storelayout.ListFiles(storelayout.Emptied) {
		err = cmp.Or(err, a.add(file.Path(path), a.store, 0, contents))
	}
	return err
}

// addTree adds a file or directory if it exists, and its target if it is a link.
func (a *archive) addTree(path string) error {
	target, err := resolve(path)
	if errors.Is(err, fs.ErrNotExist) || a.omits(path) {
		return nil
	} else if err != nil {
		return a.warnOfLink(err)
	}
	before, err := os.Lstat(target.path)
	if err == nil && !before.IsDir() {
		err = a.addEntry(filepath.Dir(path)) // its mode may be what protects a secret
	}
	err = cmp.Or(err, a.addEntry(path), a.addRecursively(target))
	after, _ := os.Stat(path)
	keysChanged := path == a.config.KeyDirectory() && after != nil && !after.ModTime().Equal(before.ModTime())
	if errors.Is(err, fs.ErrNotExist) || keysChanged {
		return fmt.Errorf("%s changed while it was read; try again", path)
	}
	return err
}

// listOmitted returns the query log, and the files that a restore would make false.
func listOmitted(c *config.Config) []string {
	paths := []string{c.Dnstap.File, c.WithdrawnFile()} // that file exists even without a store
	for _, file := range storelayout.ListFiles(storelayout.Omitted) {
		paths = append(paths, file.Path(c.Store))
	}
	return paths
}

func (a *archive) omits(path string) bool { return slices.Contains(listOmitted(a.config), path) }

// warnOfLink turns a linkError into a warning, because the rest of the backup is still worth having.
func (a *archive) warnOfLink(err error) error {
	if refused, ok := errors.AsType[linkError](err); ok {
		a.warnings = lists.AppendNew(a.warnings, fmt.Sprintf("the backup omits %s: %v", refused.target, refused))
		return nil
	}
	return err
}

// addEntry adds only the path itself. It resolves the links above the path, because tar does not unpack through links.
func (a *archive) addEntry(path string) error {
	dir, err := resolve(filepath.Dir(path))
	if err == nil {
		_, err = a.addPlace(dir.enter(filepath.Base(path)), false)
	}
	return a.warnOfLink(err)
}

func (a *archive) addRecursively(p place) error {
	names, err := a.addPlace(p, true)
	if err != nil {
		return a.warnOfLink(err)
	}
	slices.Sort(names)
	for _, name := range names {
		if err := a.addRecursively(p.enter(name)); err != nil {
			return err
		}
	}
	return nil
}

// addPlace adds one entry. If list is true, it returns the names in a directory.
func (a *archive) addPlace(p place, list bool) (names []string, err error) {
	info, err := os.Lstat(p.path)
	switch {
	case a.omits(p.path) || os.SameFile(info, a.store):
		return nil, nil
	case err != nil:
		return nil, err
	case os.SameFile(info, a.self):
		return nil, fmt.Errorf("%s is part of the backup, and may be in git; choose another directory", filepath.Dir(p.path))
	case info.Mode().Type() == fs.ModeSymlink, info.IsDir() && !list:
		return nil, a.add(p.path, info, 0, nil)
	case !info.Mode().IsRegular() && !info.IsDir():
		return nil, nil
	}
	// The file, or a directory above it, may have been replaced meanwhile.
	f, err := osfile.OpenWithoutLinks(p.path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err = f.Stat(); err != nil {
		return nil, err
	}
	if err := p.checkOwner(info); err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, a.add(p.path, info, info.Size(), f)
	}
	names, err = f.Readdirnames(0)
	return names, cmp.Or(err, a.add(p.path, info, 0, nil))
}

// add writes an entry, unless the archive has it. No directory above path is a link.
func (a *archive) add(path string, info fs.FileInfo, size int64, contents io.Reader) error {
	if a.added[path] {
		return nil
	}
	link, _ := os.Readlink(path)
	h, err := tar.FileInfoHeader(info, link)
	if err != nil {
		return err
	}
	h.Name = cmp.Or(path[1:], ".")
	h.Size = size
	h.Format = tar.FormatPAX
	a.added[path] = true
	if err = a.WriteHeader(h); err == nil {
		_, err = io.CopyN(a, contents, size)
	}
	if err != nil {
		return fmt.Errorf("cannot copy %s: %w", path, err)
	}
	return nil
}
