package page

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/plain"
	"geodns/internal/dns/steertxt"
	"geodns/internal/resolver/explain"
)

const (
	maxLanes = 12
	// Values of lane.End, in addition to the keys of icons.
	chosen, skipped = "chosen", "skipped"
)

// diagram shows a steering decision as a grid, with one lane per site and one gate per selection
// step. A record gets its own lane if it has no site or is a failover step.
type diagram struct {
	*explain.Choice
	Gates []string
	lanes []*lane
	byKey map[string]*lane
}

type lane struct {
	Name, Note string
	Cells      []cell
	End        string
	cause      string // why the lane was eliminated, such as "is down"; empty if it only ranked lower
	key        string
	at         *[2]float64
	in, out    map[string][]explain.Item // items kept and eliminated, by selection step
}

// cell is one lane's result at one selection step. End is set if the step eliminates the lane,
// whose later cells are then empty.
type cell struct{ Text, End, cause string }

func newDiagram(c *explain.Choice, v *view, zone string) *diagram {
	d := &diagram{Choice: c, byKey: map[string]*lane{}}
	steps := map[string]explain.Step{}
	for _, s := range c.Steps {
		steps[s.Step] = s // if a step was repeated, keep its last result
	}
	d.assign(steps)
	for _, l := range d.lanes {
		d.label(l, v, zone)
	}
	if _, ok := steps["members"]; ok {
		d.gate("Records", func(l *lane) cell {
			if len(l.in["members"]) == 0 {
				return cell{"none", skipped, "has no " + c.Type + " record"}
			}
			return cell{Text: number(len(l.in["members"]))}
		})
		d.gate("Drained?", drainGate)
		d.gate("Live?", d.liveGate)
	}
	if len(steps["spread"].Out) > 0 {
		d.gate("Has capacity?", roomGate)
	}
	d.gate(cmp.Or(map[string]string{"nearest": "Best remaining?", "failover": "Active?"}[c.Policy], "Picked?"), d.pickGate)
	for _, l := range d.lanes {
		l.End = cmp.Or(l.End, chosen)
	}
	return d
}

// assign creates the lanes in order of preference, and adds each step's sites and records to the
// matching lane.
func (d *diagram) assign(steps map[string]explain.Step) {
	laneOf := func(it explain.Item) *lane {
		key := cmp.Or(it.Site, it.Name)
		l := cmp.Or(d.byKey[it.Name], d.byKey[it.Node], d.byKey[key])
		if l == nil {
			l = &lane{key: key, in: map[string][]explain.Item{}, out: map[string][]explain.Item{}}
			if key != "" { // the empty key is a summary of the records without a site
				d.byKey[key], d.lanes = l, append(d.lanes, l)
			}
		}
		return l
	}
	for _, name := range []string{"sites", "members", "not-drained", "live", "spread", "answers"} {
		for _, it := range steps[name].In {
			l := laneOf(it)
			l.in[name] = append(l.in[name], it)
		}
		for _, it := range steps[name].Out {
			l := laneOf(it)
			l.out[name] = append(l.out[name], it)
		}
	}
	order := d.preference()
	rank := func(l *lane) uint { return uint(slices.Index(order, l.key)) } // unranked lanes come last
	slices.SortStableFunc(d.lanes, func(a, b *lane) int { return cmp.Compare(rank(a), rank(b)) })
}

// preference returns the sites ranked for the client, or the failover order. It returns nil if the
// policy has neither.
func (d *diagram) preference() (order []string) {
	for _, k := range d.Ranking {
		order = append(order, k.Site)
	}
	for _, step := range d.Order {
		order = append(order, steertxt.Parts(step)...)
	}
	return order
}

func (d *diagram) gate(title string, pass func(*lane) cell) {
	d.Gates = append(d.Gates, title)
	for _, l := range d.lanes {
		var c cell
		if l.End == "" {
			c = pass(l)
			l.End, l.cause = c.End, c.cause
		}
		l.Cells = append(l.Cells, c)
	}
}

func drainGate(l *lane) cell {
	in, out := l.in["not-drained"], l.out["not-drained"]
	switch {
	case len(in) == 0:
		return cell{"yes", "drained", "is drained"}
	case len(out) > 0:
		return cell{Text: fmt.Sprintf("%d of %d", len(out), len(in)+len(out))}
	case slices.ContainsFunc(in, func(it explain.Item) bool { return it.Why != "" }):
		return cell{Text: "yes, used anyway"}
	}
	return cell{Text: "no"}
}

func (d *diagram) liveGate(l *lane) cell {
	in := l.in["live"]
	text := fmt.Sprintf("%d of %d", len(in), len(in)+len(l.out["live"]))
	if len(in) == 0 {
		return cell{text, "down", "is down"}
	}
	if d.Stage != "normal" && !slices.ContainsFunc(in, func(it explain.Item) bool { return it.Why == "" }) {
		return cell{Text: "no, used anyway"}
	}
	for _, it := range l.out["sites"] {
		if f := it.Floor; f != nil && f.Live < f.Need && d.Stage == "normal" {
			return cell{fmt.Sprintf("%s, needs %d", text, f.Need), "warning", "has too few live nodes"}
		}
	}
	return cell{Text: text}
}

