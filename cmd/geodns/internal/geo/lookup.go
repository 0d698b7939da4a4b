package geo

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/config"
	"geodns/internal/geo"
	"geodns/internal/geo/anycast"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	"geodns/internal/geo/towns"
	"geodns/internal/service/geography"
)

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

func (l *fileList) Type() string { return "string" }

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
	flags.StringVar(&l.config, "config", cli.DefaultConfig, "the configuration `FILE` that lists the geolocation sources")
	flags.Var(&l.databases, "database", "use this .mmdb `FILE` instead of the configuration's geo.database; repeat it to combine several")
	flags.StringVar(&l.networks, "networks", "", "use this CSV or geofeed `FILE` instead of the configuration's geo.networks")
	cli.AddOutputFlag(cmd, &l.output)
	return cmd
}

func (l *lookup) run(cmd *cobra.Command, args []string) error {
	if err := cli.CheckOutput(l.output); err != nil {
		return err
	}
	if len(args) == 0 {
		return cli.Usagef("missing address")
	}
	addrs, err := parseAddresses(args)
	if err != nil {
		return cli.AsUsage(err)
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
		return cli.PrintFileError(cmd.ErrOrStderr(), err)
	}
	if files := t.Caveats().Awaited; files != nil {
		term.Notef(cmd.ErrOrStderr(), "warning: %s\n", config.DescribeAwaited(files))
	}
	world, err := builtin.Metadata()
	if err != nil {
		return err
	}
	found, records := make([]FoundJSON, len(addrs)), geo.Records(cfg.Geo.Databases, addrs)
	for i, a := range addrs {
		found[i] = find(t, world, a)
		found[i].Records = records[i]
	}
	if text, _ := geo.FindOldBuiltIn(t.Describe(), time.Now()); text != "" {
		term.Notef(cmd.ErrOrStderr(), "warning: %s; %s\n", text, geo.OldBuiltInRemedy)
	}
	for _, w := range geo.Warnings(t.Describe(), time.Now()) {
		term.Notef(cmd.ErrOrStderr(), "warning: %s\n", w.Error())
	}
	if l.output == "json" {
		return term.PrintJSON(cmd.OutOrStdout(), found)
	}
	return printFound(cmd.OutOrStdout(), found)
}

// FoundJSON is one result of "geodns geo lookup -o json", as documented in docs/geo.md. Fields may
// be added but never changed.
type FoundJSON struct {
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

func find(t *geo.Table, world builtin.Info, a netip.Addr) FoundJSON {
	n, scope := t.Find(a)
	p := t.Place(n)
	f := FoundJSON{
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

func printFound(out io.Writer, found []FoundJSON) error {
	w := term.NewPrinter(out)
	w.Columns(func() {
		for i := range found {
			f := &found[i]
			if i > 0 {
				w.Printf("\n")
			}
			w.Printf("address\t%s\n", f.Address)
			w.Printf("place\t%s\n", f.place())
			if f.Lat != nil {
				w.Printf("position\t%s %s\n", degrees(*f.Lat, "N", "S"), degrees(*f.Lon, "E", "W"))
				w.Printf("point\t%s\n", f.Point.Describe())
			}
			if f.Note != "" {
				w.Printf("note\t%s\n", f.Note)
			}
			if f.ASN != 0 {
				w.Printf("network of\tAS%d\n", f.ASN)
			}
			w.Printf("scope\t%s\n", f.Scope)
			w.Printf("source\t%s\n", f.Source.String())
			for _, r := range f.Records {
				w.Printf("record\t%s\n", r.String())
			}
		}
	})
	return w.Err
}

func (f *FoundJSON) place() string {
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
		text += " of " + term.FormatDay(*s.Date)
	}
	if s.Licence != "" {
		text += " (" + s.Licence + ")"
	}
	return text
}
