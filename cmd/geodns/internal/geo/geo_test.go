package geo

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/geo"
	"geodns/internal/geo/builtin"
)

// geoFiles writes the test files to a new directory.
func geoFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		// A geofeed is dated by its modification time.
		if at := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC); os.Chtimes(path, at, at) != nil {
			t.Fatal("cannot set the time of a file")
		}
	}
	return dir
}

var geoSources = map[string]string{
	"ripe":    "2|ripencc|20260625|2|19830705|20260624|+0200\nripencc|DE|ipv4|192.0.2.0|256|20200101|allocated|x\nripencc|AP|ipv4|192.0.3.0|256|20200101|allocated|x\n",
	"arin":    "2|arin|20260625|2|19830705|20260623|-0400\narin|US|ipv6|2001:db8::|32|20200101|allocated|x\n",
	"feed":    "192.0.2.128/25,FR,FR-75C,Paris,\n",
	"geoip":   "# Generated: Thu, 25 Jun 2026 04:33:59 GMT\n3221225984,3221226239,SE\n",
	"own.csv": "prefix,country,subdivision,city,lat,lon,asn\n192.0.2.128/26,GB,,London,51.51,-0.13,64500\n192.0.2.192/26,EU\n",
	"bad":     "192.0.2.0/24,DE\n192.0.2.1/24,DE\nx,DE\n",
	"empty":   "",
	"a.yaml":  "geo: {database: a.mmdb, networks: own.csv}\n",
	"b.yaml":  "geo: [\n",
	"c.yaml":  "geo: {database: none.mmdb}\n",
	"d.yaml":  "geo: {networks: bad}\n",
}

func TestGeoBuildAndLookup(t *testing.T) {
	dir := geoFiles(t, geoSources)
	code, out, errs := geodns.RunIn(dir, "geo build --out DIR/a.mmdb --delegated DIR/ripe --geofeed DIR/feed --delegated DIR/arin")
	want := `DIR/ripe: 1 range, dated 24 June 2026
DIR/feed: 1 range, undated
DIR/arin: 1 range, dated 23 June 2026
skipped because of unknown country codes: 1 range (AP 1)
wrote DIR/a.mmdb: 3 ranges in 3 countries, dated 24 June 2026
`
	if code != cli.ExitOK || out != want || errs != "" {
		t.Fatalf("build: %d\n%s%s", code, out, errs)
	}
	code, out, errs = geodns.RunIn(dir, "geo lookup --config DIR/a.yaml 192.0.2.1 192.0.2.130 192.0.2.200 2001:db8::1 ::ffff:203.0.113.1")
	want = `address   192.0.2.1
place     Germany (DE), Europe (EU)
position  50.831 N 9.241 E
point     the country's population centre
scope     192.0.2.0/25
source    database, DIR/a.mmdb, geodns-City of 24 June 2026

address     192.0.2.130
place       London, United Kingdom (GB), Europe (EU)
position    51.510 N 0.130 W
point       city coordinates from GeoNames
network of  AS64500
scope       192.0.2.128/26
source      own networks, DIR/own.csv, CSV of 4 March 2026

address   192.0.2.200
place     Europe (EU)
position  49.843 N 9.902 E
point     the country's population centre
scope     192.0.2.192/26
source    own networks, DIR/own.csv, CSV of 4 March 2026

address   2001:db8::1
place     United States (US), North America (NA)
position  39.031 N 87.879 W
point     the country's population centre
scope     2001:db8::/32
source    database, DIR/a.mmdb, geodns-City of 24 June 2026

address  203.0.113.1
place    unknown
scope    203.0.113.0/24
source   none: address not found in any source
`
	if code != cli.ExitOK || out != want || dropAgeWarning(errs) != "" {
		t.Errorf("lookup: %d\n%s%s", code, out, errs)
	}
	// The later source overrides the earlier one: the feed's Paris is gone.
	code, out, errs = geodns.RunIn(dir, "geo build --out DIR/b.mmdb --geofeed DIR/feed --tor DIR/geoip")
	want = "DIR/feed: 1 range, undated\nDIR/geoip: 1 range, dated 25 June 2026\nwrote DIR/b.mmdb: 1 range in 1 country, dated 25 June 2026\n" +
		"Tor's files contain the IPFire Location Database: if you redistribute the result, credit that database and name its licence, CC BY-SA 4.0\n"
	if code != cli.ExitOK || out != want || errs != "" {
		t.Errorf("build: %d\n%s%s", code, out, errs)
	}
	code, out, _ = geodns.RunIn(dir, "geo lookup --database DIR/b.mmdb --config DIR/a.yaml --networks DIR/feed 192.0.2.130 192.0.2.1")
	if code != cli.ExitOK || !strings.Contains(out, "Paris, FR-75C, FR-IDF, France (FR)") || !strings.Contains(out, "Sweden (SE)") {
		t.Errorf("lookup: %d\n%s", code, out)
	}
}

