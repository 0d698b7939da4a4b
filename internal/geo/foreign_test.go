package geo

import (
	"bytes"
	"net"
	"net/netip"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

func span(first, last, country string) Range {
	return Range{netip.MustParseAddr(first), netip.MustParseAddr(last), country}
}

func placeOf(t *Table, addr string) Place {
	n, _ := t.Find(netip.MustParseAddr(addr))
	return t.Place(n)
}

// expectScopes compares "COUNTRY SCOPE" for each address.
func expectScopes(t *testing.T, table *Table, want map[string]string) {
	t.Helper()
	for addr, want := range want {
		a := netip.MustParseAddr(addr)
		n, scope := table.Find(a)
		if got := table.Place(n).Country + " " + netip.PrefixFrom(a, scope).Masked().String(); got != want {
			t.Errorf("%s: %q, want %q", addr, got, want)
		}
	}
}

func TestASNDatabaseKeepsCountries(t *testing.T) {
	table, err := Load(Options{Databases: []string{database(t, "GeoLite2-ASN")}, BuiltIn: worldOf(span("1.127.0.0", "1.128.255.255", "AU"))})
	if err != nil {
		t.Fatal(err)
	}
	for addr, want := range map[string]Place{
		"1.127.0.1": {Country: "AU", Source: BuiltIn},
		"1.128.0.1": {Country: "AU", ASN: 64503, Source: BuiltIn},
		"1.129.0.1": {ASN: 64503, Source: Database},
	} {
		if got := placeOf(table, addr); got != want {
			t.Errorf("%s: %+v, want %+v", addr, got, want)
		}
	}
}

func TestEmbeddedIPv4(t *testing.T) {
	f := newFolder(t)
	f.replace("nets", []byte("1.2.9.0/25,SE\n2002:102:800::/48,FR\n"))
	table, err := Load(Options{Networks: f.path("nets"), BuiltIn: worldOf(span("1.2.0.0", "1.2.255.255", "GB"), span("2000::", "2004::", "JP"))})
	f.must(err)
	expectScopes(t, table, map[string]string{
		"2002:102:304::1":          "GB 2002:102::/37",
		"2002:102:901::1":          "SE 2002:102:900::/41",
		"2002:102:800::1":          "FR 2002:102:800::/48",
		"2002:102:801::1":          "GB 2002:102:801::/48",
		"2002:8000::":              " 2002:8000::/17",
		"64:ff9b::1.2.3.4":         "GB 64:ff9b::102:0/117",
		"64:ff9b::1:102:304":       " 64:ff9b::1:0:0/96",
		"2001:0:5:6:7:8:fefd:fcfb": "GB 2001:0:5:6:7:8:fefd:f800/117",
		"2001:1::":                 "JP 2001:1::/32",
		"2003::":                   "JP 2003::/16",
	})
}

func TestOnePlacePerBlock(t *testing.T) {
	f := newFolder(t)
	f.replace("nets", []byte("1.0.3.8/29,FR\n"))
	table, err := Load(Options{Networks: f.path("nets"), BuiltIn: worldOf(
		span("1.0.0.0", "1.0.1.79", "GB"), span("1.0.1.80", "1.0.1.179", "SE"), span("1.0.1.180", "1.0.1.255", "GB"),
		span("1.0.2.7", "1.0.2.7", "US"), span("2a00:0:0:1::", "2a00:0:0:1::9", "SE"),
	)})
	f.must(err)
	expectScopes(t, table, map[string]string{
		"1.0.1.100": "GB 1.0.0.0/23", "1.0.2.0": "US 1.0.2.0/24", "1.0.3.9": "FR 1.0.3.8/29", "2a00::": "SE 2a00::/56",
	})
}

func TestDatabaseWithoutDescription(t *testing.T) {
	f := newFolder(t)
	w, err := mmdbwriter.New(mmdbwriter.Options{})
	f.must(err)
	f.must(w.InsertRange(net.ParseIP("1.0.0.0"), net.ParseIP("1.0.0.255"), countryRecord("country", "SE")))
	var b bytes.Buffer
	_, err = w.WriteTo(&b)
	f.must(err)
	table, err := readDatabase("f", Database, b.Bytes(), Options{})
	f.must(err)
	expectScopes(t, table, map[string]string{"1.0.0.1": "SE 1.0.0.0/24"})
}

func TestFlatLayouts(t *testing.T) {
	type s = mmdbtype.String
	for want, record := range map[Place]mmdbtype.Map{
		{Country: "DE"}:                  {"country_code": s("DE")},
		{Country: "DE", Continent: "EU"}: {"country": s("DE"), "continent": s("EU")},
		{Country: "DE", Continent: "EU", ASN: 7}: {
			"country": s("Germany"), "country_code": s("DE"), "continent": s("Europe"), "continent_code": s("EU"), "asn": s("AS7"),
		},
		{Country: "DE", City: "Ulm", Lat: 48.5, Lon: 10, Located: true}: {
			"country_code": s("DE"), "city": s("Ulm"), "latitude": mmdbtype.Float32(48.5), "longitude": mmdbtype.Float64(10),
		},
		{Country: "US", Subdivision: "CA", Lat: 37.5, Lon: -122, Located: true, ASN: 7}: {
			"country": s("US"), "region_code": s("CA"), "lat": s("37.5"), "lng": s("-122"), "asn": mmdbtype.Uint32(7),
		},
		{Country: "SE"}: {"country_code": s("SE"), "latitude": s(""), "longitude": s("5"), "asn": mmdbtype.Map{}},
	} {
		want.Source = Database
		table, err := readDatabase("f", Database, write(t, mmdbwriter.Options{}, map[string]mmdbtype.DataType{"1.0.0.0/24": record}), Options{})
		if err != nil {
			t.Errorf("reading a database with the record %v failed: %v", record, err)
		} else if got := placeOf(table, "1.0.0.1"); got != want {
			t.Errorf("%v: %+v, want %+v", record, got, want)
		}
	}
}
