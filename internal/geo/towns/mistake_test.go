package towns

import (
	"math"
	"slices"
	"testing"
)

// Right positions get no warning, and the usual mistakes lead back to them.
func TestLikelyMistake(t *testing.T) {
	for name, p := range map[string]Point{
		"New York": {40.71, -74.01}, "Ashburn": {39.04, -77.49}, "San Jose": {37.34, -121.89}, "Chicago": {41.88, -87.63}, "Dallas": {32.78, -96.8},
		"Miami": {25.76, -80.19}, "Seattle": {47.61, -122.33}, "Los Angeles": {34.05, -118.24}, "Toronto": {43.65, -79.38}, "São Paulo": {-23.55, -46.63},
		"Santiago": {-33.45, -70.67}, "Frankfurt": {50.11, 8.68}, "Amsterdam": {52.37, 4.9}, "Dublin": {53.35, -6.26}, "Madrid": {40.42, -3.7},
		"Stockholm": {59.33, 18.07}, "Mumbai": {19.07, 72.88}, "Johannesburg": {-26.2, 28.05}, "Sydney": {-33.87, 151.21}, "Tokyo": {35.68, 139.69},
	} {
		if text, _ := LikelyMistake(p, nil); text != "" {
			t.Errorf("LikelyMistake(%s) = %q, want no mistake", name, text)
		}
		for _, wrong := range []Point{{p.Lon, p.Lat}, {math.Abs(p.Lat), math.Abs(p.Lon)}} {
			if wrong == p || math.Abs(wrong.Lat) > 90 {
				continue
			}
			for _, countries := range [][]string{nil, {CountryAt(p)}} {
				// Without their sign, these are near other towns.
				if countries == nil && wrong.Lat == math.Abs(p.Lat) && slices.Contains([]string{"San Jose", "Dublin", "Miami", "Santiago"}, name) {
					continue
				}
				if text, meant := LikelyMistake(wrong, countries); text == "" || meant != p {
					t.Errorf("LikelyMistake(%s as %v, %v) = %q, %v; want the correction %v", name, wrong, countries, text, meant, p)
				}
			}
		}
	}
	// A site may serve another country, in which its mirror image happens to lie.
	if text, _ := LikelyMistake(Point{35.68, 139.69}, []string{"AU"}); text != "" {
		t.Errorf("LikelyMistake(Tokyo, AU) = %q, want no mistake", text)
	}
	for name, p := range map[string]Point{"Boardman": {45.84, -119.7}, "Kansas": {37.75, -97.82}, "Weihai": {37.51, 122.12}, "Svalbard": {78.2, 15.6}, "the Atlantic": {0, 0}} {
		if text, _ := LikelyMistake(p, []string{"DE"}); text != "" {
			t.Errorf("LikelyMistake(%s, DE) = %q, want no mistake", name, text)
		}
	}
}
