package review

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/check"
	"geodns/internal/dns/zonefile"
)

const checkedTop = `$ORIGIN example.org.
$TTL 3600
@       SOA  ns1 hostmaster 7 3600 600 604800 300
        NS   ns1
        NS   ns2
ns1     A    192.0.2.1
ns2     A    192.0.2.2
`

// zoneFiles puts files into a new directory.
func zoneFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestCheckCommand(t *testing.T) {
	dir := zoneFiles(t, map[string]string{
		"good.zone":    checkedTop,
		"warned.zone":  checkedTop + "www CNAME nowhere\nns1 A 192.0.2.1\n",
		"bad.zone":     checkedTop + "@ MX 10 nowhere\nx A  192.0.2.300\n",
		"snippet":      strings.TrimPrefix(checkedTop, "$ORIGIN example.org.\n"),
		"good.yaml":    "zones: .\n",
		"invalid.yaml": "zoens: .\n",
	})
	const (
		dangling = "DIR/warned.zone:8:1: warning: the CNAME points to nowhere.example.org., which does not exist; add that name, or remove the CNAME [cname-dangling]\n"
		twice    = "DIR/warned.zone:9:1: warning: duplicate record; the duplicate is ignored [duplicate]\n"
		missing  = "DIR/bad.zone:8:1: the mail exchanger nowhere.example.org. does not exist; add an A or AAAA record for the host, or correct the name [mx-no-address]\n"
		address  = "DIR/bad.zone:9:6: \"192.0.2.300\" is not a valid IPv4 address; use four numbers up to 255, without leading zeros, such as 192.0.2.1 [address]\n"
		good     = "DIR/good.zone: zone example.org., serial 7, 5 records: ok\n"
	)
	tests := []struct {
		args   string
		code   int
		stdout string
		stderr string // expected substring
	}{
		{"DIR/good.zone", cli.ExitOK, good, ""},
		{"-q DIR/good.zone", cli.ExitOK, "", ""},
		{"--strict DIR/good.zone", cli.ExitOK, good, ""},
		{"--origin Example.ORG DIR/snippet", cli.ExitOK, "DIR/snippet: zone example.org., serial 7, 5 records: ok\n", ""},
		{"DIR/warned.zone", cli.ExitOK, dangling + twice + "DIR/warned.zone: zone example.org., serial 7, 7 records: ok, 2 warnings\n", ""},
		{"--strict -q DIR/warned.zone", cli.ExitFailure, dangling + twice, ""},
		{"--strict -q --ignore duplicate,cname-dangling DIR/warned.zone", cli.ExitOK, "", ""},
		{"--ignore duplicate -q DIR/warned.zone", cli.ExitOK, dangling, ""},
		{"--warnings=false DIR/warned.zone", cli.ExitOK, "DIR/warned.zone: zone example.org., serial 7, 7 records: ok\n", ""},
		{
			"DIR/bad.zone", cli.ExitFailure,
			missing + address + "DIR/bad.zone: zone example.org., 6 records: 2 errors; the server would reject this file\n", "",
		},
		{"-q DIR/none.zone", cli.ExitFailure, "DIR/none.zone:1:1: no such file or directory; check the path and permissions [unreadable]\n", ""},
		{
			"--config DIR/good.yaml -q", cli.ExitFailure,
			missing + address + "DIR/good.yaml:1:1: warning: DIR/snippet is ignored; " +
				"rename it to NAME.zone, where NAME is its zone, or add `zone: {NAME: {file: snippet}}` to the configuration [configuration]\n" +
				"DIR/good.zone:1:1: zone example.org. is already defined by DIR/bad.zone; remove one of the two files [zone-twice]\n" +
				"DIR/warned.zone:1:1: zone example.org. is already defined by DIR/bad.zone; remove one of the two files [zone-twice]\n" +
				dangling + twice, "",
		},
		{"--config DIR/invalid.yaml", cli.ExitConfig, "", "invalid.yaml:1:1: "},
		{"--config DIR/good.yaml DIR/good.zone", cli.ExitUsage, "", "cannot be combined with zone file arguments"},
		{"-o xml DIR/good.zone", cli.ExitUsage, "", "expected text or json"},
		{"--strict --warnings=false DIR/good.zone", cli.ExitUsage, "", "--strict and --warnings=false cannot be combined"},
		{"--origin a DIR/good.zone DIR/bad.zone", cli.ExitUsage, "", "one zone file"},
		{"--origin a..b DIR/good.zone", cli.ExitUsage, "", "not a domain name"},
		{"-q --strict --ignore steer-upgrade DIR/good.zone", cli.ExitOK, "", `note: --ignore "steer-upgrade" has no effect`},
		{"--ignore nothing,no-soa DIR/good.zone", cli.ExitUsage, "", "only warnings can be ignored"},
		{"--ignore no-soa DIR/good.zone", cli.ExitUsage, "", "only warnings can be ignored"},
	}
	for _, tt := range tests {
		var stdout, stderr bytes.Buffer
		code := geodns(strings.Fields("check "+strings.ReplaceAll(tt.args, "DIR", dir)), &stdout, &stderr)
		if d := cmp.Diff(strings.ReplaceAll(tt.stdout, "DIR", dir), stdout.String()); d != "" {
			t.Errorf("check %s (-want +got):\n%s", tt.args, d)
		}
		if code != tt.code || !strings.Contains(stderr.String(), tt.stderr) || tt.stderr == "" && stderr.Len() > 0 {
			t.Errorf("check %s: code %d, want %d; stderr %q, want %q", tt.args, code, tt.code, &stderr, tt.stderr)
		}
	}
}

