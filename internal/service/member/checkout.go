package member

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/cluster/role"
	"geodns/internal/cluster/standby"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/files"
	"geodns/internal/service/persist"
	"geodns/internal/service/secondary"
	"geodns/internal/service/settings"
)

const (
	// A secondary looks for changes after this pause, or after checkoutShare times as long as it took.
	checkoutPause = time.Second
	checkoutShare = 50
)

// checkout compares a secondary's zone files with those that the primary loaded. It serves none of them.
type checkout struct {
	Settings  *settings.Current
	Store     *persist.Store
	Publisher *publish.Publisher
	Secondary *secondary.Secondary
	Files     *files.Loader

	zones     *zoneSet
	signers   *signers
	baselines *baselines

	// mu is held during a comparison. It is taken after the lock on reloads.
	mu    sync.Mutex
	dir   *zonedir.Dir
	files map[string]*localFile // by path; nil on the primary

	result atomic.Pointer[differences]
}

// localFile is what is known of one zone file.
type localFile struct {
	name   string // from the zones directory
	apex   wire.Domain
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

// watchFiles repeats the comparison whenever the files or the zones have changed, until ctx is done.
func (c *checkout) watchFiles(ctx context.Context) {
	mode := zonedir.Mode(c.Settings.Start.Watch)
	if mode == zonedir.Off {
		mode = zonedir.Auto // that setting is about loading files
	}
	watcher := c.dir.Watch(zonedir.WatchOptions{Mode: mode})
	defer watcher.Close()
	var compared inputs
	for pause := time.Duration(0); due.Rest(ctx, pause); {
		begin := time.Now()
		now := c.zones.inputs()
		filesChanged := false
		select {
		case <-watcher.Batches():
			filesChanged = true
		default:
		}
		last := c.result.Load()
		lastFailed := last != nil && last.err != nil
		if filesChanged || now != compared || lastFailed {
			c.compareFiles()
			compared = now
		}
		pause = max(checkoutPause, min(time.Minute, checkoutShare*time.Since(begin)))
	}
}

// compareFiles reads the files that have changed. One that matches is offered as a baseline.
func (c *checkout) compareFiles() {
	c.mu.Lock()
	defer c.mu.Unlock()
	cfg := c.Settings.Config()
	rules := c.Settings.Zones()
	if cfg.Fleet.Leads { // the primary loads its files, and has nothing to compare them with
		c.dir.Clear()
		c.files = nil
		c.result.Store(nil)
		return
	}
	if c.files == nil {
		c.files = map[string]*localFile{}
	}
	c.dir.Configure(cfg)
	// No file is served from here, so the limits on removals would only hide what the files contain.
	c.dir.ShrinkLimit = 0
	c.dir.KeepZones = false
	results, err := c.dir.Scan(zonedir.ScanOptions{})
	if err == nil {
		c.noteFiles(results)
		// Only digests are kept, so an unchanged file is read again if its zone has changed.
		results, err = c.dir.Scan(zonedir.ScanOptions{All: true, Names: c.uncompared()})
		c.noteFiles(results)
	}
	c.result.Store(c.differences(err))
	c.Publisher.Storage.SaveNotes()
	// A file says nothing about the query-allow of another commit.
	if err == nil && !c.Files.ConfigAwaitsReload() && c.Settings.Zones() == rules {
		c.Publisher.FollowCheckout(c.matchedCopies(rules))
	}
}

// matchedCopies returns the copies that are or should be private, and whose files match. c.mu is held.
func (c *checkout) matchedCopies(rules *settings.Zones) (list []publish.MatchedCopy) {
	for _, f := range c.files {
		if !f.matches || (!c.Publisher.QueryACLs.Memory(f.apex).Closed && rules.Zone(f.apex).Access.IsPublic()) {
			continue
		}
		if z := c.Publisher.Serving(f.apex); z != nil && f.compared == identity(z) {
			list = append(list, publish.MatchedCopy{Zone: z, Access: rules.Zone(f.apex).Access})
		}
	}
	return list
}

// Reloaded is called once the zones follow a new configuration. accepted is true for geodns reload --force.
func (m *Member) Reloaded(accepted bool) {
	if !m.HearsPrimary() {
		m.checkout.compareFiles() // geodns pull asks at once whether its commit is served
	}
	m.Standby.Reloaded(accepted)
	publisher := m.checkout.Publisher
	lacksList := func(apex wire.Domain) bool {
		z := publisher.Serving(apex)
		return z != nil && dnssec.Presigned(z)
	}
	if slices.ContainsFunc(publisher.QueryACLs.Remembered(), lacksList) {
		m.checkout.compareFiles() // a new query-allow of those zones waits for it
	}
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
func (c *checkout) uncompared() []string {
	names := []string{}
	for _, f := range c.files {
		if f.digest != 0 && f.compared != identity(c.Publisher.Serving(f.apex)) {
			names = append(names, f.name)
		}
	}
	return names
}

// noteFiles records the results of a scan. c.mu is held.
func (c *checkout) noteFiles(results []zonedir.Result) {
	// Removals come first, so that none deletes what another result records for the same path.
	for i := range results {
		if r := &results[i]; r.Gone {
			delete(c.files, r.File)
		}
	}
	for i := range results {
		if r := &results[i]; !r.Gone && r.Apex != "" {
			c.noteFile(r)
		}
	}
}

// noteFile compares one file with the served zone.
func (c *checkout) noteFile(r *zonedir.Result) {
	served := c.Publisher.Serving(r.Apex)
	f := &localFile{name: r.Name, apex: r.Apex}
	c.files[r.File] = f
	if r.Zone == nil { // the file has errors
		return
	}
	f.digest = r.Zone.Digest()
	f.compared = identity(served)
	f.matches = served != nil && publish.Matches(served, r.Zone)

	// If git has brought the file that the primary loaded before a commit, that edit is safe now.
	stamp := lineage.Of(served)
	if stamp.Uncommitted && stamp.File == f.digest && !r.Uncommitted {
		c.Files.Committed(r.Apex, f.digest)
	}
	if f.matches {
		c.Files.NoteIncluded(r)
	}
	if f.matches && c.baselines.needed(served) {
		if err := c.Publisher.Storage.OfferFile(r.Zone); err != nil {
			c.Store.PublishFailed(r.Apex, publish.StoreFailed, err)
		}
	}
}

func (c *checkout) differences(err error) *differences {
	d := &differences{err: err}
	hasFile := map[wire.Domain]bool{}
	for _, f := range c.files {
		hasFile[f.apex] = true
		if !f.matches && c.Settings.FromMembers(f.apex) {
			d.files = append(d.files, *f)
		}
	}
	slices.SortFunc(d.files, func(a, b localFile) int { return a.apex.Compare(b.apex) })
	for _, z := range c.zones.all() {
		if !hasFile[z.Domain()] && !c.zones.isCatalog(z) {
			d.fileless = append(d.fileless, wire.NameString(z.Apex()))
		}
	}
	slices.Sort(d.fileless)
	return d
}

// readFile returns the zone in a file of the checkout, or nil.
func (c *checkout) readFile(name string) *zone.Zone {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.files == nil {
		return nil
	}
	results, _ := c.dir.Scan(zonedir.ScanOptions{All: true, Names: []string{name}}) // the last comparison has the error
	c.noteFiles(results)
	if len(results) != 1 {
		return nil
	}
	return results[0].Zone
}

// comparedFiles returns a function that describes a zone's file on a secondary, as of the last comparison.
func (c *checkout) comparedFiles() func(apex wire.Domain) fileState {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.result.Load()
	read := last != nil && last.err == nil
	byApex := map[wire.Domain]localFile{}
	for _, f := range c.files {
		byApex[f.apex] = *f
	}
	return func(apex wire.Domain) fileState {
		served := c.Publisher.Serving(apex)
		f, hasFile := byApex[apex]
		matches := f.matches && f.compared == identity(served)
		return fileState{loaded: lineage.Of(served).File, inForce: read && matches, absent: read && !hasFile}
	}
}

// lastMatch sums up the last comparison of the zone files. It proves nothing while a zone has not arrived.
func (c *checkout) lastMatch() control.Match {
	unsure := c.signers.ownReport().Unsure
	switch d := c.result.Load(); {
	case d == nil || unsure:
		return control.MatchUnknown
	case d.err != nil || len(d.files) > 0 || slices.ContainsFunc(d.fileless, c.primaryServes):
		return control.MatchDiffers
	case len(d.fileless) > 0: // the catalog that removes these zones has not been accepted
		return control.MatchUnknown
	}
	return control.MatchSame
}

// refusesFiles reports whether this server, as the primary, has a zone file that is broken or held.
func (c *checkout) refusesFiles() bool { return c.Files.Dir.Counts().Broken > 0 }

// primaryServes is false for a zone that is only still here because this server has refused its removal.
func (c *checkout) primaryServes(zone string) bool { return !c.Secondary.Dropped(zonefile.Apex(zone)) }

// problems lists the zone files that differ from the primary's.
func (c *checkout) problems(r *control.Role) (list []problem.Problem) {
	d := c.result.Load()
	s := c.Settings.Role()
	followsPrimary := s.Term != 0 && s.Phase == role.Following
	if d == nil || !followsPrimary {
		return nil
	}
	if c.zones.servedCatalog() == nil { // it is not known yet which zones the primary has
		return nil
	}
	p := problem.Problem{Code: problem.CheckoutDiffers}.Advise("update the older files; with git, here and on "+s.Primary+", run", "geodns pull")
	if commit := commitOf(r, r.Self); commit != "" && commit == commitOf(r, s.Primary) {
		p = standby.AdviseOnSameCommit(p, s.Primary)
	}
	add := func(zone, text string) {
		p.Zone, p.Text = zone, text
		list = append(list, p)
	}
	if d.err != nil {
		add("", d.err.Error())
		return list
	}
	if standby.AwaitsPull(r) { // after every push, the timers fire at different times
		return nil
	}
	if standby.HasRefusedFiles(r) {
		return nil
	}
	for _, f := range d.files {
		if text := f.difference(c.Publisher.Serving(f.apex) != nil); text != "" {
			add(f.apex.String(), text)
		}
	}
	for _, name := range d.fileless {
		if c.primaryServes(name) {
			add(name, name+" has no file here")
		}
	}
	return list
}

// commitOf returns the commit of a server's checkout, or "" if it is unknown.
func commitOf(r *control.Role, name string) string {
	if i := slices.IndexFunc(r.Servers, func(s control.RoleServer) bool { return s.Name == name }); i >= 0 {
		return r.Servers[i].Commit
	}
	return ""
}

// difference describes a file that did not match in the last comparison, or returns "" if that is outdated.
func (f localFile) difference(served bool) string {
	switch {
	case f.digest == 0:
		return "the file " + f.name + " has errors here"
	case !served:
		return fmt.Sprintf("the file %s is here, but the primary does not serve %s", f.name, f.apex.String())
	case f.compared == 0: // the zone has arrived since
		return ""
	}
	return "the file " + f.name + " differs from the one that the primary loaded"
}
