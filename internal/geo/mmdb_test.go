package geo

import (
	"errors"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/oschwald/maxminddb-golang/v2"

	"geodns/internal/geo/place"
)

// centre implements Options.Centre for two countries.
func centre(country string) (lat, lon float64, ok bool) {
	switch country {
	case "GB":
		return 54, -2, true
	case "US":
		return 39.5, -98.25, true
	}
	return 0, 0, false
}

func london() Place {
	return Place{Country: "GB", Continent: "EU", Subdivision: "ENG", City: "London", Lat: 51.5, Lon: -0.125, Located: true, Source: Database}
}

func linköping() Place {
	return Place{Country: "SE", Continent: "EU", Subdivision: "E", City: "Linköping", Lat: 58.41, Lon: 15.62, Located: true, Source: Database}
}

func milton() Place {
	return Place{Country: "US", Continent: "NA", Subdivision: "WA", City: "Milton", Lat: 47.25, Lon: -122.31, Located: true, Source: Database}
}

func japan() Place {
	return Place{Country: "JP", Continent: "AS", Lat: 35.5, Lon: 139.25, Located: true, Source: Database}
}

// with returns p with its AS number set.
func with(p Place, asn uint32) Place {
	p.ASN = asn
	return p
}

// Every MaxMind layout with location data is supported.
func TestLayouts(t *testing.T) {
	type places map[string]Place
	for file, want := range map[string]places{
		"GeoIP2-City": {"81.2.69.142": london(), "89.160.20.112": linköping(), "216.160.83.56": milton(), "10.0.0.1": {}, "2001:db8::": {}},
		"GeoLite2-City": {
			"81.2.69.142": london(), "89.160.20.112": linköping(), "216.160.83.56": milton(),
			"2001:218::1": japan(),
		},
		"GeoIP2-Country": {
			"81.2.69.142":   {Country: "GB", Continent: "EU", Lat: 54, Lon: -2, Located: true, Source: Database},
			"89.160.20.112": {Country: "SE", Continent: "EU", Source: Database}, // a country without a known centre
		},
		"GeoLite2-Country":            {"216.160.83.56": {Country: "US", Continent: "NA", Lat: 39.5, Lon: -98.25, Located: true, Source: Database}},
		"GeoLite2-ASN":                {"1.128.0.1": {ASN: 64503, Source: Database}, "2a00:1::": {ASN: 65001, Source: Database}},
		"GeoIP2-ISP":                  {"1.128.0.1": {ASN: 64503, Source: Database}, "1.0.128.1": {}},
		"GeoIP2-Enterprise":           {"89.160.20.112": with(linköping(), 64501), "216.160.83.56": with(milton(), 64502)},
		"GeoIP2-Precision-Enterprise": {"81.2.69.142": london(), "89.160.20.112": with(linköping(), 64501)},
	} {
		name := database(t, file)
		table, err := Load(Options{Databases: []string{name}, verbatim: true, Centre: centre})
		if err != nil {
			t.Error(err)
			continue
		}
		for addr, place := range want {
			n, _ := table.Find(netip.MustParseAddr(addr))
			if got := table.Place(n); got != place {
				t.Errorf("%s: %s is at %+v, want %+v", file, addr, got, place)
			}
		}
		info := table.Describe()
		if len(info) != 1 || info[0].Source != Database || info[0].Built.Year() != 2026 || info[0].Networks == 0 ||
			info[0].File != name || info[0].Type != file {
			t.Errorf("%s is described as %+v, want one database with its file name and metadata", file, info)
		}
	}
}

