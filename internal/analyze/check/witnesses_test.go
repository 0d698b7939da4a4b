package check

import (
	"strings"
	"testing"

	"geodns/internal/base/lists"
)

func TestUnwitnessedFailoversGetNotes(t *testing.T) {
	for _, c := range []struct {
		tags              string
		witnesses         Witnesses
		twoSites, anchors bool
	}{
		{"failback=manual", Witnesses{Sites: 2}, true, true},
		{"failback=manual; lead=self", Witnesses{Sites: 2, HasAnchors: true}, true, false},
		{"failback=manual", Witnesses{Sites: 1}, false, true},
		{"failback=manual", Witnesses{Sites: 3}, false, false},
		{"failback=manual", Witnesses{Sites: 3, HasAnchors: true}, false, false},
		{"failover=manual", Witnesses{Sites: 2}, false, false},
		{"failback=10m", Witnesses{Sites: 2}, false, false},
	} {
		files := []string{write(t, "example.org.zone", zoneTop+"imap 60 A 192.0.2.25\nimap 60 A 198.51.100.25\n"+
			`imap._steer TXT "v=steer2; policy=failover; order=192.0.2.25,198.51.100.25; check=imap; `+c.tags+"\"\n")}
		r := Files(files, Options{Witnesses: &c.witnesses})
		got := strings.Join(lists.Strings(r.Notes), "\n")
		if strings.Contains(got, "two sites") != c.twoSites || strings.Contains(got, "anchors") != c.anchors {
			t.Errorf("got the notes %q, want %+v", got, c)
		}
		if want := Files(files, Options{}).Findings; r.Errors() > 0 || len(r.Findings) != len(want) {
			t.Errorf("%s: got the findings %v, want only the warnings in %v", c.tags, r.Findings, want)
		}
	}
}
