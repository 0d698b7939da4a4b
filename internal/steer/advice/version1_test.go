package advice

import (
	"strings"
	"testing"

	"geodns/internal/steer"
)

// Version 1 is spared the warnings about checks that do not fit.
func TestVersion1Warnings(t *testing.T) {
	const hosts = "www A 192.0.2.1\nwww MX 10 mx1\nwww MX 20 mx2\nmx1 A 192.0.2.25\nmx2 A 192.0.2.26\n"
	for _, tt := range []struct{ policy, check, first, second string }{
		{"type=A", "type=http; port=443", "", steer.RuleCheckFit},
		{"type=A,MX; backup=forwards", "type=smtp", "", steer.RuleCheckFit},
		{"type=MX", "type=smtp", "", ""},
	} {
		for digit, want := range map[string]string{"1": tt.first, "2": tt.second} {
			records := `www._steer TXT "v=steer` + digit + "; check=c; " + tt.policy + "\"\n" +
				`c._check TXT "v=check` + digit + "; " + tt.check + `"`
			_, problems := steer.Compile(zoneOf(t, hosts+records), steer.Options{Advise: Check})
			var rules []string
			for _, p := range problems {
				rules = append(rules, p.Rule)
			}
			if got := strings.Join(rules, " "); got != want {
				t.Errorf("%s\ngives the warnings %q, want %q", records, got, want)
			}
		}
	}
}
