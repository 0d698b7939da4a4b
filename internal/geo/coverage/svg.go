package coverage

import (
	"bytes"
	"fmt"
	"html"
	"image"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"geodns/internal/geo/country"
	"geodns/internal/geo/towns"
)

// The map is equirectangular, with a dot for each cell that has a town. Sizes are in pixels.
const (
	perDegree    = 4
	north, south = 78, -57
	cell         = 6
	width        = 360 * perDegree
	top          = 72
	bottom       = top + (north-south)*perDegree
	margin       = 24
	lineHeight   = 24
	letterWidth  = 9
)

func project(p towns.Point) image.Point {
	return image.Pt(min(width-1, int((p.Lon+180)*perDegree)), top+int((north-max(south, min(north, p.Lat)))*perDegree))
}

// colour returns a site's colour. Stepping by the golden angle spreads the hues evenly for any
// number of sites.
func colour(site int) string {
	return fmt.Sprintf("hsl(%d,70%%,%d%%)", (210+site*275/2)%360, [...]int{44, 58, 32}[site%3])
}

// SVG renders the report as a world map.
func (r *Report) SVG() []byte {
	var marks []mark
	for _, c := range r.Countries {
		stroke := r.colourOf(c.Site)
		m := mark{code: c.Country, fill: stroke, stroke: stroke, title: fmt.Sprintf("%s: %s, about %d km", c.Name, c.Site, c.Km)}
		if c.Parts != nil {
			m.title = c.Name + ": " + c.Parts.String()
			m.colourAt = func(dot image.Point) string { return r.colourOf(c.siteNear(dot)) }
		}
		if c.Doubt != "" {
			m.fill = "#fff"
			m.title = m.title + "; " + c.Why
		}
		marks = append(marks, m)
	}
	return r.draw("Which site serves each country", "Rings mark uncertain choices. Routes and user shares are estimates.", marks)
}

// colourOf returns the colour of a site, or of the first one in a step such as a+b.
func (r *Report) colourOf(step string) string {
	return colour(slices.IndexFunc(r.Sites, func(s Site) bool { return s.Name == step || strings.HasPrefix(step, s.Name+"+") }))
}

// siteNear returns the site of the state whose centre is nearest to a dot. The map has no borders of states.
func (c *Country) siteNear(dot image.Point) (site string) {
	least := math.MaxInt
	for _, r := range c.regions {
		gap := project(towns.Point{Lat: r.Place.Lat, Lon: r.Place.Lon}).Sub(dot)
		across := min(max(gap.X, -gap.X), width-max(gap.X, -gap.X)) // the shorter way around the world
		if square := across*across + gap.Y*gap.Y; square < least && r.Place.Subdivision != "" {
			site = r.site
			least = square
		}
	}
	return site
}

// Shade describes where a country's clients move.
type Shade struct {
	Site   int // index of the site that gains them
	Note   string
	Partly bool // some of the clients do not move there
}

// MovesSVG renders a world map in which the countries in moved, by code, have their sites' colours.
func MovesSVG(title string, sites []Site, moved map[string]Shade) []byte {
	var marks []mark
	for c := range country.All() {
		m := mark{code: c.Code, fill: "#ddd", stroke: "#ddd", title: c.Name + ": few or no clients move"}
		if s, ok := moved[c.Code]; ok {
			m = mark{code: c.Code, fill: colour(s.Site), stroke: colour(s.Site), title: c.Name + ": " + s.Note}
		}
		if moved[c.Code].Partly {
			m.fill = "#fff"
		}
		marks = append(marks, m)
	}
	return (&Report{Sites: sites}).draw(title,
		"A country has the colour of the site that its clients move to. Rings: only a part moves. Grey: few or none move.", marks)
}

// mark is how a country is drawn.
type mark struct {
	code, fill, stroke, title string
	colourAt                  func(dot image.Point) string // nil unless the country is split
}

