package page

import (
	"fmt"
	"image"
	"math"
	"slices"
	"unicode/utf8"
)

// The size of the map and of its labels, in SVG units.
const (
	mapWidth, mapHeight      = 1000, 480
	letterWidth, labelHeight = 15, 36
	pinRadius                = 15
)

// Project converts latitude and longitude to map coordinates. The map is split at the Bering Strait
// and omits Antarctica. Run "make generate PART=land" after changing the projection.
func Project(at [2]float64) image.Point {
	lat, lon := max(-56, min(84, at[0])), math.Mod(at[1]+169+360, 360)-180
	x := mapWidth/2 - 20 + 3.1*lon*(1-0.36*lat*lat/(90*90))
	y := 280 - 3.6*lat*(1-0.1*lat*lat/(90*90))
	return image.Pt(max(pinRadius, min(mapWidth-pinRadius, int(math.Round(x)))), int(math.Round(y)))
}

type worldMap struct {
	Arcs    []arc
	Pins    []pin
	Servers []serverMark
	Moved   bool
}

// arc is a line from clients to a site.
type arc struct {
	From        image.Point
	Path, Class string
	Width       int
}

type pin struct {
	image.Point
	Name, Note, Class string
	Plate             image.Rectangle // the label's bounding box; empty if the label does not fit
}

func (p pin) Icon() string      { return icons[p.Class] }
func (p pin) Text() image.Point { return p.Plate.Min.Add(p.Plate.Max).Div(2) }

// newArc draws the shorter way between two points, which may lead across the map's edge.
func newArc(from, to image.Point, class string, width int) arc {
	var turn image.Point // once around the world
	switch dx := to.X - from.X; {
	case dx > mapWidth/2:
		turn.X = -mapWidth
	case dx < -mapWidth/2:
		turn.X = mapWidth
	default:
		return arc{from, curve(from, to), class, width}
	}
	// The same curve is drawn twice, and the map's edges cut off one half of each.
	return arc{from, curve(from, to.Add(turn)) + curve(from.Sub(turn), to), class, width}
}

// curve returns an SVG path that bends northwards.
func curve(from, to image.Point) string {
	d := to.Sub(from)
	if d.X < 0 {
		d = d.Mul(-1)
	}
	via := from.Add(to).Div(2).Add(image.Pt(d.Y, -d.X).Div(5))
	return fmt.Sprintf("M%d %dQ%d %d %d %d", from.X, from.Y, via.X, via.Y, to.X, to.Y)
}

// Map draws the sites and the traffic steered to them in the last minute.
func (v *view) Map() *worldMap {
	m := &worldMap{Servers: v.serverMarks()}
	var total, busiest float64
	for _, s := range v.Main {
		total += s.Rate
	}
	places := map[string]image.Point{}
	for _, s := range v.Main {
		if s.At == nil {
			continue
		}
		p := pin{Point: Project(*s.At), Name: shorten(s.Name, 16), Class: string(s.Health)}
		if s.Troubled() {
			p.Note = s.State()
		} else if total > 0 {
			p.Note = percent(math.Round(share(s.Rate, total)))
		}
		m.Pins = append(m.Pins, p)
		if !s.Troubled() || s.Rate > 0 { // stale arcs would suggest that a failed site still gets traffic
			places[s.ID] = p.Point
		}
	}
	var moved []arc
	for _, f := range v.Flows {
		to, shown := places[f.Site]
		if !shown {
			continue
		}
		busiest = max(busiest, f.Rate)
		width := 2 + int(share(f.Rate, busiest)/30)
		if f.Moved {
			moved = append(moved, newArc(Project(f.From), to, "moved "+string(v.Tone), width+1))
		} else {
			m.Arcs = append(m.Arcs, newArc(Project(f.From), to, "", width))
		}
	}
	m.Arcs, m.Moved = append(m.Arcs, moved...), len(moved) > 0
	m.placeLabels()
	return m
}

// placeLabels positions each label next to its pin, avoiding overlaps. Earlier pins have priority.
// It then reverses the list so that those pins are drawn on top.
func (m *worldMap) placeLabels() {
	var taken []image.Rectangle
	for _, p := range m.Pins {
		taken = append(taken, image.Rectangle{Min: p.Point, Max: p.Point}.Inset(-pinRadius))
	}
	for _, s := range m.Servers {
		taken = append(taken, s.Box)
	}
	for i := range m.Pins {
		p := &m.Pins[i]
		const h, gap = labelHeight, pinRadius + 4
		w := letterWidth * (utf8.RuneCountInString(p.Name+p.Note) + 2)
		centre := min(max(-w/2, -p.X), mapWidth-p.X-w)
		above, below := image.Pt(centre, -gap-h), image.Pt(centre, gap)
		sides := []image.Point{below, above, image.Pt(gap, -h/2), image.Pt(-gap-w, -h/2)}
		if p.Y < mapHeight/4 { // in the far north, a label above the pin hides fewer arcs
			sides[0], sides[1] = above, below
		}
		for _, side := range sides {
			plate := image.Rect(0, 0, w, h).Add(p.Point).Add(side)
			if plate.In(image.Rect(0, 0, mapWidth, mapHeight)) && !slices.ContainsFunc(taken, plate.Overlaps) {
				p.Plate, taken = plate, append(taken, plate)
				break
			}
		}
	}
	slices.Reverse(m.Pins)
}
