package review

// This file deals with lines that were written for other geolocation data than the data at hand.

import (
	"slices"
	"strings"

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

// isNewCountry reports whether a label of a recorded line is a country that only the built-in data below a database has.
// A member that runs release 1.7.0 would reject a commit with such a line.
func (t *Tester) isNewCountry(label string) bool {
	code := strings.TrimPrefix(label, "country=")
	table := t.m.Table()
	former := table.Caveats().Former
	if former == nil || !table.Contents().Countries[code] || !table.Caveats().DatabaseLocates {
		return false
	}
	return former() != nil && !former().Contents().Countries[code]
}

const outdatedRemedy = "; the line held with the coarser geolocation data of an earlier release; " +
	"correct it, or run geodns test --record if the line was recorded (see docs/upgrade.md#clients-that-move)"

// heldBefore reports whether a line passes with the data that an earlier release used.
func (t *Tester) heldBefore(x *expectation, apex wire.Domain) bool {
	if t.holdsWithFormerData(x, apex) {
		return true
	}
	// Release 1.7.0 had today's states, but located no more resolvers than the former data does.
	rest := slices.DeleteFunc(slices.Clone(x.from), func(s selector) bool {
		return s.prefix.IsValid() && t.holdsWithFormerData(x.narrowTo(s), apex)
	})
	return len(rest) < len(x.from) && t.holds(x.narrowTo(rest...), apex)
}

// narrowTo returns the line for some of its clients.
func (x *expectation) narrowTo(from ...selector) *expectation {
	narrow := *x
	narrow.from = from
	narrow.clients += " narrowed to"
	for _, s := range from {
		narrow.clients += " " + s.text
	}
	return &narrow
}

func (t *Tester) holds(x *expectation, apex wire.Domain) bool {
	var r Result
	return t.check(x, apex, &r) == nil && r.Failures == nil
}

// holdsWithFormerData reports whether a line passes with place.Caveats.Former.
func (t *Tester) holdsWithFormerData(x *expectation, apex wire.Domain) (held bool) {
	if t.former == nil {
		t.former = t.m.WithFormerData()
	}
	if t.former == nil {
		return false
	}
	t.cells.former.Use(t.former, func(clientSets *forecast.ClientSetCache) {
		held = (&Tester{m: t.former, clientSets: clientSets}).holds(x, apex)
	})
	return held
}
