package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// stopping returns an edit in which servers were stopped at 02:14. etcdAt lists the hosts of unusable etcd servers.
func stopping(before func(*Input), names string, etcdAt ...string) func(*Input) {
	return func(in *Input) {
		before(in)
		for name := range strings.FieldsSeq(names) {
			in.Status.Fleet.Stopped = append(in.Status.Fleet.Stopped, control.FleetStop{Name: name, At: onset(), QuietUntil: onset().Add(10 * time.Minute)})
		}
		for _, host := range etcdAt {
			in.Status.Role.Takeover = &control.Takeover{Etcd: true}
			in.Status.Problems = append(in.Status.Problems, problem.Problem{Code: problem.EtcdUnusable, Peer: "https://" + host + ":2379", Text: "cannot use etcd at " + host})
		}
	}
}

// stopScenes are part of TestIncidents.
func stopScenes() []scene {
	return []scene{
		{name: "a member was stopped", after: time.Minute, edit: stopping(member("ns1", "KkK"), "ns2", "ns2")},
		{name: "two members were stopped", after: time.Minute, edit: stopping(member("ns1", "Kkk"), "ns2 ns3")},
	}
}

func TestStops(t *testing.T) {
	const stop = "planned fleet-stopped:ns2"
	unreached := func(in *Input) {
		member("ns3", "KkK")(in)
		f := in.Status.Fleet
		f.Servers, f.Unreached = append(f.Servers[:1], f.Servers[2]), []string{"10.0.2.53:7946"}
		in.Status.Role.Servers[1].Fleet = f.Unreached[0]
	}
	for _, c := range []struct {
		scene
		want string
	}{
		{scene{name: "with its etcd", edit: stopping(member("ns1", "KkK", problem.Unprotected), "ns2", "ns2")}, stop},
		{scene{name: "never heard here", edit: stopping(unreached, "ns2")}, stop},
		{scene{name: "every standby", edit: stopping(member("ns1", "Kkk", problem.PrimaryAlone), "ns2 ns3")}, stop + ",ns3"},
		{scene{name: "too long", after: 10 * time.Minute, edit: stopping(member("ns1", "KkK"), "ns2", "ns2")}, "warning fleet-silent:ns2"},
		{scene{name: "another server fails", edit: stopping(member("ns1", "Kkk"), "ns2")}, "warning cut-off:ns1; " + stop},
		{scene{name: "another etcd fails", edit: stopping(member("ns1", "KkK"), "ns2", "ns2", "ns3")}, "warning etcd-member; " + stop},
		{scene{name: "the other is no standby", edit: stopping(member("ns1", "KkK", problem.PrimaryAlone), "ns2")}, "warning no-standby; " + stop},
		{scene{name: "the primary waits", edit: stopping(member("ns1", "KkK", problem.PrimaryWaiting), "ns2")}, "critical primary; " + stop},
		{scene{name: "the primary", edit: stopping(member("ns2", "kKK", problem.PrimaryLost), "ns1")}, "planned fleet-stopped:ns1"},
		{scene{name: "a node fails", down: "10.0.2.1", edit: stopping(member("ns1", "KkK"), "ns2")}, stop + "; notice nodes-down"},
	} {
		var got []string
		for _, o := range control.Outages(c.overview(t).Incidents) {
			got = append(got, fmt.Sprint(o.Level, " ", o.ID))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
