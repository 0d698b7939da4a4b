package overview

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
)

// outageReportsOf returns what another server would report in a scene.
func outageReportsOf(t *testing.T, sc scene) (reports map[string]DrainReport) {
	synctest.Test(t, func(t *testing.T) { reports = OutageReports(sc.input(t)) })
	return reports
}

// Regression: a node that only waited for its damping to end got the advice to repair it, or to test the network.
func TestReturningNode(t *testing.T) {
	damped := control.Target{Verdict: "down", OK: true, Successes: 44, Rise: 120, Damped: true}
	failing := control.Target{Verdict: "down", Reason: "timeout", Rise: 120, Damped: true}
	flaky := control.Target{Verdict: "down", OK: true, Rise: 120, Flaky: &control.Flaky{}}
	outvoted := control.Target{Verdict: "down", Own: "up", OK: true}
	dissenting := control.Target{Verdict: "up", Own: "down", OK: true}
	borrowed := control.Target{Verdict: "down", FromPeers: true}
	up := control.Target{Verdict: "up", OK: true}
	seeing := func(target control.Target) scene {
		target.Address, target.Since = "10.0.1.1", onset()
		return scene{down: target.Address, after: time.Hour, edit: func(in *Input) {
			in.Target = func(uint32) control.Target { return target }
		}}
	}
	for _, c := range []struct {
		name      string
		here, ns2 control.Target
		// down lists the servers that vote down, if others vote up.
		down, want string
		quiet      bool
	}{
		{"outvoted by damping", outvoted, damped, "ns2", "web1 is recovering.", true},
		{"outvoted by failures", outvoted, failing, "ns2", "Repair web1.", false},
		{"outvoted by a flaky path", outvoted, flaky, "ns2", "Repair web1.", false},
		{"one voter says nothing", outvoted, damped, "ns2 ns3", "Repair web1.", false},
		{"damped in a tie", damped, up, "ns1", "needs 76 more good probes", true},
		{"failing in a tie", failing, up, "ns1", "third place", false},
		{"damped everywhere", damped, damped, "", "waits longer after repeated failures", true},
		{"without a route to a damped node", borrowed, damped, "", "web1 is recovering.", true},
		{"without a route to a failed node", borrowed, failing, "", "Repair web1.", false},
		{"only a minority still waits", up, dissenting, "ns2", "All sites are up.", true},
	} {
		reports, sc := outageReportsOf(t, seeing(c.ns2)), seeing(c.here)
		setTarget := sc.edit
		if c.here.Verdict == "up" {
			sc.down = ""
		}
		sc.edit = func(in *Input) {
			setTarget(in)
			inFleet(nil, func(*control.FleetServer, *DrainReport) {})(in)
			in.Reports = map[string]map[string]DrainReport{}
			for key, r := range reports {
				in.Reports[key] = map[string]DrainReport{"ns2": r}
			}
			if c.down != "" {
				in.Status.Fleet.DisputesAll = 1
				in.Status.Fleet.Disputes = []control.Vote{{
					Address: "10.0.1.1", Verdict: c.here.Verdict, Decided: c.down != "ns1", Since: onset(),
					Sites: []control.SiteVote{{Site: "nyc", Verdict: "down", Down: strings.Fields(c.down)}},
				}}
			}
		}
		list := sc.overview(t).Incidents
		alarms := slices.ContainsFunc(list, func(x control.Incident) bool {
			return x.Kind != kindNone && (!x.Recovering || x.Level != control.LevelNotice || x.Next.Short != "Wait.")
		})
		if got := fmt.Sprint(list); !strings.Contains(got, c.want) || alarms == c.quiet {
			t.Errorf("%s: got %s, want %q, and nothing to do: %t", c.name, got, c.want, c.quiet)
		}
	}
}

// Regression: the servers stopped reporting on a lost site once it was drained, so its effect became unknown.
func TestDrainOfALostSite(t *testing.T) {
	const lost, planned = "runbooks/lost-data-centre.md", "runbooks/planned-maintenance.md"
	for drainedAfter, runbook := range map[time.Duration]string{time.Minute: lost, -time.Minute: planned} {
		x := scene{records: threeNameServers, down: "10.0.1.", drained: "lon", after: time.Hour, edit: func(in *Input) {
			in.Status.Nodes.Drains[0].From = onset().Add(drainedAfter)
			reporting("ns2", "kKK")(in)
		}}.overview(t).Incidents
		drain := x[slices.IndexFunc(x, func(x control.Incident) bool { return x.Kind == kindDrain })]
		if got := drain.Answer(control.UsersQuestion); got.Short != "No." || drain.Runbook != runbook {
			t.Errorf("drained %v after the failure: got %+v and %s, want No. and %s", drainedAfter, got, drain.Runbook, runbook)
		}
	}
}

// Regression: an incident whose nodes were all drained, such as a split failover, passed for a recovery and was not notified.
func TestNoFailureIsNoRecovery(t *testing.T) {
	if (&recovery{}).returning(nil) {
		t.Error("returning(nil) = true, want false")
	}
}

// usersOfDrain returns the level of the drain in a scene, and what it says about users.
func usersOfDrain(t *testing.T, sc scene) (control.Level, string) {
	list := sc.overview(t).Incidents
	drain := list[slices.IndexFunc(list, func(x control.Incident) bool { return x.Kind == kindDrain })]
	return drain.Level, drain.Answer(control.UsersQuestion).Short
}