// A directory argument is checked like a configured zones directory.
func TestCheckDirectory(t *testing.T) {
	dir := zoneFiles(t, map[string]string{"example.org.zone": checkedTop, "notes.txt": "no zone"})
	var stdout, stderr bytes.Buffer
	code := geodns([]string{"check", dir}, &stdout, &stderr)
	if want := filepath.Join(dir, "example.org.zone") + ": zone example.org., serial 7, 5 records: ok\n"; code != cli.ExitOK ||
		stdout.String() != want {
		t.Errorf("check of a directory: exit code %d, %q, %q; want 0 and %q", code, &stdout, &stderr, want)
	}
}

// Scripts parse the JSON output, so its fields must be stable.
func TestCheckJSON(t *testing.T) {
	dir := zoneFiles(t, map[string]string{"a.zone": checkedTop + "www CNAME nowhere\n@ MX 1 nowhere\n"})
	var stdout, stderr bytes.Buffer
	if code := geodns([]string{"check", "-o", "json", filepath.Join(dir, "a.zone")}, &stdout, &stderr); code != cli.ExitFailure {
		t.Errorf("check of a broken zone: exit code %d, stderr %q; want 1", code, &stderr)
	}
	var got map[string][]map[string]any
	if err := json.Unmarshal(stdout.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	for _, z := range got["zones"] {
		if s, ok := z["seconds"].(float64); !ok || s <= 0 {
			t.Errorf("a zone's seconds are %v, want a positive number", z["seconds"])
		}
		delete(z, "seconds")
	}
	file := filepath.Join(dir, "a.zone")
	want := map[string][]map[string]any{
		"findings": {
			{
				"file": file, "line": 8.0, "column": 1.0, "severity": "warning", "rule": "cname-dangling",
				"message": "the CNAME points to nowhere.example.org., which does not exist", "remedy": "add that name, or remove the CNAME",
			},
			{
				"file": file, "line": 9.0, "column": 1.0, "severity": "error", "rule": "mx-no-address",
				"message": "the mail exchanger nowhere.example.org. does not exist", "remedy": "add an A or AAAA record for the host, or correct the name",
			},
		},
		"zones": {{
			"file": file, "zone": "example.org.", "serial": 7.0, "records": 7.0, "names": 4.0,
			"errors": 1.0, "warnings": 1.0, "left": 0.0, "refused": false,
		}},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
	stdout.Reset()
	geodns([]string{"check", "-o", "json", "--ignore", "cname-dangling", "--origin", "b", filepath.Join(dir, "none")}, &stdout, &stderr)
	if !strings.HasPrefix(stdout.String(), "{\n  \"findings\": [\n") {
		t.Errorf("check -o json prints %q, want an object that begins with the findings", &stdout)
	}
}

func TestCheckRules(t *testing.T) {
	var stdout, stderr bytes.Buffer
	if code := geodns([]string{"check", "--rules"}, &stdout, &stderr); code != cli.ExitOK {
		t.Fatalf("check --rules: exit code %d, %q; want 0", code, &stderr)
	}
	if got := strings.Count(stdout.String(), "\n"); got != len(check.Rules()) {
		t.Errorf("%d lines for %d rules", got, len(check.Rules()))
	}
	stdout.Reset()
	geodns([]string{"check", "--rules", "-o", "json"}, &stdout, &stderr)
	var list []RuleJSON
	if err := json.Unmarshal(stdout.Bytes(), &list); err != nil || len(list) != len(check.Rules()) {
		t.Errorf("%d rules, %v", len(list), err)
	}
}

// Colour is used only on terminals, and file content cannot inject escape sequences.
func TestCheckColours(t *testing.T) {
	r := &check.Report{
		Findings: []zonefile.Finding{
			{Pos: zonefile.Pos{File: "a\x1b[2J", Line: 1, Column: 2}, Rule: "x", Message: "bad\a", Remedy: "mend\r it"},
			{Pos: zonefile.Pos{File: "b", Line: 3, Column: 4}, Severity: zonefile.Warning, Rule: "y", Message: "odd"},
		},
		Zones: []check.Summary{
			{File: "a", Errors: 1, Refused: true},
			{File: "b", Zone: "b.", Serial: 1, Records: 1, Warnings: 2, Omitted: 3},
			{File: "c", Records: 2},
			{File: "d", Records: 2, Errors: 2, Warnings: 1},
		},
	}
	for _, colour := range []bool{false, true} {
		var out bytes.Buffer
		if err := printText(&out, r, false, colour); err != nil {
			t.Fatal(err)
		}
		want := "<1>a?[2J:1:2<0>: <31>bad?; mend? it<0> [x]\n<1>b:3:4<0>: <33>warning: odd<0> [y]\n" +
			"a: 0 records: <31>1 error; the server would reject this file<0>\nb: zone b., serial 1, 1 record: <33>ok, 2 warnings, 3 more not shown<0>\nc: serial 0, 2 records: <32>ok<0>\n" +
			"d: serial 0, 2 records: <31>2 errors, 1 warning<0>\n"
		for _, code := range []int{0, 1, 31, 32, 33} {
			escape := ""
			if colour {
				escape = fmt.Sprintf("\x1b[%dm", code)
			}
			want = strings.ReplaceAll(want, fmt.Sprintf("<%d>", code), escape)
		}
		if d := cmp.Diff(want, out.String()); d != "" {
			t.Errorf("colour %v (-want +got):\n%s", colour, d)
		}
	}
	if term.UsesColour(&bytes.Buffer{}) {
		t.Error("a buffer is taken for a terminal")
	}
}
