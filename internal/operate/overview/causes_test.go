package overview

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/server/control"
)

// member returns an edit that makes the server one of roleOf, with the primary ns1 and problems with the given codes.
func member(self, servers string, codes ...string) func(*Input) {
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
			in.Status.Problems = append(in.Status.Problems, plain.Problem{Code: code, Text: code, Remedy: "mend " + code, Unready: code == "store-failed"})
		}
	}
}

func TestCauses(t *testing.T) {
	const lon, nyc, shop = "10.0.1.", "10.0.2.", "shop A 10.0.1.1\nshop._steer TXT \"v=steer1; check=web\"\n"
	const silent, unusable = control.CodePrimarySilent, control.CodeEtcdUnusable
	relayed := func(i int, edit func(*Input)) func(*Input) {
		return func(in *Input) {
			edit(in)
			in.Status.Fleet.Servers[i].Problems = []control.FleetProblem{control.FleetRelayed}
		}
	}
	etcd := func(answers bool, edit func(*Input)) func(*Input) {
		return func(in *Input) { edit(in); in.Status.Role.Takeover = &control.Takeover{Etcd: answers} }
	}
	for _, c := range []struct {
		scene
		want, next string
	}{
		{scene{name: "site", down: nyc, edit: member("ns1", "KkK")}, "site-down:nyc[secondary fleet-silent]", "drain nyc"},
		{scene{name: "site, on a secondary", down: nyc, edit: member("ns3", "KkK")}, "site-down:nyc[fleet-silent]", "drain nyc"},
		{
			scene{name: "site with the primary", down: lon, edit: member("ns3", "kKK", silent, control.CodePrimaryLost)},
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
		{scene{name: "drained, but running", drained: "nyc", edit: member("ns3", "KkK")}, "fleet-silent:ns2[] drain:nyc[]", "geodns runs there"},
		{scene{name: "primary", edit: member("ns2", "kKK", silent)}, "fleet-silent:ns1[primary]", "[geodns promote]"},
		{scene{name: "secondary", edit: member("ns1", "KKk")}, "fleet-silent:ns3[secondary]", "geodns runs there"},
		{scene{name: "link", edit: relayed(1, member("ns1", "KKK"))}, "fleet-relayed:ns1,ns2[]", "Repair the link"},
		{scene{name: "link, other end", edit: relayed(0, member("ns2", "KKK", control.CodePrimaryCutOff))}, "fleet-relayed:ns1,ns2[warnings]", "Repair the link"},
		{scene{name: "cut off", down: lon, edit: member("ns2", "kKk", silent)}, "cut-off:ns2[primary site-down fleet-silent]", "manual failovers"},
		{scene{name: "cut off, and a node at home", down: "10.0.2.1", edit: member("ns2", "kKk")}, "cut-off:ns2[fleet-silent] nodes-down[]", "another site"},
		{scene{name: "full disk", edit: member("ns2", "KKK", "store-failed", "store-loses-state")}, "store:ns2[degraded warnings]", "Mend store-failed"},
		{scene{name: "etcd", edit: etcd(false, member("ns1", "KKK", unusable, control.CodePrimaryWaiting))}, "etcd[primary warnings]", "Mend etcd"},
		{scene{name: "member of etcd", edit: etcd(true, member("ns1", "KKK", unusable))}, "etcd-member[warnings]", "Mend etcd"},
		{
			scene{name: "site with a member of etcd", down: nyc, edit: etcd(true, member("ns3", "KkK", unusable))},
			"site-down:nyc[fleet-silent etcd-member warnings]", "drain nyc",
		},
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
