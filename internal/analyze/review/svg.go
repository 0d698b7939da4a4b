package review

import (
	"fmt"
	"slices"

	"geodns/internal/analyze/forecast"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/coverage"
)

// minShaded is the fraction of a country's clients that must move for it to be coloured.
const minShaded = 0.1

// SVG draws the countries that move for the first name in d, in the colour of the site that they
// move to. after supplies the positions of the sites.
func (d *Diff) SVG(after *forecast.Model) []byte {
	if len(d.Names) == 0 || len(d.Names[0].Moves) == 0 {
		return coverage.MovesSVG("No clients move", nil, nil)
	}
	n := &d.Names[0]
	program := after.ZoneOf(string(zonefile.Apex(n.Name))).Program()
	var sites []coverage.Site
	shades, largest := map[string]coverage.Shade{}, map[string]float64{}
	for _, m := range n.Moves {
		at := slices.IndexFunc(sites, func(s coverage.Site) bool { return s.Name == m.gains })
		if at < 0 {
			at = len(sites)
			sites = append(sites, coverage.Site{Name: m.gains, Unplaced: true})
			for i := 0; program != nil && i < len(program.Sites); i++ {
				if s := &program.Sites[i]; s.Name == m.gains {
					sites[at].Lat, sites[at].Lon = s.Lat, s.Lon
					sites[at].Unplaced = !s.Placed
				}
			}
		}
		sites[at].Percent += m.Percent
		for _, c := range m.Countries {
			if c.part >= minShaded && c.part > largest[c.Country] {
				largest[c.Country] = c.part
				note := fmt.Sprintf("%s → %s (%.0f %%)", m.From, m.To, 100*c.part)
				shades[c.Country] = coverage.Shade{Site: at, Note: note, Partly: c.Partly}
			}
		}
	}
	return coverage.MovesSVG(fmt.Sprintf("%s %s: %.1f %% of %s move", n.Name, n.Type, n.Percent, d.WeighedBy), sites, shades)
}
