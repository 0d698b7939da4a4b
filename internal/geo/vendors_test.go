package geo

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/internal/geo/country"
	"geodns/internal/geo/towns"
)

type (
	object  = mmdbtype.Map
	array   = mmdbtype.Slice
	str     = mmdbtype.String
	double  = mmdbtype.Float64
	records = map[string]mmdbtype.DataType
)

func named(name string) object { return object{"names": object{"en": str(name), "ja": str("名")}} }

// maxMindRecord returns p in the layout of a MaxMind edition.
func maxMindRecord(edition string, p Place) object {
	asn := object{"autonomous_system_number": mmdbtype.Uint32(p.ASN), "autonomous_system_organization": str("Example")}
	if strings.HasSuffix(edition, "ASN") || strings.HasSuffix(edition, "ISP") {
		return asn
	}
	r := object{
		"continent":          object{"code": str(p.Continent), "geoname_id": mmdbtype.Uint32(1)},
		"country":            object{"iso_code": str(p.Country), "is_in_european_union": mmdbtype.Bool(false)},
		"registered_country": object{"iso_code": str("RO")},
	}
	if strings.HasSuffix(edition, "Country") {
		return r
	}
	r["location"] = object{"latitude": double(p.Lat), "longitude": double(p.Lon), "accuracy_radius": mmdbtype.Uint16(20)}
	if p.City != "" {
		subdivision := named("Somewhere")
		subdivision["iso_code"] = str(p.Subdivision)
		r["city"], r["subdivisions"] = named(p.City), array{subdivision}
	}
	if strings.HasSuffix(edition, "Enterprise") {
		r["traits"] = asn
	}
	return r
}

// database writes a database in the layout of a MaxMind edition and returns its path. It has a few
// fixed networks and a hundred random ones.
func database(tb testing.TB, edition string) string {
	tb.Helper()
	places := map[string]Place{
		"81.2.69.128/26": london(), "89.160.20.0/24": with(linköping(), 64501), "216.160.83.0/24": with(milton(), 64502),
		"2001:218::/32": japan(), "1.128.0.0/11": {Country: "AU", Continent: "OC", Lat: -33, Lon: 151, ASN: 64503},
	}
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 50 {
		p := with([]Place{london(), linköping(), milton()}[i%3], 65000+uint32(i))
		p.Lat += random.Float64()
		places[fmt.Sprintf("100.%d.0.0/%d", i, 16+random.IntN(17))] = p
		places[fmt.Sprintf("2a00:%x::/%d", i, 32+random.IntN(97))] = p
	}
	all := records{}
	for prefix, p := range places {
		all[prefix] = maxMindRecord(edition, p)
	}
	return fileOf(tb, write(tb, mmdbwriter.Options{DatabaseType: edition, BuildEpoch: 1767225600}, all))
}

func fileOf(tb testing.TB, content []byte) string {
	tb.Helper()
	name := filepath.Join(tb.TempDir(), "db.mmdb")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		tb.Fatal(err)
	}
	return name
}

// summary lists a place's fields, without the coordinates.
func summary(p Place) string {
	text := fmt.Sprint(p.Continent, " ", p.Country, " ", strings.Join(p.Subdivisions(), " "), " ", p.City, " ", towns.BasisOf(&p))
	if p.ASN != 0 {
		text += fmt.Sprint(" AS", p.ASN)
	}
	if p.Registered {
		text += " registered"
	}
	return strings.Join(strings.Fields(text), " ")
}

// loadRecords loads one database for each record, as the server does, and returns the place that
// they give their network together.
func loadRecords(t *testing.T, list ...object) Place {
	t.Helper()
	o := Options{Centre: country.Centre, Towns: true, Continent: country.Continent}
	for _, r := range list {
		o.Databases = append(o.Databases, fileOf(t, write(t, mmdbwriter.Options{}, records{"1.0.0.0/24": r, "2.0.0.0/24": countryRecord("country", "SE")})))
	}
	table, err := Load(o)
	if err != nil {
		t.Fatal(err)
	}
	return placeOf(table, "1.0.0.1")
}

func joined(list ...object) object {
	all := object{}
	for _, r := range list {
		maps.Copy(all, r)
	}
	return all
}

func in(code string, subdivisions ...mmdbtype.DataType) object {
	return joined(countryRecord("country", code), object{"subdivisions": array(subdivisions)})
}

func coded(code string) object     { return object{"iso_code": str(code)} }
func continent(code string) object { return object{"continent": object{"code": str(code)}} }
func holder(code string) object    { return countryRecord("registered_country", code) }

