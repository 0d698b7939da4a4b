package page

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

const (
	shownRows   = 8  // table rows shown before the rest are collapsed
	shownEvents = 4  // events or incidents shown before the rest are collapsed
	namedNodes  = 12 // sites with more nodes show squares instead of names
	wallSites   = 4
)

// view wraps an Overview for use in templates. It is immutable.
type view struct {
	control.Overview
	// Main holds the probed sites, or all sites if none is probed. Unprobed holds the rest.
	Main, Unprobed []site
	// Tone selects the colour for rerouted traffic.
	Tone control.Level
}

func newView(o control.Overview) *view {
	v := &view{Overview: o, Tone: control.LevelWarning}
	probed := slices.ContainsFunc(o.Sites, func(s control.SiteView) bool { return s.Health != control.HealthUnprobed })
	for _, s := range o.Sites {
		s.Name = cmp.Or(s.Name, "Without a site")
		if probed && s.Health == control.HealthUnprobed {
			v.Unprobed = append(v.Unprobed, site{SiteView: s, View: v})
		} else {
			v.Main = append(v.Main, site{SiteView: s, View: v, Squares: len(v.Main) < shownRows})
		}
	}
	// Traffic stays on the map for a minute after the drain or outage that moved it.
	if level := v.Verdict().Level; level == control.LevelPlanned || level == control.LevelOK {
		v.Tone = level
	}
	return v
}

// Clock formats t in UTC. It omits the date if t is within 12 hours of v.At.
func (v *view) Clock(t time.Time) string {
	if v.At.Sub(t).Abs() < day/2 {
		return t.UTC().Format("15:04")
	}
	return t.UTC().Format("2 Jan 15:04")
}

func (v *view) Age(t time.Time) string { return humanize.Span(v.At.Sub(t)) }

func (v *view) ChangeList() folded[control.Event] { return fold(v.Changes, shownEvents-1) }
func (v *view) NextList() folded[control.Event]   { return fold(v.Next, shownEvents-1) }
func (v *view) ServerList() folded[string]        { return fold(v.NameServers.Details, shownEvents) }
func (v *view) SiteList() folded[site]            { return fold(v.Main, shownRows) }
func (v *view) WallSites() folded[site]           { return fold(v.Main, wallSites) }

// SiteSummary counts the sites by health, as in "1 down, 2 up".
func (v *view) SiteSummary() string {
	var parts []string
	sites := slices.DeleteFunc(slices.Clone(v.Main), func(s site) bool { return s.ID == "" })
	for _, g := range groupBy(sites, site.State) {
		parts = append(parts, fmt.Sprintf("%d %s", len(g), g[0].State()))
	}
	return strings.Join(parts, ", ")
}

type incident struct {
	*control.Outage
	view *view
}

// Verdict returns the most severe outage.
func (v *view) Verdict() incident { return incident{&control.Outages(v.Incidents)[0], v} }

// Others returns all outages except the most severe.
func (v *view) Others() folded[incident] {
	var list []incident
	for _, in := range control.Outages(v.Incidents)[1:] {
		list = append(list, incident{&in, v})
	}
	return fold(list, shownEvents)
}

// Sentences splits the headline, so that it wraps between sentences.
func (in incident) Sentences() []string { return strings.SplitAfter(in.Headline, ". ") }

// EffectList returns the consequences for the wall, which cannot scroll.
func (in incident) EffectList() folded[string] { return fold(in.Effects(), shownEvents-1) }

// wallIncidents holds the outages on the wall besides the verdict.
type wallIncidents struct {
	Headlines, Smaller []incident
	More               int
}

// WallOthers gives a headline to each outage that has the verdict's level or kind.
func (v *view) WallOthers() (w wallIncidents) {
	verdict, others := v.Verdict(), v.Others()
	w.More = len(others.More)
	for _, in := range others.Shown {
		if in.Level == verdict.Level || in.Kind == verdict.Kind {
			w.Headlines = append(w.Headlines, in)
		} else {
			w.Smaller = append(w.Smaller, in)
		}
	}
	return w
}

