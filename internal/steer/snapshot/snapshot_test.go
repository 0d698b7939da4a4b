package snapshot

import (
	"maps"
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/tests/harness/suite"
)

// name builds a wire-form name from labels.
func name(labels ...string) wire.Domain {
	var b []byte
	for _, l := range labels {
		b = append(append(b, byte(len(l))), l...)
	}
	return wire.Domain(append(b, 0))
}

var someLabels = rapid.SampledFrom([]string{"a", "b", "\x00", "*", "example"})

func drawName(t *rapid.T) string {
	labels := rapid.SliceOfN(someLabels, 0, 5).Draw(t, "labels")
	n := string(name(labels...))
	if rapid.IntRange(0, 20).Draw(t, "deep") == 0 {
		// Leave room for one more label, to query a subdomain.
		for len(n)+4 <= wire.MaxName {
			n = "\x01x" + n
		}
	}
	return n
}

// longest finds the longest matching zone by brute force.
func longest(zones map[string]*Served, asked string, above bool) (*Served, int) {
	if above {
		if asked == string(name()) {
			return nil, 0
		}
		s, label := longest(zones, asked[1+int(asked[0]):], false)
		if s == nil {
			return nil, 0
		}
		return s, label + 1
	}
	for label := 0; ; label++ {
		if s := zones[asked]; s != nil {
			return s, label
		}
		if asked == string(name()) {
			return nil, 0
		}
		asked = asked[1+int(asked[0]):]
	}
}

func compare(t rapid.TB, table *Table, zones map[string]*Served, names []string) {
	t.Helper()
	if table.Len() != len(zones) {
		t.Fatalf("%d zones, want %d", table.Len(), len(zones))
	}
	seen := map[string]*Served{}
	table.Each(func(s *Served) bool {
		if seen[string(s.Apex())] != nil {
			t.Fatalf("%q comes twice", s.Apex())
		}
		seen[string(s.Apex())] = s
		return true
	})
	if !maps.Equal(seen, zones) {
		t.Fatalf("the zones are %v, want %v", seen, zones)
	}
	var bits [2]uint64
	for apex, s := range zones {
		if table.Get([]byte(apex)) != s {
			t.Fatalf("Get(%q) finds another zone, or none", apex)
		}
		n := wire.Labels([]byte(apex))
		bits[n/64] |= 1 << (n % 64)
	}
	if table.labels != bits {
		t.Fatalf("numbers of labels %x, want %x", table.labels, bits)
	}
	for _, asked := range names {
		var n wire.Name
		n.Set([]byte(asked))
		for _, above := range []bool{false, true} {
			want, wantLabel := longest(zones, asked, above)
			if s, label := table.Find(&n, above); s != want || label != wantLabel {
				t.Fatalf("Find(%q, %t) = %v at %d, want %v at %d", asked, above, s, label, want, wantLabel)
			}
		}
		if _, there := zones[asked]; !there && table.Get([]byte(asked)) != nil {
			t.Fatalf("Get(%q) finds a zone", asked)
		}
	}
}

// TestTableEqualsMap derives tables from random earlier versions. Each must match a map with the
// same changes, and earlier versions must not change.
func TestTableEqualsMap(t *testing.T) {
	type version struct {
		table *Table
		zones map[string]*Served
	}
	rapid.Check(t, func(t *rapid.T) {
		versions := []version{{NewTable(), map[string]*Served{}}}
		var names []string
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			from := rapid.SampledFrom(versions).Draw(t, "from")
			zones := maps.Clone(from.zones)
			var c Change
			for range rapid.IntRange(0, 6).Draw(t, "removed") {
				n := drawName(t)
				names = append(names, n)
				c.Remove = append(c.Remove, wire.Domain(n))
				delete(zones, n)
			}
			for range rapid.IntRange(0, 12).Draw(t, "put") {
				n := drawName(t)
				names = append(names, n, "\x01x"+n)
				s := Unavailable(wire.Domain(n))
				c.Put = append(c.Put, s)
				zones[n] = s
			}
			versions = append(versions, version{from.table.With(c), zones})
		}
		for _, v := range versions {
			compare(t, v.table, v.zones, names)
		}
	})
}

// TestTableOfMany fills, empties and refills the buckets, using both small and large changes.
func TestTableOfMany(t *testing.T) {
	suite.Slow(t)
	random := suite.Rand(t, 4)
	table, zones := NewTable(), map[string]*Served{}
	var names []string
	for i := range 20_000 {
		names = append(names, string(name("host"+strconv.Itoa(i), []string{"example", "test", "a"}[i%3])))
	}
	old, oldZones := table, maps.Clone(zones)
	for step, size := range []int{1, 10, 5000, 20_000, 1, 30_000, 30_000, 10} {
		var c Change
		for range size {
			n := names[random.IntN(len(names))]
			if remove := step == 5 || random.IntN(3) == 0; remove {
				c.Remove = append(c.Remove, wire.Domain(n))
				delete(zones, n)
			}
		}
		for range size {
			n := names[random.IntN(len(names))]
			if step == 5 {
				break
			}
			s := Unavailable(wire.Domain(n))
			c.Put = append(c.Put, s)
			zones[n] = s
		}
		next := table.With(c)
		compare(t, next, zones, names[:200])
		compare(t, table, oldZones, names[:200])
		old, oldZones, table = table, maps.Clone(zones), next
	}
	if old == table {
		t.Fatal("With returned the same table, want a copy")
	}
}

