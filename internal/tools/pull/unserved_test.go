//go:build linux

package pull

import (
	"strings"
	"testing"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// TestPullWithoutPrimary in tests/replication/primarybyhand has a real pair. These states last only seconds, or need etcd.
func TestUnservedAdvice(t *testing.T) {
	silent := problem.Problem{Code: problem.PrimarySilent, Remedy: "wait a few seconds for another server to take over"}
	for _, c := range []struct {
		name     string
		term     uint64
		problems []problem.Problem
		want     string
		lost     bool
	}{
		{name: "no primary yet"},
		{name: "a restart", term: 1, want: "until this server hears the primary ns1 again; see geodns status"},
		{"a takeover is due", 1, []problem.Problem{silent}, "to take over, and then run geodns pull on the new primary", true},
		{"a takeover is prevented", 1, []problem.Problem{silent.Advise("repair that, or run", "geodns promote --force")}, "command to run", true},
	} {
		own := control.RoleServer{Name: "ns2", Standby: control.Standby{Checkout: control.MatchDiffers}}
		role := &control.Role{Self: "ns2", Primary: "ns1", Term: c.term, Servers: []control.RoleServer{own}, Takeover: &control.Takeover{}}
		got := findUnserved(&control.Status{Role: role, Problems: c.problems}, "0123456789")
		if !strings.HasSuffix(got.text, c.want) || (got.text == "") != (c.want == "") || got.lost != c.lost {
			t.Errorf("%s: findUnserved = %+v, want the ending %q and lost = %t", c.name, got, c.want, c.lost)
		}
	}
}
