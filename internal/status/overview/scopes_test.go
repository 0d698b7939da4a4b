package overview

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/status/cacheexpiry"
)

// hosting is the zones example and c1 to c5 on the same nodes. c5 also has a name on a node of its own. The patterns
// match probe targets such as "c1. 10.0.1.1", and the first that matches counts.
type hosting struct {
	failing, unprobed, passing string
	quiet                      bool // the customers have "critical: false"
	after                      time.Duration
	edit                       func(*Input)
}

func (h hosting) addZones(t *testing.T, in *Input) {
	var table health.Table
	var targets []control.Target
	for _, zone := range []string{"example.", "c1.", "c2.", "c3.", "c4.", "c5."} {
		text := strings.ReplaceAll(cluster, "example.", zone)
		if zone == "c5." {
			text += "own A 10.0.1.9\nown._steer TXT \"v=steer2; check=web\"\n"
		}
		z := compile(t, text)
		for _, target := range z.Steering.Targets {
			matches := func(pattern string) bool {
				return pattern != "" && regexp.MustCompile(pattern).MatchString(zone+" "+target.Name())
			}
			slot := uint32(len(targets))
			x := control.Target{Verdict: "down", Since: onset(), At: in.Now, Reason: "status 502", Rise: 30}
			switch {
			case matches(h.failing):
			case matches(h.unprobed):
				x.At = onset()
			case matches(h.passing):
				x.OK = true
			default:
				x.Verdict = "up"
			}
			z.Steering.Slots = append(z.Steering.Slots, slot)
			table.Set(health.StateOf(x.Verdict == "up"), false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
			table.SetMark(health.Reached, slot, x.OK)
			targets = append(targets, x)
		}
		serve(in, z)
	}
	in.Snapshot.Verdicts = table.Verdicts()
	in.Target = func(slot uint32) control.Target { return targets[slot] }
	in.NonCritical = func(zone string) bool { return h.quiet && zone != "example." }
	if h.edit != nil {
		h.edit(in)
	}
}

func (h hosting) listOutages(t *testing.T) []control.Outage {
	return control.Outages(scene{after: time.Minute + h.after, edit: func(in *Input) { h.addZones(t, in) }}.overview(t).Incidents)
}

func withEmpty(zones ...string) func(*Input) {
	return func(in *Input) {
		for _, zone := range zones {
			in.Empty = append(in.Empty, EmptyName{Gap: cacheexpiry.Gap{Zone: zone, Name: "farm." + zone, Type: wire.TypeA}})
		}
	}
}

func withMistakes(zone string) func(*Input) {
	return func(in *Input) {
		in.Status.Unsteered = []control.Unsteered{{Zone: zone}}
		in.Status.Problems = []problem.Problem{{Code: problem.RiskyChange, Zone: zone}, {Code: problem.CheckOnTrial, Zone: zone}}
	}
}

func TestLevelsAndIDsWithManyZones(t *testing.T) {
	for _, tt := range []struct {
		name string
		hosting
		want string // an outage in brackets starts no message
	}{
		{"two applications", hosting{failing: "c[12]"}, "critical name-down:c1; critical name-down:c2"},
		{"the setting", hosting{failing: "c1|example", quiet: true}, "critical name-down:example; warning name-down:c1"},
		{"most applications", hosting{failing: "c[1-4]", quiet: true}, "critical name-down:applications"},
		{"all nodes", hosting{failing: ".", quiet: true}, "critical name-down"},
		{"a zone's node", hosting{failing: "1.9", quiet: true}, "critical name-down:nodes,c5"},
		{"empty names", hosting{edit: withEmpty("c1.", "example."), quiet: true}, "critical name-down:nodes,example; warning name-down:nodes,c1"},
		{"a customer's mistakes", hosting{edit: withMistakes("c1."), quiet: true}, "warning unsteered; warning risky-change; warning check-edit"},
		{"own mistakes", hosting{edit: withMistakes("example."), quiet: true}, "critical unsteered; critical risky-change; critical check-edit"},
		{"a deploy", hosting{passing: "."}, "(warning name-down)"},
		{"a site fails after it", hosting{failing: "10.0.2", passing: "."}, "warning name-down"},
		{"a deploy and an application", hosting{failing: "c1", passing: "."}, "critical name-down:c1; (warning name-down)"},
		{"a name awaits its turn", hosting{unprobed: "c1", passing: "."}, "(warning name-down); (warning name-down:c1)"},
		{"nodes keep crashing", hosting{passing: ".", after: longestRecovery}, "critical name-down"},
	} {
		var got []string
		for _, o := range tt.listOutages(t) {
			text := fmt.Sprint(o.Level, " ", o.ID)
			if o.Recovering {
				text = "(" + text + ")"
			}
			got = append(got, text)
		}
		if strings.Join(got, "; ") != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestLossOfAllNodesEndsNoAlertOfAZone(t *testing.T) {
	got := hosting{failing: "."}.listOutages(t)[0].Hides
	for _, want := range []string{"name-down:c1", "name-down:nodes,c5", "name-down:applications"} {
		if !slices.Contains(got, want) {
			t.Errorf("the loss of all nodes hides %q, want %s among them", got, want)
		}
	}
}
