package overview

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
)

// Regression: the incident named one node, although no node of another name was probed either.
func TestUnprobedMentionsEveryNode(t *testing.T) {
	const mail = "mail A 10.0.2.25\nmail A 10.0.2.26\nmail._steer TXT \"v=steer2; policy=nearest; check=web\"\n"
	synctest.Test(t, func(t *testing.T) {
		in := scene{records: mail}.input(t)
		var states []health.State
		for _, target := range in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering.Targets {
			state := health.Up
			if strings.HasPrefix(target.Name(), "10.0.2.2") {
				state = health.Unknown
			}
			states = append(states, state)
		}
		in.Snapshot.Verdicts = healthtest.Verdicts(states, nil)
		in.Target = func(slot uint32) control.Target {
			if states[slot] == health.Unknown {
				return control.Target{Refused: "private"}
			}
			return control.Target{Verdict: "up"}
		}
		list := Incidents(in)
		i := slices.IndexFunc(list, func(x control.Incident) bool { return x.Kind == kindUnprobed })
		if i < 0 {
			t.Fatalf("got the incidents %+v, want one about unprobed nodes", list)
		}
		const want = "10.0.2.2 is not being probed. 10.0.2.25 and 10.0.2.26 are not being probed either."
		if got := list[i].Headline + " " + list[i].Detail; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestProbeThatAwaitsThePeersIsNoIncident(t *testing.T) {
	sc := scene{after: time.Hour, edit: func(in *Input) {
		in.Snapshot.Verdicts = healthtest.Verdicts([]health.State{health.Up, health.Up, health.Unknown, health.Unknown}, nil)
		in.Target = func(uint32) control.Target {
			return control.Target{Verdict: "unknown", Local: true, AwaitsPeers: true, Reason: "no route for IPv6"}
		}
	}}
	if got := sc.overview(t).Incidents[0]; got.Kind != kindNone {
		t.Errorf("got the incident %q, want none", got.Headline)
	}
}
