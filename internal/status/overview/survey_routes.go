package overview

import (
	"cmp"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/geo/place"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

type region struct {
	control.Region
	client *place.Place
}

// regions returns one typical client for each inhabited continent.
func regions() []region {
	at := func(code, name, city, country string, lat, lon float64) region {
		return region{
			control.Region{Code: code, Name: name, City: city},
			&place.Place{Continent: code, Country: country, Lat: lat, Lon: lon, Located: true},
		}
	}
	return []region{
		at("EU", "Europe", "Frankfurt", "DE", 50.11, 8.68),
		at("AF", "Africa", "Lagos", "NG", 6.45, 3.39),
		at("NA", "N. America", "Chicago", "US", 41.88, -87.63),
		at("SA", "S. America", "São Paulo", "BR", -23.55, -46.63),
		at("AS", "Asia", "Hong Kong", "HK", 22.32, 114.17),
		at("OC", "Oceania", "Sydney", "AU", -33.87, 151.21),
	}
}

// route fills in a name's Routes, and records which sites took over clients from which.
func (bd *builder) route(n *name) {
	if !n.census.Writer && !n.census.AllSteady() {
		for usual, now := range report.Moves(bd.chooser, n.inputs, n.rule, n.census.Type) {
			to := bd.sitesOf(now)
			for _, from := range where(bd.sitesOf(usual), func(x *site) bool { return !slices.Contains(to, x) }) {
				for _, x := range to {
					from.movedTo = lists.AppendNew(from.movedTo, x)
					from.movedOf = lists.AppendNew(from.movedOf, n)
				}
			}
		}
	}
	if !n.rule.Ranks() {
		n.Routes = []control.Route{bd.routeAt(n, nil)}
		return
	}
	n.Routes = lists.Map(regions(), func(r region) control.Route { return bd.routeAt(n, r.client) })
}

func (bd *builder) sitesOf(uses []steer.Member) (sites []*site) {
	for _, u := range uses {
		if u.Site != nil {
			sites = lists.AppendNew(sites, bd.site(u.Site))
		}
	}
	return sites
}

func (bd *builder) routeAt(n *name, client *place.Place) control.Route {
	to := bd.destinations(n, n.inputs, client)
	if n.census.Writer {
		return control.Route{To: to} // any node may be the writer
	}
	usual := bd.destinations(n, n.inputs.Program.AllUp(), client)
	if slices.Equal(to, usual) {
		return control.Route{To: to}
	}
	return control.Route{To: to, Usual: usual}
}

func (bd *builder) destinations(n *name, m *steer.Inputs, client *place.Place) []string {
	labels := []string{}
	for _, u := range report.Destinations(bd.chooser, m, n.rule, n.census.Type, client) {
		switch {
		case u.Site != nil:
			labels = append(labels, u.Site.Name)
		case u.Node != nil:
			labels = append(labels, u.Node.Name)
		default:
			labels = append(labels, cmp.Or(u.Host, u.Addr.String()))
		}
	}
	slices.Sort(labels)
	return slices.Compact(labels)
}
