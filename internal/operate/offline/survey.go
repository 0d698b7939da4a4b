package offline

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"geodns/internal/base/mistake"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/geo"
	"geodns/internal/operate/check"
	"geodns/internal/operate/review"
)

// Survey is what geodns check and geodns test find in a configuration and its files.
type Survey struct {
	mistake.Version
	Policy mistake.Policy
}

// TakeSurvey runs the checks. configuration is the path of cfg. The expectations are tested only if tests is true.
func TakeSurvey(configuration string, cfg *config.Config, tests bool) (Survey, error) {
	c := configCheck{config: configuration}
	report, err := c.run(cfg, check.Options{})
	s := Survey{Version: report.Version, Policy: cfg.Mistakes()}
	unloadable := slices.ContainsFunc(s.Flaws, func(f mistake.Flaw) bool { return f.RefusedFrom == mistake.Always })
	if err != nil || unloadable || !tests {
		return s, err
	}
	failures, err := failuresOf(cfg, c.table)
	s.Flaws = append(s.Flaws, failures...)
	return s, err
}

func failuresOf(cfg *config.Config, table *geo.Table) ([]mistake.Flaw, error) {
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
	return slices.ContainsFunc(s.Flaws, func(f mistake.Flaw) bool { return f.Summary == mistake.FailsTest })
}

// Judge decides about a commit, and returns an error if it is rejected. before may be the zero value.
//
// Rejecting a commit costs nothing, so its flaws are judged at least as by risky-changes: refuse. A loss only gets a
// warning, because it may be intended, and only the server can be forced to accept it.
func (s Survey) Judge(before Survey) (warnings []string, err error) {
	gate := mistake.Policy{Level: max(s.Policy.Level, mistake.Refuse)} // without a shrink limit
	change := mistake.Change{Before: before.Version, After: s.Version}
	change.Before.Sizes = zonedir.Guarded(before.Sizes)
	if verdict := mistake.Decide(change, gate); verdict.Refused {
		return nil, errors.New(verdict.Flaws[0].Text)
	}
	verdict := mistake.Decide(change, s.Policy)
	for _, loss := range verdict.Losses {
		remedy := "if that is not intended, revert the commit"
		if s.Policy.Refuses(loss.RefusedFrom) {
			remedy = "revert the commit, or accept it with geodns reload --force"
		}
		warnings = append(warnings, fmt.Sprintf("%s loses %s, which exceeds shrink-limit; %s", loss.Name, loss, remedy))
	}
	for _, flaw := range verdict.Flaws {
		warnings = append(warnings, flaw.Text)
	}
	return warnings, nil
}
