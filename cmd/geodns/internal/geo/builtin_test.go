package geo

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
)

const atlanticSites = `$TTL 30
@ SOA ns1 hostmaster 1 3600 600 1209600 30
@ NS ns1
@ NS ns2
ns1 A 192.0.2.53
ns2 A 198.51.100.53
fra._site TXT "v=site1; net=203.0.113.0/24; at=50.11,8.68"
iad._site TXT "v=site1; net=198.51.100.0/24; at=39.04,-77.49"
app A 203.0.113.1
app A 198.51.100.1
`

// withDatabase returns a directory with a zone, and a database that is built from a CSV file.
func withDatabase(t *testing.T, csv, zone string) string {
	dir := t.TempDir()
	const config = "zones: zones\nstore: \"\"\ngeo: {database: geo.mmdb}\n"
	clitest.WriteTree(t, dir, "geodns.yaml", config, "geo.csv", csv, "zones/shop.example.zone", zone)
	geodns.ExpectIn(t, dir, "geo build --out DIR/geo.mmdb --csv DIR/geo.csv", cli.ExitOK, "wrote")
	return dir
}

func TestNewlyLocatedClientsFailNoCheck(t *testing.T) {
	for name, c := range map[string]struct{ csv, records string }{
		"Quad9's network lies in a country with only=yes": {"prefix,asn\n74.63.24.0/24,42\n", `
w._map TXT "v=map1; order=fra; only=yes; country=DE"
w._map TXT "v=map1; order=iad; asn=42"
app._steer TXT "v=steer2; policy=nearest; map=w; answers=1; check=none"
`},
		"two sites lie in a country that the database lacks": {"prefix,country\n128.32.0.0/16,US\n", `
ber._site TXT "v=site1; net=192.0.2.0/24; at=52.52,13.40"
app A 192.0.2.1
app._steer TXT "v=steer2; policy=nearest; answers=1; check=none"
`},
	} {
		t.Run(name, func(t *testing.T) {
			geodns.ExpectIn(t, withDatabase(t, c.csv, atlanticSites+c.records), "check --strict --config DIR/geodns.yaml", cli.ExitOK, "ok")
		})
	}
}

// An older member of the fleet would reject the commit.
func TestRecordNamesOnlyCountriesOfTheDatabase(t *testing.T) {
	const policy = `app._steer TXT "v=steer2; policy=nearest; check=none"`
	dir := withDatabase(t, "prefix,country\n128.32.0.0/16,US\n81.2.0.0/16,GB\n", atlanticSites+policy)
	geodns.ExpectIn(t, dir, "test --record DIR", cli.ExitOK, "")
	geodns.ExpectIn(t, dir, "test DIR", cli.ExitOK, " 0 failed")
	text, err := os.ReadFile(filepath.Join(dir, "zones/shop.example.expect"))
	for _, want := range []string{"\nGB app A gets fra\n", "\nUS app A gets iad\n"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("got the file (error %v):\n%s\nwant the line %q", err, text, want)
		}
	}
}