// A Table matches the library's look-ups on both sides of every network boundary, and IPv4 aliases
// do not leak into IPv6.
func TestEqualsReader(t *testing.T) {
	for _, name := range []string{"GeoIP2-City", "GeoLite2-ASN", "GeoIP2-Enterprise"} {
		table, err := Load(Options{Databases: []string{database(t, name)}, verbatim: true})
		if err != nil {
			t.Fatal(err)
		}
		reader, err := maxminddb.Open(database(t, name))
		if err != nil {
			t.Fatal(err)
		}
		aliases := []netip.Prefix{netip.MustParsePrefix("2002::/16"), netip.MustParsePrefix("2001::/32"), netip.MustParsePrefix("::/96")}
		n := 0
		for r := range reader.Networks() {
			last := lastOf(r.Prefix())
			for _, a := range []netip.Addr{r.Prefix().Addr().Prev(), r.Prefix().Addr(), last, last.Next()} {
				if !a.IsValid() || a.Is4In6() || slices.ContainsFunc(aliases, func(p netip.Prefix) bool { return p.Contains(a) }) {
					continue
				}
				n++
				at, _ := table.Find(a)
				if got, want := table.Place(at), readPlace(t, reader, a); got.Country != want.Country || got.ASN != want.ASN || math.Abs(got.Lat-want.Lat) > 1e-6 {
					t.Fatalf("%s: %v is at %+v, want %+v", name, a, got, want)
				}
			}
		}
		if n < 50 {
			t.Errorf("%s: only %d addresses were compared", name, n)
		}
		for _, a := range []string{"2002:5102:458e::1", "2001:0:5102:458e::", "::81.2.69.142"} {
			if at, _ := table.Find(netip.MustParseAddr(a)); at != 0 {
				t.Errorf("%s: the unlisted address %s is at %+v, want no place", name, a, table.Place(at))
			}
		}
		if err := reader.Close(); err != nil {
			t.Error(err)
		}
	}
}

// readPlace decodes a place using reflection, as most programs do.
func readPlace(t *testing.T, reader *maxminddb.Reader, a netip.Addr) (p Place) {
	var r struct {
		Country struct {
			ISO string `maxminddb:"iso_code"`
		} `maxminddb:"country"`
		Registered struct {
			ISO string `maxminddb:"iso_code"`
		} `maxminddb:"registered_country"`
		Location struct {
			Lat float64 `maxminddb:"latitude"`
		} `maxminddb:"location"`
		ASN    uint32 `maxminddb:"autonomous_system_number"`
		Traits struct {
			ASN uint32 `maxminddb:"autonomous_system_number"`
		} `maxminddb:"traits"`
	}
	if err := reader.Lookup(a).Decode(&r); err != nil {
		t.Fatal(err)
	}
	p = Place{Country: r.Country.ISO, ASN: max(r.ASN, r.Traits.ASN), Lat: r.Location.Lat}
	if p.Country == "" {
		p.Country = r.Registered.ISO
	}
	return p
}

// A file is rejected wherever it is truncated.
func TestTruncated(t *testing.T) {
	content := read(t, database(t, "GeoLite2-City"))
	for n := 0; n < len(content)-1; n += 1 + n/20 {
		if _, err := readDatabase("f", Database, slices.Clone(content[:n]), Options{}); err == nil {
			t.Errorf("a database cut to %d of %d bytes was accepted, want an error", n, len(content))
		}
	}
	// Simulate a partly overwritten file: new content followed by old content.
	other := read(t, database(t, "GeoIP2-Enterprise"))
	for _, n := range []int{len(content) / 2, len(content) * 3 / 4, len(content) - 1000} {
		if _, err := readDatabase("f", Database, append(slices.Clone(other[:n]), content[n:]...), Options{}); err == nil {
			t.Errorf("two databases spliced at byte %d were accepted, want an error", n)
		}
	}
}

func read(t testing.TB, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestUnreadable(t *testing.T) {
	dir := t.TempDir()
	empty := filepath.Join(dir, "empty.mmdb")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	huge := filepath.Join(dir, "huge.mmdb")
	if err := os.WriteFile(huge, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(huge, maxFile+1); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		o    Options
		want string
	}{
		{Options{Databases: []string{empty}}, empty + ": the file is empty; download it again"},
		{Options{Databases: []string{huge}}, "use a smaller file"},
		{Options{Databases: []string{dir}}, dir + ": not a regular file"},
		{Options{Networks: filepath.Join(dir, "none.csv")}, "none.csv: cannot read file: file not found; correct the path"},
		{Options{BuiltIn: func() (World, error) { return World{}, errors.New("no world") }}, "no world; reinstall geodns"},
		{Options{BuiltIn: worldOf(Range{First: netip.MustParseAddr("1.0.0.9"), Last: netip.MustParseAddr("1.0.0.1")})}, "range at 1.0.0.2 out of order"},
		{Options{BuiltIn: worldOf(
			Range{First: netip.MustParseAddr("1.0.0.0"), Last: netip.MustParseAddr("255.255.255.255")},
			Range{First: netip.MustParseAddr("0.0.0.0"), Last: netip.MustParseAddr("0.0.0.0")})}, "out of order"},
		{Options{BuiltIn: worldOf(
			Range{First: netip.MustParseAddr("1::"), Last: netip.MustParseAddr("2::")},
			Range{First: netip.MustParseAddr("2::"), Last: netip.MustParseAddr("3::")})}, "out of order"},
	} {
		if _, err := Load(tt.o); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("error is %v, want one with %q", err, tt.want)
		}
	}
}