// Regression: when a drained site came back, its name server's old answers were said to affect users, although the nodes worked.
func TestDrainedSiteReturns(t *testing.T) {
	for _, c := range []struct {
		passes bool
		level  control.Level
		want   string
	}{
		{false, control.LevelWarning, "Some, until"},
		{true, control.LevelPlanned, "Probably not."},
	} {
		recovering := func(in *Input) {
			in.Target = func(uint32) control.Target {
				return control.Target{Verdict: "down", Since: onset(), OK: c.passes, Successes: 1, Rise: 30}
			}
		}
		answeredLately := func(_ *control.FleetServer, r *DrainReport) { r.CachedMillis = 20_000 }
		level, got := usersOfDrain(t, scene{down: "10.0.1.", drained: "lon", after: time.Hour, edit: inFleet(recovering, answeredLately)})
		if level != c.level || !strings.HasPrefix(got, c.want) {
			t.Errorf("the probes pass: %t: got %s and %q, want %s and %q", c.passes, level, got, c.level, c.want)
		}
	}
}

// Regression: switching off a drained node made its effect unknown, until every name server had noticed it.
func TestFailureAfterAProvenDrain(t *testing.T) {
	_, got := usersOfDrain(t, scene{records: threeNameServers, down: "10.0.1.1", drained: "lon", after: time.Hour, edit: func(in *Input) {
		in.Status.Nodes.Drains[0].Primary = true
		reporting("ns2", "KKK")(in)
		outages := in.Reports
		in.Reports = map[string]map[string]DrainReport{}
		for _, reports := range outages {
			for key := range reportDrains(in) {
				in.Reports[key] = reports
			}
		}
	}})
	if got != "No." {
		t.Errorf("the users' answer is %q, want No.", got)
	}
}

// Regression: the recovery of one drained node hid that clients were still sent to another.
func TestRecoveryHidesNoKeptHost(t *testing.T) {
	recovering := func(in *Input) {
		failing(in, "10.0.1.1 fd00:2::25")
		in.Target = func(uint32) control.Target {
			return control.Target{Verdict: "down", Since: onset(), OK: true, Rise: 30}
		}
	}
	answeredLately := func(_ *control.FleetServer, r *DrainReport) { r.CachedMillis = 20_000 }
	level, got := usersOfDrain(t, scene{records: hostsOfMX, drained: "lon", after: time.Hour, edit: inFleet(recovering, answeredLately)})
	if level != control.LevelWarning || got == "Probably not." {
		t.Errorf("got %s and %q, want a warning that users are affected", level, got)
	}
}

// Regression: a server that was only outvoted by the others' damping advised to bring back nodes that worked.
func TestDeadNameWaitsForTheOtherServers(t *testing.T) {
	const address = "10.0.1.5"
	const shop = "shop A " + address + "\nshop._steer TXT \"v=steer2; check=http\"\n"
	for peerWaits, want := range map[bool]string{true: "Wait.", false: "Bring back a node."} {
		x := scene{records: shop, down: address, after: time.Hour, edit: func(in *Input) {
			in.Target = func(uint32) control.Target {
				return control.Target{Address: address, Verdict: "down", Own: "up", OK: true, Since: onset()}
			}
			inFleet(nil, func(*control.FleetServer, *DrainReport) {})(in)
			against := []control.SiteVote{{Site: "nyc", Verdict: "down", Down: []string{"ns2"}}}
			in.Status.Fleet.Disputes = []control.Vote{{Address: address, Verdict: "down", Decided: true, Sites: against}}
			if peerWaits {
				in.Reports = map[string]map[string]DrainReport{returnKey(address): {"ns2": {}}}
			}
		}}.overview(t).Incidents[0]
		if x.Kind != kindNameDown || x.Next.Short != want {
			t.Errorf("ns2 only waits: %t: got %s with %q, want %s with %q", peerWaits, x.Kind, x.Next.Short, kindNameDown, want)
		}
	}
}

// Regression: while New York recovered from a stumble, the loss of London was no longer critical, which delayed its page.
func TestOneOfTwoLostSitesRecovers(t *testing.T) {
	const blind = "old A 10.0.1.1\nold A 10.0.2.1\nold._steer TXT \"v=steer2; policy=nearest; check=none\"\n"
	lately := onset().Add(59 * time.Minute)
	recovering := control.Target{Verdict: "down", Since: lately, OK: true, Successes: 5, Rise: 30}
	refused := control.Target{Verdict: "down", Since: lately, Reason: "connection refused"}
	down := map[string]control.Target{"10.0.1.1": refused, "10.0.1.2": refused, "10.0.2.1": recovering, "10.0.2.2": recovering}
	for records, want := range map[string]string{
		"":    "[name-down warning false site-down:lon warning false site-down:nyc warning true]",
		blind: "[name-down warning false site-down:lon critical false site-down:nyc warning true]",
	} {
		var got []string
		for _, x := range listIncidentsWith(t, records, down) {
			got = append(got, fmt.Sprint(x.ID, " ", x.Level, " ", x.Recovering))
		}
		if slices.Sort(got); fmt.Sprint(got) != want {
			t.Errorf("with the records %q, the incidents with their levels and recovery are %v, want %s", records, got, want)
		}
	}
}
