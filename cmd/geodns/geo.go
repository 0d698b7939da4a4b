package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/internal/base/osfile"
	"geodns/internal/config"
	"geodns/internal/geo"
	"geodns/internal/geo/anycast"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	"geodns/internal/geo/towns"
	"geodns/internal/service/geography"
)

func newGeo() *cobra.Command {
	return newGroup("geo", "Look up address locations and build location databases",
		newGeoLookup(), newGeoReport(), newGeoBuild(), newGeoUpdate(), newGeoWhois())
}

// lookup holds the flags for "geodns geo lookup".
type lookup struct {
	config    string
	databases fileList
	networks  string
	output    string
}

// fileList collects the values of --database.
type fileList []string

func (l *fileList) String() string { return strings.Join(*l, ", ") }
func (l *fileList) Type() string   { return "string" }

func (l *fileList) Set(name string) error {
	if len(*l) == config.MaxDatabases {
		return fmt.Errorf("the limit is %d databases", config.MaxDatabases)
	}
	if name != "" {
		*l = append(*l, name)
	}
	return nil
}

func newGeoLookup() *cobra.Command {
	var l lookup
	cmd := &cobra.Command{
		Use:   "lookup ADDRESS...",
		Short: "Show each address's location, and the data source of that location",
		Long: `Lookup shows the location that the server uses for an address, the prefix it applies to,
and the data source.

It uses the configured geolocation sources. Unless a database of cities is configured,
the built-in data supplies what they lack.`,
		RunE: l.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&l.config, "config", defaultConfig, "the configuration `FILE` that lists the geolocation sources")
	flags.Var(&l.databases, "database", "use this .mmdb `FILE` instead of the configuration's geo.database; repeat it to combine several")
	flags.StringVar(&l.networks, "networks", "", "use this CSV or geofeed `FILE` instead of the configuration's geo.networks")
	addOutputFlag(cmd, &l.output)
	return cmd
}

func (l *lookup) run(cmd *cobra.Command, args []string) error {
	if err := checkOutput(l.output); err != nil {
		return err
	}
	if len(args) == 0 {
		return usagef("missing address")
	}
	addrs, err := parseAddresses(args)
	if err != nil {
		return asUsage(err)
	}
	for i, a := range addrs {
		addrs[i] = a.Unmap()
	}
	cfg, err := geoConfig(l.config, cmd.Flags().Changed("config"))
	if err != nil {
		return err
	}
	if len(l.databases) > 0 {
		cfg.Geo.Databases = l.databases
		cfg.Geo.Update = config.GeoUpdate{} // no download brings the file of a flag
	}
	cfg.Geo.Networks = cmp.Or(l.networks, cfg.Geo.Networks)
	t, err := geo.Load(geography.Options(cfg))
	if err != nil {
		return printFileError(cmd.ErrOrStderr(), err)
	}
	if files := t.Caveats().Awaited; files != nil {
		notef(cmd.ErrOrStderr(), "warning: %s\n", config.DescribeAwaited(files))
	}
	world, err := builtin.Metadata()
	if err != nil {
		return err
	}
	found, records := make([]foundJSON, len(addrs)), geo.Records(cfg.Geo.Databases, addrs)
	for i, a := range addrs {
		found[i] = find(t, world, a)
		found[i].Records = records[i]
	}
	if text, _ := geo.FindOldBuiltIn(t.Describe(), time.Now()); text != "" {
		notef(cmd.ErrOrStderr(), "warning: %s; %s\n", text, geo.OldBuiltInRemedy)
	}
	for _, w := range geo.Warnings(t.Describe(), time.Now()) {
		notef(cmd.ErrOrStderr(), "warning: %s\n", w.Error())
	}
	if l.output == "json" {
		return encode(cmd.OutOrStdout(), found)
	}
	return printFound(cmd.OutOrStdout(), found)
}

func parseAddresses(args []string) (addrs []netip.Addr, err error) {
	for _, arg := range args {
		a, err := netip.ParseAddr(arg)
		if err != nil || a.Zone() != "" {
			return nil, fmt.Errorf("%q is not an IP address (examples: 192.0.2.1, 2001:db8::1)", arg)
		}
		addrs = append(addrs, a)
	}
	return addrs, nil
}

// geoConfig loads a configuration for its geo settings. Other files that it refers to need not exist.
func geoConfig(path string, required bool) (*config.Config, error) {
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !required:
		return config.Default(), nil
	case errors.Is(err, fs.ErrNotExist):
		return nil, config.NotFound(path)
	case err != nil:
		return nil, config.Errors{{
			File: path, Message: fmt.Sprintf("cannot read the file: %v; specify a different file with --config", osfile.WithoutPath(err)),
		}}
	}
	return config.Parse(path, data)
}

// printFileError prints errors that start with a file position. It adds no prefix, so that an
// editor can jump to them.
func printFileError(stderr io.Writer, err error) error {
	fmt.Fprintln(stderr, cleanLines(err.Error()))
	return errReported
}

