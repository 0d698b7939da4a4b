package geo

import (
	"strings"
	"testing"

	"geodns/internal/geo/place"
)

func TestGeoOldDatabase(t *testing.T) {
	dir := geoFiles(t, map[string]string{
		"geoip":       "# Generated: Tue, 25 Jun 2019 04:33:59 GMT\n3221225984,3221226239,SE\n",
		"a.yaml":      "zones: .\nstore: \"\"\ngeo: {database: old.mmdb}\n",
		"a.test.zone": "$TTL 60\n@ SOA ns.example. h 1 3600 600 604800 60\n@ NS ns.example.\n",
	})
	geodns.ExpectIn(t, dir, "geo build --out DIR/old.mmdb --tor DIR/geoip", 0, "wrote")
	geodns.ExpectIn(t, dir, "geo lookup --config DIR/a.yaml 192.0.2.1", 0, "warning: DIR/old.mmdb: .*2019-06-25.*more than a year old")
	geodns.ExpectIn(t, dir, "check --config DIR/a.yaml", 0, "old.mmdb.*warning.*more than a year old")
}

func TestGeoBuildFeedWithHeader(t *testing.T) {
	dir := geoFiles(t, map[string]string{"feed": "prefix,country,region,city,zip\n192.0.2.0/24,DE,DE-BE,Berlin,10115,\n5.0.0.0/24,US,US-PR,San Juan\n"})
	geodns.ExpectIn(t, dir, "geo build --out DIR/a.mmdb --geofeed DIR/feed", 0, "wrote")
	geodns.ExpectIn(t, dir, "geo lookup --database DIR/a.mmdb 192.0.2.1", 0, "Berlin, DE-BE")
	geodns.ExpectIn(t, dir, "geo lookup --database DIR/a.mmdb 5.0.0.1", 0, `Puerto Rico.*\nposition +18\.4`)
}

func TestGeoFetchErrors(t *testing.T) {
	for text, want := range map[string]string{
		"update: {db-ip: city}":                                                   "requires geo.database",
		"database: a, update: {db-ip: town}":                                      "one of city",
		"database: a, update: {db-ip: city, url: 'http://SECRET'}":                "more than one source",
		"database: a, update: {maxmind: GeoLite2-City}":                           "required together",
		"database: a, update: {maxmind: SECRET}":                                  "not a MaxMind edition",
		"database: a, update: {url: 'ftp://a/SECRET'}":                            "not a valid URL",
		"update: {checksum-url: 'http://a/SECRET'}":                               `requires "url"`,
		"feeds: ['http://a/SECRET']":                                              "must be a mapping",
		"feeds: 'http://a/SECRET'":                                                "must be a list",
		"update: 'http://a/SECRET'":                                               "must be a mapping",
		"feeds: [{url: 'http://a/SECRET'}]":                                       `"file" is missing`,
		"networks: a, feeds: [{file: ./a}]":                                       "already used by geo.networks",
		"feeds: [" + strings.Repeat("{file: a}, ", place.MaxFeeds) + "{file: a}]": "the limit is",
		"": "no downloads are configured",
		"database: a, update: {maxmind: GeoLite2-City, account: 1, key-file: key}": "only the licence key",
	} {
		dir := geoFiles(t, map[string]string{"a.yaml": "geo: {" + text + "}", "key": "LicenseKey SECRET"})
		if code, _, errs := geodns.RunIn(dir, "geo update --config DIR/a.yaml"); code == 0 || !strings.Contains(errs, want) ||
			strings.Contains(errs, "SECRET") {
			t.Errorf("%s: exit code %d, %s, want %q", text, code, errs, want)
		}
	}
	dir := geoFiles(t, map[string]string{"a.yaml": ""})
	for args, want := range map[string]string{
		"": "no output file", "x": "not an IP address", "--doubt usa": "not a country", "--interval 0": "positive",
		"--allow x": "not a prefix", "--bootstrap x": "not a valid URL", "--bootstrap= --server=": "both empty",
	} {
		geodns.ExpectIn(t, dir, "geo whois --config DIR/a.yaml "+args, 2, want)
	}
}