type countdown struct {
	From, To, Left string
	Percent        int
}

// Countdown returns the progress towards the incident's scheduled end, or nil if it has none.
func (in incident) Countdown() *countdown {
	v := in.view
	left, total := in.Until.Sub(v.At), in.Until.Sub(in.Since)
	if in.Since.IsZero() || left <= 0 {
		return nil
	}
	c := &countdown{
		From: v.Clock(in.Since), To: v.Clock(in.Until), Left: humanize.Span(left + time.Second - 1),
		Percent: max(1, int(share(float64(total-left), float64(total)))),
	}
	if left < 10*time.Minute { // the headline has seconds too
		c.From, c.To = in.Since.UTC().Format(time.TimeOnly), in.Until.UTC().Format(time.TimeOnly)
	}
	return c
}

type site struct {
	control.SiteView
	View *view
	// Squares enables one square per node. It is false for collapsed sites, to limit the page size.
	Squares bool
}

func (s site) Named() bool    { return len(s.Nodes) <= namedNodes }
func (s site) Troubled() bool { return troubled(s.Health) }
func (s site) State() string  { return stateOf(s.Health) }
func (s site) Load() float64  { return share(s.Rate, float64(s.Capacity)) }

func troubled(h control.Health) bool { return h != control.HealthUp && h != control.HealthUnprobed }

func stateOf(h control.Health) string {
	if h == control.HealthUnprobed {
		return "not probed"
	}
	return string(h)
}

// Bar returns the widths of the load bar's segments, in percent: the site's normal traffic, and
// traffic rerouted to it.
func (s site) Bar() (bar struct{ Own, Moved int }) {
	whole, moved := max(s.Rate, float64(s.Capacity)), min(s.Moved, s.Rate)
	bar.Own, bar.Moved = int(share(s.Rate-moved, whole)+0.5), int(share(moved, whole)+0.5)
	return bar
}

// trouble groups nodes that are out of service, or flaky, for the same reason.
type trouble struct {
	Health             control.Health
	Nodes, Reason, Age string
}

func (s site) Problems() folded[trouble] {
	var list []trouble
	nodes := slices.DeleteFunc(slices.Clone(s.Nodes), func(n control.NodeView) bool {
		flaky := n.Health == control.HealthUp && n.Reason != ""
		return !troubled(n.Health) && !flaky
	})
	for _, g := range groupBy(nodes, func(n control.NodeView) string { return string(n.Health) + n.Reason }) {
		var names []string
		var since time.Time
		for _, n := range g {
			names = append(names, n.Name)
			since = due.Later(since, n.Since)
		}
		p := trouble{Health: g[0].Health, Nodes: humanize.List(names, 6), Reason: cmp.Or(g[0].Reason, stateOf(g[0].Health))}
		if len(g) == s.NodesAll && len(g) > 1 {
			p.Nodes = "All nodes"
		} else if !since.IsZero() {
			p.Age = s.View.Age(since)
		}
		list = append(list, p)
	}
	return fold(list, shownEvents)
}

// nameRow is a row in the table of steered names. Names with identical values may share a row.
type nameRow struct {
	control.NameView
	View  *view
	Group []control.NameView
}

func (v *view) NameList() folded[nameRow] {
	var rows []nameRow
	for _, g := range groupBy(v.Names, func(n control.NameView) string {
		if len(v.Names) <= shownRows {
			return n.Name + " " + n.Type
		}
		return fmt.Sprint(n.Policy, n.Level, n.State, n.Records, n.TTL, n.Routes)
	}) {
		rows = append(rows, nameRow{g[0], v, g})
	}
	return fold(rows, shownRows)
}

type zoneRow struct {
	control.ZoneView
	View *view
}

func (v *view) ZoneList() folded[zoneRow] {
	rows := lists.Map(v.Zones, func(z control.ZoneView) zoneRow { return zoneRow{z, v} })
	return fold(rows, shownRows)
}
