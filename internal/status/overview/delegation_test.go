package overview

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// withFaults adds a problem of each age. The first is about the scene's zone.
func withFaults(code problem.Code, ages ...time.Duration) func(*Input) {
	return func(in *Input) {
		for i, age := range ages {
			zone := strings.Repeat("sub.", i) + "example."
			in.Status.Problems = append(in.Status.Problems, problem.Problem{Code: code, Zone: zone, Text: "wrong", Since: in.Now.Add(-age)})
		}
		in.Status.AllProblems = in.Status.Problems
		in.Status.Problems = problem.Arrange(in.Status.Problems)
	}
}

func TestOnlyLastingFaultsOfDelegationsNotify(t *testing.T) {
	for code, want := range map[problem.Code]string{
		problem.DelegationLost:          "critical delegation-lost:example []",
		problem.ZoneUnresolvable:        "critical zone-unresolvable:example []",
		problem.NameServersFailing:      "critical name-servers-failing []",
		problem.DelegationForeignServer: "warning delegation-wrong [example]",
		problem.DelegationGlueWrong:     "warning delegation-wrong [example]",
		problem.DelegationServerSilent:  "warning delegation-server-silent [example]",
		problem.DelegationDSWrong:       "critical dnssec-bogus:example [example]",
	} {
		sc := scene{edit: withFaults(code, 6*time.Minute, time.Minute)}
		x := sc.overview(t).Incidents[0]
		if got := fmt.Sprintf("%s %s %v", x.Level, x.ID, x.Failed); got != want {
			t.Errorf("an old and a new %s give %q, want %q", code, got, want)
		}
		sc = scene{edit: withFaults(code, make([]time.Duration, 200)...)}
		if x := sc.overview(t).Incidents[0]; x.Level != control.LevelNotice {
			t.Errorf("200 new %s give the level %s, want a notice", code, x.Level)
		}
	}
}

func TestForeignServerKeepsTheOutageInDoubt(t *testing.T) {
	sc := scene{down: "10.0.1.", after: time.Hour, edit: withFaults(problem.DelegationForeignServer, time.Minute)}
	got := sc.overview(t).Incidents[0].Answer(control.UsersQuestion)
	if got.Short != "Unknown." || !strings.Contains(got.Long, "delegation is wrong") {
		t.Errorf("are users affected? got %q %q, want that to be unknown because of the delegation", got.Short, got.Long)
	}
}

func TestCustomersFaultsHideNoOtherOutage(t *testing.T) {
	const customers = 30
	own := strings.Repeat("sub.", customers) + "example."
	for code, kind := range map[problem.Code]string{
		problem.DelegationLost: kindDelegationLost, problem.ZoneUnresolvable: kindUnresolvable, problem.DelegationDSWrong: kindDNSSECBogus,
	} {
		sc := scene{edit: func(in *Input) {
			in.NonCritical = func(zone string) bool { return zone != own }
			withFaults(problem.NameServersFailing, time.Hour, time.Hour)(in)
			withFaults(code, slices.Repeat([]time.Duration{time.Hour}, customers+1)...)(in)
		}}
		var got []string
		for _, x := range sc.overview(t).Incidents {
			if x.Level == control.LevelCritical {
				got = append(got, x.ID)
			}
		}
		if want := []string{kindNameServers, idOf(kind, short(own))}; !slices.Equal(got, want) {
			t.Errorf("with %s in %d other zones, the critical incidents are %q, want %q", code, customers, got, want)
		}
	}
}

// Regression: a primary behind NAT paged for a total outage while its secondary was being rebooted.
func TestOneResolverDoesNotPageDuringAStop(t *testing.T) {
	for _, c := range []struct {
		othersOff, lost bool
		want            control.Level
	}{{true, false, control.LevelWarning}, {false, false, control.LevelCritical}, {true, true, control.LevelCritical}} {
		list := scene{edit: func(in *Input) {
			in.Status.Fleet = &control.Fleet{OthersOff: c.othersOff}
			withFaults(problem.NameServersFailing, time.Hour)(in)
			if c.lost {
				withFaults(problem.DelegationLost, time.Hour)(in)
			}
		}}.overview(t).Incidents
		if x := list[0]; x.Kind != kindNameServers || x.Level != c.want {
			t.Errorf("got a %s %s, want %+v", x.Level, x.Kind, c)
		}
	}
}
