package overview

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
)

// roleOf describes ns1 in lon, ns2 in nyc and ns3 in tyo. Each letter is one server: it has the keys (k)
// or not (n), and is heard if the letter is a capital.
func roleOf(self, primary, servers string) *control.Role {
	r := &control.Role{Self: self, Primary: primary, Term: 2}
	for i, site := range []string{"lon", "nyc", "tyo"} {
		x := control.RoleServer{Name: fmt.Sprint("ns", i+1), Site: site, Heard: servers[i] < 'a'}
		x.Keys = map[byte]string{'K': control.KeysAll, 'k': control.KeysUnknown, 'N': control.KeysNone, 'n': control.KeysNone}[servers[i]]
		if x.Name == primary {
			r.PrimarySite, r.Heard = site, x.Heard
		}
		r.Servers = append(r.Servers, x)
	}
	return r
}

func TestRole(t *testing.T) {
	for _, c := range []struct {
		name, drained string
		code          problem.Code
		role          *control.Role
		want, not     string
	}{
		{"lost", "", problem.PrimarySilent, roleOf("ns2", "ns1", "kKK"), "Run this on ns2: [geodns promote]", "cut off"},
		{"lost, on the other survivor", "", problem.PrimarySilent, roleOf("ns3", "ns1", "kKK"), "Run this on ns2", "here"},
		{"lost, and no keys anywhere", "", problem.PrimarySilent, roleOf("ns3", "ns1", "kNN"), "Run this on ns2:", "here"},
		{"lost, without keys", "", problem.PrimarySilent, roleOf("ns3", "ns1", "kKN"), "Run this on ns2, which has the signing keys", "here"},
		{"lost or cut off", "", problem.PrimarySilent, roleOf("ns3", "ns1", "kkK"), "not the one that is cut off", "warnings"},
		{"waiting", "", problem.PrimaryWaiting, roleOf("ns1", "ns1", "Kkk"), "Changes on this primary are waiting.", "warnings"},
		{"the primary's site", "lon", "", roleOf("ns1", "ns1", "KNK"), "is in this site: first run geodns promote on ns3.", "Yes"},
		{"the only signer's site", "lon", "", roleOf("ns2", "ns2", "KNN"), "only known copy of a signing key", "Yes"},
		{"a primary without keys", "lon", "", roleOf("ns3", "ns2", "KNK"), "The primary lacks signing keys", "Yes"},
		{"another site", "lon", "", roleOf("ns2", "ns2", "KKN"), "Yes, since", "this site"},
	} {
		o := scene{drained: c.drained, after: time.Hour, edit: func(in *Input) {
			if in.Status.Role = c.role; c.code != "" {
				in.Status.Problems = []problem.Problem{{Code: c.code, Text: "text", Remedy: "remedy"}}
			}
		}}.overview(t)
		if got := fmt.Sprint(o.Incidents); len(control.Outages(o.Incidents)) != 1 || !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
			t.Errorf("%s: want %q and no %q in %s", c.name, c.want, c.not, got)
		}
		if got := o.NameServers.Details[0]; !strings.HasPrefix(got, "Primary: "+c.role.Primary) {
			t.Errorf("%s: the page says %q", c.name, got)
		}
	}
}

// A script that waits for the nodes must go on, but whoever reads its output must not switch the primary off.
func TestWaitNamesThePrimaryInTheSite(t *testing.T) {
	for primary, want := range map[string]string{"ns1": "Yes, but only its nodes. The primary, ns1, is in this site", "ns2": ""} {
		synctest.Test(t, func(t *testing.T) {
			in := scene{drained: "lon", after: time.Hour}.input(t)
			in.Status.Role = roleOf(primary, primary, "KKK")
			got := SwitchOff(in, "", "lon")
			if condition, _, _ := strings.Cut(got.Condition, ":"); !got.Safe || condition != want {
				t.Errorf("with the primary %s, got %+v, want it safe on the condition %q", primary, got, want)
			}
		})
	}
}

