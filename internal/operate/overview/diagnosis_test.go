package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/internal/health"
)

func TestNodesThatAreDownButRespond(t *testing.T) {
	expired := control.Target{Verdict: "down", Since: onset(), Reason: "the certificate expired", Expired: true, HTTPStatus: 200}
	recovering := control.Target{Verdict: "down", Since: onset(), OK: true, Successes: 5, Rise: 30}
	outvoted := control.Target{Verdict: "down", Own: "up", Since: onset(), OK: true}
	refused := control.Target{Verdict: "down", Since: onset(), Reason: "connection refused"}
	replies := func(code int) control.Target {
		return control.Target{Verdict: "down", Since: onset(), Check: "web", HTTPStatus: code}
	}
	const all, oneNode = "10.", "10.0.1.1"
	for _, c := range []struct {
		down      string
		targets   [2]control.Target
		want, not string
	}{
		{all, [2]control.Target{expired, expired}, "no live node. All certificates have expired.", "name server reaches"},
		{all, [2]control.Target{expired, expired}, "Renew the certificate", "Most probes"},
		{all, [2]control.Target{expired, refused}, "only fault is an expired certificate", "have expired"},
		{all, [2]control.Target{recovering, recovering}, "needs 25 more good probes", "Most probes"},
		{all, [2]control.Target{recovering, refused}, "Wait.", "Bring back"},
		{all, [2]control.Target{recovering, expired}, "down, but still respond", "Most probes"},
		{all, [2]control.Target{outvoted, outvoted}, "some name server reaches", "pass again"},
		{all, [2]control.Target{replies(404), replies(421)}, "reply 404 and 421", "Bring back"},
		{all, [2]control.Target{replies(404), replies(503)}, "Bring back", "host="},
		{oneNode, [2]control.Target{replies(404), replies(404)}, "Repair", "host="},
		{oneNode, [2]control.Target{expired, expired}, "web1 is down. Its certificate has expired.", "Repair"},
		{oneNode, [2]control.Target{recovering, recovering}, "Wait.", "Repair"},
	} {
		got := fmt.Sprint(scene{down: c.down, after: time.Hour, edit: func(in *Input) {
			in.Target = func(slot uint32) control.Target { return c.targets[slot%2] }
			var table health.Table
			for slot := range uint32(4) {
				state := in.World.Verdicts.State(slot)
				table.Set(state, false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
				table.SetReached(slot, state == health.Down && (c.targets[slot%2].OK || c.targets[slot%2].Expired))
			}
			in.World.Verdicts = table.Verdicts()
		}}.overview(t).Incidents)
		if !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
			t.Errorf("got %s\nwant %q and no %q", got, c.want, c.not)
		}
	}
}
