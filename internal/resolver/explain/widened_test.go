package explain

import (
	"strings"
	"testing"

	"geodns/internal/health"
)

func TestAnswersWithNodesThatAreOut(t *testing.T) {
	table := networks(t)
	const london, all = "10.0.1.10", "10.0.1.10 10.0.2.10 10.0.3.10"
	for _, c := range []struct {
		name, down string
		marks      []health.Mark
		want       string
	}{
		{"busy", london + " 10.0.2.10", []health.Mark{health.Serving, health.Busy}, "gets a and c; the nodes seem too busy"},
		{"restarted", london, []health.Mark{health.Restarted}, "a node that has restarted or was busy serves beside those that replaced it."},
		{"accepting", all, []health.Mark{health.Accepting}, "if their nodes accept connections"},
	} {
		s := situation{probed: true, down: strings.Fields(c.down), marks: map[string][]health.Mark{london: c.marks}, cascades: c.name == "busy"}
		snap := serve(t, dualStack+"www._steer TXT \"v=steer2; check=http\"\n", table, s)
		var out strings.Builder
		if err := ask(t, snap, table, "www.f.example A 192.0.2.1").Text(&out, false); err != nil {
			t.Fatal(err)
		}
		if got := out.String(); !strings.Contains(got, c.want) {
			t.Errorf("got\n%s\nwant %q in it", got, c.want)
		}
	}
}
