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
