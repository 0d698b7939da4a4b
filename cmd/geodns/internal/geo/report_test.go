package geo

import (
	"encoding/xml"
	"regexp"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/internal/geo/coverage"
)

func TestGeoReportAndPoints(t *testing.T) {
	const sites = " fra=50.11,8.68 iad=Ashburn,us-va pdx=45.84,-119.7 Mumbai,IN"
	dir := geoFiles(t, map[string]string{"feed": "192.0.2.0/24,US,US-WA,Seattle,\n", "a.yaml": "geo: {networks: feed}\n"})
	for _, tt := range []struct {
		line string
		code int
		want string
	}{
		{"geo report" + sites, cli.ExitOK, `US United States +320.0 M +iad +\d+ km +- +pdx +-(?s).*US United States +iad [78]\d %, pdx [12]\d %`},
		{"geo report" + sites, cli.ExitOK, `IR Iran .* fra .* Frankfurt .* cables: Mumbai is geographically closer(?s).*more countries; --all`},
		{"geo report London,GB Tokyo,JP", cli.ExitOK, `IN India .* close: \w+ is almost as close`},
		{"geo report --all 1.35,103.82", cli.ExitOK, `(?s)SG +251 .* 100.0 %.*Andorra`},
		{"geo report -o json" + sites, cli.ExitOK, `"name": "Iran",\s+"users-millions": 72,\s+"site": "fra"`},
		{"geo report", cli.ExitUsage, "no site given"},
		{"geo report fra", cli.ExitUsage, "missing location"},
		{"geo report a=103.8,1.3", cli.ExitUsage, "invalid coordinates"},
		{"geo report a=NaN,1", cli.ExitUsage, "invalid coordinates"},
		{"geo report Atlantis,GR", cli.ExitUsage, "city not found"},
		{"geo report Paris,", cli.ExitUsage, "city not found"},
		{"geo report London,GB London,CA", cli.ExitUsage, `two sites are named "London"`},
		{"geo report -o png" + sites, cli.ExitUsage, "use text, json or svg"},
		{
			"geo lookup --config DIR/a.yaml 192.0.2.1 2404:6800:40ff::1", cli.ExitOK,
			`(?s)47.610 N 122.330 W\npoint +city coordinates.*unknown\nnote +Google.*geofeed`,
		},
	} {
		if code, out, errs := geodns.RunIn(dir, tt.line); code != tt.code || !regexp.MustCompile(tt.want).MatchString(out+errs) {
			t.Errorf("%s: exit %d, want %d and %s\n%s%s", tt.line, code, tt.code, tt.want, out, errs)
		}
	}
}

func TestGeoReportMap(t *testing.T) {
	_, out, errs := geodns.RunIn(t.TempDir(), "geo report -o svg <a&b>=50.11,8.68 Mumbai,IN")
	type group struct {
		ID     string     `xml:"id,attr"`
		Fill   string     `xml:"fill,attr"`
		Stroke string     `xml:"stroke,attr"`
		Dots   []struct{} `xml:"circle"`
	}
	var svg struct {
		Groups []group `xml:"g"`
	}
	if err := xml.Unmarshal([]byte(out), &svg); err != nil {
		t.Fatalf("the map is not valid XML: %v\n%s", err, errs)
	}
	by := map[string]group{}
	for _, g := range svg.Groups {
		by[g.ID] = g
	}
	if de, ir, in := by["DE"], by["IR"], by["IN"]; ir.Stroke != de.Stroke || ir.Fill == de.Fill || in.Stroke == de.Stroke || len(in.Dots) < 100 {
		t.Errorf("Iran should be rings in Germany's colour, and India another colour: %v %v %v", ir, de, in)
	}
}

// A site that gets no share of the clients gets no countries either.
func TestGeoReportSkipsDrainedSites(t *testing.T) {
	t.Parallel()
	r := clitest.JSONOf[coverage.Report](t, geodns, "geo", "report", "--name", "www.f.example", "--config",
		clitest.ConfigFor(t, clitest.ThreeSites))
	for _, s := range r.Sites {
		if drained := s.Name == "tyo"; (s.Countries == 0) != drained || (s.Percent == 0) != drained {
			t.Errorf("%s has %d countries and %g %% of the users", s.Name, s.Countries, s.Percent)
		}
	}
	for _, c := range r.Countries {
		if both := c.Site + " " + c.Next; both != "fra nyc" && both != "nyc fra" {
			t.Fatalf("%s gets %q, and then %q", c.Country, c.Site, c.Next)
		}
	}
}
