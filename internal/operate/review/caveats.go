package review

// This file deals with lines that were written for other geolocation data than the data at hand.

import (
	"geodns/internal/base/plain"
	"geodns/internal/operate/forecast"
)

// Cells keeps the cells of the geolocation data from one test to the next. It is safe for concurrent use.
type Cells struct {
	current, former forecast.CellCache
}

// lackedData returns why a line cannot be judged until a download has arrived, or "".
func (t *Tester) lackedData(x *expectation) string {
	awaited := t.m.Table().Caveats().Awaited
	forEveryone := x.except == nil && len(x.from) == 1 && x.from[0].text == worldWord
	if awaited == nil || forEveryone || !t.m.DependsOnPlace(x.Question, t.crowds.Cells[0]) {
		return ""
	}
	return "the result depends on " + plain.Text(plain.Join(awaited, "and")) + ", which this machine has not downloaded"
}

const outdatedRemedy = "; the line held with the built-in data of geodns 1.3, which had no states; " +
	"correct it, or run geodns test --record (see docs/upgrade.md#traffic-moves-to-nearer-sites)"

// markOutdated marks the failed lines that pass with the built-in data of release 1.3.0.
func (t *Tester) markOutdated(s Suite, results []Result) {
	var former *forecast.Model
	for i := range results {
		r := &results[i]
		if r.Status != Failed || t.Server != nil {
			continue
		}
		// Most failures have nothing to do with places, and need not pay for the other data.
		if r.Failures != nil && !t.m.DependsOnPlace(s.lines[i].Question, t.crowds.Cells[0]) {
			continue
		}
		if former == nil {
			if former = t.m.WithFormerData(); former == nil {
				return
			}
		}
		t.cells.former.Use(former, func(crowds *forecast.Crowds) {
			var then Result
			err := (&Tester{m: former, crowds: crowds}).check(&s.lines[i], s.apex, &then)
			r.Outdated = err == nil && then.Failures == nil
		})
		if r.Outdated {
			r.Why += outdatedRemedy
		}
	}
}
