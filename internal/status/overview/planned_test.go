package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

// A drain that is given again lasts from the first start to the last end.
func TestOverlappingDrains(t *testing.T) {
	o := scene{drained: "lon", after: time.Hour, edit: func(in *Input) {
		first, second := &in.Status.Nodes.Drains[0], in.Status.Nodes.Drains[0]
		first.Until = first.From.Add(2 * time.Hour)
		second.From, second.Until = in.Now, first.From.Add(3*time.Hour)
		in.Status.Nodes.Drains = append(in.Status.Nodes.Drains, second)
	}}.overview(t)
	if got := fmt.Sprint(o.Incidents); len(o.Incidents) != 1 || !strings.Contains(got, "Finish by 05:14") || !strings.Contains(got, "Yes, since") {
		t.Errorf("want one drain until 05:14, whose old answers have expired: %s", got)
	}
}

// Regression: a node that had been removed was announced to return from its drain.
func TestRemovedNodeDoesNotReturn(t *testing.T) {
	o := scene{edit: func(in *Input) {
		in.Status.Nodes.Drains = []control.Drain{{Name: "web9", Active: true, Unmatched: true, From: onset(), Until: onset().Add(time.Hour)}}
	}}.overview(t)
	if len(o.Next) > 0 {
		t.Errorf("the next events are %+v, want none", o.Next)
	}
}
