package build

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oschwald/maxminddb-golang/v2"
	"pgregory.net/rapid"

	"geodns/internal/geo"
	"geodns/internal/geo/place"
	"geodns/tests/harness/suite"
)

// entry is one source line in the reference implementation.
type entry struct {
	layer, line int
	first, last netip.Addr
	place       Place
}

// ask looks up an address by linear search. The last source wins, then the narrowest range, then
// the last line.
func ask(all []entry, a netip.Addr) Place {
	var best *entry
	for i := range all {
		e := &all[i]
		if e.first.Is4() != a.Is4() || a.Less(e.first) || e.last.Less(a) {
			continue
		}
		if best == nil || e.layer > best.layer || e.layer == best.layer && narrower(e, best) {
			best = e
		}
	}
	if best == nil {
		return Place{}
	}
	return best.place
}

func narrower(a, b *entry) bool {
	x, y := place.KeyOf(a.last).Minus(place.KeyOf(a.first)), place.KeyOf(b.last).Minus(place.KeyOf(b.first))
	return x.Less(y) || x == y && a.line > b.line
}

// random generates heavily overlapping sources in all formats, and the equivalent entries.
func random(t *testing.T, rnd *rand.Rand) (sources []Source, all []entry) {
	codes := []string{"DE", "FR", "US", "SE", "BR"}
	ip := func(four bool) netip.Addr {
		if four {
			return netip.AddrFrom4([4]byte{10, 0, byte(rnd.IntN(3)), byte(rnd.IntN(256))})
		}
		return netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, byte(rnd.IntN(2)), 15: byte(rnd.IntN(256))})
	}
	for layer, kind := range []Kind{Delegated, Tor, Geofeed, CSV} {
		var s strings.Builder
		if kind == CSV {
			s.WriteString("country,prefix\n")
		}
		seen := map[netip.Prefix]bool{}
		for line := range 40 {
			four, code := rnd.IntN(2) == 0, codes[rnd.IntN(len(codes))]
			e := entry{layer: layer, line: line}
			e.place.Country = code
			first := ip(four)
			p, err := first.Prefix(first.BitLen() - rnd.IntN(10))
			if err != nil {
				t.Fatal(err)
			}
			e.first, e.last = p.Addr(), place.LastOf(p).Addr(four)
			switch {
			case kind == Delegated && four: // not a power of two
				count := 1 + rnd.Uint64N(600)
				e.first, e.last = first, place.Key{Lo: place.KeyOf(first).Lo + count - 1}.Addr(true)
				fmt.Fprintf(&s, "x|%s|ipv4|%s|%d|20200101|allocated|x\n", code, first, count)
			case kind == Delegated:
				fmt.Fprintf(&s, "x|%s|ipv6|%s|%d|20200101|allocated|x\n", code, p.Addr(), p.Bits())
			case kind == Tor:
				e.first, e.last = first, ip(four)
				if e.last.Less(e.first) {
					e.first, e.last = e.last, e.first
				}
				if four {
					fmt.Fprintf(&s, "%d,%d,%s\n", place.KeyOf(e.first).Lo, place.KeyOf(e.last).Lo, code)
				} else {
					fmt.Fprintf(&s, "%s,%s,%s\n", e.first, e.last, code)
				}
			case seen[p]:
				continue
			case kind == Geofeed && rnd.IntN(5) == 0: // masks earlier sources
				e.place.Country = ""
				fmt.Fprintf(&s, "%s\n", p)
			case kind == Geofeed:
				fmt.Fprintf(&s, "%s,%s,,,\n", p, code)
			default:
				fmt.Fprintf(&s, "%s,%s\n", code, p)
			}
			seen[p] = true
			all = append(all, e)
		}
		sources = append(sources, Source{kind, write(t, kind.String(), s.String())})
	}
	return sources, all
}

