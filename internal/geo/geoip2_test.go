package geo

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/oschwald/geoip2-golang/v2"
	"github.com/oschwald/maxminddb-golang/v2"

	"geodns/internal/geo/place"
)

// For every network in databases of MaxMind's layouts, the Table has the same values that geoip2-golang
// reads.
func TestEqualsGeoIP2(t *testing.T) {
	for _, file := range []string{"GeoIP2-City", "GeoIP2-Country", "GeoIP2-Enterprise"} {
		path := database(t, file)
		table, err := Load(Options{verbatim: true, Databases: []string{path}})
		if err != nil {
			t.Fatal(err)
		}
		db, err := geoip2.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		compared := 0
		for _, at := range addressesOf(t, path) {
			want, ok := geoip2Place(t, db, file, at)
			if !ok {
				continue
			}
			n, _ := table.Find(at)
			got := table.Place(n)
			// Ignore the fields that are not comparable.
			got.Source, got.ASN, got.City = want.Source, want.ASN, want.City
			if !want.Located {
				got.Located, got.Lat, got.Lon = false, 0, 0
			}
			if math.Abs(got.Lat-want.Lat) > 1e-3 || math.Abs(got.Lon-want.Lon) > 1e-3 {
				t.Errorf("%s: %s is at %v,%v, geoip2 says %v,%v", file, at, got.Lat, got.Lon, want.Lat, want.Lon)
			}
			got.Lat, got.Lon = want.Lat, want.Lon
			if got != want {
				t.Errorf("%s: %s is %+v, geoip2 says %+v", file, at, got, want)
			}
			compared++
		}
		if compared < 20 {
			t.Errorf("%s: only %d networks were compared", file, compared)
		}
	}
}

// addressesOf returns the first address of each network in a database.
func addressesOf(t testing.TB, path string) (list []netip.Addr) {
	t.Helper()
	r, err := maxminddb.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for result := range r.Networks() {
		if err := result.Err(); err != nil {
			t.Fatal(err)
		}
		list = append(list, result.Prefix().Addr())
	}
	return list
}

// geoip2Place looks up an address with geoip2-golang.
func geoip2Place(t *testing.T, db *geoip2.Reader, file string, at netip.Addr) (p place.Place, ok bool) {
	t.Helper()
	if file == "GeoIP2-Country" {
		r, err := db.Country(at)
		if err != nil {
			t.Fatal(err)
		}
		p.Country, p.Continent = r.Country.ISOCode, r.Continent.Code
		return p, p.Country != ""
	}
	r, err := db.City(at)
	if err != nil {
		t.Fatal(err)
	}
	p.Country, p.Continent = r.Country.ISOCode, r.Continent.Code
	if len(r.Subdivisions) > 0 {
		p.Subdivision = r.Subdivisions[0].ISOCode
	}
	if r.Location.HasCoordinates() {
		p.Located, p.Lat, p.Lon = true, *r.Location.Latitude, *r.Location.Longitude
	}
	return p, p.Country != ""
}

func TestRecordsByGeoIP2(t *testing.T) {
	const city = "89.160.20.0/24 in FILE; Linköping, Somewhere, SE; within 20 km; registered in RO"
	only := func(edition string, record object) string {
		return fileOf(t, write(t, mmdbwriter.Options{DatabaseType: edition, IPVersion: 4}, records{"1.0.0.0/24": record}))
	}
	anycast := only("DBIP-City-Lite", joined(in("AU"), object{"traits": object{"is_anycast": mmdbtype.Bool(true)}}))
	for _, tt := range []struct{ name, file, addr, want string }{
		{"City", database(t, "GeoLite2-City"), "89.160.20.1", city},
		{"NAT64", database(t, "GeoLite2-City"), "64:ff9b::89.160.20.1", city},
		{"Enterprise", database(t, "GeoIP2-Enterprise"), "89.160.20.1", city + "; AS64501 Example"},
		{"Country", database(t, "GeoIP2-Country"), "81.2.69.142", "81.2.69.128/26 in FILE; GB; registered in RO"},
		{"ASN", database(t, "GeoLite2-ASN"), "1.128.0.1", "1.128.0.0/11 in FILE; AS64503 Example"},
		{"ISP", database(t, "GeoIP2-ISP"), "1.128.0.1", "1.128.0.0/11 in FILE; AS64503 Example"},
		{"anycast", anycast, "1.0.0.1", "1.0.0.0/24 in FILE; AU; anycast"},
		{"unlisted address", database(t, "GeoIP2-Enterprise"), "9.9.9.9", ""},
		{"IPv6 in an IPv4 database", anycast, "2001:218::1", ""},
		{"another maker's type", database(t, "Other-City"), "89.160.20.1", ""},
		{"MaxMind's type with another layout", only("GeoLite2-City", object{"country": str("AU")}), "1.0.0.1", ""},
	} {
		if _, err := Load(Options{Databases: []string{tt.file}}); err != nil {
			t.Errorf("%s: Load failed: %v", tt.name, err)
		}
		found := Records([]string{tt.file}, []netip.Addr{netip.MustParseAddr(tt.addr)})
		if got := strings.ReplaceAll(fmt.Sprint(found[0]), tt.file, "FILE"); got != "["+tt.want+"]" {
			t.Errorf("%s: Records(%s) = %s, want [%s]", tt.name, tt.addr, got, tt.want)
		}
	}
}

// BenchmarkDatabaseByGeoIP2 only reads each network with geoip2-golang. BenchmarkDatabase also verifies the
// file, and builds the Table.
func BenchmarkDatabaseByGeoIP2(b *testing.B) {
	path := cmp.Or(os.Getenv("GEODNS_BENCH_MMDB"), database(b, "GeoIP2-City"))
	db, err := geoip2.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	addrs := addressesOf(b, path)
	b.ReportAllocs()
	for b.Loop() {
		for _, a := range addrs {
			if _, err := db.City(a); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(len(addrs)), "networks")
}
