package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/paged"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// levelScenes are part of TestIncidents. With the other scenes, they reach every fact that changes a level.
func levelScenes(t *testing.T) []scene {
	const shop = "shop A 10.0.1.5\nshop A 10.0.1.6\nshop A 10.0.2.7\nshop A 10.0.2.8\nshop._steer TXT \"v=steer2; policy=nearest; check=http\"\n"
	const db = "db A 10.0.1.1\ndb A 10.0.2.1\ndb._steer TXT \"v=steer2; policy=failover; order=lon,nyc; check=web; failback=manual"
	const byHand, byItself = db + "; failover=manual\"\n", db + "\"\n"
	imap := strings.NewReplacer("db", "imap", ".1\n", ".9\n").Replace(byHand)
	hosted := func(name string, h hosting) scene {
		return scene{name: "hosting, " + name, after: time.Minute + h.after, edit: func(in *Input) { h.addZones(t, in) }}
	}
	goneAlias := func(in *Input) {
		target := control.AliasTarget{Target: "lb.test.", State: control.AliasGone, Names: []string{"cdn.c1."}, Error: "NXDOMAIN"}
		in.Status.Aliases = &control.Aliases{Targets: []control.AliasTarget{target}}
	}
	unmatched := func(in *Input) {
		in.Status.Nodes.Drains = []control.Drain{{Name: "web9", Active: true, Unmatched: true, From: onset()}}
	}
	passing := probing(control.Target{Verdict: "down", Since: onset(), OK: true, Successes: 1, Rise: 30})
	list := []scene{
		hosted("most applications are broken", hosting{failing: "c[1-4]", quiet: true}),
		hosted("a deploy", hosting{passing: "."}),
		hosted("a deploy and a broken application", hosting{failing: "c1", passing: "."}),
		hosted("a site fails after a deploy", hosting{failing: "10.0.2", passing: "."}),
		hosted("nodes keep crashing", hosting{passing: ".", after: longestRecovery}),
		{name: "all nodes have just passed a probe", down: "10.0.", after: time.Minute, edit: passing},
		{name: "a site returns", down: "10.0.1.", after: time.Minute, edit: passing},
		{name: "a node returns during a drain", drained: "nyc", down: "10.0.1.1", after: time.Hour, edit: passing},
		{name: "site down with the main MX", records: forwards, down: "10.0.1.", after: time.Hour},
		{name: "all nodes are busy", records: shop, after: time.Hour, edit: func(in *Input) { makeBusy(in, "bbbb") }},
		{name: "a node is down beside busy ones", records: shop, after: time.Hour, edit: func(in *Input) { makeBusy(in, "dbbu") }},
		{name: "site down, failover=manual", records: byHand, down: "10.0.1.", after: time.Hour, edit: atFirstStep(false)},
		{name: "drained, failover=manual", records: byHand, drained: "lon", after: time.Hour, edit: atFirstStep(false)},
		{name: "failover=manual without records", records: strings.Replace(byHand, "10.0.1.1", "10.9.1.1", 1), after: time.Hour, edit: atFirstStep(false)},
		{name: "failover without records", records: strings.ReplaceAll(byItself, "10.0.", "10.9."), after: time.Hour, edit: atFirstStep(false)},
		{name: "failover=manual with a companion", records: byHand + imap, down: "10.0.1.9", after: time.Hour, edit: atFirstStep(false)},
		{name: "site down, a failover waits for probes", records: byItself, down: "10.0.1.", edit: atFirstStep(true)},
		{name: "flaky only from here", down: "10.0.1.1", edit: probing(control.Target{
			Verdict: "up", OK: true, Flaky: &control.Flaky{Failed: 5, Probes: 20, Reason: "timeout", Since: onset(), Outvoted: true},
		})},
		{name: "an ALIAS look-up has just failed", edit: failingAlias("192.0.2.1")},
		{name: "an ALIAS look-up has never worked", edit: failingAlias()},
		{name: "a copy is about to expire", after: 11 * day, edit: staleCopy(14 * day)},
		{name: "signatures are about to expire", edit: func(in *Input) {
			expiry := control.Expiry{Zone: "example.", At: onset().Add(day), Lifetime: 14 * day}
			in.Status.DNSSEC = &control.SigningSummary{Failing: []string{"example."}, MostUrgent: expiry}
		}},
		{name: "the name servers fail", edit: withFaults(problem.NameServersFailing, time.Hour)},
		{name: "one resolver fails during a stop", edit: func(in *Input) {
			in.Status.Fleet = &control.Fleet{OthersOff: true}
			withFaults(problem.NameServersFailing, time.Hour)(in)
			in.Status.Problems[0].Remedy = "open port 53"
		}},
		{name: "a drain matches nothing", edit: unmatched},
		{name: "a drain may match an unavailable zone", edit: func(in *Input) {
			unmatched(in)
			serve(in, snapshot.Unavailable("\x04lost\x00"))
		}},
		{name: "a drained node was retired", edit: func(in *Input) {
			unmatched(in)
			in.WasRetired = func(*control.Drain) bool { return true }
		}},
		{name: "a drill", down: "10.0.1.", after: time.Minute, edit: func(in *Input) {
			probing(control.Target{Verdict: "down", Since: onset(), Drilled: true, Rise: 2})(in)
			in.Status.Drill = &control.DrillState{Site: "lon", Since: onset(), Until: onset().Add(time.Hour)}
		}},
		{name: "another member has a critical incident", edit: func(in *Input) {
			in.Reported = []IncidentReport{{Server: "ns2", ID: "site-down:lon", Headline: "London is down."}}
		}},
	}
	for _, quiet := range []bool{false, true} {
		setting := fmt.Sprintf(", critical: %t", !quiet)
		list = append(list,
			hosted("a broken application"+setting, hosting{quiet: quiet, failing: "c1"}),
			hosted("an empty name"+setting, hosting{quiet: quiet, edit: withEmpty("c1.")}),
			hosted("many empty names"+setting, hosting{quiet: quiet, edit: withEmpty("c1.", "c2.", "c3.", "c4.")}),
			hosted("mistakes"+setting, hosting{quiet: quiet, edit: withMistakes("c1.")}),
			hosted("an ALIAS target is gone"+setting, hosting{quiet: quiet, edit: goneAlias}),
			hosted("lost delegations"+setting, hosting{quiet: quiet, edit: withFaults(problem.DelegationLost, time.Minute, time.Hour)}),
			hosted("wrong DS records"+setting, hosting{quiet: quiet, edit: withFaults(problem.DelegationDSWrong, time.Minute, time.Hour)}),
		)
	}
	return list
}

// probing returns an edit that gives all failed targets one state.
func probing(target control.Target) func(*Input) {
	return func(in *Input) { in.Target = func(uint32) control.Target { return target } }
}

// atFirstStep returns an edit that keeps all failovers at London.
func atFirstStep(unproven bool) func(*Input) {
	return func(in *Input) {
		b := in.Snapshot.Zones.Get([]byte(simApex)).Steering
		states := make([]*steer.RuleState, len(b.Rules()))
		now := make([]*steer.QueryState, len(states))
		for i, r := range b.Rules() {
			if r.FailsOver() {
				now[i] = &steer.QueryState{Active: 1}
				states[i] = &steer.RuleState{}
				states[i].FailoverState = steer.FailoverState{Step: "lon", First: true, Held: true, Unproven: unproven}
			}
		}
		b.States, b.Now = paged.Of(states), paged.Of(now)
	}
}
