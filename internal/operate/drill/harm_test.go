package drill

import (
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer/world"
)

const harmZone = `wide A 192.0.2.10
wide A 198.51.100.21
wide A 198.51.100.22
wide._steer TXT "v=steer1; check=web"
`

// withFaults returns a World in which London and some other addresses are down, or busy.
func withFaults(w world.World, down []string, busy bool) *world.World {
	var table health.Table
	for z := range w.Zones.Each {
		for i, x := range z.Steering.Targets {
			fails := slices.Contains(down, x.Name())
			isUp := !fails && !strings.HasPrefix(x.Name(), "192.0.2.")
			table.Set(health.StateOf(isUp), false, health.AgentRequest{Slot: uint32(i), Share: health.WholeShare})
			table.SetMark(health.Busy, uint32(i), fails && busy)
		}
	}
	w.Verdicts = table.Verdicts()
	return &w
}

func TestOnlyUnplannedHarmEndsADrill(t *testing.T) {
	th := open(t, stageZone+soloZone+harmZone)
	plan, err := th.runner.Plan(Site{Name: "lon"}, nil, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		what, down string
		busy       bool
		want       string
	}{
		{"only the planned loss", "", false, ""},
		{"a name that London never served", "198.51.100.80", false, ""},
		{"one survivor of two", "198.51.100.21", false, ""},
		{"both survivors", "198.51.100.21 198.51.100.22", false, "wide.c.example. A has lost its remaining nodes"},
		{"an overload", "198.51.100.21", true, "wide.c.example. A has an overloaded node"},
	} {
		w := withFaults(*th.up, strings.Fields(tt.down), tt.busy)
		if got := newLookout(plan.scene).findHarm(w, time.Now()); got != tt.want {
			t.Errorf("%s: the harm is %q, want %q", tt.what, got, tt.want)
		}
	}
}
