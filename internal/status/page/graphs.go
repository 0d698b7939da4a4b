package page

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/internal/control"
)

// The plot area of a graph, in SVG units. Labels are to its right.
const (
	plotWidth, plotTop, plotBottom = 252, 22, 96
	lineHeight                     = 15
	maxLines                       = 5
)

type graph struct {
	Title, Unit    string
	Value, Caption string
	Span           string
	Lines          []line
	// Event labels the marker at EventX, which shows when the least healthy site changed state. It
	// is empty if no such change is in the time range.
	Event  string
	EventX int
}

type line struct {
	Label, Class string
	value        func(*control.TrafficPoint) float64
	Points       string
	Y, LabelY    int // y coordinates of the last point and the label
}

// Graphs returns the graphs of query rate, response codes and latency.
func (v *view) Graphs() []*graph {
	now := v.Traffic.Now
	now.At = v.At
	// Replace the last sample with the current one. They overlap, so plotting both would put a kink
	// in the line.
	points := append(slices.Clone(v.Traffic.History[:max(0, len(v.Traffic.History)-1)]), now)
	graphs := []*graph{v.rateGraph(&now), rcodeGraph(points, &now), latencyGraph(&now)}
	start := points[0].At
	x := func(t time.Time) int {
		return int(plotWidth * share(t.Sub(start).Seconds(), v.At.Sub(start).Seconds()) / 100)
	}
	for _, g := range graphs {
		g.Span = v.Age(start)
		g.plot(points, x)
		if i := slices.IndexFunc(v.Main, func(s site) bool { return s.Troubled() && s.Since.After(start) }); i >= 0 {
			g.Event, g.EventX = shorten(v.Main[i].Name, 12)+" "+v.Main[i].State(), x(v.Main[i].Since)
		}
	}
	return graphs
}

func (v *view) rateGraph(now *control.TrafficPoint) *graph {
	g := &graph{Title: "Queries", Unit: "per second, by site", Value: rate(now.Queries), Caption: "total"}
	g.Lines = []line{{Label: "all " + g.Value, Class: "total", value: func(p *control.TrafficPoint) float64 { return p.Queries }}}
	for _, s := range v.Main {
		if s.ID != "" {
			g.Lines = append(g.Lines, line{
				Label: shorten(s.Label, 9) + " " + rate(now.Sites[s.ID]), Class: string(s.Health),
				value: func(p *control.TrafficPoint) float64 { return p.Sites[s.ID] },
			})
		}
	}
	return g
}

func rcodeShare(p *control.TrafficPoint, rcode string) float64 {
	var all float64
	for _, n := range p.Rcodes {
		all += n
	}
	return share(p.Rcodes[rcode], all)
}

func rcodeGraph(points []control.TrafficPoint, now *control.TrafficPoint) *graph {
	g := &graph{Title: "Response codes", Unit: "share of responses", Value: percent(rcodeShare(now, "SERVFAIL")), Caption: "SERVFAIL"}
	seen := map[string]float64{}
	for i := range points {
		maps.Copy(seen, points[i].Rcodes)
	}
	if len(seen) > 1 {
		delete(seen, "NOERROR") // NOERROR would dominate the scale
	}
	for _, rcode := range slices.Backward(slices.Sorted(maps.Keys(seen))) {
		g.Lines = append(g.Lines, line{
			Label: rcode + " " + percent(rcodeShare(now, rcode)),
			value: func(p *control.TrafficPoint) float64 { return rcodeShare(p, rcode) },
		})
	}
	return g
}

func latencyGraph(now *control.TrafficPoint) *graph {
	g := &graph{Title: "Response time", Unit: "inside geodns", Value: "–", Caption: "no recent responses", Lines: []line{
		{Label: "99 %", value: func(p *control.TrafficPoint) float64 { return p.P99 }},
		{Label: "median", value: func(p *control.TrafficPoint) float64 { return p.P50 }},
	}}
	if now.P99 > 0 {
		g.Value, g.Caption = latency(now.P99), "for 99 % of responses"
		g.Lines[1].Label += " " + latency(now.P50)
	}
	return g
}

// plot scales the lines to fit the plot area, and spaces their labels so that they don't overlap.
func (g *graph) plot(points []control.TrafficPoint, x func(time.Time) int) {
	g.Lines = fold(g.Lines, maxLines).Shown
	var peak float64
	for _, l := range g.Lines {
		for i := range points {
			peak = max(peak, l.value(&points[i]))
		}
	}
	if peak == 0 || len(points) < 2 {
		g.Lines = nil
	}
	for i := range g.Lines {
		l := &g.Lines[i]
		var b strings.Builder
		for j := range points {
			l.Y = plotBottom - int((plotBottom-plotTop)*l.value(&points[j])/peak+0.5)
			fmt.Fprintf(&b, "%d,%d ", x(points[j].At), l.Y)
		}
		l.Points = b.String()
	}
	slices.SortStableFunc(g.Lines, func(a, b line) int { return cmp.Compare(a.Y, b.Y) })
	above := 0
	for i := range g.Lines {
		above = min(max(g.Lines[i].Y, above+lineHeight), plotBottom-lineHeight*(len(g.Lines)-1-i))
		g.Lines[i].LabelY = above
	}
}
