package overview

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/healthtest"
)

// Regression: one broken application made all nodes count as down, so a node that then died was not reported.
func TestBrokenNameLeavesItsNodesUp(t *testing.T) {
	const shop = "shop A 10.0.1.1\nshop A 10.0.1.2\nshop A 10.0.2.1\nshop._steer TXT \"v=steer2; check=cart\"\n"
	const broken = "critical name-down [shop.example A]; "
	for _, tt := range []struct {
		name, tags string
		failing    string // a pattern for the address and the check
		want       string // the incidents without a cause, and the nodes that are up
	}{
		{"only the name", "host=shop", "cart", broken + "4 up"},
		{"and a node", "host=shop", "cart|10.0.1.1", broken + "notice nodes-down [web1 (10.0.1.1)]; 3 up"},
		{"and a site", "host=shop", "cart|10.0.2.", broken + "warning site-down [10.0.2.1 10.0.2.2]; 2 up"},
		{"and all nodes", "host=shop", ".", "critical name-down [shop.example A www.example A]; 0 up"},
		{"another service", "port=8080", "cart", broken + "1 up"},
		{"only on one node", "host=shop", "10.0.1.1 cart", "notice nodes-down [web1 (10.0.1.1)]; 3 up"},
	} {
		records := shop + `cart._check TXT "v=check2; type=http; ` + tt.tags + "\"\n"
		o := scene{records: records, after: time.Hour, edit: func(in *Input) {
			p := in.Snapshot.Zones.Get([]byte(simApex)).Steering
			var states []health.State
			for _, target := range p.Targets {
				fails := regexp.MustCompile(tt.failing).MatchString(target.Name() + " " + p.Checks[target.Check].Name)
				states = append(states, health.StateOf(!fails))
			}
			in.Snapshot.Verdicts = healthtest.Verdicts(states, nil)
		}}.overview(t)
		got := ""
		for _, x := range o.Incidents {
			if x.Cause == "" {
				got += fmt.Sprintf("%s %s %v; ", x.Level, x.Kind, x.Failed)
			}
		}
		got += fmt.Sprintf("%d up", o.Sites[0].NodesUp+o.Sites[1].NodesUp)
		if got != tt.want || strings.Contains(fmt.Sprint(o.Incidents), "no health check") {
			t.Errorf("%s: got %q, want %q, and no claim that a check is missing:\n%v", tt.name, got, tt.want, o.Incidents)
		}
	}
}