// foundJSON is one result of "geodns geo lookup -o json", as documented in docs/geo.md. Fields may
// be added but never changed.
type foundJSON struct {
	Address     string      `json:"address"`
	Known       bool        `json:"known"`
	Country     string      `json:"country"`
	CountryName string      `json:"country_name"`
	Continent   string      `json:"continent"`
	Subdivision string      `json:"subdivision"`
	City        string      `json:"city"`
	Lat         *float64    `json:"lat"` // null if unknown
	Lon         *float64    `json:"lon"`
	ASN         uint32      `json:"asn"`
	Scope       string      `json:"scope"`
	Source      *sourceJSON `json:"source"` // null if the address is not in any source
	Point       towns.Basis `json:"point"`  // where Lat and Lon come from
	Note        string      `json:"note"`
	// Subdivisions lists all levels, widest first.
	Subdivisions []string     `json:"subdivisions"`
	Records      []geo.Record `json:"records,omitempty"`
}

type sourceJSON struct {
	Kind     string     `json:"kind"` // see place.Source.String
	File     string     `json:"file"`
	Type     string     `json:"type"`
	Date     *time.Time `json:"date"` // null if unknown
	Licence  string     `json:"licence"`
	Networks int        `json:"networks"`
}

func find(t *geo.Table, world builtin.Info, a netip.Addr) foundJSON {
	n, scope := t.Find(a)
	p := t.Place(n)
	f := foundJSON{
		Address: a.String(), Known: p.Source != geo.Nowhere,
		Country: p.Country, Continent: p.Continent, Subdivision: p.Subdivision, City: p.City, ASN: p.ASN,
		Scope: netip.PrefixFrom(a, scope).Masked().String(), Subdivisions: p.Subdivisions(),
	}
	if c, ok := country.Lookup(p.Country); ok {
		f.CountryName = c.Name
	}
	if p.Located {
		f.Lat, f.Lon = &p.Lat, &p.Lon
		f.Point = towns.BasisOf(&p)
	}
	if !f.Known {
		f.Note = anycast.Note(a)
	} else if p.Registered {
		f.Note = "the database has only the country in which the network is registered"
	}
	for _, info := range t.Describe() {
		if info.Source != p.Source {
			continue
		}
		f.Source = &sourceJSON{Kind: info.Source.String(), File: info.File, Type: info.Type, Networks: info.Networks}
		if !info.Built.IsZero() {
			f.Source.Date = &info.Built
		}
		if info.Source == geo.BuiltIn {
			f.Source.Licence = world.Licence
		}
	}
	return f
}

func printFound(out io.Writer, found []foundJSON) error {
	w := newPrinter(out)
	w.columns(func() {
		for i := range found {
			f := &found[i]
			if i > 0 {
				w.printf("\n")
			}
			w.printf("address\t%s\n", f.Address)
			w.printf("place\t%s\n", f.place())
			if f.Lat != nil {
				w.printf("position\t%s %s\n", degrees(*f.Lat, "N", "S"), degrees(*f.Lon, "E", "W"))
				w.printf("point\t%s\n", f.Point.Describe())
			}
			if f.Note != "" {
				w.printf("note\t%s\n", f.Note)
			}
			if f.ASN != 0 {
				w.printf("network of\tAS%d\n", f.ASN)
			}
			w.printf("scope\t%s\n", f.Scope)
			w.printf("source\t%s\n", f.Source.String())
			for _, r := range f.Records {
				w.printf("record\t%s\n", r.String())
			}
		}
	})
	return w.err
}

func (f *foundJSON) place() string {
	var parts []string
	if f.City != "" {
		parts = append(parts, f.City)
	}
	for _, code := range slices.Backward(f.Subdivisions) {
		parts = append(parts, f.Country+"-"+code)
	}
	if f.Country != "" {
		parts = append(parts, strings.TrimSpace(f.CountryName+" ("+f.Country+")"))
	}
	if name := country.ContinentName(f.Continent); name != "" && f.Country != "EU" {
		parts = append(parts, name+" ("+f.Continent+")")
	}
	return cmp.Or(strings.Join(parts, ", "), "unknown")
}

// degrees formats a latitude or longitude.
func degrees(v float64, positive, negative string) string {
	side := positive
	if v < 0 {
		side = negative
	}
	return fmt.Sprintf("%.3f %s", math.Abs(v), side)
}

// String formats the source for display.
func (s *sourceJSON) String() string {
	if s == nil {
		return "none: address not found in any source"
	}
	text := s.Kind
	for _, more := range []string{s.File, s.Type} {
		if more != "" {
			text += ", " + more
		}
	}
	if s.Date != nil {
		text += " of " + day(*s.Date)
	}
	if s.Licence != "" {
		text += " (" + s.Licence + ")"
	}
	return text
}

func day(t time.Time) string { return t.UTC().Format("2 January 2006") }
