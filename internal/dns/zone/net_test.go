package zone

import (
	"testing"

	"pgregory.net/rapid"

	"geodns/internal/dns/wire"
)

// Undoing any sequence of changes restores the original records, TTLs and SOA.
func TestNet(t *testing.T) {
	apex := name("example")
	rapid.Check(t, func(t *rapid.T) {
		b := NewBuilder()
		draw := func(serial uint32) *Zone {
			list := []wire.RR{rr(apex, wire.TypeSOA, someTTL.Draw(t, "SOA's TTL"), soa(serial)), rr(apex, wire.TypeNS, 3600, name("ns1"))}
			for _, owner := range []string{name("a", "example"), name("b", "example"), name("*", "example")} {
				ttl := someTTL.Draw(t, "TTL")
				for n := range rapid.IntRange(0, 3).Draw(t, "records") {
					list = append(list, rr(owner, wire.TypeA, ttl, address(n)))
				}
				if rapid.Bool().Draw(t, "PTR") {
					list = append(list, rr(owner, wire.TypePTR, ttl, mixedCase.Draw(t, "target")))
				}
			}
			return compile(t, b, list)
		}
		versions := []*Zone{draw(1)}
		var net Net
		for range rapid.IntRange(0, 4).Draw(t, "changes") {
			last := versions[len(versions)-1]
			next := draw(last.Serial() + 1)
			net.Add(Diff(last, next))
			versions = append(versions, next)
		}
		first, last := versions[0], versions[len(versions)-1]
		c := net.Undo()
		if len(versions) == 1 && !c.Empty() {
			t.Fatalf("Undo without any change = %v, want nothing", c)
		}
		back, err := last.Apply(c)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := dump(back), dump(first); got != want {
			t.Fatalf("got\n%s\nwant\n%s", got, want)
		}
		there, err := first.Apply(net.Changes())
		if err != nil || dump(there) != dump(last) {
			t.Fatalf("%v: got\n%s\nwant\n%s", err, dump(there), dump(last))
		}
	})
}

// A record that is added and then removed does not appear in the net change.
func TestNetForgets(t *testing.T) {
	var net Net
	www, old := rr(name("www"), wire.TypeA, 60, address(1)), rr(name("old"), wire.TypeA, 60, address(2))
	net.Add(&Changeset{Del: []wire.RR{old}, Add: []wire.RR{www}})
	net.Add(&Changeset{Del: []wire.RR{www}, Add: []wire.RR{old}})
	if c := net.Undo(); !c.Empty() {
		t.Errorf("Undo of two changes that cancel out = %v, want nothing", c)
	}
}
