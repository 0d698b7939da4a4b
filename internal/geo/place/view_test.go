package place

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
)

func TestFindAllocations(t *testing.T) {
	table := (&naive{networks: []naiveNetwork{
		{netip.MustParsePrefix("192.0.2.0/24"), 1},
		{netip.MustParsePrefix("2001:db8::/32"), 2},
		{netip.MustParsePrefix("2001:db8::1/128"), 3},
	}}).table()
	v := table.View([]uint32{0, 1, 2, 3})
	var sum uint32
	if n := testing.AllocsPerRun(1000, func() {
		a, _ := v.Find4(0xc0000201)
		b, _ := v.Find6(0x20010db8<<32, 1)
		c, _ := v.Find6(0x20010db8<<32, 2)
		sum += a + b + c
	}); n != 0 {
		t.Errorf("the look-ups made %v allocations, want 0", n)
	}
	if sum != 1001*6 {
		t.Errorf("the classes found add up to %d, want 6006", sum)
	}
}

// A View with one class is tiny, regardless of the Table's size.
func TestViewOneClass(t *testing.T) {
	table := largeTable(10_000, 20_000)
	v := table.View(make([]uint32, table.Len()))
	if v.Size() > 64 {
		t.Errorf("an empty view takes %d bytes, want at most 64", v.Size())
	}
	if class, scope := v.Find4(0x01020304); class != 0 || scope != 0 {
		t.Errorf("Find4 in an empty view = class %d, scope %d; want 0, 0", class, scope)
	}
	if class, scope := v.Find6(0x20010db8<<32, 5); class != 0 || scope != 0 {
		t.Errorf("Find6 in an empty view = class %d, scope %d; want 0, 0", class, scope)
	}
}

// The memory use of Views and Tables is proportional to the number of ranges.
func TestSizes(t *testing.T) {
	table := largeTable(100_000, 20_000)
	v := table.View(fourClasses(table))
	four, six := v.Ranges()
	if got, limit := v.Size(), 8*four+12*six+8<<17+64; got > limit {
		t.Errorf("a view of %d + %d ranges takes %d octets, more than %d", four, six, got, limit)
	}
	for _, v := range []*View{v, table.ByPlace()} {
		if cap(v.four.bounds) > len(v.four.bounds)*9/8 || cap(v.six.starts) > len(v.six.starts)*9/8 || cap(v.six.classes) > len(v.six.classes)*9/8 {
			t.Errorf("the lists have room for %d and %d bounds but hold %d and %d, want at most an eighth unused", cap(v.four.bounds), cap(v.six.starts), len(v.four.bounds), len(v.six.starts))
		}
	}
	four, six = table.Ranges()
	if got, limit := table.Size(), 8*four+12*six+8<<17+64+24*table.Len(); got > limit {
		t.Errorf("a table of %d + %d ranges takes %d octets, more than %d", four, six, got, limit)
	}
}

// Table.View requires a class for every place.
func TestViewWrong(t *testing.T) {
	table := (&naive{}).table()
	defer func() {
		if recover() == nil {
			t.Error("View accepted too few classes, want a panic")
		}
	}()
	table.View(nil)
}

// Find handles invalid and IPv4-mapped addresses.
func TestFindForms(t *testing.T) {
	table := (&naive{networks: []naiveNetwork{
		{netip.MustParsePrefix("192.0.2.0/24"), 1},
		{netip.MustParsePrefix("::/0"), 2},
	}}).table()
	for _, tt := range []struct {
		addr  netip.Addr
		asn   uint32
		scope int
	}{
		{netip.Addr{}, 0, 0},
		{netip.MustParseAddr("192.0.2.7"), 1, 24},
		{netip.MustParseAddr("::ffff:192.0.2.7"), 1, 24},
		{netip.MustParseAddr("::192.0.2.7"), 2, 0},
		{netip.MustParseAddr("fe80::1%eth0"), 2, 0},
		{netip.MustParseAddr("192.0.3.0"), 0, 24},
		{netip.MustParseAddr("0.0.0.0"), 0, 1},
	} {
		place, scope := table.Find(tt.addr)
		if p := table.Place(place); p.ASN != tt.asn || scope != tt.scope {
			t.Errorf("%v: AS%d/%d, want AS%d/%d", tt.addr, p.ASN, scope, tt.asn, tt.scope)
		}
	}
}

func TestSourceNames(t *testing.T) {
	for s, want := range map[Source]string{Nowhere: "no source", Networks: "own networks", Database: "database", BuiltIn: "built-in world", Whois: "whois", FirstFeed + 1: "geofeed", 99: "source 99"} {
		if got := fmt.Sprint(s); got != want {
			t.Errorf("%d is %q, want %q", s, got, want)
		}
	}
}

// Places survive packing and can be retrieved by number.
func TestPlaces(t *testing.T) {
	want := []Place{
		{},
		{Country: "US", Continent: "NA", Subdivision: "CA", City: "Paso Robles", Lat: 35.6266, Lon: -120.691, Located: true, ASN: 4294967295, Source: Database},
		{Country: "US", Continent: "NA", Subdivision: "CA", City: "Paso Robles", Source: Networks},
		{Lat: -90, Lon: 180, Located: true, Source: BuiltIn},
		{Subdivision: "A"},
		{Located: true}, // distinct from the unknown place
	}
	b := NewBuilder()
	for range 2 {
		for i, p := range want {
			if n := b.Place(p); n != uint32(i) {
				t.Errorf("%+v is number %d, want %d", p, n, i)
			}
		}
	}
	if b.Len() != len(want) {
		t.Errorf("there are %d, want %d", b.Len(), len(want))
	}
	info := Info{Source: Database, Type: "test"}
	table := b.Table(info)
	var all []Place
	for _, p := range table.Each() {
		all = append(all, p)
	}
	if !slices.Equal(all, want) {
		t.Errorf("the table has the places %+v, want %+v", all, want)
	}
	for i := range table.Each() {
		if i == 1 {
			break
		}
	}
	got := table.Describe()
	got[0].Type = "changed"
	if got := table.Describe(); len(got) != 1 || got[0] != info {
		t.Errorf("Describe() = %+v, want only %+v", got, info)
	}
}

// Ranges returns the number of IPv4 and IPv6 ranges.
func (v *View) Ranges() (four, six int) {
	return len(v.four.bounds), len(v.six.starts) + len(v.six.subs) - max(len(v.six.lists)-1, 0)
}

// Ranges returns the number of IPv4 and IPv6 ranges.
func (t *Table) Ranges() (four, six int) { return t.all.Ranges() }

// Size returns the Table's memory use in bytes, excluding city names.
func (t *Table) Size() int { return t.all.Size() + 16*len(t.places) }
