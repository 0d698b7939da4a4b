package check

import (
	"strings"
	"testing"
)

func TestLoneMailHostGetsANote(t *testing.T) {
	const records = `@ MX 10 mail
mail 30 A 192.0.2.25
mail 30 A 198.51.100.25
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
`
	for _, c := range []struct {
		tags, more string
		want       int
	}{
		{"policy=nearest; check=smtp", "", 1},
		{"policy=failover; order=lon,nyc; check=smtp", "", 1},
		{"policy=nearest; check=smtp", "shop MX 10 MAIL", 1},
		{"policy=nearest; check=smtp", "@ MX 20 mx.example.net.", 0},
		{"policy=all; check=smtp", "", 0},
		{"policy=nearest; check=mx", `mx._check TXT "v=check2; type=smtp; mail=yes"`, 0},
		{"policy=nearest; check=mx", `mx._check TXT "v=check2; type=exec; use=deliver"`, 0},
	} {
		policy := `mail._steer TXT "v=steer2; ` + c.tags + "\"\n"
		r := Files([]string{write(t, "example.org.zone", zoneTop+records+policy+c.more+"\n")}, Options{})
		if got := strings.Count(strings.Join(r.Notes, "\n"), "is the only MX host"); got != c.want {
			t.Errorf("%s, %s: got the notes %q, want %d about the MX host", c.tags, c.more, r.Notes, c.want)
		}
		if c.want > 0 && len(r.Findings) > 0 || r.Errors() > 0 {
			t.Errorf("%s, %s: got the findings %v, want none", c.tags, c.more, r.Findings)
		}
	}
}
