package geo

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"geodns/internal/base/mistake"
	"geodns/internal/base/osfile"
	"geodns/internal/geo/place"
)

// maxFile is the maximum size of a source file, in bytes.
const maxFile = 1 << 30

// Load reads all sources and flattens them into a Table. Errors include the file, the position if
// known, and a remedy.
func Load(o Options) (*Table, error) {
	t, _, err := NewTableKeeper(o).Reload()
	if err != nil {
		return nil, err
	}
	return t, nil
}

// TableKeeper keeps a Table in sync with its source files. It is safe for concurrent use.
type TableKeeper struct {
	o Options
	// last is atomic so that readers need not wait for Reload, which may hold mu for seconds.
	last atomic.Pointer[outcome]

	mu                sync.Mutex
	table             *Table
	base              *Table // the databases and the built-in data
	networks          stamp  // file metadata at the last load attempt
	databases, layers []*layer
	guard             guard
	networksErr       error
	networksLoaded    bool  // the networks file has loaded at least once
	err               error // the error from the last Reload
}

type outcome struct {
	table  *Table
	err    error
	losses []loss
}

// NewTableKeeper returns an empty TableKeeper. Call Reload to load the sources.
func NewTableKeeper(o Options) *TableKeeper {
	k := &TableKeeper{o: o, databases: databasesOf(o), layers: layersOf(o)}
	k.last.Store(&outcome{})
	return k
}

// Reload reads the files that have changed. It returns the current Table and whether it changed. An
// error means that a file was rejected and its last good content is still in use; another file may
// still have changed the Table. A file that has never loaded is omitted. Until a database has
// loaded, the built-in data is used.
func (k *TableKeeper) Reload() (t *Table, changed bool, err error) {
	return k.ReloadWithin(mistake.Policy{})
}

// ReloadWithin is like Reload, but applies the shrink limit to each file. A file that exceeds it is no error, but
// is listed by Losses. The zero Policy accepts the files that were held back.
func (k *TableKeeper) ReloadWithin(p mistake.Policy) (t *Table, changed bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	defer func() { k.last.Store(&outcome{k.table, k.err, k.guard.losses}) }()
	k.markChanged(k.guard.setPolicy(p))
	networks := stampOf(k.o.Networks)
	if (k.table != nil || k.err != nil) && !k.filesChanged() {
		return k.table, false, k.err
	}
	fresh := networks != k.networks || k.table == nil
	var errs []error
	rebase := k.base == nil
	for _, l := range k.databases {
		rebase = l.reload(k.o, &k.guard) || rebase
		errs = append(errs, l.err)
	}
	if rebase {
		base, err := k.o.baseOf(k.databases)
		errs = append(errs, err)
		if err == nil {
			k.base = base
			fresh = true
		}
	}
	for _, l := range k.layers {
		fresh = l.reload(k.o, &k.guard) || fresh
		errs = append(errs, l.err)
	}
	k.networks = networks
	if fresh && k.base != nil {
		lower := k.o.withLayers(k.base, k.layers)
		t, stamp, err := k.overlayNetworks(lower)
		k.networks, k.networksErr = stamp, err
		if t != nil {
			k.table = t
			k.networksLoaded = true
			changed = true
		} else if !k.networksLoaded {
			k.table = lower
			changed = true
		}
	}
	k.err = errors.Join(append(errs, k.networksErr)...)
	return k.table, changed, k.err
}

// markChanged makes the next reload read some files again.
func (k *TableKeeper) markChanged(files []string) {
	if slices.Contains(files, k.o.Networks) {
		k.networks = stamp{}
	}
	for _, l := range slices.Concat(k.databases, k.layers) {
		if slices.Contains(files, l.File) {
			l.stamp = stamp{}
		}
	}
}

// Loaded returns the Table from the last Reload, or nil.
func (k *TableKeeper) Loaded() *Table { return k.last.Load().table }

// Err returns the error from the last Reload.
func (k *TableKeeper) Err() error { return k.last.Load().err }

// stale reports whether any file has changed since the last attempt to load it.
func (k *TableKeeper) stale() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.filesChanged()
}

func (k *TableKeeper) filesChanged() bool {
	return stampOf(k.o.Networks) != k.networks || slices.ContainsFunc(slices.Concat(k.databases, k.layers), (*layer).stale)
}

