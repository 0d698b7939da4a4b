package overview

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/paged"
	"geodns/internal/control"
	"geodns/internal/steer"
)

// switchedToNewYork is an edit after which an operator has moved all failovers at the onset.
func switchedToNewYork(in *Input) {
	b := in.Snapshot.Zones.Get([]byte(simApex)).Steering
	states := make([]*steer.RuleState, len(b.Rules()))
	now := make([]*steer.QueryState, len(states))
	for i, r := range b.Rules() {
		if r.FailsOver() {
			now[i] = &steer.QueryState{Active: 2}
			states[i] = &steer.RuleState{}
			states[i].FailoverState = steer.FailoverState{Step: "nyc", By: steer.ByCommand, Since: onset()}
		}
	}
	b.States, b.Now = paged.Of(states), paged.Of(now)
}

const manualDatabase = "db A 10.0.1.1\ndb A 10.0.2.1\n" +
	`db._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web; failback=manual; failover=manual"` + "\n"

func TestAftermath(t *testing.T) {
	const wayBack = "Nothing moves back by itself. When London works and has the latest data, run this on ns1: geodns failback db.example --to lon"
	parts := []string{"db.example A", "gone.example A", "web1 (10.0.1.1)", "10.0.2.2"}
	for _, c := range []struct {
		name              string
		failedAt          time.Time
		want              control.Outcome
		switches, waiting string
	}{
		{"a switch during the outage", onset().Add(-time.Minute), control.OutcomeSwitched, "db.example has been switched to New York.", ""},
		{"an earlier switch", onset().Add(time.Minute), control.OutcomeRecovered, "", "db.example is still at New York."},
	} {
		synctest.Test(t, func(t *testing.T) {
			in := scene{records: manualDatabase, drained: "lon", after: time.Hour, edit: switchedToNewYork}.input(t)
			got := FindAftermath(in, control.AftermathQuery{Parts: parts, FailedAt: c.failedAt})
			want := map[string]control.Outcome{
				parts[0]: c.want, parts[1]: control.OutcomeRemoved, parts[2]: control.OutcomeDrained, parts[3]: control.OutcomeRecovered,
			}
			if !maps.Equal(got.Outcomes, want) || got.Switches != c.switches {
				t.Errorf("after %s, got %v and %q, want %v and %q", c.name, got.Outcomes, got.Switches, want, c.switches)
			}
			if b := got.WayBack; b == nil || b.Short != c.waiting || sentences(b.Long, sentences(b.Commands...)) != wayBack {
				t.Errorf("after %s, the way back is %+v, want %q and %q", c.name, b, c.waiting, wayBack)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		if got := FindAftermath(scene{records: manualDatabase, edit: atFirstStep(false)}.input(t), control.AftermathQuery{}); got.WayBack != nil {
			t.Errorf("at the first choice, the way back is %+v, want none", got.WayBack)
		}
	})
}

// Regression: a repaired ALIAS, which never had a policy, was "no longer steered".
func TestRefilledNameHasRecovered(t *testing.T) {
	const part = "cdn.example A"
	emptied := []string{part, control.EmptyPart("cdn.example")}
	for _, c := range []struct {
		name, records string
		parts         []string
		want          control.Outcome
	}{
		{"an empty name with a new address", "cdn A 10.0.1.1\n", emptied, control.OutcomeRecovered},
		{"an empty name that is gone", "", emptied, control.OutcomeRemoved},
		{"a dead name that has lost its policy", "cdn A 10.0.1.1\n", []string{part}, control.OutcomeRemoved},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := FindAftermath(scene{records: c.records}.input(t), control.AftermathQuery{Parts: c.parts})
			if got := a.Outcomes[part]; got != c.want {
				t.Errorf("%s has the outcome %d, want %d", c.name, got, c.want)
			}
		})
	}
}

// Regression: a sentence for each standby left no room for the condition of the commands.
func TestWayBackOfManyStandbysIsShort(t *testing.T) {
	const pair = `db%[1]d A 10.0.1.%[1]d
db%[1]d A 10.0.2.%[1]d
a%[1]d._node TXT "v=node2; addr=10.0.1.%[1]d"
b%[1]d._node TXT "v=node2; addr=10.0.2.%[1]d"
db%[1]d._steer TXT "v=steer2; policy=failover; order=a%[1]d,b%[1]d; check=web; failback=manual; failover=manual"
`
	var records strings.Builder
	for i := range 40 {
		fmt.Fprintf(&records, pair, 100+i)
	}
	switchToSecond := func(in *Input) {
		switchedToNewYork(in)
		b := in.Snapshot.Zones.Get([]byte(simApex)).Steering
		for _, r := range where(b.Rules(), (*steer.Rule).FailsOver) {
			b.States.At(r.Number).Step, _ = r.StepAt(1)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		a := FindAftermath(scene{records: records.String(), after: time.Hour, edit: switchToSecond}.input(t), control.AftermathQuery{})
		const want = "db100.example is still at b100. db101.example is still at b101. db102.example is still at b102. " +
			"Other standbys still serve 37 more."
		if a.WayBack.Short != want {
			t.Errorf("the way back begins with %q, want %q", a.WayBack.Short, want)
		}
	})
}
