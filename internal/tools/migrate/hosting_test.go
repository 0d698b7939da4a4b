package migrate_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/tools/migrate"
	"geodns/internal/tools/migrate/bind"
)

const (
	customerHead = "$TTL 300\n@ SOA ns1.example.org. hostmaster 7 2H 30M 2W 300\n  NS ns1.example.org.\n"
	customerWeb  = "@ A 192.0.2.10\nwww CNAME @\n"
	customerMail = "@ MX 10 mail.example.org.\n  TXT \"v=spf1 ip4:192.0.2.25 -all\"\n"
)

// hoster imports zones, which are given as NAME=FILE, and returns the output directory.
func hoster(t *testing.T, o bind.Options, options string, files map[string]string, zones ...string) (im *migrate.Import, out string) {
	t.Helper()
	dir := t.TempDir()
	conf := "options { recursion no; " + options + " };\n"
	for _, z := range zones {
		name, file, _ := strings.Cut(z, "=")
		file, more, _ := strings.Cut(file, " ")
		conf += fmt.Sprintf("zone %q { type primary; file %q; %s };\n", name, file, more)
	}
	files["named.conf"] = conf
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	im, out = migrate.New("bind", filepath.Join(dir, "named.conf")), filepath.Join(t.TempDir(), "out")
	if err := o.Read(im); err != nil {
		t.Fatal(err)
	}
	if _, err := im.Write(out); err != nil || len(im.Findings(true)) > 0 {
		t.Fatalf("the import gave %v and %v, want no error or difference", err, im.Findings(true))
	}
	return im, out
}

// findFiles returns the names of the zone files and includes that contain a text.
func findFiles(t *testing.T, out, text string) string {
	t.Helper()
	var found []string
	for _, pattern := range []string{"zones/*.zone", "zones/include/*"} {
		for _, path := range migrate.Glob(filepath.Join(out, pattern)) {
			if data, err := os.ReadFile(path); err != nil {
				t.Fatal(err)
			} else if strings.Contains(string(data), text) {
				found = append(found, filepath.Base(path))
			}
		}
	}
	return strings.Join(found, " ")
}

func TestSharedFilesStayShared(t *testing.T) {
	_, out := hoster(t, bind.Options{}, "allow-transfer { 203.0.113.80; };", map[string]string{
		"db.parked": customerHead + customerWeb + "$INCLUDE mail\n",
		"db.shop":   customerHead + "$INCLUDE mail\n",
		"mail":      customerMail,
	}, "a.example=db.parked", "b.example=./db.parked", "shop.example=db.shop")
	for text, want := range map[string]string{"192.0.2.10": "db.parked.inc", " MX ": "mail.inc", "db.parked.inc": "a.example.zone b.example.zone"} {
		if got := findFiles(t, out, text); got != want {
			t.Errorf("%q is in %q, want it only in %q", text, got, want)
		}
	}
}

func TestSerialPassesTheSecondaries(t *testing.T) {
	const digest = "@ ZONEMD 7 1 240 000000000000000000000000\n"
	for options, want := range map[string]string{"allow-transfer { 203.0.113.80; };": "db.a.inc", "allow-transfer { none; };": ""} {
		_, out := hoster(t, bind.Options{}, options, map[string]string{"db.a": customerHead, "db.c": customerHead + digest},
			"a.example=db.a", "b.example=db.a allow-transfer { none; };", "c.example=db.c")
		if got := findFiles(t, out, "hostmaster 8 "); got != want {
			t.Errorf("with %s, the serial is raised in %q, want %q", options, got, want)
		}
	}
}

// A top-level transfer would reach every zone of the fleet, with no way to exempt one.
func TestTransferIsUnderZone(t *testing.T) {
	for _, c := range []struct {
		zones []string
		want  map[string]int // the number of peers, also for a zone that is added later
	}{
		{[]string{"a.example=db"}, map[string]int{"a.example.": 1, "new.example.": 0}},
		{
			[]string{"a.example=db", "b.example=db allow-transfer { 203.0.113.80; 203.0.113.81; };"},
			map[string]int{"a.example.": 1, "b.example.": 2, "new.example.": 1},
		},
	} {
		_, out := hoster(t, bind.Options{}, "allow-transfer { 203.0.113.80; };", map[string]string{"db": customerHead}, c.zones...)
		cfg, err := config.Load(filepath.Join(out, migrate.ConfigFile))
		if err != nil {
			t.Fatal(err)
		}
		if len(cfg.Transfer.Allow) > 0 || cfg.Transfer.NotifyNS {
			t.Errorf("%v: the top level has %+v, want no peers", c.zones, cfg.Transfer)
		}
		for name, want := range c.want {
			if got := cfg.SettingsOf(name).Transfer; len(got.Allow) != want || got.NotifyNS != (want > 0) {
				t.Errorf("%v: %s has %+v, want %d peers, who are notified", c.zones, name, got, want)
			}
		}
	}
}

