package review

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness"
)

// Checking a configuration also checks the files it refers to.
func TestCheckConfiguration(t *testing.T) {
	const twoSites = checkedTop + `www 60 A 192.0.2.10
    60 A 198.51.100.10
fra._site TXT "v=site1; net=192.0.2.0/24; at=50.11,8.68"
ber._site TXT "v=site1; net=198.51.100.0/24; at=52.52,13.40"
www._steer TXT "v=steer2; policy=nearest; check=none"
`
	dir := zoneFiles(t, map[string]string{
		"example.org.zone": twoSites,
		"plain.yaml":       "zones: .\n",
		"good.csv":         "prefix,country,lat,lon\n192.0.2.0/24,GB,51.5,-0.1\n",
		"bad.csv":          "prefix,country,lat,lon\n192.0.2.0/24,GB,91,0\n198.51.100.0/33,GB,1,1\n",
		"own.yaml":         "zones: .\ngeo: {networks: good.csv}\n",
		"cities.csv":       "192.0.2.0/24,DE,,Bonn\n198.51.100.0/24,DE,,Potsdam\n",
		"cities.yaml":      "zones: .\ngeo: {database: cities.mmdb}\n",
		"badown.yaml":      "zones: .\ngeo: {networks: bad.csv}\n",
		"bad.mmdb":         "no database",
		"baddata.yaml":     "zones: .\ngeo: {database: bad.mmdb}\n",
		"weak.yaml":        "zones: .\nkeys: [{name: a., algorithm: hmac-sha256, secret: MTIzNDU2Nzg5}]\n",
		"badkey.yaml":      "zones: .\nkeys: [{name: a., algorithm: hmac-sha256, secret-file: none}]\n",
	})
	if err := os.Chmod(filepath.Join(dir, "weak.yaml"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := geodns.RunIn(dir, "geo build --out DIR/cities.mmdb --geofeed DIR/cities.csv"); code != cli.ExitOK {
		t.Fatalf("geo build failed: %s", errs)
	}
	tests := []struct {
		args string
		code int
		want string // position and rule of each finding
	}{
		{"--config DIR/plain.yaml", cli.ExitOK, "example.org.zone:12:34 steer-one-country"},
		{"DIR/example.org.zone", cli.ExitOK, "example.org.zone:12:34 steer-one-country"},
		{"--warnings=false --config DIR/plain.yaml", cli.ExitOK, ""},
		// A city database resolves locations within a country; a few custom networks do not.
		{"--config DIR/cities.yaml", cli.ExitOK, ""},
		{"--config DIR/own.yaml", cli.ExitOK, "example.org.zone:12:34 steer-one-country"},
		{"--config DIR/badown.yaml", cli.ExitFailure, "bad.csv:2:17 geo-networks bad.csv:3:1 geo-networks"},
		{"--config DIR/baddata.yaml", cli.ExitFailure, "bad.mmdb:1:1 geo-database"},
		{"--config DIR/weak.yaml", cli.ExitOK, "example.org.zone:12:34 steer-one-country weak.yaml:2:51 configuration"},
		{"--warnings=false --config DIR/weak.yaml", cli.ExitOK, ""},
		{"--strict --config DIR/weak.yaml", cli.ExitFailure, "example.org.zone:12:34 steer-one-country weak.yaml:2:51 configuration"},
		{"--config DIR/badkey.yaml", cli.ExitConfig, ""},
	}
	for _, tt := range tests {
		var stdout, stderr bytes.Buffer
		code := geodns(strings.Fields("check -q "+strings.ReplaceAll(tt.args, "DIR", dir)), &stdout, &stderr)
		var got []string
		for line := range strings.Lines(stdout.String()) {
			place, _, _ := strings.Cut(strings.TrimPrefix(line, dir+"/"), ": ")
			rule := line[strings.LastIndex(line, "[")+1:]
			got = append(got, place+" "+strings.TrimSuffix(rule, "]\n"))
		}
		if d := cmp.Diff(tt.want, strings.Join(got, " ")); d != "" || code != tt.code {
			t.Errorf("check %s: code %d, want %d (-want +got):\n%s%s", tt.args, code, tt.code, d, &stderr)
		}
	}
}

// The server gives such a name no address, so check must not pass it in silence.
func TestCheckAliasIntoPrivateZone(t *testing.T) {
	const file, warning = "zones/b.example.zone", "leads into the private zone a.example"
	dir := privateDir(t, "10.0.0.0/8", file, harness.ZoneText(1, 3)+"db 60 ALIAS www.a.example.\n")
	geodns.Expect(t, "check --config "+dir+"/geodns.yaml", cli.ExitOK, warning)
	clitest.WriteTree(t, dir, "geodns.yaml", "zones: zones\nzone: {\"*\": {query-allow: [10.0.0.0/8]}}\n")
	if out := geodns.Expect(t, "check --config "+dir+"/geodns.yaml", cli.ExitOK); strings.Contains(out, warning) {
		t.Errorf("both zones have the same clients:\n%s", out)
	}
}

func TestCheckSecondaryWithoutZones(t *testing.T) {
	const warning = "the secondary 192.0.2.9 gets no zone"
	dir := privateDir(t, "10.0.0.0/8")
	for entry, warns := range map[string]bool{
		`"*.example": {query-allow: [10.0.0.0/8]}`: true, `"*": {query-allow: [10.0.0.0/8], transfer: {allow: [192.0.2.9]}}`: false,
		`"*.example": {query-allow: [192.0.2.0/24]}`: false, `"*.example": {}`: false,
	} {
		clitest.WriteTree(t, dir, "geodns.yaml", "zones: zones\ntransfer: {allow: [192.0.2.9], notify: [192.0.2.9]}\nzone: {"+entry+"}\n")
		if out := geodns.Expect(t, "check --config "+dir+"/geodns.yaml", cli.ExitOK); strings.Contains(out, warning) != warns {
			t.Errorf("with %s, check prints\n%s\nwant the warning: %t", entry, out, warns)
		}
	}
}

func TestCheckNamesZonesThatASecondaryLacks(t *testing.T) {
	dir := privateDir(t, "10.0.0.0/8", "zones/b.example.zone", harness.ZoneText(1, 3))
	clitest.WriteTree(t, dir, "geodns.yaml", "zones: zones\ntransfer: {allow: [192.0.2.9], notify: [192.0.2.9]}\nzone: {a.example: {query-allow: [10.0.0.0/8]}}\n")
	geodns.Expect(t, "check --config "+dir+"/geodns.yaml", cli.ExitOK, "the secondary 192.0.2.9 gets no copy of these private zones: a.example;")
}

// A restart withdraws a private zone without the refusal of geodns upgrade, so the check must tell as well.
func TestCheckWarnsOfANameServerWithoutThePrivateZone(t *testing.T) {
	const lacks = "the secondary 192.0.2.9 gets no copy of these private zones, although their NS records name it: a.example;"
	dir := privateDir(t, "10.0.0.0/8", "zones/b.example.zone", harness.ZoneText(1, 3))
	clitest.WriteTree(t, dir, "zones/a.example.zone", harness.ZoneText(1, 3)+"@ NS own\nown A 192.0.2.9\n")
	for transfer, level := range map[string]string{
		"{allow: [192.0.2.9], notify: [192.0.2.9]}": "warning: ",
		`{allow: ["key:xfer."], notify: [ns]}`:      "note: ", // the address may be our own, behind NAT
	} {
		keys := "keys: [{name: xfer., algorithm: hmac-sha256, secret: " + strings.Repeat("A", 43) + "=}]\n"
		clitest.WriteTree(t, dir, "geodns.yaml", "zones: zones\n"+keys+"transfer: "+transfer+"\nzone: {a.example: {query-allow: [10.0.0.0/8]}}\n")
		geodns.Expect(t, "check --config "+dir+"/geodns.yaml", cli.ExitOK, level+lacks)
	}
}
