package overview

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// member returns an edit that makes the server one of roleOf, with the primary ns1 and problems with the given codes.
func member(self, servers string, codes ...problem.Code) func(*Input) {
	return func(in *Input) {
		in.Server, in.Status.Role, in.Status.Fleet = self, roleOf(self, "ns1", servers), &control.Fleet{}
		for _, x := range in.Status.Role.Servers {
			server := control.FleetServer{Name: x.Name, Site: x.Site, Heard: x.Heard, Self: x.Name == self}
			if !x.Heard {
				server.Problems = []control.FleetProblem{control.FleetSilent}
			}
			if !x.Heard && self == "ns1" {
				in.Peers.Peers = append(in.Peers.Peers, control.Peer{Name: x.Name, Silent: onset()})
			}
			in.Status.Fleet.Servers = append(in.Status.Fleet.Servers, server)
		}
		for _, code := range codes {
			in.Status.Problems = append(in.Status.Problems, problem.Problem{Code: code, Text: string(code), Remedy: "mend " + string(code), Unready: code == "store-failed"})
		}
	}
}

func TestCauses(t *testing.T) {
	const lon, nyc, shop = "10.0.1.", "10.0.2.", "shop A 10.0.1.1\nshop._steer TXT \"v=steer2; check=web\"\n"
	silent, unusable := problem.PrimarySilent, problem.EtcdUnusable
	relayed := func(i int, edit func(*Input)) func(*Input) {
		return func(in *Input) {
			edit(in)
			in.Status.Fleet.Servers[i].Problems = []control.FleetProblem{control.FleetRelayed}
		}
	}
	etcd := func(answers bool, edit func(*Input)) func(*Input) {
		return func(in *Input) { edit(in); in.Status.Role.Takeover = &control.Takeover{Etcd: answers} }
	}
	etcdAt := func(host string) func(*Input) {
		return func(in *Input) {
			etcd(true, member("ns3", "KkK", unusable))(in)
			in.Status.Role.Servers[1].Address = "[2001:db8::2]:53"
			in.Status.Problems[0].Peer = "https://" + host + ":2379"
		}
	}
	// ns2 has drifted, and the server with the given index cannot pull.
	drifted := func(stuck int, codes ...problem.Code) func(*Input) {
		return func(in *Input) {
			member("ns1", "KKK", append(codes, problem.MemberDrifted, problem.MemberPullFailed)...)(in)
			in.Status.Role.Servers[1].DriftSeconds, in.Status.Role.Servers[stuck].PullFailure = 900, "timed out"
		}
	}
	publishing := func(servers string) func(*Input) {
		return func(in *Input) {
			member("ns1", servers)(in)
			in.Status.DNSSEC = &control.SigningSummary{States: map[control.KeyPhase]int{control.KeysPublishing: 2}}
		}
	}
	restored := func(in *Input) {
		relayed(1, member("ns1", "KKK"))(in)
		in.Peers.Peers = []control.Peer{{Name: "ns2", Ahead: 2}}
	}
	pair := func(in *Input) {
		member("ns1", "KkK", problem.PrimaryAlone)(in)
		in.Status.Role.Servers, in.Status.Fleet.Servers = in.Status.Role.Servers[:2], in.Status.Fleet.Servers[:2]
	}
	// ns1 has never heard ns2, and cannot decrypt what the sender sends.
	otherKey := func(sender string) func(*Input) {
		return func(in *Input) {
			member("ns1", "KkK", "fleet-wrong-key", problem.PrimaryWaiting)(in)
			f := in.Status.Fleet
			f.Servers, f.Unreached = slices.Delete(f.Servers, 1, 2), []string{"10.0.2.53:7946"}
			in.Status.Role.Servers[1].Fleet, in.Status.Problems[0].Peer = f.Unreached[0], sender+":40000"
		}
	}
	endless := func(in *Input) {
		member("ns3", "KkK")(in)
		in.Status.Nodes.Drains[0].Until = time.Time{}
	}
	mostInNYC := func(in *Input) {
		member("ns1", "Kkk")(in)
		in.Status.Fleet.Servers[2].Site = "nyc"
	}
	typo := func(in *Input) {
		member("ns2", "KKK", silent)(in)
		in.Status.Role.Servers[0].Fleet = "10.0.1.35:7946"
		in.Status.Fleet.Unreached = []string{"10.0.1.35:7946"}
	}
	held := func(in *Input) {
		member("ns1", "KKK", problem.FileHeld)(in)
		in.Status.Problems[0].Remedy = "run geodns zone reload example."
	}
	for _, c := range []struct {
		scene
		want, next string
	}{
		{scene{name: "site", down: nyc, edit: member("ns1", "KkK")}, "site-down:nyc[secondary fleet-silent]", "drain nyc"},
		{scene{name: "site, on a secondary", down: nyc, edit: member("ns3", "KkK")}, "site-down:nyc[fleet-silent]", "drain nyc"},
		{
			scene{name: "site with the primary", down: lon, edit: member("ns3", "kKK", silent, problem.PrimaryLost)},
			"site-down:lon[primary fleet-silent warnings]", "[geodns promote]",
		},
		{
			scene{name: "site, and an old warning", down: lon, edit: member("ns3", "kKK", "refresh-failed", "secret-exposed")},
			"site-down:lon[fleet-silent] warnings:ns3[]", "drain lon",
		},
		{scene{name: "site, and a server elsewhere", down: nyc, edit: member("ns2", "KKk")}, "site-down:nyc[] fleet-silent:ns3[]", "drain nyc"},
		{scene{name: "site with a name's only node", down: lon, records: shop}, "site-down:lon[name-down]", "Bring back a node"},
		{scene{name: "a name's only node", down: "10.0.1.1", records: shop}, "name-down[nodes-down]", "Bring back a node"},
		{scene{name: "every node", down: "10."}, "name-down[site-down site-down]", "Bring back a node"},
		{scene{name: "node", down: "10.0.1.1"}, "nodes-down[]", "Repair web1"},
		{scene{name: "drained and off", down: nyc, drained: "nyc", edit: member("ns3", "KkK")}, "drain:nyc[fleet-silent]", "Finish by"},
		{scene{name: "drained, and its server off", drained: "nyc", edit: member("ns3", "KkK")}, "drain:nyc[fleet-silent]", "Finish by"},
		{scene{name: "drained, and a server elsewhere", drained: "nyc", edit: member("ns2", "KKk")}, "fleet-silent:ns3[] drain:nyc[]", "Check that geodns runs on"},
		{scene{name: "drained without an end, but running", drained: "nyc", edit: endless}, "fleet-silent:ns2[] drain:nyc[]", "Check that geodns runs on"},
		{scene{name: "drained with most servers", drained: "nyc", edit: mostInNYC}, "drain:nyc[secondary secondary fleet-silent]", "Finish by"},
		{scene{name: "a typo in the primary's address", edit: typo}, "fleet-address:ns1[primary]", "fleet.servers"},
		{scene{name: "primary", edit: member("ns2", "kKK", silent)}, "fleet-silent:ns1[primary]", "[geodns promote]"},
		{scene{name: "primary, at first", edit: member("ns2", "kKK", problem.PrimaryLost)}, "fleet-silent:ns1[warnings]", "Check that geodns runs on"},
		{scene{name: "another primary", edit: member("ns2", "KKk", problem.PrimaryLost)}, "fleet-silent:ns3[] warnings:ns2[]", "Check that geodns runs on"},
		{scene{name: "secondary", edit: member("ns1", "KKk")}, "fleet-silent:ns3[secondary]", "Check that geodns runs on"},
		{scene{name: "link", edit: relayed(1, member("ns1", "KKK"))}, "fleet-relayed:ns1,ns2[]", "Repair the link"},
		{scene{name: "link, other end", edit: relayed(0, member("ns2", "KKK", problem.PrimaryCutOff))}, "fleet-relayed:ns1,ns2[warnings]", "Repair the link"},
		{scene{name: "cut off", down: lon, edit: member("ns2", "kKk", silent)}, "cut-off:ns2[primary site-down fleet-silent]", "manual failovers"},
		{scene{name: "cut off, and a node at home", down: "10.0.2.1", edit: member("ns2", "kKk")}, "cut-off:ns2[fleet-silent] nodes-down[]", "another site"},
		{scene{name: "full disk", edit: member("ns2", "KKK", "store-failed", "store-loses-state")}, "store:ns2[degraded warnings]", "Mend store-failed"},
		{scene{name: "etcd", edit: etcd(false, member("ns1", "KKK", unusable, problem.PrimaryWaiting))}, "etcd[primary warnings]", "Mend etcd"},
		{scene{name: "member of etcd", edit: etcd(true, member("ns1", "KKK", unusable))}, "etcd-member[warnings]", "Mend etcd"},
		{
			scene{name: "site with a member of etcd", down: nyc, edit: etcdAt("10.0.2.99")},
			"site-down:nyc[fleet-silent etcd-member warnings]", "drain nyc",
		},
		{scene{name: "server with a member of etcd", edit: etcdAt("[2001:db8::2]")}, "fleet-silent:ns2[etcd-member warnings]", "geodns runs on ns2"},
		{scene{name: "the same, by name", edit: etcdAt("ns2.example")}, "fleet-silent:ns2[etcd-member warnings]", "geodns runs on ns2"},
		{scene{name: "site, and etcd elsewhere", down: nyc, edit: etcdAt("10.0.1.99")}, "site-down:nyc[fleet-silent] etcd-member[warnings]", "drain nyc"},
		{
			scene{name: "site with the primary and a name's only node", down: lon, records: shop, edit: member("ns2", "kKK", silent)},
			"site-down:lon[name-down primary fleet-silent]", "[geodns promote]",
		},
		{
			scene{name: "every node, and the primary", down: "10.", edit: member("ns2", "kKK", silent)},
			"name-down[site-down site-down primary fleet-silent]", "Bring back a node",
		},
		{scene{name: "site, and new keys", down: nyc, edit: publishing("KkK")}, "site-down:nyc[secondary fleet-silent dnssec-waiting]", "drain nyc"},
		{scene{name: "new keys", edit: publishing("KKK")}, "none[]", "nil"},
		{scene{name: "link, and a restored primary", edit: restored}, "secondary:ns2[] fleet-relayed:ns1,ns2[]", "Stop edits"},
		{
			scene{name: "link, and transfers over another", edit: relayed(2, member("ns2", "KKK", "refresh-failed"))},
			"fleet-relayed:ns2,ns3[] warnings:ns2[]", "Repair the link",
		},
		{scene{name: "the only standby", edit: pair}, "fleet-silent:ns2[secondary no-standby warnings]", "geodns runs on ns2"},
		{
			scene{name: "no standby, though one is heard", edit: member("ns1", "KkK", problem.PrimaryAlone)},
			"fleet-silent:ns2[secondary] no-standby[warnings]", "geodns runs on ns2",
		},
		{scene{name: "unprotected", edit: member("ns1", "KKK", problem.Unprotected)}, "unprotected[warnings]", "Mend unprotected"},
		{
			scene{name: "unprotected without a server", edit: member("ns3", "KkK", problem.Unprotected)},
			"fleet-silent:ns2[unprotected warnings]", "geodns runs on ns2",
		},
		{
			scene{name: "unprotected during maintenance", drained: "nyc", edit: member("ns3", "KkK", problem.Unprotected)},
			"drain:nyc[fleet-silent unprotected warnings]", "Finish by",
		},
		{
			scene{name: "lost updates", edit: member("ns1", "KKK", problem.UpdatesUnrecovered)},
			"updates-unrecovered[warnings]", "Mend updates-unrecovered",
		},
		{scene{name: "exported", edit: member("ns2", "KKK", problem.Exported)}, "exported[warnings]", "Mend versions-exported"},
		{scene{name: "held file", edit: held}, "file-held[warnings]", "reload example. "},
		{scene{name: "pull", edit: drifted(1)}, "pull[drifted warnings]", "pull-failed"},
		{scene{name: "pull on the primary", edit: drifted(0)}, "pull[drifted warnings]", "pull-failed"},
		{scene{name: "pull, and drift elsewhere", edit: drifted(2)}, "drifted[] pull[warnings]", "Mend member-drifted"},
		{scene{name: "pull, and revived tokens", edit: drifted(1, problem.TakeoverConfig)}, "drifted[] pull[warnings]", "takeover-config-differs"},
		{scene{name: "pull everywhere", edit: member("ns1", "KKK", problem.MemberPullFailed, "pull-failed")}, "pull[warnings]", "Mend pull-failed"},
		{scene{name: "another key", edit: otherKey("10.0.2.53")}, "fleet-silent:ns2[primary secondary warnings]", "do not promote"},
		{scene{name: "a stranger's key", edit: otherKey("10.0.2.5")}, "fleet-silent:ns2[primary secondary] warnings:ns1[]", "Mend primary-waiting"},
	} {
		c.after = time.Hour
		list := c.overview(t).Incidents
		outages := control.Outages(list)
		var groups []string
		for _, o := range outages {
			var kinds []string
			for _, x := range o.Consequences {
				kinds = append(kinds, x.Kind)
			}
			groups = append(groups, o.ID+fmt.Sprint(kinds))
		}
		got, next := strings.Join(groups, " "), fmt.Sprint(outages[0].Answer(control.TodoQuestion))
		if got != c.want || !strings.Contains(next, c.next) || outages[0].Level != list[0].Level {
			t.Errorf("%s: got %s (%s) and the step %s, want %s (%s) and %q", c.name, got, outages[0].Level, next, c.want, list[0].Level, c.next)
		}
	}
}

