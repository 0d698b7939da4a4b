package daemon

import (
	"reflect"
	"slices"
	"testing"

	"geodns/internal/control"
	"geodns/internal/steer"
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
