package page

import (
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/resolver/explain"
)

const (
	maxLanes       = 12
	recordsPerLane = 4
)

// diagram wraps a Diagram for use in templates.
type diagram struct{ *explain.Diagram }

// lane is a row of a diagram.
type lane struct {
	*explain.Lane
	Note string
}

// Rows returns the lanes to draw. If there are too many, the chosen ones come first.
func (d diagram) Rows() folded[lane] {
	lanes := lists.Map(d.Lanes, func(l *explain.Lane) lane { return lane{l, d.note(l)} })
	if slices.ContainsFunc(fold(lanes, maxLanes).More, func(l lane) bool { return l.End == explain.Chosen }) {
		slices.SortStableFunc(lanes, func(a, b lane) int { return len(b.Records()) - len(a.Records()) })
	}
	return fold(lanes, maxLanes)
}

// note returns the small print below a lane's name: the site's label, and what decided its rank.
func (d diagram) note(l *explain.Lane) string {
	var notes []string
	if l.Name != strings.TrimSuffix(l.Key, ".") {
		notes = append(notes, l.Key)
	}
	if i := slices.IndexFunc(d.Ranking, func(k explain.Ranked) bool { return k.Site == l.Key }); i >= 0 {
		k := d.Ranking[i]
		bySelector := k.Basis == explain.ByMap && d.Map != nil && d.Map.Selector != ""
		if k.Basis == explain.ByTag || bySelector {
			notes = append(notes, k.By)
		}
		if k.RouteKm != nil {
			notes = append(notes, "route ≈\u00a0"+number(int(*k.RouteKm/10+0.5)*10)+"\u00a0km")
		}
	}
	return strings.Join(notes, ", ")
}

// Answer returns the records that the lane contributes to the DNS answer.
func (l lane) Answer() folded[explain.Item] { return fold(l.Records(), recordsPerLane) }
