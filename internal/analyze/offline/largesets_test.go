package offline

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/analyze/check"
	"geodns/internal/base/lists"
	"geodns/tests/harness/suite"
)

// Regression: BIND refused a whole zone for a long map, and check was silent.
func TestLargeSetGetsANote(t *testing.T) {
	suite.Slow(t)
	repeat := func(count int, format string) (text string) {
		for i := range count {
			text += fmt.Sprintf(format+"\n", i)
		}
		return text
	}
	const (
		top      = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n"
		address  = "www A 192.0.2.%d"
		outside  = "transfer: {allow: [198.51.100.53]}"
		stripped = "transfer: {allow: [{peer: 198.51.100.53, strip: true}]}"
	)
	longMap := `lon._site TXT "v=site1; net=192.0.2.0/24"` + "\n" + repeat(101, `m._map TXT "v=map1; order=lon; net=11.0.%d.0/24"`)
	for _, c := range []struct{ name, settings, records, want string }{
		{"at the limit", outside, repeat(100, address), ""},
		{"over the limit", outside, repeat(101, address), "www.example. has 101 A records"},
		{"no transfers", "", repeat(101, address), ""},
		{"the zone's own peer", "zone: {example: {" + outside + "}}", repeat(101, address), "101 A records"},
		{"a wildcard's peer", `zone: {"*": {` + outside + "}}", repeat(101, address), "101 A records"},
		{"another zone's peer", "zone: {other: {" + outside + "}}", repeat(101, address), ""},
		{"below a delegation", outside, "www NS ns.example.net.\n" + repeat(101, "x."+address), "101 A records"},
		{"a map that is sent unasked", "transfer: {allow: [{peer: 198.51.100.53, strip: false}]}", longMap, "m._map.example. has 101 TXT records"},
		{"a map", outside, longMap, ""},
		{"a stripped map", stripped, longMap, ""},
		{"a signed zone's map", outside + "\nzone: {example: {dnssec: on}}", longMap, ""},
		{"addresses are not stripped", stripped, repeat(101, address), "101 A records"},
	} {
		dir := t.TempDir()
		for file, text := range map[string]string{"geodns.yaml": "zones: .\n" + c.settings + "\n", "example.zone": top + c.records} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		report, err := Source{Path: filepath.Join(dir, "geodns.yaml"), NoSecrets: true, Machine: Elsewhere}.Check(check.Options{})
		if err != nil || report.Errors() > 0 {
			t.Fatalf("%s: Check gives %v and the findings %v, want no errors", c.name, err, report.Findings)
		}
		notes := strings.Join(lists.Strings(report.Notes), "\n")
		if strings.Count(notes, "max-records-per-type") != min(len(c.want), 1) || !strings.Contains(notes, c.want) {
			t.Errorf("%s: got the notes %q, want %q", c.name, notes, c.want)
		}
		if findings := fmt.Sprint(report.Findings); strings.Contains(findings, "BIND") {
			t.Errorf("%s: got the findings %s, want only a note, which passes --strict", c.name, findings)
		}
	}
}
