package steer_test

import (
	"slices"
	"testing"

	"geodns/internal/steer"
)

// In a transferred zone, an invalid policy falls back to its last good version, or else to all
// records. A failover returns no records instead, since returning all is unsafe. Other policies are
// unaffected.
func TestLenient(t *testing.T) {
	const (
		good     = "www._steer TXT \"v=steer2; answers=1; check=none\"\n"
		bad      = "www._steer TXT \"v=steer2; policy=dartboard; check=none\"\n"
		failing  = "www._steer TXT \"v=steer2; policy=failover; order=192.0.2.77; check=none\"\n"
		missing  = "www._steer TXT \"v=steer2; policy=nearest; check=nothing\"\n"
		badSite  = "lon._site TXT \"v=site1; net=nowhere\"\n"
		must     = "www._steer TXT \"v=steer2; moon=full; must=moon; check=none\"\n"
		newer    = "www._steer TXT \"v=steer2; answers=1; moon=full; check=none\"\n"
		sleeping = "gone._steer TXT \"v=steer2; answers=1; check=none\"\n"
	)
	base := top + pool("www", 3) + pool("db", 3) + "db._steer TXT \"v=steer2; answers=2; check=none\"\n"
	tests := []struct {
		name, text, last string
		want             int // addresses of www
		stage            steer.Stage
	}{
		{"good", good, "", 1, steer.Normal},
		{"bad, and none before", bad, "", 3, steer.Normal},
		{"bad, and one before", bad, "v=steer2; answers=2; check=none", 2, steer.Normal},
		{"bad, and what was before is, too, by now", bad, "v=steer2; check=nothing", 3, steer.Normal},
		{"a failover that can't be", failing, "", 0, steer.Blocked},
		{"a failover that can't be, and one before", failing, "v=steer2; policy=failover; order=192.0.2.2,192.0.2.1; check=none", 1, steer.Normal},
		{"of a later version", newer, "", 1, steer.Normal},
		{"of a later version, and not to be ignored", must, "", 3, steer.Normal},
		{"a check that is missing", missing, "", 3, steer.Normal},
		{"a site that is broken", good + badSite, "", 1, steer.Normal},
		{"without records", good + sleeping, "", 1, steer.Normal},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			o := steer.Options{Lenient: true, Rankings: noWorld(t), Last: func(owner []byte) []steer.FallbackPolicy {
				if string(owner) == "\x03www" && tt.last != "" {
					return []steer.FallbackPolicy{{Text: tt.last}}
				}
				return nil
			}}
			z := zoneOf(t, base+tt.text)
			program, problems := steer.Compile(z, o)
			if program == nil {
				t.Fatalf("lenient compilation failed: %v", problems)
			}
			if slices.ContainsFunc(problems, func(p steer.Problem) bool { return !p.Warning }) {
				t.Errorf("lenient compilation reports %v, want only warnings", problems)
			}
			if clean := tt.name == "good"; clean != (len(problems) == 0) {
				t.Errorf("Compile reports %v, want problems for all but the good zone", problems)
			}
			x := &cluster{z, program, steer.NewChooser(), *program.AllUp()}
			got, stage := x.answered(t, "www")
			if got != tt.want || stage != tt.stage {
				t.Errorf("www is answered %d addresses, %s; want %d, %s", got, stage, tt.want, tt.stage)
			}
			if got, _ := x.answered(t, "db"); got != 2 {
				t.Errorf("db is answered %d addresses, want 2", got)
			}
		})
	}
}

// answered returns the number of addresses in the answer for a name. Without a policy, that is all
// of them.
func (c *cluster) answered(t *testing.T, name string) (int, steer.Stage) {
	t.Helper()
	all := len(c.addrs(t, name, steer.V4))
	r := c.program.Find(c.zone.Hash(relative(name)), relative(name), typeOf(steer.V4))
	if r == nil {
		return all, steer.Normal
	}
	c.chooser.Reset()
	res := c.chooser.Address(&c.moment, r, steer.V4, nil)
	if res.Pick == nil && res.Stage == steer.Normal {
		return all, res.Stage
	}
	return len(res.Pick), res.Stage
}