func roomGate(l *lane) cell {
	if out := l.out["spread"]; len(out) > 0 && len(l.in["spread"]) == 0 {
		takes := percent(*out[0].Takes)
		return cell{"only for " + takes, "warning", "accepts only " + takes + " of its clients"}
	}
	if len(l.in["spread"]) == 0 {
		return cell{Text: "not checked"}
	}
	return cell{Text: "yes"}
}

func (d *diagram) pickGate(l *lane) cell {
	if len(l.in["answers"]) > 0 {
		return cell{Text: "yes"}
	}
	if out := slices.Concat(l.out["answers"], l.out["sites"]); len(out) > 0 {
		why := out[0].Why
		if first := d.byKey[out[0].After]; first != nil && out[0].After != "" {
			why = first.Name + " comes first"
		}
		return cell{Text: "no: " + why, End: skipped}
	}
	return cell{Text: "no", End: skipped}
}

// label sets a lane's display name, distance and location.
func (d *diagram) label(l *lane, v *view, zone string) {
	l.Name = strings.TrimSuffix(l.key, ".")
	var notes []string
	if i := slices.IndexFunc(d.Ranking, func(k explain.Ranked) bool { return k.Site == l.key }); i >= 0 {
		k := d.Ranking[i]
		zone = k.Zone
		bySelector := k.Basis == explain.ByMap && d.Map != nil && d.Map.Selector != ""
		if k.Basis == explain.ByTag || bySelector {
			notes = append(notes, k.By)
		}
		if k.RouteKm != nil {
			notes = append(notes, "route ≈\u00a0"+number(int(*k.RouteKm/10+0.5)*10)+"\u00a0km")
		}
	}
	for _, s := range slices.Concat(v.Main, v.Unprobed) {
		if s.Label == l.key && (s.Zones == nil || slices.Contains(s.Zones, strings.TrimSuffix(zone, "."))) {
			l.at = s.At
			if s.Name != s.ID {
				l.Name, notes = s.Name, slices.Insert(notes, 0, l.key)
			}
		}
	}
	l.Note = strings.Join(notes, ", ")
}

// Lanes returns the lanes to draw. If there are too many, the chosen ones come first.
func (d *diagram) Lanes() folded[*lane] {
	lanes := slices.Clone(d.lanes)
	if slices.ContainsFunc(fold(lanes, maxLanes).More, func(l *lane) bool { return l.End == chosen }) {
		slices.SortStableFunc(lanes, func(a, b *lane) int { return len(b.in["answers"]) - len(a.in["answers"]) })
	}
	return fold(lanes, maxLanes)
}

// Answer returns the records that the lane contributes to the DNS answer.
func (l *lane) Answer() folded[explain.Item] { return fold(l.in["answers"], 4) }

// headline returns a one-sentence summary of the answer and the reason for it.
func (d *diagram) headline() string {
	var names []string
	for _, l := range d.lanes {
		if l.End == chosen {
			names = append(names, l.Name)
		}
	}
	gets := "This client gets " + plain.Join(names, "and")
	if len(names) > 3 {
		gets = "This client gets " + plain.List(names, 2)
	}
	only := ""
	if d.Map != nil && d.Map.Only {
		only = " at the sites that its map record allows"
	}
	switch d.Stage {
	case "last-resort":
		return "This client gets the fallback, because no node is live" + only + "."
	case "no-listed-site":
		return "This client gets SERVFAIL, because no record can be returned" + only + "."
	case "nothing", "other-family":
		return "This client gets an empty answer, because no eligible " + d.Type + " record is live."
	case "no-writer":
		return "This client gets SERVFAIL, because no writable node was found."
	case "invalid-policy":
		return "This client gets SERVFAIL, because this server cannot use the failover policy."
	case "partly-live":
		return gets + ", which works in part, because no eligible node is live" + only + "."
	case "reached":
		return gets + ", which some name server reaches, because no eligible node is live" + only + "."
	case "held", "as-if-live":
		return gets + ", although no eligible node is live" + only + "."
	case "as-if-undrained":
		return gets + " despite a drain, because no alternative is available" + only + "."
	}
	if len(names) == 0 {
		return "This client gets the default " + d.Type + ", because no site was chosen."
	}
	return gets + d.reason() + "."
}

func (d *diagram) reason() string {
	first := d.lanes[0]
	switch {
	case d.Policy == "nearest" && len(d.Ranking) == 0:
		return ", because its location is unknown"
	case len(d.preference()) == 0:
		if i := slices.IndexFunc(d.lanes, func(l *lane) bool { return l.cause != "" }); i >= 0 {
			return "; " + d.lanes[i].Name + " " + d.lanes[i].cause
		}
		return ", regardless of its location"
	case first.cause != "":
		return ", because " + first.Name + " " + first.cause
	case len(d.Ranking) == 0:
		return ", the active failover step"
	case first.End != chosen || d.Ranking[0].Basis == explain.ByNothing:
		return ", the best remaining site"
	case d.Map != nil && d.Ranking[0].Basis == explain.ByMap:
		return ", because it matches " + cmp.Or(d.Map.Selector, "the default record") + " in map " + d.Map.Name
	case d.Ranking[0].Basis == explain.ByDistance:
		return ", the nearest site"
	}
	return ", because it matches " + d.Ranking[0].By
}