func TestVendors(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		record     object
	}{
		{"MaxMind, two levels", "EU GB ENG WBK country", in("GB", coded("ENG"), coded("WBK"))},
		{"MaxMind, too many levels", "EU GB A B C D country", in("GB", coded("A"), coded("B"), coded("C"), coded("D"), coded("E"))},
		{"only the lower level", "EU IT 25 MI country", in("IT", coded("MI"))},
		{"DB-IP", "NA US OR subdivision", in("US", named("Oregon"))},
		{"DB-IP, two levels", "EU FR IDF 75C country", in("FR", named("Île-de-France"), named("Paris"))},
		{"DB-IP, a county named like a state", "NA US OR subdivision", in("US", named("Oregon"), named("Washington"))},
		{"DB-IP, a county in an unknown state", "NA US country", in("US", named("Cascadia"), named("Washington"))},
		{"DB-IP, a territory", "NA PR country", in("US", named("Puerto Rico"))},
		{"DB-IP, a reserved network", "", joined(in("ZZ"), continent("ZZ"))},
		{"IP2Location", "EU DE NW country", joined(in("DE", named("Nordrhein-Westfalen")), object{"city": named("-")})},
		{"IP2Location, unknown", "", joined(in("-", named("-")), object{"city": named("-")}, at(0, 0))},
		{"IPinfo location", "OC AU NSW Sydney source", object{
			"country": str("AU"), "region": str("New South Wales"), "city": str("Sydney"), "latitude": str("-33.5"), "longitude": str("151.25"),
		}},
		{"IPinfo extended", "AS CN FJ country", object{"country": str("CN"), "region": str("FJ"), "region_name": str("Min")}},
		{"IPinfo Core", "NA CA QC subdivision AS64500", object{
			"country": str("Canada"), "country_code": str("CA"), "region": str("Quebec"), "region_code": str("QC"), "asn": str("AS64500"), "as_domain": str("example.net"),
		}},
		{"IPinfo ASN", "NA US country AS64500 registered", object{"country": str("US"), "asn": str("AS64500"), "domain": str("example.net")}},
		{"ip-location-db", "EU GB ENG KEN country", object{"country_code": str("GB"), "state1": str("England"), "state2": str("Kent"), "city": str("")}},
		{"a conversion with signed integers", "EU DE country AS64500", joined(in("DE"), object{"autonomous_system_number": mmdbtype.Int32(64500)})},
		{"a conversion with text for numbers", "EU DE source AS64500", joined(in("DE"), object{
			"location": object{"latitude": str("50.5"), "longitude": mmdbtype.Int32(8)}, "traits": object{"autonomous_system_number": str("AS64500")},
		})},

		{"a continent beats the registration", "EU continent", joined(continent("EU"), holder("US"))},
		{"coordinates beat the registration", "source", joined(at(48.7, 9.1), holder("US"))},
		{"the registration fits the continent", "EU DE country registered", joined(continent("EU"), holder("DE"))},
		{"the registration fits the coordinates", "EU DE source", joined(at(48.7, 9.1), holder("DE"))},
	} {
		if got := summary(loadRecords(t, tt.record)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestSeveralDatabases(t *testing.T) {
	city := joined(in("US", coded("OR")), object{"city": named("Portland")})
	asn := object{"autonomous_system_number": mmdbtype.Uint32(64500)}
	// In these pairs the order does not matter.
	for want, pair := range map[string][2]object{
		"NA US OR Portland city AS64500": {city, asn},
		"NA US OR Portland city AS64501": {city, {"country": str("DE"), "asn": str("AS64501"), "domain": str("example.net")}},
		"NA US OR Portland city":         {city, in("US")},
		"EU GB ENG WBK country":          {in("GB", coded("ENG")), in("GB", coded("ENG"), coded("WBK"))},
		"EU FR country":                  {in("FR"), holder("US")},
		"EU DE country":                  {in("DE"), continent("EU")},
		"AS continent":                   {continent("AS"), holder("US")},
	} {
		for first := range 2 {
			if got := summary(loadRecords(t, pair[first], pair[1-first])); got != want {
				t.Errorf("%q with database %d first, want %q", got, first, want)
			}
		}
	}
	if p := loadRecords(t, asn, in("FR"), city); summary(p) != "EU FR country AS64500" || p.Source == Database || !p.Source.IsDatabase() {
		t.Errorf("merging three databases gave %+v, want FR from the second and AS64500 from the first", p)
	}
}

// Each database is watched and keeps its last good content by itself.
func TestTableKeeperOfSeveralDatabases(t *testing.T) {
	f := newFolder(t)
	f.k = NewTableKeeper(Options{Databases: []string{f.path("city"), f.path("own")}})
	own := func(code string) []byte {
		return write(t, mmdbwriter.Options{}, records{"192.0.2.0/24": in(code)})
	}
	f.replace("city", read(t, database(t, "GeoIP2-City")))
	f.expect(true, "own: cannot read file", "GB", "")
	f.replace("own", own("SE"))
	f.expect(true, "", "GB", "SE")
	f.replace("city", []byte("<html>"))
	f.replace("own", own("FR"))
	f.expect(true, "city: the file is truncated", "GB", "FR")
	if got := f.k.table.Describe(); len(got) != 2 || got[1].File != f.path("own") || got[1].Source != placeOf(f.k.table, "192.0.2.1").Source {
		t.Errorf("Describe() = %+v, want two sources, of which the second locates 192.0.2.1", got)
	}
	told := f.watch(WatchOptions{Settle: time.Millisecond})
	f.replace("own", own("JP"))
	f.until(told, "JP")
}

func TestSlipsInNetworks(t *testing.T) {
	f := newFolder(t)
	f.replace("nets", []byte("prefix,country,lat,lon\n10.0.0.0/24,DE,50.11,8.68\n10.0.1.0/24,GB,-0.13,51.51\n10.0.2.0/24,US,40.71,74.01\n"))
	table, err := Load(Options{Networks: f.path("nets")})
	f.must(err)
	want := f.path("nets") + ":3:16: position -0.13,51.51 is not in GB: latitude and longitude look swapped; use lat 51.51 and lon -0.13 (the first of 2 such positions)"
	if got := Errors(Warnings(table.Describe(), time.Time{})).Error(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
