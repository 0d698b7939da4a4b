package migrate_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/analyze/check"
	"geodns/internal/tools/migrate"
	"geodns/internal/tools/migrate/route53"
	"geodns/tests/harness/suite"
)

// sources makes random configurations that the other servers accept.
type sources struct{ *rand.Rand }

func (s sources) one(list ...string) string { return list[s.IntN(len(list))] }

// some returns between one and most different items.
func (s sources) some(most int, list ...string) (chosen []string) {
	for _, i := range s.Perm(len(list))[:1+s.IntN(min(most, len(list)))] {
		chosen = append(chosen, list[i])
	}
	return chosen
}

// owners returns names in example.org., in which team is delegated.
func (s sources) owners() []string {
	return s.some(5, "", "www.", "api.", "a.www.", "*.", "*.api.", "team.", "a.team.", "_x.")
}

func (s sources) value(typ string) string {
	switch n := 1 + s.IntN(4); typ {
	case "A":
		return fmt.Sprint("192.0.2.", n)
	case "AAAA":
		return fmt.Sprint("2001:db8::", n)
	}
	return s.one("a.cloud.example.", "b.cloud.example.", "c.cloud.example.", "_d.cloud.example.", "ns1.example.org.", "gone.example.org.")
}

// types returns types that one name can have together.
func (s sources) types(owner string) []string {
	if owner != "" && owner != "team." && s.IntN(4) == 0 {
		return []string{"CNAME"}
	}
	return s.some(3, "A", "AAAA", "TXT")
}

func (s sources) routings() []string {
	return [][]string{
		{`"MultiValueAnswer": false`},
		s.some(3, `"MultiValueAnswer": true`, `"MultiValueAnswer": true`),
		s.some(3, `"Weight": 0`, `"Weight": 0`, `"Weight": 1`, `"Weight": 255`),
		s.some(2, `"Failover": "PRIMARY"`, `"Failover": "SECONDARY"`),
		s.some(3, `"Region": "eu-west-1"`, `"Region": "us-east-1"`, `"Region": "new-1"`, `"Region": "new-2"`),
		s.some(3, `"GeoLocation": {"CountryCode": "*"}`, `"GeoLocation": {"CountryCode": "DE"}`, `"GeoLocation": {"ContinentCode": "EU"}`),
	}[s.IntN(6)]
}

func (s sources) route53() map[string]string {
	list := []string{
		`{"Id": "up", "HealthCheckConfig": {"Type": "HTTP", "Port": 80}}`,
		`{"Id": "tcp", "HealthCheckConfig": {"Type": "TCP", "Port": 25}}`,
		`{"Id": "down", "HealthCheckConfig": {"Type": "HTTP", "Disabled": true, "Inverted": true}}`,
	}
	add := func(owner, typ, rest string) {
		list = append(list, fmt.Sprintf(`{"Name": "%sexample.org.", "Type": %q, %s}`, owner, typ, rest))
	}
	value := func(text string) string {
		return fmt.Sprintf(`"TTL": %s, "ResourceRecords": [{"Value": %q}]`, s.one("0", "60", "60"), text)
	}
	add("", "SOA", value("ns1.example.org. h.example.org. 1 7200 900 1209600 60"))
	add("", "NS", value("ns1.example.org."))
	add("ns1.", "A", value("192.0.2.53"))
	add("team.", "NS", value("ns.example.net."))
	owners := s.owners()
	for _, owner := range owners {
		for _, typ := range s.types(owner) {
			for i, routing := range s.routings() {
				target := s.one(s.value("CNAME"), s.one(owners...)+"example.org.")
				add(owner, typ, fmt.Sprintf(`"SetIdentifier": "s%d", "HealthCheckId": %q, %s, %s`, i, s.one("", "up", "up", "tcp", "down"),
					routing, s.one(value(s.value(typ)), fmt.Sprintf(`"AliasTarget": {"DNSName": %q}`, target))))
			}
		}
	}
	return map[string]string{"zone.json": "[" + strings.Join(list, ",\n") + "]"}
}

