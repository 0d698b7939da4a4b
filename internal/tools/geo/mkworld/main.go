// Command mkworld generates the built-in data from DB-IP City Lite, and from Tor's geoip and geoip6 files, which
// contain the IPFire Location Database. internal/geo/builtin/README.md has the measurements behind its rules.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"geodns/internal/geo"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/place"
	"geodns/internal/tools/geo/build"
)

func main() {
	out := flag.String("o", "world.bin", "the `FILE` to write")
	flag.Parse()
	if err := run(os.Stdout, *out, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "mkworld:", err)
		os.Exit(1)
	}
}

func run(stdout io.Writer, out string, files []string) error {
	s, err := readSources(files)
	if err != nil {
		return err
	}
	var four, six []stretch
	if four, err = s.reduceFamily(builtin.IPv4); err != nil {
		return err
	}
	if six, err = s.reduceFamily(builtin.IPv6); err != nil {
		return err
	}
	areas, numbers := numberAreas(four, six)
	s.locateStates(areas)
	info := builtin.Info{Date: s.date, Source: "DB-IP City Lite and IPFire Location Database", Licence: "CC BY-SA 4.0"}
	file, err := builtin.Encode(info, areas, numbers.toSegments(four), numbers.toSegments(six))
	if err != nil {
		return err
	}
	if err := os.WriteFile(out, file, 0o644); err != nil {
		return err
	}
	fmt.Fprintf(stdout, "%s: %d IPv4 and %d IPv6 ranges in %d areas, %d bytes, dated %s\n",
		out, len(four), len(six), len(areas)-1, len(file), s.date.Format(time.DateOnly))
	return nil
}

// readSources tells the two sources apart by the ends of their names.
func readSources(files []string) (*sources, error) {
	var databases []string
	lists := build.Options{Regions: []string{asiaPacific}}
	for _, file := range files {
		switch filepath.Ext(file) {
		case ".gz":
			return nil, fmt.Errorf("%s: the file is compressed; unpack it with gunzip", file)
		case ".mmdb":
			databases = append(databases, file)
		default:
			lists.Sources = append(lists.Sources, build.Source{Kind: build.Tor, Path: file})
		}
	}
	if databases == nil || lists.Sources == nil {
		return nil, errors.New("specify the .mmdb files of DB-IP City Lite, and the geoip and geoip6 files from Debian's tor-geoipdb")
	}
	registry, err := build.Read(lists)
	if err != nil {
		return nil, err
	}
	for _, f := range registry.Files {
		if f.Date.IsZero() {
			return nil, fmt.Errorf("%s: the \"# Generated:\" date line is missing; use the unmodified file from tor-geoipdb", f.Source.Path)
		}
	}
	cities, err := geo.Load(geo.Options{Databases: databases})
	if err != nil {
		return nil, err
	}
	// The result is as stale as its oldest source.
	date := registry.Date
	for _, info := range cities.Describe() {
		if info.Built.Before(date) {
			date = info.Built
		}
	}
	return &sources{cities: cities, registry: tabulateRanges(registry), date: date}, nil
}

func tabulateRanges(data *build.Data) *geo.Table {
	b := place.NewBlockBuilder()
	for r := range data.Ranges() {
		b.Add(r.First.Is4(), place.KeyOf(r.First), b.Place(r.Place))
		if after := r.Last.Next(); after.IsValid() {
			b.Add(after.Is4(), place.KeyOf(after), 0)
		}
	}
	return b.Table()
}
