package explain

import (
	"slices"
	"strings"
	"testing"

	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// The report names full sites and the records skipped as a result. If all are full, it says that
// one is used anyway.
func TestSpread(t *testing.T) {
	const text = `$ORIGIN s.example.
$TTL 60
@ SOA ns1 h 1 2 3 4 5
  NS ns1
ns1 A 192.0.2.53
www A 192.0.2.1
www A 198.51.100.1
one._site TXT "v=site1; net=192.0.2.0/24; capacity=100"
two._node TXT "v=node2; addr=198.51.100.1; capacity=100"
www._steer TXT "v=steer2; check=none"
`
	table := networks(t)
	snap := serve(t, text, table, situation{})
	shares := func(one, two float64) {
		s := snap.Zones.Get([]byte("\x01s\x07example\x00")).With(func(b *steer.LiveProgram) {
			b.Cells = steer.NewMeters(1).Cells(b.Program)
			b.Spill = b.Spilled(map[steer.Unit]uint32{
				{Zone: "s.example.", Name: "one"}:             uint32(one * steer.Whole),
				{Zone: "s.example.", Name: "two", Node: true}: uint32(two * steer.Whole),
			})
		})
		snap.Zones = snap.Zones.With(snapshot.Change{Put: []*snapshot.Served{s}})
	}
	spread := func() (Step, Scope) {
		t.Helper()
		c := ask(t, snap, table, "www.s.example A 203.0.113.1 203.0.113.0/24").Choices[0]
		i := slices.IndexFunc(c.Steps, func(s Step) bool { return s.Step == "spread" })
		if i < 0 {
			t.Fatal("the spread step is missing")
		}
		return c.Steps[i], c.Scope
	}
	s, scope := spread()
	if len(s.In) != 2 || len(s.Out) != 0 || !strings.Contains(s.Note, "no site or node is over capacity") {
		t.Errorf("with nothing full, the spread step is %+v, want both records kept", s)
	}
	if scope.Length != 24 || !strings.Contains(scope.Why, "one network at a time") {
		t.Errorf("the scope is %+v, want /24, because networks are diverted one at a time", scope)
	}
	shares(0.001, 1)
	s, _ = spread()
	if len(s.In) != 1 || len(s.Out) != 1 || s.Out[0].Name != "192.0.2.1" || *s.Out[0].Takes != 1 || s.Out[0].Why != "spills 99 %: skipped for this client" {
		t.Errorf("with one node full, the spread step is %+v, want 192.0.2.1 skipped at 99 %%", s)
	}
	shares(0.001, 0.001)
	s, _ = spread()
	if len(s.In) != 2 || !strings.Contains(s.Note, "using one anyway") {
		t.Errorf("with all nodes full, the spread step is %+v, want both records kept anyway", s)
	}
}