func (s sources) gdnsd() map[string]string {
	resources := func(format string) (text string) {
		for _, typ := range []string{"A", "AAAA", "CNAME"} {
			text += fmt.Sprintf("%s => { service_types => %s, "+format+" }\n", typ, s.one("up", "web"), s.value(typ), s.value(typ))
		}
		return "{ " + text + "}"
	}
	config := fmt.Sprintf(`service_types => { web => { plugin => tcp_connect, port => 80 } }
plugins => { weighted => %s, metafo => { resources => %s }
geoip => { maps => { m => { datacenters => [a, b], nets => { 10.0.0.0/8 => [b] } } }, resources => %s } }`,
		resources("a => [%s, 1], b => [%s, 2]"), resources("datacenters => [a, b], dcmap => { a => %s, b => %s }"),
		resources("map => m, dcmap => { a => %s, b => %s }"))
	zone := soa + "team NS ns.example.net.\n"
	for _, owner := range s.owners() {
		kind, resource := "DYNA", s.one("A", "AAAA")
		if s.types(owner)[0] == "CNAME" {
			kind, resource = "DYNC", s.one("A", "CNAME")
		}
		zone += fmt.Sprintf("%sexample.org. %s %s %s!%s\n", owner, s.one("60", "300/10"), kind, s.one("weighted", "metafo", "geoip"), resource)
	}
	return map[string]string{"config": config, "zones/example.org": zone}
}

func (s sources) bind() map[string]string {
	files, owners := map[string]string{}, s.owners()
	for i, clients := range []string{"geoip country DE", "geoip continent NA", "any"} {
		db := fmt.Sprint("db", i)
		files["named.conf"] += fmt.Sprintf("view %s { match-clients { %s; }; zone example.org { type master; file %[1]q; }; };\n", db, clients)
		files[db] = soa + s.one("team NS ns.example.net.\n", "team DNAME example.net.\n", "")
		for _, owner := range owners {
			for _, typ := range s.types(owner) {
				files[db] += fmt.Sprintf("%sexample.org. %s %s\n", owner, typ, s.value(typ))
			}
		}
	}
	return files
}

// No record costs the whole zone: an import leaves out and reports what geodns would refuse.
func TestWhatIsWrittenLoads(t *testing.T) {
	suite.Slow(t)
	path := filepath.Join(t.TempDir(), "example.org.zone")
	for seed := range suite.Seeds(t, suite.Count(t, 60, 60)) {
		s := sources{rand.New(rand.NewPCG(seed, 0))}
		for _, files := range []map[string]string{s.route53(), s.gdnsd(), s.bind()} {
			im, err := read(t, files)
			if files["zone.json"] != "" {
				im = migrate.New("route53", filepath.Join(im.Source.Dir, "zone.json"))
				err = route53.Read(im, "")
			}
			if err != nil {
				t.Fatalf("seed %d: reading %v: %v", seed, files, err)
			}
			// Write would load the geolocation data each time.
			zone := im.Render()["zones/example.org.zone"]
			if err := os.WriteFile(path, []byte(zone), 0o644); err != nil {
				t.Fatal(err)
			}
			if r := check.Files([]string{path}, check.Options{NoWarnings: true}); r.Zones[0].Refused {
				t.Errorf("seed %d: want a zone that loads from %v\ngot findings %v in\n%s", seed, files, r.Findings, zone)
			}
		}
	}
}

func TestGlueComesFromDefaultView(t *testing.T) {
	const zone = soa + "team NS ns.team\nns.team A "
	im, err := read(t, map[string]string{
		"named.conf": `view in { match-clients { geoip country DE; }; zone example.org { type master; file "in"; }; };
			view out { zone example.org { type master; file "out"; }; };`,
		"in": zone + "198.51.100.1\n", "out": zone + "192.0.2.1\n",
	})
	got := im.Render()["zones/example.org.zone"] + im.Format(10)
	if err != nil || !strings.Contains(got, "300 A 192.0.2.1") || strings.Contains(got, "198.51.100.1") || !strings.Contains(got, "hidden by") {
		t.Errorf("got %v and\n%s\nwant only the default view's glue, and a report", err, got)
	}
}
