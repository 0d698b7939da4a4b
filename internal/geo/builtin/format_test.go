package builtin

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"geodns/internal/geo"
	"geodns/internal/geo/place"
)

var testInfo = Info{Date: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Source: "test", Licence: "none"}

var testAreas = []Area{{}, {Country: "DE"}}

func TestRoundTrip(t *testing.T) {
	areas := append(make([]Area, 600), Area{Country: "IN", State: "MH", Lat: 19.1, Lon: 74})
	rapid.Check(t, func(t *rapid.T) {
		var segments [2][]Segment
		var want [2]map[place.Key]uint16
		for i, f := range []Family{IPv4, IPv6} {
			want[i] = map[place.Key]uint16{}
			ends := append(rapid.SliceOf(rapid.Uint64Range(1, f.Blocks())).Draw(t, "ends"), f.Blocks())
			slices.Sort(ends)
			var start uint64
			for _, end := range slices.Compact(ends) {
				area := rapid.Uint16Max(600).Draw(t, "area")
				segments[i] = append(segments[i], Segment{end - start, area})
				want[i][f.Start(start)] = area
				start = end
			}
		}
		file, err := Encode(testInfo, areas, segments[0], segments[1])
		if err != nil {
			t.Fatal(err)
		}
		w, _ := decode(file) // Encode has tried it
		for i, family := range []geo.Segments{w.Four, w.Six} {
			if got := maps.Collect(family.Starts); !maps.Equal(got, want[i]) {
				t.Fatalf("got the segments %v, want %v", got, want[i])
			}
		}
		if want := (geo.Place{Country: "IN", Subdivision: "MH", Lat: 19.1, Lon: 74, Located: true}); w.Places[600] != want {
			t.Fatalf("got the place %v, want %v", w.Places[600], want)
		}
	})
}

func bodyOf(four ...Segment) []byte {
	return appendColumns(appendColumns(nil, four), []Segment{{IPv6.Blocks(), 1}})
}

func TestDamaged(t *testing.T) {
	good := bodyOf(Segment{1 << 24, 1})
	for name, body := range map[string][]byte{
		"empty":            nil,
		"no such area":     bodyOf(Segment{1 << 24, 2}),
		"a gap at the end": bodyOf(Segment{1 << 23, 1}),
		"beyond IPv4":      bodyOf(Segment{1<<24 + 1, 1}),
		"no length":        bodyOf(Segment{0, 1}, Segment{1 << 24, 1}),
		"wraps around":     bodyOf(Segment{1 << 63, 1}, Segment{1 << 63, 0}, Segment{1 << 24, 1}),
		"cut short":        good[:len(good)-1],
		"something after":  slices.Concat(good, []byte{0}),
	} {
		file, _ := packFile(testInfo, testAreas, body)
		if _, err := decode(file); !errors.Is(err, errCorrupt) {
			t.Errorf("%s: decode returned %v, want errCorrupt", name, err)
		}
	}
}

// Whatever decode accepts can be loaded. The input serves as a file, and as the unpacked segments of one.
func FuzzDecode(f *testing.F) {
	body := bodyOf(Segment{3, 0}, Segment{1<<24 - 3, 1})
	file, _ := packFile(testInfo, testAreas, body)
	f.Add(body)
	f.Add(file)
	f.Add(file[:len(file)-1])
	f.Fuzz(func(t *testing.T, data []byte) {
		packed, _ := packFile(testInfo, testAreas, data)
		for _, file := range [][]byte{data, packed} {
			_, err := geo.Load(geo.Options{BuiltIn: func() (geo.World, error) { return decode(file) }})
			if err != nil && !errors.Is(err, errCorrupt) {
				t.Fatalf("got %v, want no error or errCorrupt", err)
			}
		}
	})
}
