package zone

import (
	"slices"
	"strconv"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

// Diff needs the index only around an edit, whatever the zone's size, and even if a name's records
// are not adjacent in the file.
func TestDiffReadsSequentially(t *testing.T) {
	for _, size := range []struct{ names, passes int }{{100, 1}, {50_000, 1}, {2000, 2}} {
		list := basics(name("example"))
		for i := range size.names * size.passes {
			list = append(list, rr(name(strconv.Itoa(i%size.names), "example"), wire.TypeA, 60, address(i)))
		}
		old := compile(t, NewBuilder(), list)
		list[50] = rr(name("new", "example"), wire.TypeA, 60, address(0))
		d := differ{old: old, new: compile(t, NewBuilder(), list)}
		lookups := eachDifferent(d.old, d.new, d.compare)
		if len(d.Del) != 1 || len(d.Add) != 1 || lookups > 10+len(old.chunks) {
			t.Errorf("%+v: %d removed, %d added, %d look-ups", size, len(d.Del), len(d.Add), lookups)
		}
	}
}

// Diff is exact between any two versions, whether they were built in different orders or share an
// arena that holds the nodes of other versions.
func TestDiffOfRandomVersions(t *testing.T) {
	r := suite.Rand(t, 2)
	var hosts []wire.RR
	versions := []*Zone{compile(t, NewBuilder(), basics(name("example")))}
	for i := range 300 {
		hosts = slices.DeleteFunc(hosts, func(wire.RR) bool { return r.IntN(60) == 0 })
		hosts = slices.Insert(hosts, r.IntN(len(hosts)+1), rr(name(strconv.Itoa(r.IntN(50)), "example"), wire.TypeA, 60, address(i)))
		fresh := compile(t, NewBuilder(), append(basics(name("example")), hosts...))
		from := versions[max(0, len(versions)-1-r.IntN(6))]
		for _, to := range []*Zone{fresh, versions[len(versions)-1]} {
			got, err := from.Apply(Diff(from, to))
			if err != nil || dump(got) != dump(to) {
				t.Fatalf("step %d: applying %v does not give the new version: %v", i, Diff(from, to), err)
			}
			versions = append(versions, got)
		}
		versions = slices.Insert(versions, len(versions)-r.IntN(2), fresh)
	}
}
