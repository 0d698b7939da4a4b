package offline

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"geodns/internal/analyze/check"
	"geodns/internal/analyze/review"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/zone"
	"geodns/internal/geo"
)

// Survey is what geodns check and geodns test find in a configuration and its files.
type Survey struct {
	riskychange.Version
	Policy riskychange.Policy
	// divided has the zones whose records can move between several files, by name.
	divided map[string]*zone.Zone
}

// TakeSurvey runs the checks. configuration is the path of cfg. The expectations are tested only if tests is true.
func TakeSurvey(configuration string, cfg *config.Config, tests bool) (Survey, error) {
	c := configCheck{config: configuration}
	report, err := c.run(cfg, check.Options{})
	s := Survey{Version: report.Version, Policy: cfg.Mistakes()}
	unloadable := slices.ContainsFunc(s.Flaws, func(f riskychange.Flaw) bool { return f.RefusedFrom == riskychange.Always })
	if err != nil || unloadable {
		return s, err
	}
	if s.divided, err = readDivided(cfg, s.Sizes); err != nil || !tests {
		return s, err
	}
	failures, err := failuresOf(cfg, c.table)
	s.Flaws = append(s.Flaws, failures...)
	return s, err
}

// readDivided reads the zones that have more than one size, of which the first is that of the zone's own file.
func readDivided(cfg *config.Config, sizes []riskychange.Size) (map[string]*zone.Zone, error) {
	dir := newDir(cfg)
	own := map[string]string{}
	var names []string
	for _, s := range sizes {
		if file, ok := own[s.Zone]; ok {
			names = append(names, dir.Name(file))
		} else if s.Zone != "" {
			own[s.Zone] = s.Name
		}
	}
	if names == nil {
		return nil, nil
	}
	results, err := dir.Scan(zonedir.ScanOptions{Names: names})
	zones := map[string]*zone.Zone{}
	for i := range results {
		if r := &results[i]; r.Zone != nil && len(r.Stats.Included) > 0 {
			zones[r.Apex.String()] = r.Zone
		}
	}
	return zones, err
}

// recount drops the losses whose records have only moved to another file of their zone.
func (s Survey) recount(before Survey, suspected []riskychange.Loss) (losses []riskychange.Loss) {
	for _, l := range suspected {
		if was, is := before.divided[l.Zone], s.divided[l.Zone]; was != nil && is != nil {
			change := zonedir.Recount([]riskychange.Loss{l}, publish.CompareFiles(was, is))
			losses = append(losses, riskychange.Decide(change, s.Policy).Losses...)
		} else {
			losses = append(losses, l)
		}
	}
	return losses
}

func failuresOf(cfg *config.Config, table *geo.Table) ([]riskychange.Flaw, error) {
	if names, err := zonedir.NewFinder(cfg.Zones, layoutOf(cfg)).Expectations(); len(names) == 0 {
		return nil, err
	}
	v := &Version{}
	if err := v.load(Source{onDemand: true, table: table}, cfg, cfg.Zones); err != nil || v.Broken != nil {
		return nil, cmp.Or(err, v.Broken)
	}
	results, err := v.Test(nil)
	return review.Flaws(results), err
}

// FailsTest reports whether an expectation fails.
func (s Survey) FailsTest() bool {
	return slices.ContainsFunc(s.Flaws, func(f riskychange.Flaw) bool { return f.Summary == riskychange.FailsTest })
}

// Judge decides about a commit, and returns an error if it is rejected. before may be the zero value.
//
// Errors and failed expectations reject it even with risky-changes: warn. A loss only gets a warning, because it may be
// intended, and only the server can be forced to accept it. So does a Confirmable flaw.
func (s Survey) Judge(before Survey) (warnings []string, err error) {
	gate := riskychange.Policy{Level: max(s.Policy.Level, riskychange.Commits)} // without a shrink limit
	change := riskychange.Change{Before: before.Version, After: s.Version}
	change.Before.Sizes = zonedir.Guarded(before.Sizes)
	for _, flaw := range riskychange.Decide(change, gate).Flaws {
		if gate.Refuses(flaw.RefusedFrom) && !flaw.Confirmable {
			return nil, errors.New(flaw.Text)
		}
	}
	decision := riskychange.Decide(change, s.Policy)
	for _, loss := range s.recount(before, decision.Losses) {
		command := s.Policy.ForceHere()
		if loss.Zone != "" {
			command = publish.ConfirmCommand(loss.Zone)
		}
		remedy := "if that is not intended, revert the commit"
		if s.Policy.Refuses(loss.RefusedFrom) {
			remedy = "revert the commit, or accept it with " + command
		}
		warnings = append(warnings, fmt.Sprintf("%s loses %s, which exceeds shrink-limit; %s", loss.Name, loss, remedy))
	}
	for _, flaw := range decision.Flaws {
		if flaw.Confirmable && s.Policy.Refuses(flaw.RefusedFrom) {
			flaw.Text += "; unless the zone is new, the primary holds the edit, and geodns status shows how to confirm it"
		}
		warnings = append(warnings, flaw.Text)
	}
	return warnings, nil
}
