package overview

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// Regression: the status began with a customer's broken file and "Are users affected? No.", while nodes were down.
func TestFaultsThatUsersNoticeComeFirst(t *testing.T) {
	o := scene{down: "10.0.1.1", drained: "nyc", after: time.Second, edit: func(in *Input) {
		in.Status.Broken = []control.Zone{{Name: "c1.example.", State: control.StateKept, Findings: []control.Finding{{Message: "bad address"}}}}
		in.Peers.Peers = []control.Peer{{Address: "10.0.2.53:53", Zones: 1, Behind: 1, LagSeconds: 900}}
		in.Status.Problems = []problem.Problem{{Code: kinds()[kindTLSA].explains[0], Text: "no match"}}
	}}.overview(t)
	var got []string
	for _, x := range o.Incidents {
		if x.Level == control.LevelWarning {
			got = append(got, x.Kind)
		}
	}
	if want := []string{kindNodesDown, kindSecondary, kindTLSA, kindZoneFile}; strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("the warnings are %v, want %v", got, want)
	}
}

// Regression: a BIND that refreshed 20 zones a second caused a warning, and the advice was to check its disk.
func TestSecondaryThatCatchesUp(t *testing.T) {
	const rate, disk, wait = "serial-query-rate", "Check its disk", "Wait."
	for _, tt := range []struct {
		name             string
		zones, behind    int
		lag, lastArrival time.Duration
		failure          string
		level            control.Level
		advice           string
	}{
		{"it catches up", 304, 288, 12 * time.Second, time.Second, "", control.LevelNotice, wait},
		{"it has almost finished", 304, 3, 20 * time.Second, time.Second, "", control.LevelNotice, wait},
		{"it has stalled", 304, 288, 30 * time.Second, 25 * time.Second, "", control.LevelWarning, rate},
		{"it takes too long", 3000, 1500, 70 * time.Second, time.Second, "", control.LevelWarning, rate},
		{"a zone fails", 304, 1, 12 * time.Second, time.Second, "SERVFAIL", control.LevelWarning, disk},
		{"one of a few zones is stuck", 5, 1, 12 * time.Second, time.Second, "", control.LevelWarning, disk},
	} {
		o := scene{edit: func(in *Input) {
			in.Peers.Peers = []control.Peer{{
				Address: "10.0.2.53:53", Zones: tt.zones, Behind: tt.behind, InSync: tt.zones - tt.behind, Error: tt.failure,
				LagSeconds: tt.lag.Seconds(), Convergence: control.Convergence{At: in.Now.Add(-tt.lastArrival)},
			}}
		}}.overview(t)
		x := o.Incidents[0]
		next := x.Answer(control.TodoQuestion)
		advice := next.Short + " " + next.Long
		beforeDisk, _, _ := strings.Cut(advice, disk)
		if x.Level != tt.level || !strings.Contains(beforeDisk+disk, tt.advice) || strings.Contains(advice, disk) == (tt.advice == wait) {
			t.Errorf("%s: got a %s with %q, want a %s with %q first", tt.name, x.Level, advice, tt.level, tt.advice)
		}
	}
}