// The written database matches the reference implementation.
func TestEqualsNaiveMap(t *testing.T) {
	rnd := suite.Rand(t, 2)
	for range 10 {
		sources, all := random(t, rnd)
		d, err := Read(Options{Sources: sources})
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "out.mmdb")
		if err := d.WriteFile(path, "test", nil); err != nil {
			t.Fatal(err)
		}
		db, err := maxminddb.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		for range 3000 {
			b := [16]byte{0x20, 1, 0xd, 0xb8, byte(rnd.IntN(3)), 14: byte(rnd.IntN(4)), 15: byte(rnd.IntN(256))}
			for _, a := range []netip.Addr{netip.AddrFrom16(b), netip.AddrFrom4([4]byte{10, 0, byte(rnd.IntN(8)), byte(rnd.IntN(256))})} {
				var got string
				if err := db.Lookup(a).DecodePath(&got, "country", "iso_code"); err != nil {
					t.Fatal(err)
				}
				if want := ask(all, a); got != want.Country {
					t.Fatalf("%s is in %q, want %q", a, got, want.Country)
				}
			}
		}
		db.Close()
	}
}

// Flattened spans are disjoint, sorted and merged, even at the ends of the address space.
func TestFlatten(t *testing.T) {
	top := place.Key{Hi: ^uint64(0), Lo: ^uint64(0)}
	rapid.Check(t, func(t *rapid.T) {
		var all []span
		near := func(n uint8) place.Key { // near the start or end of the address space
			if n < 128 {
				return place.Key{Lo: uint64(n)}
			}
			return place.Key{Hi: top.Hi, Lo: top.Lo - uint64(255-n)}
		}
		for i := range rapid.IntRange(0, 12).Draw(t, "spans") {
			a, b := rapid.Uint8().Draw(t, "a"), rapid.Uint8().Draw(t, "b")
			all = append(all, span{
				first: near(min(a, b)), last: near(max(a, b)), place: rapid.Uint32Range(0, 3).Draw(t, "place"),
				layer: rapid.Uint32Range(0, 2).Draw(t, "layer"), line: uint32(i),
			})
		}
		want := [256]uint32{}
		for n := range want {
			var best *span
			for i := range all {
				s, a := &all[i], near(uint8(n))
				if !a.Less(s.first) && !s.last.Less(a) && (best == nil || s.overrides(best)) {
					best = s
				}
			}
			if best != nil {
				want[n] = best.place
			}
		}
		out := flatten(all)
		for i, s := range out {
			if s.last.Less(s.first) || s.place == 0 {
				t.Fatalf("flatten returned %+v, want a span with a place and first <= last", s)
			}
			if i == 0 {
				continue
			}
			if p := out[i-1]; !p.last.Less(s.first) || p.last.Next() == s.first && p.place == s.place {
				t.Fatalf("flatten returned %+v after %+v, want sorted, disjoint and merged spans", s, p)
			}
		}
		for n := range want {
			got, a := uint32(0), near(uint8(n))
			for _, s := range out {
				if !a.Less(s.first) && !s.last.Less(a) {
					got = s.place
				}
			}
			if got != want[n] {
				t.Fatalf("%v is at %d, want %d", a, got, want[n])
			}
		}
	})
}

// Every field is stored where readers of the City layout expect it.
func TestLayout(t *testing.T) {
	feed := "prefix,country,subdivision,city,lat,lon,asn\n192.0.2.0/24,US,CA,San José,37.3,-121.9,64500\n2001:db8::/32,JP\n198.51.100.0/24,,,,,,64501\n::/0,BR\n"
	d, err := Read(Options{Sources: []Source{{CSV, write(t, "f", feed)}}})
	if err != nil {
		t.Fatal(err)
	}
	d.Date = time.Date(2026, 6, 25, 1, 2, 3, 4, time.UTC)
	path := filepath.Join(t.TempDir(), "out.mmdb")
	var stages []string
	if err := d.WriteFile(path, "what it is", func(s string) { stages = append(stages, s) }); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(stages, []string{"writing", "verifying"}) {
		t.Errorf("WriteFile reported the stages %v, want writing and verifying", stages)
	}
	db, err := maxminddb.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	m := db.Metadata
	if m.DatabaseType != "geodns-City" || m.Description["en"] != "what it is" || m.IPVersion != 6 ||
		time.Unix(int64(m.BuildEpoch), 0).UTC() != time.Date(2026, 6, 25, 1, 2, 3, 0, time.UTC) {
		t.Errorf("the written metadata is %+v, want geodns-City for IPv6, with the given description and date", m)
	}
	tests := map[string]string{
		"192.0.2.77":   "map[city:map[names:map[en:San José]] continent:map[code:NA names:map[en:North America]] country:map[iso_code:US names:map[en:United States]] location:map[latitude:37.3 longitude:-121.9] registered_country:map[iso_code:US names:map[en:United States]] subdivisions:[map[iso_code:CA]] traits:map[autonomous_system_number:64500]]",
		"2001:db8::1":  "map[continent:map[code:AS names:map[en:Asia]] country:map[iso_code:JP names:map[en:Japan]] location:map[latitude:36.143 longitude:138.442] registered_country:map[iso_code:JP names:map[en:Japan]]]",
		"198.51.100.9": "map[traits:map[autonomous_system_number:64501]]",
		"203.0.113.1":  "<nil>", // ::/0 does not cover IPv4
		"::2:0:0":      "map[continent:map[code:SA names:map[en:South America]] country:map[iso_code:BR names:map[en:Brazil]] location:map[latitude:-12.099 longitude:-49.559] registered_country:map[iso_code:BR names:map[en:Brazil]]]",
	}
	for a, want := range tests {
		var got any
		if err := db.Lookup(netip.MustParseAddr(a)).Decode(&got); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: %v, %v\nwant %s", a, got, err, want)
		}
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o644 {
		t.Errorf("the written file has mode %v (error %v), want 0644 so that the server can read it", info.Mode(), err)
	}
}