// dropAgeWarning removes the one warning that depends on today's date. TestGeoLookupBuiltIn checks that one.
func dropAgeWarning(errs string) string {
	return regexp.MustCompile(`warning: the built-in geolocation data dates from .*\n`).ReplaceAllString(errs, "")
}

func TestGeoLookupJSON(t *testing.T) {
	dir := geoFiles(t, geoSources)
	if code, _, errs := geodns.RunIn(dir, "geo build --out DIR/a.mmdb --delegated DIR/arin DIR/ripe"); code != cli.ExitOK {
		t.Fatalf("geo build failed: %s", errs)
	}
	code, out, errs := geodns.RunIn(dir, "geo lookup -o json --config DIR/a.yaml 192.0.2.130 203.0.113.1")
	want := `[
  {
    "address": "192.0.2.130",
    "known": true,
    "country": "GB",
    "country_name": "United Kingdom",
    "continent": "EU",
    "subdivision": "",
    "city": "London",
    "lat": 51.51,
    "lon": -0.13,
    "asn": 64500,
    "scope": "192.0.2.128/26",
    "source": {
      "kind": "own networks",
      "file": "DIR/own.csv",
      "type": "CSV",
      "date": "2026-03-04T05:06:07Z",
      "licence": "",
      "networks": 2
    },
    "point": "city",
    "note": "",
    "subdivisions": []
  },
  {
    "address": "203.0.113.1",
    "known": false,
    "country": "",
    "country_name": "",
    "continent": "",
    "subdivision": "",
    "city": "",
    "lat": null,
    "lon": null,
    "asn": 0,
    "scope": "203.0.113.0/24",
    "source": null,
    "point": "",
    "note": "",
    "subdivisions": []
  }
]
`
	if code != cli.ExitOK || out != want || dropAgeWarning(errs) != "" {
		t.Errorf("geo lookup: exit code %d, output:\n%s%s\nwant success and:\n%s", code, out, errs, want)
	}
}

// Without a configuration, lookup uses the built-in data and shows its date and licence.
func TestGeoLookupBuiltIn(t *testing.T) {
	info, err := builtin.Metadata()
	if err != nil {
		t.Fatal(err)
	}
	dir := geoFiles(t, map[string]string{"e.yaml": "zones: nowhere\n"})
	code, out, errs := geodns.RunIn(dir, "geo lookup --config DIR/e.yaml -o json 193.0.6.139 2001:67c:2e8:22::c100:68b 127.0.0.1")
	var found []FoundJSON
	if err := json.Unmarshal([]byte(out), &found); code != cli.ExitOK || err != nil || len(found) != 3 {
		t.Fatalf("geo lookup -o json: exit code %d, decoding error %v; want three results:\n%s%s", code, err, out, errs)
	}
	if stale := strings.Contains(errs, "more than a year old"); stale != (time.Since(info.Date) > 365*24*time.Hour) {
		t.Errorf("lookup warns %q; want a warning about old data only if it is stale", errs)
	}
	for _, f := range found[:2] {
		if f.Country != "NL" || f.Lat == nil || f.Source == nil || f.Source.Kind != "built-in world" ||
			f.Source.Licence != "CC BY-SA 4.0" || f.Source.Type != info.Source || !f.Source.Date.Equal(info.Date) {
			t.Errorf("found %+v in %+v, want NL from the built-in data, with its licence and date", f, f.Source)
		}
		p, err := netip.ParsePrefix(f.Scope)
		if err != nil || !p.Contains(netip.MustParseAddr(f.Address)) {
			t.Errorf("%s has scope %s", f.Address, f.Scope)
		}
	}
	if found[2].Known || found[2].Source != nil {
		t.Errorf("the third address gives %+v, want it unknown and without a source", found[2])
	}
}

func TestFindWords(t *testing.T) {
	table, err := geo.Load(geo.Options{})
	if err != nil {
		t.Fatal(err)
	}
	f := find(table, builtin.Info{}, netip.MustParseAddr("2001:db8::1"))
	// The scope stops short of Teredo, 2001::/32.
	if f.Known || f.Scope != "2001:800::/21" || f.place() != "unknown" || f.Source.String() != "none: address not found in any source" {
		t.Errorf("found %+v, want an unknown place with the scope 2001:800::/21", f)
	}
	f = FoundJSON{Country: "QQ", Subdivision: "X", Subdivisions: []string{"X"}}
	if got := f.place(); got != "QQ-X, (QQ)" {
		t.Errorf("the place in an unknown country is %q, want \"QQ-X, (QQ)\"", got)
	}
}

