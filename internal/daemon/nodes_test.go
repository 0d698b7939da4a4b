package daemon

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/operate/overview"
	"geodns/internal/server/control"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/world"
)

// A truncated list of names must be the start of the full one, in whatever order they are visited.
func TestTruncatedNames(t *testing.T) {
	l := openLibrary(t)
	serveText(t, &instance{publisher: l.Publisher}, "a.example.", "$GENERATE 1-9 n$ A 192.0.2.1\n$GENERATE 1-9 n$._steer TXT v=steer1")
	z := l.holder.Load().Zones.Get([]byte(libraryApex))
	listed := func(limit int) (n control.Nodes) {
		list := nameList{names{limit: limit}, names{limit: limit}}
		for _, r := range slices.Backward(z.Steering.Rules()) {
			list.visit("a.example.", z, r, z.Steering.Census(r, nil, steer.NewChooser()))
		}
		list.addTo(&n)
		return n
	}
	if got, all := listed(2), listed(100); got.NamesAll != 9 || !reflect.DeepEqual(got.Names, all.Names[:2]) {
		t.Errorf("got %v of %d, want the first two of %v", got.Names, got.NamesAll, all.Names)
	}
}

// The status lists the most urgent failovers, and allocates little for the other zones.
func TestStatusOfManyZones(t *testing.T) {
	const zones, budget = 1000, 22
	k := conditions.New(world.NewCurrent(), conditions.Options{})
	d := &instance{publisher: publish.New(k, publish.Options{})}
	for i := range zones {
		serveText(t, d, fmt.Sprintf("z%d.example.", i), `db A 192.0.2.1
db A 192.0.2.2
lon._site TXT "v=site1; net=192.0.2.1/32`+map[int]string{499: "; drain=yes"}[i]+`"
nyc._site TXT "v=site1; net=192.0.2.2/32"
db._steer TXT "v=steer1; policy=failover; order=lon,nyc"`)
	}
	if got, all := k.UrgentSides(3); all != zones || got[0].Zone != "z499.example." || !slices.Equal(got, activeSides(k)[:3]) {
		t.Errorf("got %v of %d", got, all)
	}
	in := overview.Input{World: k.World(), Status: &control.Status{}, Meter: &overview.Meter{}}
	if n := testing.AllocsPerRun(5, func() { k.UrgentSides(3); overview.Incidents(&in) }) / zones; n > budget {
		t.Errorf("%v allocations per zone, want at most %d", n, budget)
	}
}