// Regression: a member that could not open its store refused all queries, and its status said that they were answered.
func TestMemberThatCannotAnswer(t *testing.T) {
	for _, c := range []struct {
		name               string
		hasStore, hasZones bool
		want               string
	}{
		{"sound", true, true, "Queries are answered"},
		{"unreadable store", false, false, "it refuses queries"},
		{"empty store", true, false, "it refuses queries"},
		{"zones only in memory", false, true, "cannot open its store"},
	} {
		for _, code := range []problem.Code{problem.PrimaryWaiting, problem.PrimarySilent} {
			list := scene{after: time.Hour, edit: func(in *Input) {
				in.Status.Role = roleOf("ns1", "ns1", "KKK")
				in.Status.Problems = []problem.Problem{{Code: code, Text: "text", Remedy: "remedy"}}
				if !c.hasStore {
					in.Status.Problems = append(in.Status.Problems, problem.Problem{Code: problem.StoreOpenFailed, Text: "text"})
				}
				if !c.hasZones {
					in.Catalog = "catalog.geodns.invalid." // every member expects it
					catalog := snapshot.Unavailable(zonefile.Apex(in.Catalog))
					in.Snapshot.Zones = snapshot.NewTable().With(snapshot.Change{Put: []*snapshot.Served{catalog}})
				}
			}}.overview(t).Incidents
			primary := list[slices.IndexFunc(list, func(x control.Incident) bool { return x.Kind == kindPrimary })]
			if got := primary.Answer(control.UsersQuestion).Long; !strings.Contains(got, c.want) {
				t.Errorf("%s, %s: the effect on users is %q, want %q", c.name, code, got, c.want)
			}
		}
	}
}

// Regression: a primary that was cut off blamed its secondaries.
func TestCutOffPrimary(t *testing.T) {
	for servers, cutOff := range map[string]bool{"Kkk": true, "KkK": false} {
		got := fmt.Sprint(scene{after: time.Hour, edit: func(in *Input) {
			in.Status.Role = roleOf("ns1", "ns1", servers)
			in.Peers.Peers = []control.Peer{{Name: "ns2", Silent: onset()}}
		}}.overview(t).Incidents[0])
		if !strings.Contains(got, "is not responding") || strings.Contains(got, "not the one that is cut off") != cutOff {
			t.Errorf("with the servers %s, the incident is %s; want a silent secondary, with a warning of being cut off: %v", servers, got, cutOff)
		}
	}
}

// Regression: neither the status nor a notification mentioned a takeover.
func TestTakeoverIsMentioned(t *testing.T) {
	for _, c := range []struct {
		name, down, former string
		afterSilence       time.Duration
		want               bool
	}{
		{"lost primary", "", "ns1", time.Second, true},
		{"lost site", "10.0.1.", "ns1", time.Second, true},
		{"heard since the takeover", "", "ns1", -time.Second, false},
		{"another server was replaced", "", "ns3", time.Second, false},
	} {
		o := control.Outages(scene{down: c.down, after: time.Hour, edit: func(in *Input) {
			r := roleOf("ns2", "ns2", "kKK")
			r.Takeover, r.Former, r.Replaced = &control.Takeover{Etcd: true}, c.former, onset().Add(c.afterSilence)
			in.Status.Role, in.Status.Fleet = r, &control.Fleet{Heard: 2, Servers: []control.FleetServer{
				{Name: "ns1", Site: "lon", LastHeard: onset(), Problems: []control.FleetProblem{control.FleetSilent}},
				{Name: "ns2", Site: "nyc"},
				{Name: "ns3", Site: "tyo"},
			}}
		}}.overview(t).Incidents)[0]
		headlines, did := fmt.Sprint(o.Headline, o.Effects()), o.Answer(control.DoneQuestion).Long
		if strings.Contains(headlines, "ns2 has replaced ns1") != c.want || strings.Contains(did, "ns2 took over") != c.want {
			t.Errorf("%s: headlines %q, action %q; want the takeover in both: %t", c.name, headlines, did, c.want)
		}
	}
}

func TestPullHeadlineNamesTheServers(t *testing.T) {
	for failing, want := range []string{"this server", "ns1", "ns1 and ns2", "ns1, ns2 and ns3"} {
		got := scene{edit: func(in *Input) {
			member("ns1", "KKK", "pull-failed")(in)
			for i := range failing {
				in.Status.Role.Servers[i].PullFailure = "rejected"
			}
		}}.overview(t).Incidents[0].Headline
		if want = "geodns pull is failing on " + want + "."; got != want {
			t.Errorf("got the headline %q, want %q", got, want)
		}
	}
}