// databasesOf returns the database layers, lowest priority first.
func databasesOf(o Options) (list []*layer) {
	for i, name := range slices.Backward(o.Databases) {
		list = append(list, &layer{Feed: Feed{File: name}, source: place.DatabaseSource(i)})
	}
	return list
}

// baseOf merges the databases. It adds the built-in data if they have only AS numbers and countries
// of registration.
func (o Options) baseOf(databases []*layer) (*Table, error) {
	t := o.merge(databases)
	if t == nil {
		return readBuiltIn(o)
	}
	for _, p := range t.Each() {
		if p.Placed() && !p.Registered {
			return t, nil
		}
	}
	world, err := readBuiltIn(o)
	if err != nil {
		return nil, err
	}
	return world.Merge(t, o.hasExplicitPosition), nil
}

func (o Options) builder() *place.Builder {
	if o.verbatim {
		return place.NewBuilder()
	}
	return place.NewBlockBuilder()
}

func readBuiltIn(o Options) (*Table, error) {
	if o.BuiltIn == nil {
		return o.builder().Table(), nil
	}
	world, err := o.BuiltIn()
	if err != nil {
		return nil, fmt.Errorf("cannot read the built-in geolocation data: %w; reinstall geodns", err)
	}
	return readWorld(world, o)
}

// overlayNetworks reads the custom networks file and applies it on top of lower. The Table is nil if the
// file has an error, or is held back.
func (k *TableKeeper) overlayNetworks(lower *Table) (*Table, stamp, error) {
	if k.o.Networks == "" {
		return lower, stamp{}, nil
	}
	content, s, err := readFile(k.o.Networks)
	if err != nil {
		return nil, s, err
	}
	over := lower.Overlay()
	list, err := readNetworks(k.o.Networks, string(content), over, k.o)
	if err != nil {
		return nil, s, err
	}
	info := list.info(Networks, k.o.Networks, s)
	if !k.guard.accepts(info.File, info.Networks) {
		return nil, s, nil
	}
	return over.Table(list.four, list.six, info), s, nil
}

// stamp is the metadata used to detect changes to a file. The zero value means that no file is
// configured.
type stamp struct {
	osfile.Identity
	size  int64
	mtime int64 // Unix time in nanoseconds
}

func stampOf(name string) stamp {
	if name == "" {
		return stamp{}
	}
	info, err := os.Stat(name)
	if err != nil {
		return stamp{size: -1}
	}
	return stampOfInfo(info)
}

func stampOfInfo(info fs.FileInfo) stamp {
	return stamp{osfile.ID(info), info.Size(), info.ModTime().UnixNano()}
}

// readFile reads a file into memory. It avoids mmap, because overwriting or truncating a mapped
// file would change live data or crash the server.
func readFile(name string) (content []byte, s stamp, err error) {
	fail := func(message string) ([]byte, stamp, error) { return nil, s, Error{File: name, Message: message} }
	// Without O_NONBLOCK, opening a pipe would wait for a writer.
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		s = stampOf(name)
		return fail("cannot read file: " + reason(err))
	}
	defer f.Close() //nolint:errcheck // It was only read.
	info, err := f.Stat()
	if err != nil {
		return fail("cannot read file: " + reason(err))
	}
	s = stampOfInfo(info)
	switch {
	case !info.Mode().IsRegular():
		return fail("not a regular file; correct the path")
	case s.size > maxFile:
		return fail(fmt.Sprintf("file size exceeds %d bytes; use a smaller file", maxFile))
	}
	var b bytes.Buffer
	b.Grow(int(s.size) + bytes.MinRead)
	if _, err := b.ReadFrom(io.LimitReader(f, maxFile+1)); err != nil {
		return fail("cannot read file: " + reason(err))
	}
	if info, err = f.Stat(); err != nil || stampOfInfo(info) != s || int64(b.Len()) != s.size {
		return fail("file changed while being read and will be reloaded; to avoid this, write a temporary file and rename it")
	}
	return b.Bytes(), s, nil
}

// reason describes a system error and suggests a remedy.
func reason(err error) string {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "file not found; correct the path or create the file"
	case errors.Is(err, fs.ErrPermission):
		return "permission denied; make the file and its directories accessible to the user running geodns"
	}
	return err.Error()
}
