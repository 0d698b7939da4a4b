package route53

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/tools/migrate"
)

// What has no counterpart is reported with its line, and the rest is still a valid zone.
func TestDifferences(t *testing.T) {
	im := migrate.New("route53", "testdata/differs.json")
	if err := Read(im, "testdata/checks.json"); err != nil {
		t.Fatal(err)
	}
	out := t.TempDir()
	if _, err := im.Write(out); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"checks.json:5: health check alarm has no counterpart (type CLOUDWATCH_METRIC",
		"differs.json:5: fast.example.org. A is routed by latency",
		"differs.json:7: lb.example.org. A is routed by latency",
		"differs.json:7: lb.example.org. A follows the health that AWS reports",
		`differs.json:10: geodns cannot choose among the records of mail.example.org. MX; all clients get "rest"`,
		"differs.json:12: health check absent is not in the source",
		"differs.json:13: the networks of office.example.org. A are in a CIDR collection",
		"differs.json:14: loop.example.org. A is an alias of loop.example.org., which leads to no usable record",
		"differs.json:15: a value of bad.example.org. A is invalid",
		"differs.json:16: later.example.org. A has the unknown field NewKind",
		"differs.json:17: only.example.org. A has no default location",
	}
	got := im.Findings(true)
	for i := range max(len(got), len(want)) {
		if len(got) != len(want) || !strings.Contains(got[i].String(), want[i]) {
			t.Fatalf("the report is\n%swant %d findings, with %q in number %d", im.Format(100), len(want), want[i], i)
		}
	}
	zone, _ := os.ReadFile(filepath.Join(out, "zones", "example.org.zone"))
	for _, text := range []string{"60 ALIAS lb.elb.example.", "at=50.1,8.7", "cname=ap-northeast-1", "10 us.example.net."} {
		if !strings.Contains(string(zone), text) {
			t.Errorf("the zone lacks %s:\n%s", text, zone)
		}
	}
}

const soa = `{"Name": "example.org.", "Type": "SOA", "TTL": 60, "ResourceRecords": [{"Value": "a. b. 1 2 3 4 5"}]}`

// pairs has weighted aliases, one of which points to a failover.
const pairs = `{"Name": "w.example.org.", "Type": "A", "SetIdentifier": "x", "Weight": 9, "AliasTarget": {"DNSName": "x.example.org.", "EvaluateTargetHealth": true}},
{"Name": "w.example.org.", "Type": "A", "SetIdentifier": "y", "Weight": 1, "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.3"}]},
{"Name": "x.example.org.", "Type": "A", "SetIdentifier": "a", "Failover": "PRIMARY", "HealthCheckId": "h", "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.1"}]},
{"Name": "x.example.org.", "Type": "A", "SetIdentifier": "b", "Failover": "SECONDARY", "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.2"}]}`

func convertText(text string) (*migrate.Import, error) {
	l := &listing{im: migrate.New("route53", "f"), checks: map[string]*healthCheck{}}
	if err := l.read("f", text); err != nil {
		return l.im, err
	}
	return l.im, convert(l)
}

func TestForms(t *testing.T) {
	page := `{"ResourceRecordSets": [` + soa + "],\n" + `"IsTruncated": true}` + "\n"
	for text, want := range map[string]string{
		"[" + soa + "]": "", page + `{"ResourceRecordSets": [{"Name": "a.example.org.", "Type": "A", "ResourceRecords": [{"Value": "192.0.2.1"}]}]}`: "",
		page:                                 "f:2: the list of records is incomplete",
		"ResourceRecordSets:\n- Name: a":     "f:1: invalid JSON",
		"{\"ResourceRecordSets\": [\n" + soa: "invalid JSON",
		"[" + soa + `, {"Name": "example.org.", "Type": "NS", "ResourceRecords": [{"Value": "ns-0.awsdns-00.com."}]}]`: "looks like a private hosted zone",
		"[" + soa + "," + pairs + "]":          `"b" is the standby of "x"`,
		`{"HostedZones": []}`:                  "the file has no ResourceRecordSets",
		`[{"Name": "a.", "Type": "A"}]`:        "f:1: the list has no SOA",
		"[" + soa + ",\n" + `{"TTL": "long"}]`: `f:2: unexpected string in the field "TTL"`,
	} {
		got := ""
		if im, err := convertText(text); err != nil {
			got = err.Error()
		} else if list := im.Findings(true); len(list) > 0 {
			got = list[0].String()
		}
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestOnlyUnknownSubdivisionsNeedADatabase(t *testing.T) {
	const record = `{"Name": "g.example.org.", "Type": "A", "SetIdentifier": %q, "TTL": 60,
		"GeoLocation": {"CountryCode": %q, "SubdivisionCode": %q}, "ResourceRecords": [{"Value": %q}]}`
	rest := fmt.Sprintf(record, "rest", "*", "", "192.0.2.2")
	for _, c := range []struct {
		country, subdivision string
		needsDatabase        bool
	}{{"US", "CA", false}, {"UA", "43", true}} {
		im, err := convertText("[" + soa + "," + fmt.Sprintf(record, "one", c.country, c.subdivision, "192.0.2.1") + "," + rest + "]")
		if err != nil {
			t.Fatal(err)
		}
		if got := im.Format(100); strings.Contains(got, "database of cities") != c.needsDatabase {
			t.Errorf("%+v: got the report %q", c, got)
		}
	}
}

// No input makes the import panic.
func FuzzRead(f *testing.F) {
	checks, _ := os.ReadFile("testdata/checks.json")
	for _, name := range []string{"same", "differs"} {
		text, _ := os.ReadFile("testdata/" + name + ".json")
		f.Add(string(text) + string(checks))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if im, err := convertText(text); err == nil {
			if _, err := im.Write(t.TempDir()); err != nil {
				t.Error(err)
			}
		}
	})
}

// Coordinates are strings, which need not be JSON numbers.
func TestCoordinates(t *testing.T) {
	for text, want := range map[string]float64{`"+47.60"`: 47.6, `"-07.5"`: -7.5, `"47."`: 47, `47.5`: 47.5} {
		var r record
		err := json.Unmarshal([]byte(`{"GeoProximityLocation": {"Coordinates": {"Latitude": `+text+`, "Longitude": `+text+`}}}`), &r)
		if _, at := placeOf(&r); err != nil || len(at) != 2 || at[0] != want || at[1] != want {
			t.Errorf("%s: got %v, %v, want %v", text, at, err, want)
		}
	}
}
