package overview

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
)

// inFleet returns an edit that puts the server into a fleet with ns2, which reports what
// this server does. change may then alter ns2 and its report, or drop the report by zeroing it.
func inFleet(before func(*Input), change func(*control.FleetServer, *DrainReport)) func(*Input) {
	return func(in *Input) {
		if before != nil {
			before(in)
		}
		f := &control.Fleet{Heard: 2, Sites: 2, Servers: []control.FleetServer{
			{Name: "ns1", Site: "lon", Self: true, Heard: true, Serials: control.SerialsSame},
			{Name: "ns2", Site: "nyc", Address: "10.0.2.53:7946", Heard: true, Serials: control.SerialsSame},
		}}
		r := DrainReport{At: in.Now, CachedMillis: -60_000, Serves: []netip.Addr{netip.MustParseAddr("10.0.2.53")}}
		change(&f.Servers[1], &r)
		if !f.Servers[1].Heard {
			f.Heard, f.Sites, f.Servers[1].Serials = 1, 1, control.SerialsUnknown
		}
		in.Status.Fleet, in.Reports = f, map[string]map[string]DrainReport{}
		own := reportDrains(in)
		maps.Copy(own, OutageReports(in))
		for key := range own {
			if !r.At.IsZero() {
				in.Reports[key] = map[string]DrainReport{"ns2": r}
			}
		}
	}
}

// fleetScenes are part of TestIncidents. ns2 holds the records of that name server.
func fleetScenes(ns2 string, secondary func(*Input)) []scene {
	type server = control.FleetServer
	well := func(*server, *DrainReport) {}
	has := func(p control.FleetProblem) func(*server, *DrainReport) {
		return func(s *server, _ *DrainReport) {
			s.Problems, s.Heard, s.LastHeard = []control.FleetProblem{p}, p != control.FleetSilent && p != control.FleetUnreadable, onset()
			s.Release, s.Geography = "9.0.0", "built-in 2026-01-01"
			if p == control.FleetDuplicate {
				s.Duplicate = "10.0.2.54:7946"
			}
		}
	}
	drained := func(name string, edit func(*Input)) scene {
		return scene{name: "fleet, drained, " + name, records: ns2, drained: "lon", after: time.Hour, edit: edit}
	}
	disputed := func(v control.Vote) func(*Input) {
		return func(in *Input) {
			inFleet(nil, well)(in)
			v.Address, v.Since = "10.0.1.1", onset()
			in.Status.Fleet.Disputes, in.Status.Fleet.DisputesAll = []control.Vote{v}, 1
		}
	}
	sites := []control.SiteVote{{Site: "lon", Here: true, Verdict: "up"}, {Site: "nyc", Verdict: "down"}, {Site: "tyo", Verdict: "down"}}
	list := []scene{
		{name: "fleet, healthy", edit: inFleet(nil, well)},
		{name: "fleet, other serials", edit: inFleet(nil, func(s *server, _ *DrainReport) { s.Serials = control.SerialsDiffer })},
		{name: "fleet, lasting tie", after: time.Hour, edit: disputed(control.Vote{Verdict: "up", Own: "up", Sites: sites[:2]})},
		{name: "fleet, overruled", down: "10.0.1.1", after: time.Second, edit: func(in *Input) {
			disputed(control.Vote{Verdict: "down", Own: "up", Decided: true, Sites: sites})(in)
			in.Target = func(uint32) control.Target {
				return control.Target{Verdict: "down", Own: "up", OK: true, Since: onset()}
			}
		}},
		{name: "fleet, site down only from here", down: "10.0.1.", after: time.Hour, edit: disputed(control.Vote{
			Verdict: "down", Own: "down", Reason: "timeout", Sites: []control.SiteVote{{Site: "lon", Here: true, Verdict: "down"}, {Site: "nyc", Verdict: "up"}},
		})},
		{name: "fleet, down only from its own site", after: time.Hour, edit: disputed(control.Vote{
			Verdict: "up", Own: "up", Sites: []control.SiteVote{{Site: "lon", Verdict: "down"}, {Site: "nyc", Here: true, Verdict: "up"}},
		})},
		{name: "fleet, another site down only from here", down: "10.0.1.", after: time.Hour, edit: disputed(control.Vote{
			Verdict: "down", Own: "down", Reason: "timeout", Sites: []control.SiteVote{{Site: "lon", Verdict: "up"}, {Site: "nyc", Here: true, Verdict: "down"}},
		})},
		drained("confirmed", inFleet(nil, well)),
		drained("confirmed, on a secondary", inFleet(secondary, well)),
		drained("not confirmed", inFleet(nil, func(_ *server, r *DrainReport) { *r = DrainReport{} })),
		drained("needed by a peer", inFleet(nil, func(_ *server, r *DrainReport) { r.Needed = true })),
		drained("a peer's answers are cached", inFleet(nil, func(_ *server, r *DrainReport) { r.CachedMillis = 90_000 })),
		drained("a peer has no record", inFleet(nil, func(_ *server, r *DrainReport) { r.Unrecorded = true })),
		drained("a name server is not in the fleet", inFleet(secondary, func(_ *server, r *DrainReport) { r.Serves = nil })),
		drained("silent peer", inFleet(nil, has(control.FleetSilent))),
		drained("duplicate name", inFleet(nil, has(control.FleetDuplicate))),
		drained("unreached peer", func(in *Input) {
			inFleet(nil, well)(in)
			in.Status.Fleet.Unreached = []string{"10.0.3.53:7946"}
		}),
	}
	outage := func(name string, change func(*server, *DrainReport)) scene {
		return scene{name: "fleet, site down, on a secondary, " + name, records: ns2, down: "10.0.1.", after: time.Hour, edit: inFleet(secondary, change)}
	}
	list = append(list,
		outage("confirmed", well),
		outage("not confirmed", func(_ *server, r *DrainReport) { *r = DrainReport{} }),
		outage("needed by a peer", func(_ *server, r *DrainReport) { r.Needed = true }),
		outage("a peer's answers are cached", func(_ *server, r *DrainReport) { r.CachedMillis = 90_000 }),
		outage("a peer is behind a proxy", func(_ *server, r *DrainReport) { r.Serves = nil }),
		outage("silent peer", has(control.FleetSilent)),
		scene{name: "fleet, another site down, nobody heard", down: "10.0.2.", after: time.Hour, edit: func(in *Input) {
			inFleet(nil, has(control.FleetSilent))(in)
			f := in.Status.Fleet
			f.Servers = append(f.Servers, server{Name: "ns3", Site: "tyo", Problems: f.Servers[1].Problems})
		}},
	)
	for _, p := range []control.FleetProblem{control.FleetRelayed, control.FleetDeaf, control.FleetUnreadable, control.FleetGeography} {
		list = append(list, scene{name: "fleet, " + string(p), edit: inFleet(func(in *Input) { in.Status.Version = "1.0.0" }, has(p))})
	}
	return list
}

