package towns

import (
	"math"
	"testing"

	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
)

// Together with the 800,000 octets allowed for world.bin, the embedded data must stay below 2 MB.
func TestFile(t *testing.T) {
	n := 0
	for code := range All() {
		if n++; country.Continent(code) == "" {
			t.Fatalf("%q is not a country", code)
		}
	}
	if len(embedded) >= 1_200_000 || n < 120_000 {
		t.Errorf("the file has %d towns in %d bytes, want at least 120,000 in under 1,200,000", n, len(embedded))
	}
}

func TestLocate(t *testing.T) {
	for _, tt := range []struct {
		code, subdivision, city string
		want                    Point
		basis                   Basis
	}{
		{"US", "ME", "Portland", Point{43.7, -70.3}, FromCity},
		{"US", "", "Portland", Point{45.5, -122.7}, FromCity},
		{"US", "OR", "Boardman", Point{45.8, -119.7}, FromCity},
		{"US", "NY", "new york", Point{40.7, -74}, FromCity},
		{"US", "", "Washington", Point{38.9, -77}, FromCity},
		{"US", "MO", "Saint Louis", Point{38.6, -90.2}, FromCity},
		{"CA", "QC", "Montreal", Point{45.5, -73.6}, FromCity},
		{"BR", "SP", "SAO PAULO", Point{-23.5, -46.6}, FromCity},
		{"BR", "TO", "Palmas", Point{-10.2, -48.3}, FromCity},
		{"DE", "HE", "Frankfurt", Point{50.1, 8.7}, FromCity},
		{"DE", "", "Duesseldorf", Point{51.2, 6.8}, FromCity},
		{"PL", "", "Lodz", Point{51.8, 19.5}, FromCity},
		{"IN", "KA", "Bangalore", Point{13, 77.6}, FromCity},
		{"US", "WA", "Boston", Point{47.5, -122.2}, FromSubdivision},
		{"AU", "WA", "", Point{-32, 115.9}, FromSubdivision},
		{"CA", "", "No Such Town", Point{44, -79.4}, FromCountry},
		{"EU", "", "", Point{49.8, 9.9}, FromCountry},
	} {
		p := place.Place{Country: tt.code, Subdivision: tt.subdivision, City: tt.city}
		p.Lat, p.Lon, p.Located = country.Centre(tt.code)
		if p = Locate(p); math.Hypot(p.Lat-tt.want.Lat, p.Lon-tt.want.Lon) > 0.3 || BasisOf(&p) != tt.basis {
			t.Errorf("Locate gave %v,%v by %s, want %+v", p.Lat, p.Lon, BasisOf(&p), tt)
		}
		if p.Lat++; Locate(p) != p || BasisOf(&p) != FromSource {
			t.Errorf("%v: the source's own position was not kept", tt)
		}
	}
}

func TestCountryAt(t *testing.T) {
	for at, want := range map[Point]string{
		{45.84, -119.7}: "US", {42.33, -83.05}: "US", {42.3, -83.02}: "CA", {1.35, 103.82}: "SG", {1.49, 103.74}: "MY",
		{22.32, 114.17}: "HK", {22.54, 114.06}: "CN", {48.58, 7.75}: "FR", {46.2, 6.14}: "CH",
		{-16.5, -180}: "FJ", {90, 0}: "SJ", {-90, 180}: "AQ", {0, 0}: "GH",
	} {
		if got := CountryAt(at); got != want {
			t.Errorf("%v is in %q, want %s", at, got, want)
		}
	}
}