func TestReproducible(t *testing.T) {
	var files [2]bytes.Buffer
	path := write(t, "geoip", tor)
	for i := range files {
		d, err := Read(Options{Sources: []Source{{Tor, path}}})
		if err != nil {
			t.Fatal(err)
		}
		if err := d.WriteMMDB(&files[i], "test"); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(files[0].Bytes(), files[1].Bytes()) {
		t.Error("two builds from the same sources differ, want identical files")
	}
}

// A file that fails verification does not replace the old one.
func TestVerify(t *testing.T) {
	read := func(text string) *Data {
		d, err := Read(Options{Sources: []Source{{Geofeed, write(t, "f", text)}}})
		if err != nil {
			t.Fatal(err)
		}
		d.Date = time.Unix(1e9, 0)
		return d
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "out.mmdb")
	if err := read("192.0.2.0/24,DE\n").WriteFile(path, "", nil); err != nil {
		t.Fatal(err)
	}
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"192.0.2.0/24,FR\n":                 "verification failed: wrong data for 192.0.2.0 to 192.0.2.255",
		"192.0.2.0/23,DE\n":                 "verification failed: wrong data for 192.0.2.0 to 192.0.3.255",
		"198.51.100.0/24,DE\n":              "verification failed: no data for 198.51.100.0",
		"192.0.2.0/24,DE\n2001:db8::1,DE\n": "verification failed: no data for 2001:db8::1",
	} {
		if err := read(text).verify(path); err == nil || err.Error() != want {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
	if err := os.WriteFile(path, old[:len(old)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	if err := read("192.0.2.0/24,DE\n").verify(path); err == nil {
		t.Error("verify accepted a truncated file, want an error")
	}
	err = read("192.0.2.0/24,DE\n").WriteFile(filepath.Join(dir, "none", "x.mmdb"), "", nil)
	if err == nil || !strings.HasSuffix(err.Error(), ": no such file or directory") {
		t.Error(err)
	}
	// A failed rename leaves no temporary file behind.
	if err := os.Mkdir(filepath.Join(dir, "d.mmdb"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := read("192.0.2.0/24,DE\n").WriteFile(filepath.Join(dir, "d.mmdb"), "", nil); err == nil {
		t.Error("WriteFile replaced a directory, want an error")
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) != 2 {
		t.Errorf("after the failed writes, the directory has %v (error %v); want 2 entries and no temporary file", names, err)
	}
}

// Bad input only ever causes reported problems, never other failures.
func FuzzRead(f *testing.F) {
	for kind, text := range map[Kind]string{Delegated: delegated, Tor: tor, Geofeed: geofeed, CSV: table8} {
		f.Add(uint8(kind), []byte(text))
	}
	f.Fuzz(func(t *testing.T, kind uint8, text []byte) {
		d, err := Read(Options{Sources: []Source{{Kind(kind % 4), write(t, "f", string(text))}}, SkipBad: true})
		if err != nil {
			if _, ok := err.(geo.Error); !ok {
				t.Fatal(err)
			}
			return
		}
		if err := d.WriteMMDB(&bytes.Buffer{}, ""); err != nil {
			t.Fatal(err)
		}
	})
}