func reportDrains(in *Input) map[string]DrainReport {
	return new(SurveyDrains(in)).Reports(in.Now, in.Own)
}

// Regression: all zones were surveyed every few seconds for as long as a drain lasted.
func TestDrainFindingsLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := scene{drained: "lon", after: time.Minute}.input(t)
		findings := SurveyDrains(in)
		if findings.Provisional {
			t.Error("the findings are provisional a minute into a drain")
		}
		time.Sleep(time.Hour)
		in.Now = time.Now()
		if got, want := findings.Reports(in.Now, in.Own), reportDrains(in); !reflect.DeepEqual(got, want) {
			t.Errorf("an hour later, the reports are %+v, but a new survey gives %+v", got, want)
		}
	})
	for title, sc := range map[string]scene{
		"a secondary may still lack the drain": {drained: "lon"},
		"a name has no live node":              {drained: "lon", down: "10.0.2.", after: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			if !SurveyDrains(sc.input(t)).Provisional {
				t.Errorf("the findings are final, although %s", title)
			}
		})
	}
}

func TestDrainReports(t *testing.T) {
	report := func(sc scene) (key string, r DrainReport) {
		synctest.Test(t, func(t *testing.T) {
			for key, r = range reportDrains(sc.input(t)) {
			}
		})
		return key, r
	}
	key, r := report(scene{drained: "lon", after: time.Minute})
	if r.Needed || r.Unrecorded || r.CachedMillis != 240_000 || !slices.Equal(r.Serves, []netip.Addr{netip.MustParseAddr("10.0.1.53")}) {
		t.Errorf("a minute into a drain, with a TTL of 300: %+v", r)
	}
	if key != "fb87aca317d1d2c2" {
		t.Errorf("the key is %s: other releases would not recognise the drain", key)
	}
	if _, r := report(scene{drained: "lon", down: "10.0.2.", after: time.Hour}); !r.Needed {
		t.Errorf("with no other live node: %+v", r)
	}
	if other, _ := report(scene{drained: "lon", records: "www A 10.0.1.3\n"}); other == key {
		t.Error("a drain of other nodes has the same key")
	}
}

func TestDoubtKeepsADottedName(t *testing.T) {
	const records = "stl._site TXT \"v=site1; name=St. Louis; net=10.0.3.0/24; at=38.6,-90\"\nwww A 10.0.3.1\n"
	o := scene{records: records, down: "10.0.3.", after: time.Hour, edit: func(in *Input) {
		in.Status.Fleet = &control.Fleet{Disputes: []control.Vote{{Address: "10.0.3.1", Verdict: "down", Own: "down"}}}
	}}.overview(t)
	const want = "As seen from here: St. Louis is down. Other name servers disagree."
	if !slices.ContainsFunc(o.Incidents, func(x control.Incident) bool { return x.Headline == want }) {
		t.Errorf("no headline %q in %+v", want, o.Incidents)
	}
}
