package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"geodns/internal/geo/towns"
)

// message encodes a Canadian town named Twin. lat and lon are deltas in degrees.
func message(admin string, people uint64, lat, lon int64) (b []byte) {
	for field, s := range map[protowire.Number]string{fieldName: "Twin", fieldCountry: "CA", fieldAdmin: admin} {
		b = protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), s)
	}
	for field, n := range map[protowire.Number]uint64{fieldPeople: people, fieldLat: protowire.EncodeZigZag(lat * 1e5), fieldLon: protowire.EncodeZigZag(lon * 1e5)} {
		b = protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), n)
	}
	return protowire.AppendBytes(nil, b)
}

func TestRun(t *testing.T) {
	dir := t.TempDir()
	out := filepath.Join(dir, "towns.bin")
	convert := func(cities []byte) error {
		for name, data := range map[string][]byte{"cities.pbf": cities, "package.json": []byte(`{"name":"p","version":"1"}`)} {
			if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return run(dir, out)
	}
	cities := slices.Concat(message("02", 1000, 49, -123), message("08", 3000, -5, 44))
	if err := convert(cities); err != nil {
		t.Fatal(err)
	}
	if convert(cities[:len(cities)-1]) == nil || convert(nil) == nil {
		t.Error("a truncated package was accepted")
	}
	west, east, key := towns.Point{Lat: 49, Lon: -123}, towns.Point{Lat: 44, Lon: -79}, towns.Key("Twin")
	want := towns.Encode("GeoNames, from p 1", []towns.Section{
		{Code: "CA", Centre: towns.Point{Lat: 44, Lon: -79.01}, Clusters: []towns.Cluster{{Point: east, Share: 0.75}, {Point: west, Share: 0.25}}},
		{Code: "CABC", Centre: west, Towns: []towns.Town{{Point: west, Key: key}}},
		{Code: "CAON", Centre: east, Towns: []towns.Town{{Point: east, Key: key, Largest: true}}},
	})
	if got, err := os.ReadFile(out); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%v\n got %x\nwant %x", err, got, want)
	}
}
