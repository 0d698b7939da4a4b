package overview

import (
	"testing"
	"time"

	"geodns/internal/base/paged"
	"geodns/internal/control"
	"geodns/internal/steer"
)

func deadNameIncidents(o control.Overview) []control.Incident {
	return where(o.Incidents, func(x control.Incident) bool { return x.Kind == kindNameDown })
}

// activateSecondStep makes the second step of all failovers the active one.
func activateSecondStep(in *Input) {
	b := in.World.Zones.Get([]byte(simApex)).Steering
	states := make([]*steer.RuleState, len(b.Rules()))
	now := make([]*steer.QueryState, len(states))
	for i, r := range b.Rules() {
		if r.FailsOver() {
			now[i] = &steer.QueryState{Active: 2}
			states[i] = &steer.RuleState{}
			states[i].Step = r.Order()[1]
		}
	}
	b.States, b.Now = paged.Of(states), paged.Of(now)
}

// Regression: the status advised geodns failback, although that would choose the active step again.
func TestBestStepHasLostFamily(t *testing.T) {
	const records = "a._site TXT \"v=site1; net=10.1.0.0/16; net=fd00:1::/32\"\nb._site TXT \"v=site1; net=10.2.0.0/16; net=fd00:2::/32\"\n" +
		"db A 10.1.0.1\ndb AAAA fd00:1::1\ndb A 10.2.0.1\ndb AAAA fd00:2::1\n" +
		"db._steer TXT \"v=steer1; policy=failover; order=a,b; failback=manual; check=web\"\n"
	repair := []string{"db.example points to a step that has lost IPv6.", "Repair IPv6 at b."}
	failBack := []string{"a step that is down", "did not switch", "geodns failback"}
	for _, tt := range []struct {
		name, down     string
		want, unwanted []string
	}{
		{"a has lost IPv4", "10.1.0.1 fd00:2::1", repair, failBack},
		{"a is whole", "fd00:2::1", failBack, repair},
	} {
		o := scene{records: records, after: time.Hour, edit: func(in *Input) {
			failing(in, tt.down)
			activateSecondStep(in)
		}}.overview(t)
		wantClaims(t, tt.name, o.Incidents, tt.want, tt.unwanted)
	}
}

// Regression: a name "still had live AAAA records", although its AAAA answers were empty because IPv6 was dead.
func TestEmptyFamilyIsNotLive(t *testing.T) {
	const records = "fe A 10.0.1.7\nfe AAAA fd00::7\nm._node TXT \"v=node1; addr=10.0.1.7; addr=fd00::7\"\n" +
		"fe._steer TXT \"v=steer1; policy=failover; order=m; check=web; empty=none\"\n"
	o := scene{records: records, down: "fd00:", after: time.Hour}.overview(t)
	wantClaims(t, "IPv6 is dead", deadNameIncidents(o), []string{"fe.example"}, []string{"still has live"})
}

// Regression: the advice gave the first name's fallback as that of all dead names.
func TestFallbacksOfDeadNames(t *testing.T) {
	dead := func(label, empty string) string {
		return label + " A 10.0.1.7\n" + label + "._steer TXT \"v=steer1; check=web; empty=" + empty + "\"\n"
	}
	for empty, want := range map[string]string{
		"none":     "Stopped returning addresses.",
		"all":      "For a.example: stopped returning addresses.",
		"10.0.9.9": "For a.example: stopped returning addresses.",
	} {
		o := scene{records: dead("a", "none") + dead("b", empty), down: "10.0.1.7", after: time.Hour}.overview(t)
		if got := deadNameIncidents(o)[0].Answer(control.DoneQuestion).Short; got != want {
			t.Errorf("with empty=%s for b: got %q, want %q", empty, got, want)
		}
	}
}
