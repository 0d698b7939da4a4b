package geo

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/internal/config"
)

// Two databases are downloaded, each to its own file, and then used together.
func TestGeoSeveralDatabases(t *testing.T) {
	remote := geoFiles(t, map[string]string{
		"city.csv": "prefix,country,subdivision\n192.0.2.0/24,GB,WBK\n",
		"asn.csv":  "prefix,asn\n192.0.2.0/24,64500\n",
	})
	geodns.ExpectIn(t, remote, "geo build --out DIR/city.mmdb --csv DIR/city.csv", 0, "wrote")
	geodns.ExpectIn(t, remote, "geo build --out DIR/asn.mmdb --csv DIR/asn.csv", 0, "wrote")
	const both = `GB-WBK, GB-ENG, United Kingdom(?s:.*)AS64500(?s:.*)source +database, DIR/city.mmdb`
	geodns.ExpectIn(t, remote, "geo lookup --database DIR/asn.mmdb --database DIR/city.mmdb 192.0.2.1", 0, both)

	server := httptest.NewServer(http.FileServer(http.Dir(remote)))
	defer server.Close()
	dir := geoFiles(t, map[string]string{
		"a.yaml": strings.ReplaceAll("zones: .\nstore: \"\"\ngeo: {database: [city.mmdb, asn.mmdb], update: {url: ['URL/city.mmdb', 'URL/asn.mmdb']}}\n", "URL", server.URL),
	})
	geodns.ExpectIn(t, dir, "check --config DIR/a.yaml", 78, "city.mmdb: file not found(?s:.*)asn.mmdb: file not found")
	geodns.ExpectIn(t, dir, "geo update --config DIR/a.yaml", 0, "city.mmdb: updated.*\n.*asn.mmdb: updated")
	geodns.ExpectIn(t, dir, "geo lookup --config DIR/a.yaml 192.0.2.1", 0, both)
	if err := os.WriteFile(filepath.Join(dir, "asn.mmdb"), []byte("<html>"), 0o600); err != nil {
		t.Fatal(err)
	}
	geodns.ExpectIn(t, dir, "check --config DIR/a.yaml", 1, "asn.mmdb.*truncated.*geo-database")
}

// A database's own record is shown even if own networks override it, and its text cannot control the terminal.
func TestGeoLookupShowsRecords(t *testing.T) {
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "GeoLite2-ASN"})
	if err != nil {
		t.Fatal(err)
	}
	_, network, _ := net.ParseCIDR("81.2.64.0/18")
	record := mmdbtype.Map{"autonomous_system_number": mmdbtype.Uint32(64500), "autonomous_system_organization": mmdbtype.String("Ex\x1bample")}
	if err := tree.Insert(network, record); err != nil {
		t.Fatal(err)
	}
	var database strings.Builder
	if _, err := tree.WriteTo(&database); err != nil {
		t.Fatal(err)
	}
	dir := geoFiles(t, map[string]string{
		"a.yaml": "geo: {database: asn.mmdb, networks: own.csv}\n", "asn.mmdb": database.String(), "own.csv": "81.2.69.0/24,DE\n",
	})
	const lookup = "geo lookup --config DIR/a.yaml 81.2.69.142"
	geodns.ExpectIn(t, dir, lookup, 0, `source +own networks.*\nrecord +81.2.64.0/18 in DIR/asn.mmdb; AS64500 Ex\?ample\n`)
	geodns.ExpectIn(t, dir, lookup+" -o json", 0, `"records": \[\s+{\s+"file": "DIR/asn.mmdb",\s+"network": "81.2.64.0/18"`)
}

func TestGeoEditionsOfSeveralDatabases(t *testing.T) {
	for update, want := range map[string]string{
		`db-ip: [city, "", asn]`: "/dbip-asn-lite-",
		`maxmind: [GeoLite2-City, "", GeoLite2-ASN], account: 1, key-file: key`:                        "/GeoLite2-ASN/",
		`url: ["http://a.test/1", "", "http://a.test/3"], checksum-url: ["", "", "http://a.test/sum"]`: "/3 http://a.test/sum",
	} {
		cfg, err := config.Parse("a.yaml", []byte("geo: {database: [a, b, c], update: {"+update+"}}"))
		if err != nil {
			t.Fatal(err)
		}
		second, third := databaseSource(&cfg.Geo.Update, 1, "key"), databaseSource(&cfg.Geo.Update, 2, "key")
		if second.URLs != nil || !strings.Contains(strings.Join(append(third.URLs, third.Checksum), " "), want) {
			t.Errorf("%s: %v and %v, want none and %q", update, second, third, want)
		}
	}
}