func (r *Report) draw(title, note string, marks []mark) []byte {
	longest := 0
	for _, s := range r.Sites {
		longest = max(longest, utf8.RuneCountInString(s.Name))
	}
	step := 110 + longest*letterWidth
	columns := max(1, (width-2*margin)/step)
	height := bottom + 2*margin + (len(r.Sites)-1)/columns*lineHeight
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="14">
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%d" y="34" font-size="20" font-weight="bold">%s</text>
<text x="%[3]d" y="56" fill="#555">%[5]s Towns: GeoNames (%s). <a href="https://db-ip.com">IP Geolocation by DB-IP</a>.</text>
`, width, height, margin, html.EscapeString(title), note, towns.Licence)
	drawCountries(&b, marks)
	r.drawSites(&b)
	for i, s := range r.Sites {
		x := margin + i%columns*step
		y := bottom + margin + i/columns*lineHeight
		fmt.Fprintf(&b, `<circle cx="%d" cy="%d" r="7" fill="%s"/><text x="%d" y="%d">%s: %.1f %%</text>`+"\n",
			x+7, y, colour(i), x+20, y+5, html.EscapeString(s.Name), s.Percent)
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// dots returns the map dots for each country. A cell belongs to the country with the most towns in
// it.
func dots() map[string][]image.Point {
	type claim struct {
		cell    int
		country string
	}
	count := map[claim]int{}
	owner := map[int]string{}
	for code, at := range towns.All() {
		if at.Lat < south || at.Lat > north {
			continue
		}
		p := project(at).Div(cell)
		c := claim{p.Y*width + p.X, code}
		if count[c]++; count[c] > count[claim{c.cell, owner[c.cell]}] {
			owner[c.cell] = code
		}
	}
	out := map[string][]image.Point{}
	for _, n := range slices.Sorted(maps.Keys(owner)) {
		out[owner[n]] = append(out[owner[n]], image.Pt(n%width*cell+cell/2, n/width*cell+cell/2))
	}
	return out
}

func drawCountries(b *bytes.Buffer, marks []mark) {
	all := dots()
	for _, m := range marks {
		fmt.Fprintf(b, `<g id="%s" fill="%s" stroke="%s" stroke-width="1.2"><title>%s</title>`,
			m.code, m.fill, m.stroke, html.EscapeString(m.title))
		for _, p := range all[m.code] {
			own := ""
			if m.colourAt != nil && m.colourAt(p) != m.stroke {
				own = fmt.Sprintf(` fill="%s" stroke="%[1]s"`, m.colourAt(p))
			}
			fmt.Fprintf(b, `<circle cx="%d" cy="%d" r="2.1"%s/>`, p.X, p.Y, own)
		}
		b.WriteString("</g>\n")
	}
}

// drawSites draws the site markers, with labels where they fit. The legend lists every site.
func (r *Report) drawSites(b *bytes.Buffer) {
	var taken []image.Rectangle
	for i, s := range r.Sites {
		if s.Unplaced {
			continue
		}
		p := project(towns.Point{Lat: s.Lat, Lon: s.Lon})
		taken = append(taken, image.Rect(-6, -6, 6, 6).Add(p))
		fmt.Fprintf(b, `<circle cx="%d" cy="%d" r="6" fill="%s" stroke="#000" stroke-width="2"><title>%s</title></circle>`+"\n",
			p.X, p.Y, colour(i), html.EscapeString(s.Name))
	}
	for _, s := range r.Sites {
		w := 6 + letterWidth*utf8.RuneCountInString(s.Name)
		for _, offset := range []image.Point{{9, -9}, {-9 - w, -9}, {-w / 2, -27}, {-w / 2, 9}, {5, -26}, {-5 - w, 8}} {
			box := image.Rect(0, 0, w, 18).Add(project(towns.Point{Lat: s.Lat, Lon: s.Lon})).Add(offset)
			if s.Unplaced || box.Min.X < 0 || box.Max.X > width || slices.ContainsFunc(taken, box.Overlaps) {
				continue
			}
			taken = append(taken, box)
			fmt.Fprintf(b,
				`<rect x="%d" y="%d" width="%d" height="18" rx="4" fill="#222"/><text x="%d" `+
					`y="%d" text-anchor="middle" fill="#fff">%s</text>`+"\n",
				box.Min.X, box.Min.Y, w, box.Min.X+w/2, box.Max.Y-5, html.EscapeString(s.Name))
			break
		}
	}
}
