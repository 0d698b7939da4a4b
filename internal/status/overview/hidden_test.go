package overview

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/steer/snapshot"
)

// Each case is a fault that gets worse, so nothing that was worth a message may just disappear.
func TestWorseFaultHidesTheFirst(t *testing.T) {
	signing := func(sum control.SigningSummary) func(*Input) { return func(in *Input) { in.Status.DNSSEC = &sum } }
	expired := func(in *Input) {
		serve(in, snapshot.Unavailable("\x07example\x00"))
		in.Status.Problems = []problem.Problem{{Code: problem.ZoneExpired}}
	}
	relayed := func(in *Input) {
		member("ns3", "KKK")(in)
		in.Status.Fleet.Servers[1].Problems = []control.FleetProblem{control.FleetRelayed}
	}
	aliasesGone := func(hosts ...string) func(*Input) {
		return func(in *Input) {
			in.Status.Aliases = &control.Aliases{}
			for _, host := range hosts {
				in.Status.Aliases.Targets = append(in.Status.Aliases.Targets, control.AliasTarget{Target: host, State: control.AliasGone})
			}
		}
	}
	writers := func(n int) func(*Input) {
		return func(in *Input) {
			for i := range n {
				in.Status.Nodes.Sides = append(in.Status.Nodes.Sides, control.FailoverState{Name: fmt.Sprint("db", n-i), Alarm: onset()})
			}
		}
	}
	zones := []string{"example."}
	for name, edits := range map[string][2]func(*Input){
		"a second server is lost":    {member("ns3", "KkK"), member("ns3", "kkK")},
		"a relayed server is lost":   {relayed, member("ns3", "KkK")},
		"a full server is lost":      {member("ns2", "KKK", problem.StoreFailed), member("ns3", "KkK")},
		"a waiting primary is lost":  {member("ns1", "KKK", problem.PrimaryWaiting), member("ns3", "kKK", problem.PrimarySilent)},
		"the witness is cut off":     {member("ns3", "KKK", problem.MemberPullFailed), member("ns3", "kkK")},
		"a certificate expires":      {member("ns1", "KKK", problem.CertificateExpiring), member("ns1", "KKK", problem.CertificateExpired)},
		"signatures expire":          {signing(control.SigningSummary{Failing: zones}), signing(control.SigningSummary{Bogus: zones})},
		"a copy expires":             {staleCopy(day), expired},
		"an ALIAS target goes":       {failingAlias(), aliasesGone("lb.test.")},
		"too many ALIAS targets go":  {aliasesGone("d."), aliasesGone("a.", "b.", "c.", "d.")},
		"too many incidents to show": {writers(1), writers(maxIncidents + 1)},
	} {
		var known []string
		for _, x := range (scene{after: time.Hour, edit: edits[1]}).overview(t).Incidents {
			known = append(append(known, x.ID), x.Hides...)
		}
		if was := (scene{after: time.Hour, edit: edits[0]}).overview(t).Incidents[0].ID; !slices.Contains(known, was) {
			t.Errorf("%s: the incidents show or hide %v, want %s among them", name, known, was)
		}
	}
}

func TestSilenceHidesNothingOfOtherServers(t *testing.T) {
	got := scene{edit: member("ns3", "KkK")}.incidentOf(t, kindSilent).Hides
	for _, id := range []string{"fleet-silent:ns1", "fleet-silent:ns2", "store:ns3", "name-down"} {
		if slices.Contains(got, id) {
			t.Errorf("the silence of ns2 hides %v, want that without %s", got, id)
		}
	}
}

func TestLostSiteHidesItsEarlierFailures(t *testing.T) {
	for gap, want := range map[time.Duration][]string{time.Second: nil, time.Minute: {kindNodesDown}} {
		sc := scene{down: "10.0.1.", after: time.Hour, edit: func(in *Input) {
			in.Target = func(slot uint32) control.Target {
				return control.Target{Verdict: "down", Since: onset().Add(time.Duration(slot) * gap)}
			}
		}}
		if got := sc.incidentOf(t, kindSiteDown).Hides; !slices.Equal(got, want) {
			t.Errorf("with failures that are %v apart, the site hides %v, want %v", gap, got, want)
		}
	}
}

// Regression: while the other sites were lost, a mistake kept paging after the primary had undone it.
func TestLonePrimaryJudgesItsOwnChanges(t *testing.T) {
	for self, servers := range map[string]string{"ns1": "Kkk", "ns3": "kkK"} {
		hidden := scene{edit: member(self, servers)}.incidentOf(t, kindCutOff).Hides
		if want := self != "ns1"; slices.Contains(hidden, kindRisky) != want {
			t.Errorf("%s hides %v, want %s among them: %t", self, hidden, kindRisky, want)
		}
	}
}
