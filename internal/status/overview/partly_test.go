package overview

import (
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/internal/health"
	"geodns/internal/health/healthtest"
)

// Regression: a node that failed one name's check was called down, although it served the other names.
func TestDownForSomeNames(t *testing.T) {
	const shop = `shop A 10.0.1.1
shop A 10.0.1.2
shop A 10.0.2.1
shop A 10.0.2.2
cart._check TXT "v=check2; type=http; path=/cart"
shop._steer TXT "v=steer2; check=cart"
`
	for _, tt := range []struct {
		failing map[string]bool // address and check
		want    string
	}{
		{map[string]bool{"10.0.1.1 cart": true}, "web1 is down for shop.example."},
		{map[string]bool{"10.0.1.1 cart": true, "10.0.1.1 web": true}, "web1 is down."},
		{map[string]bool{"10.0.1.1 cart": true, "10.0.2.1 cart": true}, "web1 and 10.0.2.1 are down for shop.example."},
		{map[string]bool{"10.0.1.1 cart": true, "10.0.1.2 cart": true, "10.0.2.1 cart": true}, "3 of 4 nodes are down for shop.example."},
		{map[string]bool{"10.0.1.1 cart": true, "10.0.2.1 web": true}, "web1 and 10.0.2.1 are down for some names."},
		{map[string]bool{"10.0.1.1 cart": true, "10.0.2.1 web": true, "10.0.2.1 cart": true}, "web1 and 10.0.2.1 are down."},
	} {
		o := scene{records: shop, after: time.Hour, edit: func(in *Input) {
			p := in.Snapshot.Zones.Get([]byte(simApex)).Steering
			var states []health.State
			for _, target := range p.Targets {
				state := health.Up
				if tt.failing[target.Name()+" "+p.Checks[target.Check].Name] {
					state = health.Down
				}
				states = append(states, state)
			}
			in.Snapshot.Verdicts = healthtest.Verdicts(states, nil)
		}}.overview(t)
		if got, want := o.Incidents[0].Headline, tt.want+" Other nodes serve the users."; got != want {
			t.Errorf("with %v failing, the headline is %q, want %q", tt.failing, got, want)
		}
	}
}

// Regression: the status led with "fails many of its probes" for a node that had died after it was flaky.
func TestDeadNodeIsNotFlaky(t *testing.T) {
	for fails, want := range map[int]string{7: kindFlaky, 8: kindNodesDown} {
		o := scene{down: "10.0.1.1", after: time.Hour, edit: func(in *Input) {
			in.Target = func(uint32) control.Target {
				return control.Target{Verdict: "down", Since: onset(), Fails: fails, Flaky: &control.Flaky{Since: onset(), Avoided: true}}
			}
		}}.overview(t)
		if got := o.Incidents[0].Kind; got != want {
			t.Errorf("after %d failures in a row, the first incident is %s, want %s", fails, got, want)
		}
	}
}
