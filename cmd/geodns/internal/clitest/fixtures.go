package clitest

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// DrilledZone has several sites. Nothing listens on London's address, 127.0.0.2.
const DrilledZone = `$TTL 300
@ SOA ns1 hostmaster 1 60 60 60 60
@ NS ns1
ns1 A 192.0.2.53
www 60 A 127.0.0.2
www 60 A 127.0.0.130
solo 60 A 127.0.0.3
blind 60 A 127.0.0.4
lon._site TXT "v=site1; net=127.0.0.0/25; at=51.51,-0.13; capacity=1"
nyc._site TXT "v=site1; net=127.0.0.128/25; at=40.71,-74.01"
web._check TXT "v=check2; type=tcp; port=9; every=5s; timeout=2s; fall=3"
www._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web; ttl=5-90"
solo._steer TXT "v=steer2; check=web"
blind._steer TXT "v=steer2; check=none"
`

// ConfigFor writes a configuration with one zone, f.example, and returns its path.
func ConfigFor(t *testing.T, zone string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"geodns.yaml": "zones: .\nprobe-allow: [198.18.0.0/15]\n", "f.example.zone": zone} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "geodns.yaml")
}

// ThreeSites is a zone with nodes at three sites.
const ThreeSites = `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
ns1 A 203.0.113.53
fra._site TXT "v=site1; net=198.18.0.0/24; at=50,8"
nyc._site TXT "v=site1; net=198.18.1.0/24; at=40,-74"
tyo._site TXT "v=site1; net=198.18.2.0/24; at=35,139; drain=yes"
www A 198.18.0.1
www A 198.18.1.1
www A 198.18.2.1
www._steer TXT "v=steer2; policy=nearest; check=none"
`

// ReviewCountries lists the countries of the test database. The i-th has the network 11+i.0.0.0/8.
var ReviewCountries = strings.Fields("DE FR GB US JP BR IN AU ZA NO PL CA")

// ReviewDatabase returns a geolocation database that puts 11/8 in the first country, 12/8 in the second, and so on.
func ReviewDatabase(t testing.TB, countries []string) string {
	w, err := mmdbwriter.New(mmdbwriter.Options{})
	for i := 0; i < len(countries) && err == nil; i++ {
		// With only countries, the built-in data would locate all other addresses.
		place := mmdbtype.Map{"country_code": mmdbtype.String(countries[i]), "city": mmdbtype.String("Somewhere")}
		err = w.InsertRange(net.IPv4(byte(11+i), 0, 0, 0), net.IPv4(byte(11+i), 255, 255, 255), place)
	}
	var file bytes.Buffer
	if err == nil {
		_, err = w.WriteTo(&file)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file.String()
}

// ReviewZone is the steered zone of ReviewDir.
const ReviewZone = `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
@ MX 10 mx1
@ MX 20 mx2
ns1 A 192.0.2.53
mx1 A 192.0.2.25
mx2 A 198.51.100.25
www A 192.0.2.1
www A 198.51.100.1
www A 203.0.113.1
rare A 192.0.2.2
rare A 198.51.100.2
ftp CNAME www
fra._site TXT "v=site1; net=192.0.2.0/24; at=50.11,8.68"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
tyo._site TXT "v=site1; net=203.0.113.0/24; at=35.68,139.69"
m._map TXT "v=map1; order=fra,nyc; group=EU"
m._map TXT "v=map1; order=tyo; net=100.128.0.0/24"
web._check TXT "v=check2; type=tcp; port=80"
www._steer TXT "v=steer2; policy=nearest; map=m; check=web"
rare._steer TXT "v=steer2; pick=weighted; answers=1; weight=65535@fra; weight=1@nyc; check=web; empty=www"
_steer TXT "v=steer2; type=MX; check=web; backup=delivers"
`

// WriteTree writes files into a directory, given as pairs of name and content.
func WriteTree(t testing.TB, dir string, files ...string) {
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(dir, files[i])
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(files[i+1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// ReviewDir returns a directory with a configuration and ReviewZone. files adds or replaces files.
func ReviewDir(t *testing.T, files ...string) string {
	dir := t.TempDir()
	WriteTree(t, dir,
		"geodns.yaml", "zones: zones\nstore: \"\"\ngeo: {database: geo.mmdb}\n",
		"geo.mmdb", ReviewDatabase(t, ReviewCountries),
		"zones/a.example.zone", ReviewZone)
	WriteTree(t, dir, files...)
	return dir
}