// Range is an inclusive address range within one family.
type Range struct {
	First, Last netip.Addr
	Country     string
}

func worldOf(ranges ...Range) func() (World, error) {
	w := World{Type: "test", Places: []Place{{}}}
	for _, r := range ranges {
		w.Places = append(w.Places, Place{Country: r.Country})
	}
	family := func(four bool) Segments {
		return Segments{Starts: func(yield func(place.Key, uint16) bool) {
			for i, r := range ranges {
				if r.First.Is4() != four {
					continue
				}
				next := r.Last.Next()
				gap := next.IsValid() && (i+1 == len(ranges) || ranges[i+1].First != next)
				if !yield(place.KeyOf(r.First), uint16(i+1)) || gap && !yield(place.KeyOf(next), 0) {
					return
				}
			}
		}}
	}
	w.Four, w.Six = family(true), family(false)
	return func() (World, error) { return w, nil }
}

// The built-in data is used if there is no database, and missing fields are derived from the
// country.
func TestBuiltIn(t *testing.T) {
	table, err := Load(Options{
		BuiltIn:   worldOf(Range{netip.MustParseAddr("1.0.0.0"), netip.MustParseAddr("1.0.0.255"), "gb"}, Range{netip.MustParseAddr("1.0.1.0"), netip.MustParseAddr("1.0.1.255"), "??"}),
		Centre:    centre,
		Continent: func(country string) string { return map[string]string{"GB": "EU"}[country] },
	})
	if err != nil {
		t.Fatal(err)
	}
	at, scope := table.Find(netip.MustParseAddr("1.0.0.7"))
	if want := (Place{Country: "GB", Continent: "EU", Lat: 54, Lon: -2, Located: true, Source: BuiltIn}); table.Place(at) != want || scope != 24 {
		t.Errorf("it is at %+v/%d, want %+v", table.Place(at), scope, want)
	}
	if at, _ := table.Find(netip.MustParseAddr("1.0.1.7")); at != 0 {
		t.Errorf("a range with an invalid country is at %+v, want no place", table.Place(at))
	}
	if info := table.Describe(); len(info) != 1 || info[0] != (Info{Source: BuiltIn, Type: "test", Networks: 2}) {
		t.Errorf("Describe() = %+v, want the built-in source with 2 networks", info)
	}
	// With no source at all, everything is unknown.
	table, err = Load(Options{})
	if err != nil || table.Len() != 1 || len(table.Describe()) != 0 || table.Place(0) != (Place{}) {
		t.Errorf("Load without sources = %v, %+v; want an empty table", err, table)
	}
}

// Shared branches can make a small tree expand to 2^96 networks.
func TestSharedBranches(t *testing.T) {
	const nodes = 96
	content := make([]byte, nodes*6)
	for i := range nodes {
		next := i + 1 // the last node points to "no data"
		for _, at := range []int{i * 6, i*6 + 3} {
			content[at+1], content[at+2] = byte(next>>8), byte(next)
		}
	}
	leaves := 0
	count := func(bool, place.Key, uint32) error { leaves++; return nil }
	tr := tree{content: content, nodes: nodes, record: 24, leaf: count}
	if err := tr.walk6(); !errors.Is(err, errShared) {
		t.Errorf("walking a tree of shared branches gave %v, want errShared", err)
	}
	if leaves > maxVisitsPerNode*nodes {
		t.Errorf("the walk visited %d leaves, want at most %d", leaves, maxVisitsPerNode*nodes)
	}
	// As an IPv4 tree, it is also too deep.
	tr = tree{content: content, nodes: nodes, record: 24, leaf: count}
	if err := tr.walk4(); err == nil {
		t.Error("walk4 accepted a tree of 96 levels, want an error")
	}
}

