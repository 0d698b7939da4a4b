package netdistance

import (
	"math"
	"slices"
	"strings"
	"testing"

	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/geo/towns"
)

func TestTables(t *testing.T) {
	var want, got []string
	for c := range country.All() {
		want = append(want, c.Code)
	}
	for _, row := range exits {
		got = append(got, strings.Fields(row.countries)...)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Fatalf("exits must list every country once: %v", got)
	}
	got = slices.Sorted(strings.FieldsSeq(strings.Join(regions[:], " ")))
	if len(slices.Compact(got)) != len(got) {
		t.Error("a country is in two regions")
	}
	n := New()
	for a, h := range hubs {
		if in := towns.CountryAt(towns.Point{Lat: h.lat, Lon: h.lon}); in != h.country {
			t.Errorf("the position of hub %s is in %s, want %s", h.name, in, h.country)
		}
		for b, km := range n.between[a] {
			if km > 40_000 || km < 0.99*n.hubs[a].Km(n.hubs[b])-1 {
				t.Errorf("%s to %s: %.0f km is unreachable or shorter than a straight line", h.name, hubs[b].name, km)
			}
		}
	}
}

// Routes between cities are symmetric, and computing them does not allocate.
func TestSymmetric(t *testing.T) {
	n := New()
	var from []From
	var to []*Site
	for c := range country.All() {
		p := n.PlaceOf(c)
		p.Lat += 0.01
		if s := n.Site(towns.Point{Lat: p.Lat, Lon: p.Lon}); s.Country() == c.Code {
			from, to = append(from, n.From(&p)), append(to, s)
		}
	}
	a := 0
	allocs := testing.AllocsPerRun(len(from)-1, func() { // plus one run to warm up
		for b := range from {
			if there, back := from[a].Cost(to[b]), from[b].Cost(to[a]); !(math.Abs(there-back) < 0.01) {
				t.Fatalf("the cost from %s to %s is %f, and %f back; want the same", to[a].Country(), to[b].Country(), there, back)
			}
		}
		a++
	})
	if allocs > 0 || len(to) < 230 {
		t.Errorf("routing made %v allocations for %d countries, want 0 for at least 230", allocs, len(to))
	}
}

func TestTo(t *testing.T) {
	n := New()
	to := n.Site(towns.Point{Lat: 50.11, Lon: 8.68})
	germany, _ := country.Lookup("DE")
	for name, tt := range map[string]struct {
		from place.Place
		want Route
	}{
		"within a region":      {place.Place{Country: "GB", Lat: 51.51, Lon: -0.13}, Route{Km: 638}},
		"by cable":             {place.Place{Country: "US", Lat: 40.71, Lon: -74.01}, Route{Km: 75*kmPerMs + 638, Via: "New York"}},
		"no country":           {place.Place{Lat: 40.71, Lon: -74.01}, Route{Km: 6203}},
		"an unknown country":   {place.Place{Country: "QQ", Lat: 40.71, Lon: -74.01}, Route{Km: 6203}},
		"registered elsewhere": {place.Place{Country: "US", Lat: 51.51, Lon: -0.13}, Route{Km: 638}},
		"a whole country":      {n.PlaceOf(germany), Route{Km: 210, Home: true}},
	} {
		from := n.From(&tt.from)
		if got := from.To(to); math.Abs(got.Km-tt.want.Km) > 20 || got.Via != tt.want.Via || got.Home != tt.want.Home {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}
