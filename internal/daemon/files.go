package daemon

import (
	"log/slog"

	"geodns/internal/base/guard"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/operate/drill"
	"geodns/internal/resolver/explain"
	"geodns/internal/server/control"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/world"
)

// Files holds the zones that a server would load at startup. It serves no queries and sends no
// requests or probes.
type Files struct {
	d *instance
	// Results holds the outcome for each file.
	Results []zonedir.Result
}

// ReadFiles loads the configuration at path and its zone files.
func ReadFiles(path string) (*Files, error) {
	d := &instance{o: Options{Config: path}, log: slog.New(slog.DiscardHandler), holder: world.NewCurrent()}
	var err error
	if d.startConfig, err = config.Load(path); err != nil {
		return nil, err
	}
	d.guard = guard.New(d.startConfig.ProbeAllow)
	if err := d.openGeography(); err != nil {
		return nil, err
	}
	d.conditions = conditions.New(d.holder, conditions.Options{})
	d.publisher = publish.New(d.conditions, publish.Options{Rankings: d.geography.rankings()})
	d.config.Store(d.startConfig)
	d.zones = zonedir.New(d.startConfig.Zones)
	d.zones.SetNames(fileNames(d.startConfig))
	d.zones.Accept = d.acceptZones
	results, err := d.load(loadOptions{ScanOptions: zonedir.ScanOptions{All: true}})
	return &Files{d, results}, err
}

// Dir returns the zones directory.
func (f *Files) Dir() string { return f.d.startConfig.Zones }

// Explain describes how a query would be answered.
func (f *Files) Explain(asked *explain.Query, draw uint64) (*explain.Report, error) {
	r, err := f.d.explain(asked, draw)
	if err == nil {
		r.Source = "files"
		for i := range r.Choices {
			r.Choices[i].Active = nil // only a running server knows the active failover target
		}
	}
	return r, err
}

// Plan predicts the effect of losing a site, assuming that all nodes are up.
func (f *Files) Plan(q control.DrillPlanRequest, log *drill.Log) (*drill.Plan, error) {
	f.d.drills = f.d.newDrills()
	p, err := f.d.plan(q, log)
	if err == nil {
		p.Source = "files"
	}
	return p, err
}