func TestGeoErrors(t *testing.T) {
	dir := geoFiles(t, geoSources)
	if err := os.WriteFile(filepath.Join(dir, "old.mmdb"), []byte("old"), 0o644); err != nil {
		t.Fatal(err)
	}
	bad := "DIR/bad:2:1: 192.0.2.1/24 has host bits set; use 192.0.2.0/24\nDIR/bad:3:1: \"x\" is not a valid prefix; use CIDR notation, such as 192.0.2.0/24 or 2001:db8::/32\n"
	tests := []struct {
		line   string
		code   int
		stderr string // expected prefix
	}{
		{"geo", cli.ExitUsage, "geodns geo: missing command: lookup, report, build, update or whois; see geodns geo --help\n"},
		{"geo lokup", cli.ExitUsage, "geodns geo: unknown command \"lokup\", did you mean lookup?; see geodns geo --help\n"},
		{"geo lookup", cli.ExitUsage, "geodns geo lookup: missing address; see"},
		{"geo lookup 192.0.2", cli.ExitUsage, "geodns geo lookup: \"192.0.2\" is not an IP address (examples: 192.0.2.1, 2001:db8::1); see"},
		{"geo lookup fe80::1%eth0", cli.ExitUsage, "geodns geo lookup: \"fe80::1%eth0\" is not an IP address"},
		{"geo lookup -o yaml ::1", cli.ExitUsage, "geodns geo lookup: --output \"yaml\" is invalid: expected text or json; see"},
		{"geo lookup --config DIR/b.yaml ::1", cli.ExitConfig, "DIR/b.yaml:"},
		{
			"geo lookup --config DIR/none.yaml ::1", cli.ExitConfig,
			"DIR/none.yaml: file not found; create one with geodns init, or specify another with --config\n",
		},
		{"geo lookup --config DIR/c.yaml ::1", cli.ExitFailure, "DIR/none.mmdb: cannot read file: file not found"},
		{"geo lookup --config DIR/d.yaml ::1", cli.ExitFailure, "DIR/bad:2:1: "},
		{"geo lookup --database DIR/old.mmdb ::1", cli.ExitFailure, "DIR/old.mmdb: "},
		{"geo build --csv DIR/feed", cli.ExitUsage, "geodns geo build: --out is missing: specify the output file; see"},
		{
			"geo build --out DIR/x.mmdb", cli.ExitUsage,
			"geodns geo build: no input files; specify them with --delegated, --geofeed, --tor or --csv; see",
		},
		{
			"geo build --out DIR/x.mmdb DIR/feed", cli.ExitUsage,
			"geodns geo build: no format given for \"DIR/feed\"; put --delegated, --geofeed, --tor or --csv before it; see",
		},
		{
			"geo build --out DIR/x.mmdb --csv DIR/feed --tor DIR/geoip DIR/ripe", cli.ExitUsage,
			"geodns geo build: no format given for \"DIR/ripe\";",
		},
		{
			"geo build --out DIR/feed --csv DIR/./feed", cli.ExitUsage,
			"geodns geo build: --out DIR/feed is also an input file; choose another path; see",
		},
		{
			"geo build --out DIR/no/x.mmdb --csv DIR/feed", cli.ExitFailure,
			"geodns geo build: cannot write DIR/no/x.mmdb: directory DIR/no does not exist; create it or choose another path\n",
		},
		{"geo build --out DIR/x.mmdb --csv DIR/none", cli.ExitFailure, "DIR/none: cannot read file: no such file or directory\n"},
		{"geo build --out DIR/x.mmdb --csv=", cli.ExitUsage, "geodns geo build: invalid argument \"\" for \"--csv\" flag: missing file name"},
		{
			"geo build --out DIR/old.mmdb --geofeed DIR/bad", cli.ExitFailure,
			bad + "nothing was written: correct 2 bad lines, or use --skip-bad\n",
		},
		{
			"geo build --out DIR/old.mmdb --geofeed DIR/empty", cli.ExitFailure,
			"geodns geo build: the files contain no locations, so nothing was written",
		},
		{"geo build --out DIR/old.mmdb --delegated DIR/feed", cli.ExitFailure, "DIR/feed:1:1: expected 7 fields (registry|cc|"},
	}
	for _, tt := range tests {
		code, out, errs := geodns.RunIn(dir, tt.line)
		if code != tt.code || out != "" || !strings.HasPrefix(errs, tt.stderr) {
			t.Errorf("geodns %s: %d, %q, stderr\n%s\nwant %d,\n%s", tt.line, code, out, errs, tt.code, tt.stderr)
		}
	}
	if old, err := os.ReadFile(filepath.Join(dir, "old.mmdb")); err != nil || string(old) != "old" {
		t.Errorf("after failed builds, old.mmdb has %q (error %v); want it unchanged", old, err)
	}
	code, out, errs := geodns.RunIn(dir, "geo build --out DIR/x.mmdb --skip-bad --geofeed DIR/bad")
	if code != cli.ExitOK || errs != bad+"warning: 2 bad lines skipped\n" ||
		!strings.Contains(out, "wrote DIR/x.mmdb: 1 range in 1 country, dated 4 March 2026\n") {
		t.Errorf("--skip-bad: %d\n%s%s", code, out, errs)
	}
	if names, err := filepath.Glob(filepath.Join(dir, ".*")); err != nil || len(names) != 0 {
		t.Errorf("temporary files remain: %v, %v", names, err)
	}
}
