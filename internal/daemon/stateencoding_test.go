package daemon

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"geodns/internal/conditions"
	"geodns/internal/steer"
)

func TestEncodedZones(t *testing.T) {
	var e encodedZones
	all, r := conditions.SavedState{Spill: []conditions.Spilling{{}}}, rand.New(rand.NewPCG(1, 1))
	all.Zones = map[string][]steer.Memory{}
	for i := range 200 {
		for range r.IntN(3) {
			name := fmt.Sprintf("z%d.", r.IntN(5))
			if delete(all.Zones, name); r.IntN(2) == 0 {
				all.Zones[name] = []steer.Memory{{Rule: []byte{1}, Side: steer.Side{Step: fmt.Sprint(i)}}}
			}
		}
		e.update(all.Zones)
		want, _ := json.Marshal(all)
		if got, err := e.marshal(all); err != nil || string(got) != string(want) {
			t.Fatalf("got %s (%v), want %s", got, err, want)
		}
		if testing.AllocsPerRun(5, func() { e.update(all.Zones) }) > 0 {
			t.Fatal("unchanged zones were encoded again")
		}
	}
}
