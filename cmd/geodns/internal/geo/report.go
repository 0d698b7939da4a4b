package geo

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/forecast"
	"geodns/internal/analyze/offline"
	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
	"geodns/internal/geo/coverage"
	"geodns/internal/geo/place"
	"geodns/internal/geo/towns"
	"geodns/internal/service/geography"
	"geodns/internal/steer"
	"geodns/internal/steer/ranking"
)

func newGeoReport() *cobra.Command {
	var output, name, config string
	var all bool
	cmd := &cobra.Command{
		Use:   "report [SITE...]",
		Short: `Show which site would serve each country; for two sites, run "geodns geo report London,GB Tokyo,JP"`,
		Long: `Report shows which site "policy=nearest" would choose for each country, and how it would split
a large country. It lists user counts and route lengths, and flags uncertain choices.
All figures are estimates.

With --name, it reads the zones and applies that name's policy, with its map and its
"subdivision=", "country=" and "continent=" tags. All sites count as up.

A SITE is NAME=LAT,LON or [NAME=]CITY,COUNTRY. The country may include a subdivision.`,
		Example: `  geodns geo report fra=50.11,8.68 iad=Ashburn,US-VA Singapore,SG
  geodns geo report -o svg London,GB Tokyo,JP > map.svg`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := geoReport(cmd.ErrOrStderr(), args, name, config)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			switch output {
			case "text":
				return printGeoReport(out, r, all, name != "")
			case "json":
				return term.PrintJSON(out, r)
			case "svg":
				_, err := out.Write(r.SVG())
				return err
			}
			return cli.Usagef("unknown output format %q; use text, json or svg", output)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", "output format: text, json or svg (a map)")
	cmd.Flags().BoolVar(&all, "all", false, "include countries with few users")
	cmd.Flags().StringVar(&name, "name", "", "use the sites and the policy of this DNS `NAME` instead of SITE arguments")
	cmd.Flags().StringVar(&config, "config", "", "with --name, read the zones of this configuration `FILE`; default: "+cli.DefaultConfig)
	return cmd
}

// geoReport returns the report for a list of sites, or for a steered name.
func geoReport(stderr io.Writer, args []string, name, configFile string) (*coverage.Report, error) {
	if name == "" && configFile == "" {
		sites, err := parseSites(args)
		if err != nil {
			return nil, cli.AsUsage(err)
		}
		table, err := geo.Load(geography.Options(config.Default()))
		if err != nil {
			return nil, err
		}
		return coverage.New(sites, coverage.RegionsOf(table)), nil
	}
	owner, err := zonefile.ParseName(name, []byte{0})
	if err != nil || name == "" || len(args) > 0 {
		return nil, cli.Usagef("specify either sites, or a steered name with --name www.example.org and optionally --config")
	}
	files, err := offline.Source{Path: cmp.Or(configFile, cli.DefaultConfig), NoSecrets: true}.Read()
	if err != nil {
		return nil, err
	}
	cli.PrintSkipped(stderr, files.Undownloaded())
	return policyCoverage(files, owner)
}

// policyCoverage reports which site serves each country for a name with policy=nearest.
func policyCoverage(f *offline.Files, name []byte) (*coverage.Report, error) {
	p, rules := f.Snapshot().Rules(name)
	for _, r := range rules {
		if !r.Ranks() {
			continue
		}
		var sites []coverage.Site
		for id := range steer.SiteID(r.Sites()) {
			s := &p.Sites[p.SiteOf(r, id)]
			sites = append(sites, coverage.Site{Name: s.Name, Lat: s.Lat, Lon: s.Lon, Unplaced: !s.Placed})
		}
		q := forecast.Question{Name: string(wire.AppendLower(nil, name)), Type: r.TypeList()[0]}
		shares := forecast.New(f.Snapshot(), p.Rankings().Table).Shares(q, forecast.ByUsers)
		family, _ := steer.FamilyOf(q.Type)
		// As in the shares, a site that is drained, below its floor or without records of the type is passed over.
		passedOver := func(k ranking.Ranked) bool {
			live, _, floor := p.AllUp().Floor(r, family, k.Site)
			return live < max(floor, 1) && shares[sites[k.Site].Name] == 0
		}
		report := coverage.ForPolicy(sites, coverage.RegionsOf(p.Rankings().Table()), func(at *place.Place) []coverage.Choice {
			return choices(slices.DeleteFunc(r.RankAt(at), passedOver))
		})
		report.SetShares(shares)
		return report, nil
	}
	return nil, fmt.Errorf("%s is not steered with policy=nearest in %s; check the name, or run geodns check",
		wire.NameString(name), f.Dir())
}

// choices numbers the steps of an order without gaps.
func choices(order []ranking.Ranked) (list []coverage.Choice) {
	step := 0
	for i, k := range order {
		if i > 0 && k.Step != order[i-1].Step {
			step++
		}
		list = append(list, coverage.Choice{Site: int(k.Site), Step: step, Tag: k.Word})
	}
	return list
}

func parseSites(args []string) (sites []coverage.Site, err error) {
	if len(args) == 0 {
		return nil, errors.New("no site given; specify sites such as fra=50.11,8.68 or Singapore,SG")
	}
	for _, arg := range args {
		s, err := parseSite(humanize.Text(arg))
		if err != nil {
			return nil, fmt.Errorf("site %q: %w", arg, err)
		}
		if slices.ContainsFunc(sites, func(o coverage.Site) bool { return o.Name == s.Name }) {
			return nil, fmt.Errorf("two sites are named %q; use a unique name for each", s.Name)
		}
		sites = append(sites, s)
	}
	return sites, nil
}

func parseSite(arg string) (coverage.Site, error) {
	name, where, named := strings.Cut(arg, "=")
	if !named {
		name, where = "", arg
	}
	first, second, found := strings.CutLast(where, ",")
	if !found {
		return coverage.Site{}, errors.New("missing location; use NAME=LAT,LON or CITY,COUNTRY, such as fra=50.11,8.68 or Singapore,SG")
	}
	first, second = strings.TrimSpace(first), strings.TrimSpace(second)
	if lat, err := strconv.ParseFloat(first, 64); err == nil {
		lon, err := strconv.ParseFloat(second, 64)
		if err != nil || !(math.Abs(lat) <= 90 && math.Abs(lon) <= 180) {
			return coverage.Site{}, errors.New("invalid coordinates; expected the latitude (-90 to 90), then the longitude (-180 to 180)")
		}
		return coverage.Site{Name: cmp.Or(name, where), Lat: lat, Lon: lon}, nil
	}
	code, subdivision, _ := strings.Cut(strings.ToUpper(second), "-")
	at, ok := towns.Find(code, subdivision, first)
	if !ok {
		return coverage.Site{}, errors.New("city not found; check the name and the two-letter country code, or use NAME=LAT,LON")
	}
	return coverage.Site{Name: cmp.Or(name, first), Lat: at.Lat, Lon: at.Lon}, nil
}

func printGeoReport(out io.Writer, r *coverage.Report, all, policy bool) error {
	w := term.NewPrinter(out)
	term.PrintGrid(w, "SITE\tAT\tIN\tCOUNTRIES\tUSERS\tSHARE", r.Sites, func(s *coverage.Site) {
		at := fmt.Sprintf("%.2f,%.2f", s.Lat, s.Lon)
		if s.Unplaced {
			at = "-"
		}
		w.Printf("%s\t%s\t%s\t%9d\t%4.0f M\t%4.1f %%\n", s.Name, at, s.Country, s.Countries, s.Users, s.Percent)
	})
	rows := slices.DeleteFunc(slices.Clone(r.Countries), func(c coverage.Country) bool {
		return !all && c.Users < 30 && (c.Doubt == "" || c.Users < 5)
	})
	last := "DOUBT"
	if policy {
		last = "CHOSEN BY"
	}
	head := "COUNTRY\tUSERS\tSITE\tROUTE\tVIA\tNEXT\t" + last
	term.PrintTable(w, head, rows, len(r.Countries)-len(rows), "countries", func(c *coverage.Country) {
		doubt := term.Cells(cmp.Or(c.Tag, "-"))
		if c.Doubt != "" {
			doubt = w.Paint(term.Yellow, c.Doubt+": "+c.Why)
		}
		w.Printf("%s %s\t%6.1f M\t%s\t%5d km\t%s\t%s\t%s\n", c.Country, c.Name, c.Users, cmp.Or(c.Site, "none"),
			c.Km, cmp.Or(c.Via, "-"), cmp.Or(c.Next, "-"), doubt)
	})
	split := slices.DeleteFunc(slices.Clone(r.Countries), func(c coverage.Country) bool {
		return c.Parts == nil || (!all && c.Users < 5)
	})
	term.PrintTable(w, "SPLIT COUNTRY\tSITES", split, 0, "countries", func(c *coverage.Country) {
		w.Printf("%s %s\t%s\n", c.Country, c.Name, c.Parts.String())
	})
	if policy {
		w.Printf("\nUser counts and routes are estimates. net= and asn= are not applied; geodns explain shows one client.\n")
		return w.Err
	}
	w.Printf("\nUser counts and routes are estimates. To override a choice, add country=CC:SITE to the policy.\n")
	w.Printf("Clients with no known location, such as some public resolvers, get all sites unless you set default=SITE.\n")
	return w.Err
}
