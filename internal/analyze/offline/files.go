// Package offline owns the commands that work on a server's files without a server: check, explain,
// drill plan, test and diff. It serves no queries, and sends no requests or probes.
package offline

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"geodns/internal/analyze/answersummary"
	"geodns/internal/analyze/drill"
	"geodns/internal/analyze/forecast"
	"geodns/internal/analyze/querylog"
	"geodns/internal/base/egress"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/geo"
	"geodns/internal/resolver/explain"
	"geodns/internal/service/geography"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// Files holds the zones that a server would load at startup.
type Files struct {
	// Results holds the outcome for each file.
	Results []zonedir.Result

	gaps       humanize.Gaps
	config     *config.Config
	configFile string
	snapshot   *snapshot.Current
	rankings   *steer.Rankings
	ownTable   bool // the rankings use Source.table
	finder     *zonedir.Finder
	unaffected Unaffected
}

// Machine is what the caller knows of the machine that it runs on.
type Machine int

const (
	// Elsewhere is not the server.
	Elsewhere Machine = iota
	// Possible is the server if fleet.servers lists it.
	Possible
	// Installed has the configuration at the server's path. It is also the server if the store exists.
	Installed
	// TheServer is the server.
	TheServer
)

// Source is a configuration file.
type Source struct {
	Path string
	// NoSecrets skips the absent files that only the server needs. See config.LoadWithoutSecrets.
	NoSecrets bool
	// Etcd lets Check contact the servers in fleet.etcd.
	Etcd bool
	// Machine decides whether Check looks for what would stop a start here.
	Machine Machine
	// Like, if not nil, is another version that is still open. It supplies what both have in common: the files of a
	// revision, the geolocation data, and the zones that no difference can affect.
	Like *Version
	// ForDiff leaves the expectation files out of the copy of a revision, until Version.CopyExpectations.
	ForDiff bool

	onDemand bool       // see steer.Rankings.RankOnDemand
	table    *geo.Table // if not nil, it stands for the configured geolocation data
}

func (s Source) load() (*config.Config, error) {
	if s.NoSecrets {
		return config.LoadWithoutSecrets(s.Path)
	}
	cfg, err := config.LoadWithDownloads(s.Path)
	if list, ok := errors.AsType[config.Errors](err); ok {
		if _, other := config.LoadWithoutSecrets(s.Path); other == nil {
			err = append(list, config.Error{
				File: s.Path, Message: "if this machine is not the server, run check, explain or drill plan with --no-secrets",
			})
		}
	}
	return cfg, err
}

func layoutOf(cfg *config.Config) zonedir.Layout {
	return zonedir.Layout{Names: cfg.FileNames(), Detect: cfg.DetectZones}
}

func skipped(cfg *config.Config) []string {
	return append(lists.Map(cfg.Skipped, config.Error.Error), undownloaded(cfg)...)
}

// Undownloaded returns the part of Skipped that can change answers.
func (f *Files) Undownloaded() []string { return undownloaded(f.config) }

// undownloaded says what cannot be judged without the files that servers download.
func undownloaded(cfg *config.Config) []string {
	files := cfg.Geo.Awaited()
	if files == nil {
		return nil
	}
	return []string{"skipped geolocation data: " + config.DescribeAwaited(files) + "; the servers may choose other sites for them"}
}

// Skipped lists the parts of the configuration that were not checked.
func (f *Files) Skipped() []string { return skipped(f.config) }

// Read loads the configuration and its zone files.
func (s Source) Read() (*Files, error) {
	cfg, err := s.load()
	if err != nil {
		return nil, err
	}
	f, err := s.read(cfg)
	if f != nil {
		f.gaps = emptySubmodules(cfg)
	}
	return f, err
}

// geoFiles returns the settings that name geolocation files. Some may be empty.
func geoFiles(g *config.Geo) []*string {
	list := []*string{&g.Networks, &g.Whois}
	for i := range g.Databases {
		list = append(list, &g.Databases[i])
	}
	for i := range g.Feeds {
		list = append(list, &g.Feeds[i].File)
	}
	return list
}

// geoIdentity returns a text that is equal for settings that load the same geolocation data.
func geoIdentity(g *config.Geo) string {
	text := fmt.Sprintln(g.SkipBad, len(g.Databases), len(g.Awaited()))
	for _, feed := range g.Feeds {
		text += fmt.Sprintln(feed.Within)
	}
	for _, name := range geoFiles(g) {
		text += fmt.Sprintln(*name == "", fileIdentity(*name))
	}
	return text
}

// fileIdentity returns a text that is equal for files with the same content.
func fileIdentity(name string) string {
	sum := sha256.New()
	f, err := zonedir.Open(name)
	if err == nil {
		_, err = io.Copy(sum, f)
		_ = f.Close()
	}
	return fmt.Sprint(err == nil, sum.Sum(nil))
}