func TestServed(t *testing.T) {
	z := compiled(t, name("example"))
	if s := Serve(z); s.Zone != z || s.Domain() != name("example") {
		t.Errorf("Serve: %v at %q", s.Zone, s.Apex())
	}
	if s := Unavailable(name("example")); s.Zone != nil || s.Domain() != name("example") {
		t.Errorf("Vacant: %v at %q", s.Zone, s.Apex())
	}
	if n := New().Zones.Len(); n != 0 {
		t.Errorf("a new Snapshot has %d zones", n)
	}
}

func compiled(t testing.TB, apex wire.Domain) *zone.Zone {
	t.Helper()
	b := zone.NewBuilder()
	b.Add(&wire.RR{Owner: []byte(apex), Type: wire.TypeSOA, TTL: 60, Data: append([]byte("\x00\x00"), make([]byte, 20)...)})
	b.Add(&wire.RR{Owner: []byte(apex), Type: wire.TypeNS, TTL: 60, Data: []byte{0}})
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("cannot build the zone: %v", problems)
	}
	return z
}

// many returns a table of n zones.
func many(n int) *Table {
	var c Change
	for i := range n {
		c.Put = append(c.Put, Unavailable(name("zone"+strconv.Itoa(i), "example")))
	}
	return NewTable().With(c)
}

// Neither Find nor Get may allocate.
func TestFindAllocatesNothing(t *testing.T) {
	table := many(1000)
	var n wire.Name
	n.Set([]byte(name("www", "zone7", "example")))
	found := 0
	if allocs := testing.AllocsPerRun(100, func() {
		if s, _ := table.Find(&n, false); s != nil {
			found++
		}
		if s, _ := table.Find(&n, true); s != nil {
			found++
		}
		if table.Get(n.Suffix(1)) != nil {
			found++
		}
	}); allocs != 0 || found == 0 {
		t.Errorf("%v allocations, %d found", allocs, found)
	}
}

// Adding, replacing or removing one of 100,000 zones allocates at most 40 KB, as measured by
// TotalAlloc.
func TestChangeBudget(t *testing.T) {
	table := many(100_000)
	changes := map[string]func(i int) Change{
		"new": func(i int) Change {
			return Change{Put: []*Served{Unavailable(name("new"+strconv.Itoa(i), "example"))}}
		},
		"exchanged": func(i int) Change {
			return Change{Put: []*Served{Unavailable(name("zone"+strconv.Itoa(i), "example"))}}
		},
		"gone": func(i int) Change { return Change{Remove: []wire.Domain{name("zone"+strconv.Itoa(i), "example")}} },
	}
	var before, after runtime.MemStats
	for what, change := range changes {
		for i := range 50 {
			c := change(i)
			runtime.ReadMemStats(&before)
			next := table.With(c)
			runtime.ReadMemStats(&after)
			if next == table {
				t.Fatal("no new table")
			}
			if n := after.TotalAlloc - before.TotalAlloc; n > 40<<10 {
				t.Errorf("%s: %d octets", what, n)
			}
		}
	}
}

func BenchmarkChange(b *testing.B) {
	table := many(100_000)
	names := make([]wire.Domain, 1024)
	for i := range names {
		names[i] = name("zone"+strconv.Itoa(i*97), "example")
	}
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		table = table.With(Change{Put: []*Served{Unavailable(names[i%len(names)])}})
		i++
	}
	if table.Len() != 100_000 {
		b.Fatalf("the table has %d zones, want 100,000", table.Len())
	}
}

func BenchmarkFind(b *testing.B) {
	table := many(100_000)
	names := make([]wire.Name, 1<<12)
	for i := range names {
		names[i].Set([]byte(name("www", "zone"+strconv.Itoa(rand.IntN(100_000)), "example")))
	}
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		if s, _ := table.Find(&names[i&(len(names)-1)], false); s == nil {
			b.Fatal("Find missed a zone that is in the table")
		}
		i++
	}
}

func TestTableCountsRecords(t *testing.T) {
	a, b := compiled(t, name("a")), compiled(t, name("b"))
	table := NewTable()
	for _, step := range []struct {
		name   string
		change Change
		want   int
	}{
		{"adding", Change{Put: []*Served{Serve(a), Serve(b)}}, a.Records() + b.Records()},
		{"replacing", Change{Put: []*Served{Unavailable(a.Domain())}}, b.Records()},
		{"removing", Change{Remove: []wire.Domain{a.Domain(), b.Domain()}}, 0},
	} {
		table = table.With(step.change)
		if got := table.Records(); got != step.want {
			t.Errorf("after %s, Records() = %d, want %d", step.name, got, step.want)
		}
	}
}
