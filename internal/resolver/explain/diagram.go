package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/steer"
)

// Diagram shows a Choice as a grid, with one lane per site and one gate per selection step.
// A record gets its own lane if it has no site or is a failover step.
// The status page draws the grid, and the verdict sums it up.
type Diagram struct {
	*Choice
	Gates []string
	Lanes []*Lane // in order of preference
	byKey map[string]*Lane
}

// Lane is the way of one site or record through the gates.
type Lane struct {
	Key  string // the site's label, or the record's node or data
	Name string // the site's name=, or else Key
	// At is the site's latitude and longitude, or nil.
	At    *[2]float64
	Cells []Cell // one for each gate
	End   string

	cause   string            // why the lane was eliminated, such as "is down"; empty if it only ranked lower
	in, out map[string][]Item // items kept and eliminated, by selection step
}

// Cell is one lane's result at one gate. End is set if the gate eliminates the lane, whose later cells
// are then empty.
type Cell struct{ Text, End, cause string }

// How a lane ends. The status page uses these words as CSS classes.
const (
	Chosen  = "chosen"
	Skipped = "skipped" // it has no such record, or another lane comes first
	Drained = "drained"
	Down    = "down"
	Short   = "warning" // it is flaky, or short of live nodes or of capacity
)

// Diagram returns the grid of a choice. It needs fields that JSON omits, so c must come from Explain.
func (c *Choice) Diagram() *Diagram {
	d := &Diagram{Choice: c, byKey: map[string]*Lane{}}
	steps := map[string]Step{}
	for _, s := range c.Steps {
		steps[s.Step] = s // if a step was repeated, keep its last result
	}
	d.assign(steps)
	for _, l := range d.Lanes {
		site := c.sites[l.Key]
		l.Name = cmp.Or(site.DisplayName, strings.TrimSuffix(l.Key, "."))
		if site.Placed {
			l.At = &[2]float64{site.Lat, site.Lon}
		}
	}
	if _, ok := steps["members"]; ok {
		d.gate("Records", d.recordsGate)
		d.gate("Drained?", drainGate)
		d.gate("Live?", d.liveGate)
	}
	if len(steps["spread"].Out) > 0 {
		d.gate("Has capacity?", roomGate)
	}
	d.gate(pickTitle(c.Policy), d.pickGate)
	for _, l := range d.Lanes {
		l.End = cmp.Or(l.End, Chosen)
	}
	return d
}

// Records returns the records that the lane contributes to the answer.
func (l *Lane) Records() []Item { return l.in["answers"] }

// assign creates the lanes in order of preference, and adds each step's sites and records to the
// matching lane.
func (d *Diagram) assign(steps map[string]Step) {
	laneOf := func(it Item) *Lane {
		key := cmp.Or(it.Site, it.Name)
		l := cmp.Or(d.byKey[it.Name], d.byKey[it.Node], d.byKey[key])
		if l == nil {
			l = &Lane{Key: key, in: map[string][]Item{}, out: map[string][]Item{}}
			if key != "" { // the empty key is a summary of the records without a site
				d.byKey[key], d.Lanes = l, append(d.Lanes, l)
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
	rank := func(l *Lane) uint { return uint(slices.Index(order, l.Key)) } // unranked lanes come last
	slices.SortStableFunc(d.Lanes, func(a, b *Lane) int { return cmp.Compare(rank(a), rank(b)) })
}

// preference returns the sites ranked for the client, or the failover order. It returns nil if the
// policy has neither.
func (d *Diagram) preference() (order []string) {
	for _, k := range d.Ranking {
		order = append(order, k.Site)
	}
	for _, step := range d.Order {
		order = append(order, steertxt.Parts(step)...)
	}
	return order
}

// gate adds a selection step, which each lane that has not ended yet must pass.
func (d *Diagram) gate(title string, pass func(*Lane) Cell) {
	d.Gates = append(d.Gates, title)
	for _, l := range d.Lanes {
		var c Cell
		if l.End == "" {
			c = pass(l)
			l.End, l.cause = c.End, c.cause
		}
		l.Cells = append(l.Cells, c)
	}
}

func (d *Diagram) recordsGate(l *Lane) Cell {
	if len(l.in["members"]) == 0 {
		return Cell{"none", Skipped, "has no " + d.Type + " record"}
	}
	return Cell{Text: strconv.Itoa(len(l.in["members"]))}
}

func drainGate(l *Lane) Cell {
	in, out := l.in["not-drained"], l.out["not-drained"]
	switch {
	case len(in) == 0:
		return Cell{"yes", Drained, "is drained"}
	case len(out) > 0:
		return Cell{Text: fmt.Sprintf("%d of %d", len(out), len(in)+len(out))}
	case slices.ContainsFunc(in, func(it Item) bool { return it.Why != "" }):
		return Cell{Text: "yes, used anyway"}
	}
	return Cell{Text: "no"}
}

func (d *Diagram) liveGate(l *Lane) Cell {
	in := l.in["live"]
	text := fmt.Sprintf("%d of %d", len(in), len(in)+len(l.out["live"]))
	best := steer.StandsDown
	for _, it := range l.out["live"] {
		best = min(best, it.Standing)
	}
	if len(in) == 0 && best > steer.StandsUnknown && best != steer.StandsDown {
		return Cell{best.String(), Short, "is " + best.String()}
	}
	if len(in) == 0 {
		return Cell{text, Down, "is down"}
	}
	if (d.Stage != "normal" || d.Widened != "") && !slices.ContainsFunc(in, func(it Item) bool { return it.Why == "" }) {
		return Cell{Text: "no, used anyway"}
	}
	for _, it := range l.out["sites"] {
		if f := it.Floor; f != nil && f.Live < f.Need && d.Stage == "normal" {
			return Cell{fmt.Sprintf("%s, needs %d", text, f.Need), Short, "has too few live nodes"}
		}
	}
	return Cell{Text: text}
}

func roomGate(l *Lane) Cell {
	if out := l.out["spread"]; len(out) > 0 && len(l.in["spread"]) == 0 {
		takes := fmt.Sprintf("%.0f %%", *out[0].Takes)
		return Cell{"only for " + takes, Short, "accepts only " + takes + " of its clients"}
	}
	if len(l.in["spread"]) == 0 {
		return Cell{Text: "not checked"}
	}
	return Cell{Text: "yes"}
}

func pickTitle(policy string) string {
	switch policy {
	case "nearest":
		return "Best remaining?"
	case "failover":
		return "Active?"
	}
	return "Picked?"
}

func (d *Diagram) pickGate(l *Lane) Cell {
	if len(l.in["answers"]) > 0 {
		return Cell{Text: "yes"}
	}
	if out := slices.Concat(l.out["answers"], l.out["sites"]); len(out) > 0 {
		why := out[0].Why
		if first := d.byKey[out[0].After]; first != nil && out[0].After != "" {
			why = first.Name + " comes first"
		}
		return Cell{Text: "no: " + why, End: Skipped}
	}
	return Cell{Text: "no", End: Skipped}
}
