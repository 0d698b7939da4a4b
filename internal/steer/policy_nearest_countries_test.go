package steer_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/geo"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/country"
	"geodns/internal/geo/coverage"
	"geodns/internal/steer"
)

var airports = map[string]point{
	"fra": {50.11, 8.68}, "iad": {38.95, -77.45}, "sin": {1.35, 103.82}, "gru": {-23.55, -46.63}, "syd": {-33.87, 151.21},
	"bom": {19.08, 72.88}, "jnb": {-26.2, 28.05}, "nrt": {35.68, 139.69}, "pdx": {45.84, -119.7}, "cmh": {39.96, -83},
	"sfo": {37.35, -121.96}, "yul": {45.5, -73.57}, "dub": {53.35, -6.26}, "lhr": {51.51, -0.13}, "cdg": {48.86, 2.35},
	"arn": {59.33, 18.07}, "icn": {37.57, 126.98}, "kix": {34.69, 135.5}, "yvr": {49.28, -123.12}, "ord": {41.88, -87.63},
	"sha": {31.23, 121.47},
}

const (
	nine      = "fra iad pdx sin gru syd bom jnb nrt"
	seventeen = "iad cmh sfo pdx yul dub lhr cdg fra arn gru nrt icn kix sin syd bom"
)

// Each client is either an address in the built-in geolocation data or a location in geofeed
// format.
func TestWhereCountriesGo(t *testing.T) {
	for _, tt := range []struct{ why, sites, clients, want string }{
		{"cables lead west", nine, "IR IQ SA UZ KZ KG TJ AF IR,,Mashhad", "fra"},
		{"India's neighbours stay", nine, "IN BD NP LK", "bom"},
		{"Canadians live in the east", seventeen, "CA", "yul"},
		{"a country counts as one", nine, "US US,US-ME,Portland", "iad"},
		{"a geofeed divides it", nine, "US,US-CA US,,Seattle US,US-OR,Portland CA,,Vancouver", "pdx"},
		{"Britons live in the south", seventeen, "GB", "lhr"},
		{"Africa's cables lead to Europe", seventeen, "KE TZ UG ET ZA MZ MU NG", "lhr cdg fra"},
		{"unless Africa has a site", nine, "KE TZ ZA MZ", "jnb"},
		{"Quad9's resolvers have a place", nine, "74.80.88.1 74.63.24.244", "fra"},
		{"a built-in state stays at home, as Massachusetts does", seventeen, "128.103.1.1", "iad"},
		{"and Hawaii uses the mainland's cables", "iad nrt", "128.171.1.1", "iad"},
		{"a site at home wins a near-tie", "ord yul", "CA", "yul"},
		{"even the other way round", "yul sfo", "US", "sfo"},
		{"but only a near-tie", "yvr ord", "CA", "ord"},
		{"and not for a city", "yvr sfo", "US,,Seattle", "yvr"},
		{"no short cut across Siberia", "icn iad", "RU FI TR KZ", "iad"},
		{"nor across the Amazon", "gru iad", "CO VE GY TT", "iad"},
		{"nor across the South Atlantic", "jnb iad", "BR AR", "iad"},
		{"East Asia crosses the Pacific", "arn sfo", "JP KR CN TW AU", "sfo"},
		{"rather than go south", "sfo fra syd", "JP KR CN TW", "sfo"},
		{"or to India", "pdx fra bom", "JP KR CN AU NZ", "pdx"},
		{"China's neighbours stay outside", "sha sin sfo fra", "JP KR TW HK PH VN", "sin"},
		{"and China inside", "sha sin sfo fra", "CN", "sha"},
		{"territories are not on the mainland", nine, "US,US-GU US,MP", "nrt"},
	} {
		clients := strings.Fields(tt.clients)
		for i, got := range sitesFor(t, tt.sites, clients) {
			if !slices.Contains(strings.Split(tt.want, " "), got) {
				t.Errorf("%s: %s goes to %q, want %q", tt.why, clients[i], got, tt.want)
			}
		}
	}
}

func TestReportAgreesWithAnswers(t *testing.T) {
	for _, names := range []string{nine, seventeen} {
		var sites []coverage.Site
		for name := range strings.FieldsSeq(names) {
			sites = append(sites, coverage.Site{Name: name, Lat: airports[name].lat, Lon: airports[name].lon})
		}
		var codes, want []string
		for _, c := range coverage.New(sites, nil).Countries {
			codes, want = append(codes, c.Country), append(want, c.Site)
		}
		if got := sitesFor(t, names, codes); len(got) < 250 || !slices.Equal(got, want) {
			t.Errorf("countries %v\nanswers %v\nreport  %v", codes, got, want)
		}
	}
}

// sitesFor returns the site that policy=nearest chooses for each client.
func sitesFor(t *testing.T, sites string, clients []string) (chosen []string) {
	t.Helper()
	o := geo.Options{Networks: filepath.Join(t.TempDir(), "feed"), Centre: country.Centre, Towns: true}
	feed, addrs := "192.0.2.0/24,DE\n", []netip.Addr{}
	for i, client := range clients {
		a, err := netip.ParseAddr(client)
		if err == nil {
			o.BuiltIn = builtin.World
		} else {
			a = netip.AddrFrom4([4]byte{11, 0, byte(i), 0})
			feed += fmt.Sprintf("%s/24,%s\n", a, client)
		}
		addrs = append(addrs, a)
	}
	if err := os.WriteFile(o.Networks, []byte(feed), 0o600); err != nil {
		t.Fatal(err)
	}
	table, err := geo.Load(o)
	if err != nil {
		t.Fatal(err)
	}
	text := top + "www._steer TXT \"v=steer2; policy=nearest; check=none\"\n"
	for i, name := range strings.Fields(sites) {
		text += fmt.Sprintf("%s._site TXT \"v=site1; net=10.%d.0.0/16; at=%g,%g\"\nwww A 10.%[2]d.0.1\n", name, i, airports[name].lat, airports[name].lon)
	}
	c := serve(t, text, rankings(table))
	r := c.rule(t, "www", wire.TypeA)
	for _, a := range addrs {
		c.ask(a, 1)
		chosen = append(chosen, c.program.SiteName(r, c.chooser.Address(&c.moment, r, steer.V4, nil).Site))
	}
	return chosen
}