// All record sizes are decoded according to the specification.
func TestChildren(t *testing.T) {
	b := []byte{0x12, 0x34, 0x56, 0x78, 0x9a, 0xbc, 0xde, 0xf0}
	for _, tt := range []struct {
		record      uint
		left, right uint32
	}{{24, 0x123456, 0x789abc}, {28, 0x7123456, 0x89abcde}, {32, 0x12345678, 0x9abcdef0}} {
		tr := tree{content: b, record: tt.record}
		if left, right := tr.children(0); left != tt.left || right != tt.right {
			t.Errorf("%d: %x and %x, want %x and %x", tt.record, left, right, tt.left, tt.right)
		}
	}
}

// Values from a database are validated before use.
func TestTidy(t *testing.T) {
	for _, tt := range []struct{ in, want Place }{
		{Place{Country: "us", Continent: "na", Subdivision: "ca"}, Place{Country: "US", Continent: "NA", Subdivision: "CA"}},
		{Place{Country: "U1", Subdivision: "CA"}, Place{}},
		{Place{Country: "SE", Subdivision: "TOOLONG"}, Place{Country: "SE"}},
		{Place{Continent: "XX"}, Place{}},
		{Place{City: "a\x1b[31m"}, Place{}},
		{Place{City: "a\xff"}, Place{}},
		{Place{City: strings.Repeat("a", maxCity+1)}, Place{}},
		{Place{City: strings.Repeat("a", maxCity)}, Place{City: strings.Repeat("a", maxCity)}},
		{Place{Located: true, Lat: 91}, Place{}},
		{Place{Located: true, Lat: math.Inf(1)}, Place{}},
		{Place{Located: true, Lon: -180.1}, Place{}},
		{Place{Located: true, Lat: -90, Lon: 180}, Place{Located: true, Lat: -90, Lon: 180}},
	} {
		if got := (Options{}).normalise(tt.in); got != tt.want {
			t.Errorf("%+v becomes %+v, want %+v", tt.in, got, tt.want)
		}
	}
}

// No input crashes the parser, and any resulting Table covers all addresses.
func FuzzDatabase(f *testing.F) {
	seeds := damagedDatabases(f)["nested too deeply"]
	for _, content := range append(seeds, read(f, database(f, "GeoLite2-ASN")), read(f, database(f, "GeoIP2-Enterprise"))) {
		f.Add(content, uint32(0), uint32(0))
		f.Add(content, uint32(len(content)/3), uint32(0xffffffff))
	}
	f.Fuzz(func(t *testing.T, content []byte, at, flip uint32) {
		content = slices.Clone(content)
		for i := range 4 {
			if int(at)+i < len(content) {
				content[int(at)+i] ^= byte(flip >> (8 * i))
			}
		}
		table, err := readDatabase("f", Database, content, Options{})
		if err != nil {
			return
		}
		checkCover(t, table)
	})
}

// checkCover checks that consecutive scopes cover all addresses, and that the first and last
// address of each return the same place and scope.
func checkCover(t *testing.T, table *Table) {
	t.Helper()
	for _, a := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		for n := 0; a.IsValid(); n++ {
			if a.Is4In6() { // IPv4-mapped addresses are looked up as IPv4.
				a = netip.MustParseAddr("::1:0:0:0")
			}
			if a == netip.MustParseAddr("2001::") { // Teredo repeats the scopes of IPv4 2^64 times.
				if _, scope := table.Find(a); scope > 96 {
					a = netip.MustParseAddr("2001:1::")
				}
			}
			at, scope := table.Find(a)
			p, err := a.Prefix(scope)
			if err != nil || p.Addr() != a || int(at) >= table.Len() || n > 1_000_000 {
				t.Fatalf("%v is at place %d of %d with scope %d, want a valid place and a scope that starts at the address", a, at, table.Len(), scope)
			}
			last := lastOf(p)
			if end, s := table.Find(last); (end != at || s != scope) && !last.Is4In6() {
				t.Fatalf("%v is at place %d with scope %d, %v in its scope at %d with %d", a, at, scope, last, end, s)
			}
			a = last.Next()
		}
	}
}

func lastOf(p netip.Prefix) netip.Addr {
	b := p.Addr().AsSlice()
	for i := p.Bits(); i < len(b)*8; i++ {
		b[i/8] |= 1 << (7 - i%8)
	}
	a, _ := netip.AddrFromSlice(b)
	return a
}
