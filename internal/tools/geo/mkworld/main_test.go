package main

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/internal/geo/builtin"
	"geodns/internal/geo/place"
)

// The ranges of IPv4 are 11/8, 41/8, 43/8 and 162.158/15.
const registry = `# Generated: Thu, 25 Jun 2026 04:33:59 GMT
184549376,201326591,US
687865856,704643071,ZA
721420288,738197503,AP
2728263680,2728394751,US
2600::,2600:ff:ffff:ffff:ffff:ffff:ffff:ffff,US
2a00::,2a00:ff:ffff:ffff:ffff:ffff:ffff:ffff,EU
`

// networks is what DB-IP says, and the area that the first address must get.
var networks = []struct{ prefix, country, state, city, want string }{
	{"11.0.0.0/16", "US", "Oregon", "Portland", "US OR"},
	{"11.0.5.0/24", "US", "Ohio", "Columbus", "US OR"}, // an island
	{"11.0.8.0/23", "US", "Ohio", "Columbus", "US OH"},
	{"11.0.20.0/24", "DE", "Hesse", "Frankfurt", "DE"},
	{"11.2.0.0/16", "RU", "Primorye", "Vladivostok", "RU PRI"},
	{"11.3.0.0/16", "ZZ", "", "", "US"},
	{"12.0.0.0/16", "CH", "Fribourg", "Murten", ""}, // not registered
	{"41.0.0.0/16", "FR", "", "Paris", "ZA"},
	{"43.0.0.0/16", "TH", "", "Bangkok", "TH"},
	{"43.1.0.0/16", "AU", "Victoria", "Melbourne", "AU VIC"},
	{"43.2.0.0/16", "BE", "", "Evere", ""},
	{"74.80.64.0/24", "SG", "", "Singapore", "SG"},          // Quad9
	{"162.158.0.0/15", "CA", "Ontario", "Toronto", "CA ON"}, // most of Cloudflare
	{"162.158.8.0/21", "US", "Oregon", "Portland", "US OR"},
	{"162.158.10.0/24", "US", "Ohio", "Columbus", "US OH"},
	{"2404:6800:4000::/40", "BE", "", "Evere", ""}, // not yet used by Google
	{"2404:6800:4001::/48", "JP", "", "Tokyo", "JP"},
	{"2600::/32", "US", "Oregon", "Portland", "US OR"},
	{"2600:0:101::/48", "US", "Ohio", "Columbus", "US OH"},
	{"2600:0:201::/48", "US", "Ohio", "Columbus", "US OR"}, // a pool
	{"2600:0:203::/48", "US", "Utah", "Provo", "US OR"},
	{"2a00::/32", "NL", "", "Amsterdam", "EU"},
}

type layout func(country, state, city mmdbtype.String) mmdbtype.Map

func flatLayout(country, state, city mmdbtype.String) mmdbtype.Map {
	return mmdbtype.Map{
		"country_code": country, "state1": state, "city": city, "latitude": mmdbtype.Float32(43.1), "longitude": mmdbtype.Float32(131.9),
	}
}

// vendorsLayout names a state without its code, as the Lite edition does.
func vendorsLayout(country, state, city mmdbtype.String) mmdbtype.Map {
	named := func(name mmdbtype.String) mmdbtype.Map { return mmdbtype.Map{"names": mmdbtype.Map{"en": name}} }
	return mmdbtype.Map{
		"country": mmdbtype.Map{"iso_code": country}, "subdivisions": mmdbtype.Slice{named(state)}, "city": named(city),
		"location": mmdbtype.Map{"latitude": mmdbtype.Float64(43.1), "longitude": mmdbtype.Float64(131.9)},
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// writeDatabase writes the networks whose prefix contains mark.
func writeDatabase(t *testing.T, record layout, mark string) string {
	w, err := mmdbwriter.New(mmdbwriter.Options{BuildEpoch: 1780272000})
	must(t, err)
	for _, n := range networks {
		if _, network, err := net.ParseCIDR(n.prefix); strings.Contains(n.prefix, mark) {
			must(t, err, w.Insert(network, record(mmdbtype.String(n.country), mmdbtype.String(n.state), mmdbtype.String(n.city))))
		}
	}
	var content strings.Builder
	_, err = w.WriteTo(&content)
	must(t, err)
	return writeFile(t, "city.mmdb", content.String())
}

func TestAreas(t *testing.T) {
	s, err := readSources([]string{writeDatabase(t, vendorsLayout, "/"), writeFile(t, "geoip", registry)})
	must(t, err)
	for _, n := range networks {
		a := netip.MustParsePrefix(n.prefix).Addr()
		family := map[bool]builtin.Family{true: builtin.IPv4, false: builtin.IPv6}[a.Is4()]
		all, err := s.reduceFamily(family)
		must(t, err)
		var got string
		var block uint64
		for _, one := range all {
			if family.Start(block).Compare(place.KeyOf(a)) <= 0 {
				got = strings.TrimSpace(one.country + " " + one.state)
			}
			block += one.blocks
		}
		if got != n.want {
			t.Errorf("%s is in %q, want %q", n.prefix, got, n.want)
		}
	}
}

func TestRun(t *testing.T) {
	tor := writeFile(t, "geoip", registry)
	four := writeDatabase(t, flatLayout, ".")
	out := filepath.Join(t.TempDir(), "world.bin")
	generate := func(files ...string) (content []byte, err error) {
		err = run(io.Discard, out, files)
		content, _ = os.ReadFile(out)
		return content, err
	}
	made, err := generate(tor, writeDatabase(t, vendorsLayout, "/"))
	for _, want := range []string{`"date":"2026-06-01T`, `{"c":"US","s":"OR"}`, `{"c":"RU","s":"PRI","lat":43.1,"lon":131.9}`} {
		if !bytes.Contains(made, []byte(want)) {
			t.Errorf("the file has %q (error %v), want %s in it", made, err, want)
		}
	}
	if got, err := generate(tor, four, writeDatabase(t, flatLayout, ":")); err != nil || !bytes.Equal(got, made) {
		t.Errorf("the flat layout gives %q (error %v), want %q", got, err, made)
	}
	for want, files := range map[string][]string{
		"specify the .mmdb":          {tor},
		"gunzip":                     {tor, "city.mmdb.gz"},
		"no /48 has a state":         {tor, four},
		`"# Generated:" date line`:   {four, writeFile(t, "undated", "16777216,16777471,AU\n")},
		"bad:1:1: expected 3 fields": {four, writeFile(t, "bad", "1,2\n")},
	} {
		if got, err := generate(files...); err == nil || !strings.Contains(err.Error(), want) || !bytes.Equal(got, made) {
			t.Errorf("%v: got %v and %d bytes, want %q and the previous file", files, err, len(got), want)
		}
	}
}
