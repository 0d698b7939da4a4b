package offline

import (
	"errors"
	"slices"

	"geodns/internal/analyze/check"
	"geodns/internal/analyze/review"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
)

// The primary judges each change of a zone, but not what new settings do to the zones. So geodns pull checks the same
// zones under both configurations. A fault that they have under the previous one too is a zone's own, and blocks no commit.

// JudgeSettings returns the first error in a configuration or the files that it names, or the first fault that it brings to
// its zones. path is that of the configuration. previous loads the configuration that it replaces.
func JudgeSettings(path string, cfg *config.Config, previous func() (*config.Config, error)) error {
	after := configCheck{config: path}
	faults, err := after.findFaults(cfg, true)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(after.found, func(f zonefile.Finding) bool { return f.Severity == zonefile.Error }); i >= 0 {
		return errors.New(after.found[i].String())
	}
	if len(faults) == 0 {
		return nil
	}
	old, unknown := previous()
	if unknown != nil {
		return nil // a zone's mistake must not block the repair of the configuration
	}
	before := configCheck{config: path}
	known, err := before.findFaults(withZonesOf(old, cfg), slices.ContainsFunc(faults, func(f riskychange.Flaw) bool { return f.Summary == riskychange.FailsTest }))
	if err != nil {
		return err
	}
	isOld := map[string]bool{}
	for _, f := range known {
		isOld[f.ID] = true
	}
	gate := riskychange.Policy{Level: max(cfg.RiskyChanges, riskychange.Commits)}
	for _, f := range faults {
		if !isOld[f.ID] && gate.Refuses(f.RefusedFrom) {
			return errors.New(f.Text)
		}
	}
	return nil
}

// withZonesOf makes one configuration read the zone files of another, and returns it.
func withZonesOf(cfg, other *config.Config) *config.Config {
	cfg.Zones, cfg.DetectZones = other.Zones, other.DetectZones
	named := cfg.FileNames()
	for _, z := range other.ZoneList {
		if z.File != "" && named[z.File] != z.Name {
			cfg.ZoneList = append(cfg.ZoneList, z)
		}
	}
	return cfg
}

// findFaults returns the flaws of the zones that no settings may bring. The expectations are tested only if tests is true.
func (c *configCheck) findFaults(cfg *config.Config, tests bool) ([]riskychange.Flaw, error) {
	report, err := c.run(cfg, check.Options{})
	faults := slices.DeleteFunc(report.Flaws, func(f riskychange.Flaw) bool { return f.Confirmable || f.NeedsEdit || !f.Exists() })
	if err != nil || !tests || c.table == nil {
		return faults, err
	}
	failures, err := failuresOf(cfg, c.table)
	return append(faults, failures...), err
}

// failuresOf tests the zones that load against the expectation files that are valid. The server reports the others.
func failuresOf(cfg *config.Config, table *geo.Table) (failures []riskychange.Flaw, err error) {
	if names, err := zonedir.NewFinder(cfg.Zones, layoutOf(cfg)).Expectations(); len(names) == 0 {
		return nil, err
	}
	v := &Version{}
	if err := v.load(Source{onDemand: true, table: table}, cfg, cfg.Zones); err != nil {
		return nil, err
	}
	tester := review.NewTester(v.Model.Model)
	for i := range v.Results {
		r := &v.Results[i]
		if path, info := zonedir.FindExpectations(r.File, r.Apex); info != nil && r.Zone != nil {
			data, _ := ReadExpectations(path)
			results, _ := tester.Test(path, data, r.Apex)
			failures = append(failures, review.Flaws(results)...)
		}
	}
	return failures, nil
}
