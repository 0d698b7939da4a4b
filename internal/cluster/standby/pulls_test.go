package standby

import (
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

func TestStoppedTimerIsNamed(t *testing.T) {
	ns3 := control.Standby{PullFailure: "x", PullOverdue: true, PullSince: time.Now().Add(-3 * time.Hour)}
	servers := []control.RoleServer{{Name: "ns1"}, {Name: "ns3", Standby: ns3}}
	got := Problems(&control.Role{Self: "ns1", Primary: "ns1", Servers: servers})
	const want = "ns3 has not pulled for 3 hours; check systemctl status geodns-pull.timer on ns3"
	if len(got) != 1 || got[0].Code != problem.MemberPullFailed || got[0].String() != want {
		t.Errorf("got the warnings %+v, want only %q", got, want)
	}
}

func TestAwaitsPull(t *testing.T) {
	for _, c := range []struct {
		name         string
		primary, own control.Standby
		want         bool
	}{
		{"just pushed", control.Standby{Commit: "a"}, control.Standby{Commit: "b", DriftSeconds: 119}, true},
		{"two minutes later", control.Standby{Commit: "a"}, control.Standby{Commit: "b", DriftSeconds: 120}, false},
		{"the same commit", control.Standby{Commit: "a"}, control.Standby{Commit: "a", DriftSeconds: 5}, false},
		{"the primary's report is late", control.Standby{Commit: "a"}, control.Standby{Commit: "a", DriftSeconds: 1}, true},
		{"a zone never arrives", control.Standby{Commit: "a"}, control.Standby{Commit: "a", Checkout: control.MatchUnknown}, false},
		{"no git", control.Standby{Commit: "a"}, control.Standby{}, false},
		{"the primary is not heard", control.Standby{}, control.Standby{Commit: "b"}, false},
		{"the pull fails", control.Standby{Commit: "a"}, control.Standby{Commit: "b", PullFailure: "x"}, false},
	} {
		servers := []control.RoleServer{{Name: "ns1", Standby: c.primary}, {Name: "ns2", Standby: c.own}}
		if got := AwaitsPull(&control.Role{Self: "ns2", Primary: "ns1", Servers: servers}); got != c.want {
			t.Errorf("%s: AwaitsPull() = %t, want %t", c.name, got, c.want)
		}
	}
}
