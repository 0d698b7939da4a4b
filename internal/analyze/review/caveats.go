package review

// This file deals with lines that were written for other geolocation data than the data at hand.

import (
	"slices"

	"geodns/internal/analyze/forecast"
	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
)

// Cells keeps the cells of the geolocation data from one test to the next. It is safe for concurrent use.
type Cells struct {
	current, former forecast.CellCache
}

// lackedData returns why a line that depends on places cannot be judged until a download has arrived, or "".
func (t *Tester) lackedData(x *expectation) string {
	caveats := t.m.Table().Caveats()
	forEveryone := x.except == nil && len(x.from) == 1 && x.from[0].text == worldWord
	namesAddress := slices.ContainsFunc(x.from, func(s selector) bool { return s.prefix.IsValid() })
	mayChange := namesAddress || (caveats.AwaitsDatabase && !forEveryone)
	if caveats.Awaited == nil || !mayChange {
		return ""
	}
	return "the result depends on " + humanize.Text(humanize.Join(caveats.Awaited, "and")) + ", which this machine has not downloaded"
}

const outdatedRemedy = "; the line held with the coarser geolocation data of an earlier release; " +
	"correct it, or run geodns test --record if the line was recorded (see docs/upgrade.md#clients-that-move)"

// heldBefore reports whether a line passes with the data that earlier releases used: see place.Caveats.Former.
func (t *Tester) heldBefore(x *expectation, apex wire.Domain) (held bool) {
	if t.former == nil {
		t.former = t.m.WithFormerData()
	}
	if t.former == nil {
		return false
	}
	t.cells.former.Use(t.former, func(clientSets *forecast.ClientSetCache) {
		var then Result
		err := (&Tester{m: t.former, clientSets: clientSets}).check(x, apex, &then)
		held = err == nil && then.Failures == nil
	})
	return held
}
