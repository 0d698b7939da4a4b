package overview

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

func TestInventory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := scene{down: "10.0.1.1", drained: "nyc"}.input(t)
		serve(in, snapshot.Unavailable("\x04lost\x00"))
		p := in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering.Program
		for second := range 101 { // longer than the page remembers
			in.Meter.Record(Reading{At: onset().Add(time.Duration(second) * time.Second)}, maps.All(map[steer.Sample]int{{Program: p, Rule: p.Rules()[0], First: 1}: 4}))
		}
		var got []string
		all := new(Alarms).Inventory(in, 2)
		for _, x := range all.Sites {
			got = append(got, fmt.Sprintln(x.ID, x.Health, x.NodeCount, x.Answers))
		}
		if text, want := strings.Join(got, "")+fmt.Sprint(all.Zones), "lon up {1 2} 400\nnyc drained {0 2} 0\n[{{0 0} lost. critical} {{1 4} example. warning}]"; text != want {
			t.Errorf("got\n%s\nwant\n%s", text, want)
		}
		if zones := new(Alarms).Inventory(in, 1).Zones; len(zones) != 1 || zones[0].Name != "lost." {
			t.Errorf("limited to one zone: %v", zones)
		}
	})
}

// Prometheus would take a counter that returns to an earlier value for a burst of answers.
func TestSiteAnswersSurviveEdits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		for i, at := range []string{"51,0", "52,0", "51,0"} {
			in := scene{records: "x A 10.9.0.1\nx._steer TXT \"v=steer2; answers=1; check=none\"\nams._site TXT \"v=site1; net=10.9.0.0/16; at=" + at + "\"\n"}.input(t)
			in.Meter = &m
			p := in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering.Program
			rule := p.Rules()[slices.IndexFunc(p.Rules(), func(r *steer.Rule) bool { return string(r.Owner) == "\x01x" })]
			for second := range 2 {
				m.Record(Reading{At: onset().Add(time.Duration(2*i+second) * time.Second)}, maps.All(map[steer.Sample]int{{Program: p, Rule: rule}: 10 * second}))
			}
			sites := new(Alarms).Inventory(in, 1).Sites
			if x := sites[slices.IndexFunc(sites, func(x SiteCount) bool { return x.ID == "ams" })]; x.Answers != float64(10*(i+1)) {
				t.Errorf("version %d has %v answers", i, x.Answers)
			}
		}
	})
}

func TestInventoryIsReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var records strings.Builder
		for i := range fewNames {
			fmt.Fprintf(&records, "n%d A 10.0.1.1\nn%[1]d._steer TXT \"v=steer2; check=web\"\n", i)
		}
		var a Alarms
		up, down := scene{records: records.String()}.input(t), scene{records: records.String(), down: "10.0.1."}.input(t)
		if n := testing.AllocsPerRun(2, func() { a.Inventory(up, 1) }); n > 100 {
			t.Errorf("%v allocations for an unchanged Snapshot", n)
		}
		if n := a.Inventory(down, 1).SitesDown; n != 1 {
			t.Errorf("%d sites are down in the next Snapshot", n)
		}
	})
}

func TestNodeStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, tt := range []struct {
			scene
			down, siteDown, planned uint64
		}{
			{scene{down: "10.0.1.1"}, 1, 0, 0},
			{scene{down: "10.0.1."}, 0, 2, 0},
			{scene{down: "10.0.1.", drained: "lon"}, 0, 0, 2},
		} {
			n := new(Alarms).Inventory(tt.input(t), 1).Nodes
			if n.Down != tt.down || n.SiteDown != tt.siteDown || n.Planned != tt.planned || uint64(len(n.Failed)) != tt.down+tt.siteDown {
				t.Errorf("the counts of %+v do not match the inventory's nodes %+v", tt, n)
			}
		}
	})
}

// A fault of the server does not change the Snapshot.
func TestReusedInventoryFollowsIncidents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var records strings.Builder
		for i := range fewNames + 1 {
			fmt.Fprintf(&records, "n%d A 10.0.1.1\nn%[1]d._steer TXT \"v=steer2; answers=1; check=none\"\n", i)
		}
		var a Alarms
		in := scene{records: records.String()}.input(t)
		a.Inventory(in, 1)
		if !a.inventory.Load().stillHolds(in) {
			t.Error("an unchanged server needs a new survey, want none")
		}
		for _, problems := range [][]problem.Problem{nil, {{Code: problem.StoreFailed}}, nil} {
			in.Now = in.Now.Add(inventoryReused + time.Second)
			in.Status.Problems = problems
			got := a.Inventory(in, 1).Incidents
			if got[IncidentClass{kindStore, kindStore, control.LevelWarning}] != len(problems) {
				t.Errorf("got the incidents %v, want %d of the store", got, len(problems))
			}
		}
	})
}

func TestInventoryCountsRecoveringNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for down, want := range map[string][2]int{"10.0.1.1": {1, 1}, "10.0.1.": {2, 0}} {
			in := scene{down: down}.input(t)
			in.Target = func(uint32) control.Target { return control.Target{Verdict: "down", OK: true, Successes: 1, Rise: 3} }
			all := new(Alarms).Inventory(in, 1)
			if got := [2]int{all.Sites[0].Recovering, all.Recovering}; got != want {
				t.Errorf("with %s down, got %v recovering nodes in London and at live sites, want %v", down, got, want)
			}
		}
	})
}
