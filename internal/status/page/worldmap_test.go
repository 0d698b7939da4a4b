package page

import (
	"fmt"
	"strings"
	"testing"
)

func TestArcsTakeTheShortWay(t *testing.T) {
	tokyo, newYork, london := Project([2]float64{35.68, 139.69}), Project([2]float64{40.71, -74.01}), Project([2]float64{51.51, -0.13})
	for _, tt := range []struct {
		name       string
		arc        arc
		overLondon bool
	}{
		{"Tokyo to New York", newArc(tokyo, newYork, "", 1), false},
		{"New York to Tokyo", newArc(newYork, tokyo, "", 1), false},
		{"Tokyo to London", newArc(tokyo, london, "", 1), true},
		{"London to New York", newArc(london, newYork, "", 1), true},
	} {
		overLondon := false
		for _, curve := range strings.Split(tt.arc.Path, "M")[1:] {
			var from, to, unused int
			if _, err := fmt.Sscanf(curve, "%d %dQ%d %d %d", &from, &unused, &unused, &unused, &to); err != nil {
				t.Fatalf("%s: cannot parse the path %q: %v", tt.name, tt.arc.Path, err)
			}
			overLondon = overLondon || (min(from, to) <= london.X && london.X <= max(from, to))
		}
		if overLondon != tt.overLondon {
			t.Errorf("%s: the path %q reaches London's longitude: %v, want %v", tt.name, tt.arc.Path, overLondon, tt.overLondon)
		}
	}
}