func TestKinds(t *testing.T) {
	table := kinds()
	for _, p := range control.FleetProblems() {
		if table["fleet-"+string(p)].level == "" {
			t.Errorf("the fleet's problem %s has no kind", p)
		}
	}
	for name, k := range table {
		if slices.ContainsFunc(append(k.causes, name), func(kind string) bool { return table[kind].level == "" }) {
			t.Errorf("%s or one of its causes %v has no level in the table", name, k.causes)
		}
		if k.runbook == "" {
			continue
		}
		file, anchor, _ := strings.Cut(k.runbook, "#")
		page, err := os.ReadFile("../../../docs/" + file)
		slugs := strings.NewReplacer(" ", "-", ",", "", "`", "", "'", "").Replace(strings.ToLower(string(page)))
		if err != nil || anchor != "" && !strings.Contains(slugs, "#-"+anchor+"\n") {
			t.Errorf("%s: the runbook %s is not a page or section of the manual (%v)", name, k.runbook, err)
		}
	}
}

func TestDrainContinuesLostSite(t *testing.T) {
	for down, want := range map[string]string{"10.0.2.": "site-down:nyc", "10.0.2.1": ""} {
		c := scene{down: down, drained: "nyc", after: time.Hour}
		if x := c.overview(t).Incidents[0]; x.Continues != want {
			t.Errorf("with %s down, %s continues %q, want %q", down, x.ID, x.Continues, want)
		}
	}
}

func TestCutOffFromEtcd(t *testing.T) {
	for _, alone := range []bool{false, true} {
		c := scene{edit: func(in *Input) {
			member("ns1", "Kkk", problem.EtcdUnusable)(in)
			in.Status.Role.Takeover = &control.Takeover{Alone: alone}
		}}
		got := control.Outages(c.overview(t).Incidents)[0].Answer(control.UsersQuestion).Long
		if strings.Contains(got, "Updates sent to this server fail") == alone {
			t.Errorf("alone=%v: got %q, want failing updates only if the primary needs a standby", alone, got)
		}
	}
}
