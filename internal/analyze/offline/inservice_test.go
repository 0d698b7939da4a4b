package offline

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/analyze/check"
	"geodns/tests/harness/suite"
)

// Regression: check was silent if "alias: in-service" was missing, or was set for the wrong zone.
func TestMissingInServiceGetsANote(t *testing.T) {
	suite.Slow(t)
	const (
		soa     = "$TTL 30\n@ SOA ns1.example. hostmaster 1 3600 600 604800 30\n"
		parent  = soa + "@ NS ns1\n@ NS ns2\nns1 A 192.0.2.53\nlb NS geo.lb\ngeo.lb A 192.0.2.53\n@ ALIAS www.lb\n"
		subzone = soa + "@ NS geo\ngeo A 192.0.2.53\nwww A 192.0.2.1\nwww A 192.0.2.2\n"
		steered = "www._steer TXT \"v=steer2; check=none\"\n"
		other   = "ns2 A 198.51.100.53\n"
		outside = "transfer: {allow: [198.51.100.53]}\n"
		offer   = `if ns2.example. does not run geodns, set "alias: in-service" for the zone example.`
	)
	for _, c := range []struct {
		name, settings, parent, subzone string
		want                            int
	}{
		{"no setting", outside, other, steered, 1},
		{"the wrong zone", outside + "zone: {lb.example: {alias: in-service}}", other, steered, 1},
		{"the right zone", outside + "zone: {example: {alias: in-service}}", other, steered, 0},
		{"a strict serial", outside + "zone: {example: {serial: strict}}", other, steered, 0},
		{"no transfers", "", other, steered, 0},
		{"no steering", outside, other, "", 0},
		{"the secondary serves the steered name too", outside, other, steered + "@ NS ns2.example.\n", 0},
		{"one server with several names", outside, "ns2 A 192.0.2.53\n", steered, 0},
		{"a warning offers it already", "transfer: {allow: [{peer: 198.51.100.53, strip: true}]}", other, steered, 0},
	} {
		dir := t.TempDir()
		for file, text := range map[string]string{
			"geodns.yaml": "zones: .\n" + c.settings + "\n", "example.zone": parent + c.parent, "lb.example.zone": subzone + c.subzone,
		} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		report, err := Source{Path: filepath.Join(dir, "geodns.yaml"), NoSecrets: true, Machine: Elsewhere}.Check(check.Options{})
		if err != nil || report.Errors() > 0 {
			t.Fatalf("%s: Check gives %v and the findings %v, want no errors", c.name, err, report.Findings)
		}
		if notes := strings.Join(report.Notes, "\n"); strings.Count(notes, offer) != c.want {
			t.Errorf("%s: got the notes %q, want %d with %q", c.name, notes, c.want, offer)
		}
	}
}