// readRecords returns the sorted records of each imported zone, without TTLs.
func readRecords(t *testing.T, out string) map[string]string {
	t.Helper()
	results, err := zonedir.New(filepath.Join(out, "zones")).Scan(zonedir.ScanOptions{All: true})
	if err != nil {
		t.Fatal(err)
	}
	zones := map[string]string{}
	for _, r := range results {
		var lines []string
		for owner, set := range r.Zone.Each {
			for _, rr := range set.AppendTo(nil, owner) {
				lines = append(lines, fmt.Sprintf("%s %s %q", wire.NameString(owner), wire.TypeString(rr.Type), rr.Data))
			}
		}
		slices.Sort(lines)
		zones[r.Name] = strings.Join(lines, "\n")
	}
	return zones
}

func TestShareMovesOnlyEqualRecords(t *testing.T) {
	files := map[string]string{
		"db.shop":   customerHead + customerWeb + customerMail,
		"db.parked": customerHead + customerMail + customerWeb,
		// The same records in other words, between records that inherit their owners.
		"db.dump": customerHead + `blog A 192.0.2.99
DUMP.example. 60 IN A 192.0.2.10
  CAA 0 issue "ca.example"
  TXT "v=spf1 ip4:192.0.2.25 -all"
  TXT "token"
$ORIGIN example.
www.dump CNAME dump
$ORIGIN org.
dump.example. MX ( 10
  mail.example )
`,
		"db.own":     customerHead + customerWeb + customerMail + "ns1 A 192.0.2.53\nmail A 192.0.2.25\n",
		"db.outside": customerHead + customerWeb + "@ MX 10 mx.provider.example.\n",
		"db.more":    customerHead + customerWeb + customerMail + "@ AAAA 2001:db8::1\n",
	}
	zones := []string{
		"shop.example=db.shop", "a.example=db.parked", "b.example=db.parked", "dump.example=db.dump", "example.org=db.own",
		"outside.example=db.outside", "more.example=db.more",
	}
	_, plain := hoster(t, bind.Options{}, "", files, zones...)
	im, out := hoster(t, bind.Options{Share: "Shop.example."}, "", files, zones...)
	if got, want := readRecords(t, out), readRecords(t, plain); !maps.Equal(got, want) || len(got) != len(zones) {
		t.Errorf("with --share, the zones have\n%v\nwant\n%v", got, want)
	}
	for text, want := range map[string]string{
		"192.0.2.10":           "more.example.zone outside.example.zone customer.inc",
		"include/customer.inc": "a.example.zone b.example.zone dump.example.zone example.org.zone shop.example.zone",
		"db.parked.inc":        "a.example.zone b.example.zone",
		"@    60 A":            "customer.inc",
	} {
		if got := findFiles(t, out, text); got != want {
			t.Errorf("%q is in %q, want it in %q", text, got, want)
		}
	}
	if report := im.Format(10); !strings.Contains(report, "keep their own: outside.example, more.example") {
		t.Errorf("the report does not name the zones that keep their records:\n%s", report)
	}
}

func TestShareGuardsItsRecords(t *testing.T) {
	_, out := hoster(t, bind.Options{Share: "a.example"}, "", map[string]string{
		"db.parked": customerHead + customerWeb + customerMail,
		"db.own":    customerHead + customerWeb,
	}, "a.example=db.parked", "b.example=db.parked", "own.example=db.own", "private.example=db.parked allow-query { 10.0.0.0/8; };")
	const lines = "world  @  A  never NXDOMAIN NODATA\nworld  www  A  never NXDOMAIN NODATA\nworld  @  MX  never NXDOMAIN NODATA\n" +
		"world  @  TXT  never NXDOMAIN NODATA\n"
	for name, want := range map[string]bool{"a": true, "b": true, "own": false, "private": false} {
		data, _ := os.ReadFile(filepath.Join(out, "zones", name+".example.expect"))
		if strings.HasSuffix(string(data), lines) != want {
			t.Errorf("%s.example.expect has %q, want the lines %q: %t", name, data, lines, want)
		}
	}
}

func TestReportNamesTransferSource(t *testing.T) {
	im, _ := hoster(t, bind.Options{}, "notify-source 192.0.2.53;", map[string]string{"db.a": customerHead}, "a.example=db.a")
	if report := im.Format(10); !strings.Contains(report, "transfer.source") {
		t.Errorf("the report does not mention transfer.source:\n%s", report)
	}
}