func (s Source) read(cfg *config.Config) (f *Files, err error) {
	f = &Files{config: cfg, configFile: s.Path, ownTable: s.table != nil}
	if s.table != nil {
		f.rankings = steer.NewRankings(func() *geo.Table { return s.table })
	} else if s.Like != nil && !s.Like.ownTable && geoIdentity(&s.Like.config.Geo) == geoIdentity(&cfg.Geo) {
		f.rankings = s.Like.rankings
	} else if g, err := geography.Open(cfg, slog.New(slog.DiscardHandler)); err != nil {
		return nil, err
	} else {
		f.rankings = g.Rankings()
	}
	if s.onDemand {
		f.rankings.RankOnDemand()
	}
	if s.Like != nil && f.loadChanges(s.Like.Files) {
		return f, nil
	}
	return f, f.loadAll()
}

// newPublisher gives f an empty Snapshot, and returns what fills it.
func (f *Files) newPublisher() (*conditions.SnapshotKeeper, *publish.Publisher) {
	f.snapshot = snapshot.NewCurrent()
	keeper := conditions.New(f.snapshot, conditions.Options{Offline: true})
	return keeper, publish.New(keeper, publish.Options{Rankings: f.rankings, Rules: fileRules{f.config}, Offline: true})
}

// loadAll reads and compiles all zone files.
func (f *Files) loadAll() (err error) {
	_, p := f.newPublisher()
	dir := newDir(f.config)
	f.finder = dir.Finder
	dir.Accept = func(list []*zonedir.Result, rest publish.Rest) { zonedir.Check(p, list, rest) }
	f.Results, err = dir.Scan(zonedir.ScanOptions{All: true})
	var changes []publish.Change
	for i := range f.Results {
		if r := &f.Results[i]; r.Apex != "" {
			changes = append(changes, r.Change())
		}
	}
	p.Publish(changes)
	return err
}

func newDir(cfg *config.Config) *zonedir.Dir {
	dir := zonedir.New(cfg.Zones)
	dir.Configure(cfg)
	return dir
}

// Config returns the configuration.
func (f *Files) Config() *config.Config { return f.config }

// Rankings returns the rankings, with their geolocation data.
func (f *Files) Rankings() *steer.Rankings { return f.rankings }

// Dir returns the zones directory.
func (f *Files) Dir() string { return f.config.Zones }

// Finder returns the Finder that has listed the zone files.
func (f *Files) Finder() *zonedir.Finder { return f.finder }

// Socket returns the path of the control socket of a server with this configuration.
func (f *Files) Socket() string { return f.config.Control }

// MaxSize returns the size limit of a zone file.
func (f *Files) MaxSize() int64 { return f.config.Limits.ZoneFile }

// Snapshot returns the loaded zones.
func (f *Files) Snapshot() *snapshot.Snapshot { return f.snapshot.Load() }

// Steers returns a filter for the logged queries that one of the versions may steer.
func Steers(versions ...*Files) querylog.Keep {
	models := lists.Map(versions, func(f *Files) *forecast.Model { return forecast.New(f.Snapshot(), f.rankings.Table) })
	return func(q *querylog.Query) bool {
		return slices.ContainsFunc(models, func(m *forecast.Model) bool { return m.Steers(q) })
	}
}

// Explain describes how a query would be answered.
func (f *Files) Explain(asked *explain.Query, draw uint64) (*explain.Report, error) {
	r, err := explain.Explain(f.snapshot.Load(), f.rankings.Table, asked, draw)
	if err == nil {
		r.Source = "files"
		for i := range r.Choices {
			r.Choices[i].Active = nil // only a running server knows the active failover step
		}
	}
	return r, err
}

// Summarise describes the answers to a question that lacks the type or the client.
func (f *Files) Summarise(r answersummary.Request) (*answersummary.Summary, error) {
	return answersummary.Source{Explain: f.Explain, Model: forecast.New(f.Snapshot(), f.rankings.Table), Cells: new(forecast.CellCache)}.Summarise(r)
}

// Plan predicts the effect of losing a site, assuming that all nodes are up.
func (f *Files) Plan(q control.DrillPlanRequest, log *querylog.Log) (*drill.Plan, error) {
	drills := drill.Local(new(drill.Loss), f.snapshot, egress.New(f.config.ProbeAllow), f.rankings,
		slog.New(slog.DiscardHandler), func() float64 { return 0 })
	drills.Unlisted = f.unlistedAddresses
	drills.Deployment = func() *drill.Deployment { return &drill.Deployment{Config: f.config} }
	p, err := drills.PlanSite(q.Site, q.Zone, q.Weight, q.Names, log)
	if err == nil {
		p.Source = "files"
	}
	return p, err
}
