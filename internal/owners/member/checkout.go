package member

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/owners/files"
)

const (
	// A secondary looks for changes after this pause, or after checkoutShare times as long as it took.
	checkoutPause = time.Second
	checkoutShare = 50
)

// checkout compares a secondary's zone files with those that the primary loaded. It serves none of them.
type checkout struct {
	// mu is held during a comparison. It is taken after the lock on reloads.
	mu    sync.Mutex
	dir   *zonedir.Dir
	files map[string]*localFile // by path; nil on the primary

	result atomic.Pointer[differences]
}

// localFile is what is known of one zone file.
type localFile struct {
	name   string // from the zones directory
	apex   []byte
	digest zone.Digest // 0 if the file has errors
	// matches is the result of comparing it with a version that had the given file digest, or else digest.
	matches  bool
	compared zone.Digest
}

// differences is the result of a comparison. It is immutable.
type differences struct {
	files    []localFile // that do not match, sorted by name
	fileless []string    // the zones without a file
	err      error
}

// watchCheckout repeats the comparison whenever the files or the zones have changed, until ctx is done.
func (m *Member) watchCheckout(ctx context.Context) {
	mode := zonedir.Mode(m.Settings.Start.Watch)
	if mode == zonedir.Off {
		mode = zonedir.Auto // that setting is about loading files
	}
	watcher := m.checkout.dir.Watch(zonedir.WatchOptions{Mode: mode})
	defer watcher.Close()
	var compared inputs
	for pause := time.Duration(0); due.Rest(ctx, pause); {
		begin := time.Now()
		now := m.inputs()
		filesChanged := false
		select {
		case <-watcher.Batches():
			filesChanged = true
		default:
		}
		last := m.checkout.result.Load()
		lastFailed := last != nil && last.err != nil
		if filesChanged || now != compared || lastFailed {
			m.compareCheckout()
			compared = now
		}
		pause = max(checkoutPause, min(time.Minute, checkoutShare*time.Since(begin)))
	}
}

// compareCheckout reads the files that have changed. One that matches is offered as a baseline.
func (m *Member) compareCheckout() {
	c := &m.checkout
	c.mu.Lock()
	defer c.mu.Unlock()
	cfg := m.Settings.Config()
	if cfg.Fleet.Leads { // the primary loads its files, and has nothing to compare them with
		c.dir.Clear()
		c.files = nil
		c.result.Store(nil)
		return
	}
	if c.files == nil {
		c.files = map[string]*localFile{}
	}
	files.Configure(c.dir, cfg)
	// No file is served from here, so the limits on removals would only hide what the files contain.
	c.dir.ShrinkLimit = 0
	c.dir.KeepZones = false
	results, err := c.dir.Scan(zonedir.ScanOptions{})
	if err == nil {
		m.noteFiles(results)
		// Only digests are kept, so an unchanged file is read again if its zone has changed.
		results, err = c.dir.Scan(zonedir.ScanOptions{All: true, Names: m.uncompared()})
		m.noteFiles(results)
	}
	c.result.Store(m.differences(err))
}

// identity returns what a file must be compared again for: the primary's file if that is known, and
// otherwise the records.
func identity(z *zone.Zone) zone.Digest {
	if z == nil {
		return 0
	}
	if file := lineage.Of(z).File; file != 0 {
		return file
	}
	return z.Digest()
}

// uncompared returns the files whose zones have been loaded from another file since they were read. The
// result is not nil.
func (m *Member) uncompared() []string {
	names := []string{}
	for _, f := range m.checkout.files {
		if f.digest != 0 && f.compared != identity(m.Publisher.Serving(f.apex)) {
			names = append(names, f.name)
		}
	}
	return names
}

// noteFiles records the results of a scan. checkout.mu is held.
func (m *Member) noteFiles(results []zonedir.Result) {
	// Removals come first, so that none deletes what another result records for the same path.
	for i := range results {
		if r := &results[i]; r.Gone {
			delete(m.checkout.files, r.File)
		}
	}
	for i := range results {
		if r := &results[i]; !r.Gone && r.Apex != nil {
			m.noteFile(r)
		}
	}
}

// noteFile compares one file with the served zone.
func (m *Member) noteFile(r *zonedir.Result) {
	served := m.Publisher.Serving(r.Apex)
	f := &localFile{name: r.Name, apex: r.Apex}
	m.checkout.files[r.File] = f
	if r.Zone == nil { // the file has errors
		return
	}
	f.digest = r.Zone.Digest()
	f.compared = identity(served)
	f.matches = served != nil && publish.Matches(served, r.Zone)

	// If git has brought the file that the primary loaded before a commit, that edit is safe now.
	stamp := lineage.Of(served)
	if stamp.Uncommitted && stamp.File == f.digest && !r.Uncommitted {
		m.Files.Committed(r.Apex, f.digest)
	}
	if f.matches && m.baselines.needed(served) {
		if err := m.Publisher.Storage.OfferFile(r.Zone); err != nil {
			m.Store.PublishFailed(r.Apex, publish.StoreFailed, err)
		}
	}
}

func (m *Member) differences(err error) *differences {
	d := &differences{err: err}
	hasFile := map[string]bool{}
	for _, f := range m.checkout.files {
		hasFile[string(f.apex)] = true
		if !f.matches && m.Settings.FromMembers(f.apex) {
			d.files = append(d.files, *f)
		}
	}
	slices.SortFunc(d.files, func(a, b localFile) int { return wire.CompareNames(a.apex, b.apex) })
	for _, z := range m.zones() {
		if !hasFile[string(z.Apex())] && !m.isCatalog(z) {
			d.fileless = append(d.fileless, wire.NameString(z.Apex()))
		}
	}
	slices.Sort(d.fileless)
	return d
}

// readFile returns the zone in a file of the checkout, or nil.
func (m *Member) readFile(name string) *zone.Zone {
	c := &m.checkout
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.files == nil {
		return nil
	}
	results, _ := c.dir.Scan(zonedir.ScanOptions{All: true, Names: []string{name}}) // the last comparison has the error
	m.noteFiles(results)
	if len(results) != 1 {
		return nil
	}
	return results[0].Zone
}
