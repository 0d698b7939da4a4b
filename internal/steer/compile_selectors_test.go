package steer_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/geo"
	"geodns/internal/steer"
	"geodns/internal/steer/advice"
)

func tableOfCSV(t *testing.T, rows string) *geo.Table {
	t.Helper()
	name := filepath.Join(t.TempDir(), "networks.csv")
	if err := os.WriteFile(name, []byte("prefix,country,subdivision,continent,asn\n"+rows), 0o600); err != nil {
		t.Fatal(err)
	}
	table, err := geo.Load(geo.Options{Networks: name})
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// Check and status report the same tags, and status follows the geolocation data.
func TestSelectorsWithoutClients(t *testing.T) {
	poor, rich := tableOfCSV(t, "10.0.0.0/24,US\n"), tableOfCSV(t, "10.0.0.0/24,GB,WBK,EU,64500\n10.0.1.0/24,EU\n")
	for _, tt := range []struct{ site, policy, withPoor, withRich string }{
		{"asn=64500", "", "has no AS numbers; list an ASN database", ""},
		{"asn=64501", "", "has no AS numbers", "asn=64501 of site \"lon\" matches no client: the geolocation data has no such clients"},
		{"subdivision=GB-ENG", "", "has no subdivisions of GB; list a city database", ""},
		{"subdivision=GB-WBK", "", "has no subdivisions", ""},
		{"subdivision=GB-LON", "", "check the code", "check the code"},
		{"subdivision=US-PR", "", "use country=PR", "use country=PR"},
		{"country=GB", "", "country=GB of site", ""},
		{"country=EU", "", "set continent=EU", ""},
		{"continent=EU", "", "continent=EU of site", ""},
		{"name=London", "; country=GB:lon", "country=GB:lon matches no client", ""},
	} {
		text := top + `lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13; ` + tt.site + "\"\n"
		for _, name := range []string{"www", "api"} {
			text += name + " A 192.0.2.1\n" + name + `._steer TXT "v=steer2; policy=nearest; check=none` + tt.policy + "\"\n"
		}
		rankings := steer.NewRankings(func() *geo.Table { return poor })
		served, _ := problemsOf(t, text, steer.Options{Rankings: rankings})
		for i, want := range []string{tt.withPoor, tt.withRich} {
			rankings.SetTable([]*geo.Table{poor, rich}[i], func(f func()) { f() })
			_, checked := problemsOf(t, text, steer.Options{Rankings: rankings, Advise: advice.Check})
			checked = slices.DeleteFunc(checked, func(s string) bool { return !strings.HasPrefix(s, "warning "+steer.RuleNoMatch) })
			for _, got := range [][]string{checked, advice.Unmatched(slices.Values([]*steer.Program{served}))} {
				if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
					t.Errorf("%s%s, table %d: %q, want %q", tt.site, tt.policy, i, got, want)
				}
			}
		}
	}
}

// The advice about coordinates removes the warning when it is followed.
func TestMistypedCoordinates(t *testing.T) {
	table := tableOfCSV(t, "10.0.0.0/24,US\n")
	advise := func(tags string) string {
		_, got := problemsOf(t, top+`a._site TXT "v=site1; net=192.0.2.0/24; `+tags+"\"\nwww A 192.0.2.1\nwww._steer TXT \"v=steer2; policy=nearest; check=none\"\n",
			steer.Options{Rankings: steer.NewRankings(func() *geo.Table { return table }), Advise: advice.Check})
		return strings.Join(got, "\n")
	}
	for tags, want := range map[string]string{
		"at=-74.01,40.71": "look swapped", "at=33.87,151.21": "latitude seems to lack its minus sign", "at=25.76,80.19; country=US": "is not in US: the longitude",
	} {
		got := advise(tags)
		_, fixed, _ := strings.Cut(got, "; use ")
		if !strings.HasPrefix(got, "warning "+steer.RuleCoordinates) || !strings.Contains(got, want) || advise(fixed) != "" {
			t.Errorf("%s: %q, want %q; after the advice: %q", tags, got, want, advise(fixed))
		}
	}
}
