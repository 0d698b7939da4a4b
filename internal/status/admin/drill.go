package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"geodns/internal/analyze/drill"
	"geodns/internal/analyze/querylog"
	"geodns/internal/control"
	"geodns/internal/steer/snapshot"
)

// drillState returns the state of the current drill, or nil.
func drillState(drills *drill.Runner) *control.DrillState {
	s, on := drills.Now()
	if !on {
		return nil
	}
	return stateOf(&s)
}

func stateOf(s *drill.State) *control.DrillState {
	return &control.DrillState{Site: s.Site, Zone: s.Zone, How: string(s.How), Since: s.Since, Until: s.Until, Over: s.Over}
}

// drillCommands plans, runs and stops drills.
type drillCommands struct {
	Snapshot *snapshot.Current
	Drills   *drill.Runner
}

// DrillPlan predicts the effect of losing a site.
func (dc *drillCommands) DrillPlan(q control.DrillPlanRequest) (any, error) {
	var log *querylog.Log
	if len(q.Log) > 0 {
		if err := json.Unmarshal(q.Log, &log); err != nil {
			return nil, fmt.Errorf("cannot parse the query log (check that geodns drill and the server are the same version): %w", err)
		}
	}
	return dc.Drills.PlanSite(q.Site, q.Zone, q.Weight, q.Names, log)
}

// DrillStop stops the current drill.
func (dc *drillCommands) DrillStop() (control.DrillState, error) {
	s, err := dc.Drills.StopEverywhere(context.Background(), "it was stopped")
	if err != nil {
		return control.DrillState{}, err
	}
	return *stateOf(&s), nil
}

// Drill runs a drill and passes its events to emit.
func (dc *drillCommands) Drill(ctx context.Context, o control.DrillRequest, emit func(any) error) error {
	site, err := drill.SiteIn(dc.Snapshot.Load(), o.Site, o.Zone)
	if err != nil {
		return err
	}
	by, err := drill.ParseWeighting(o.Weight)
	if err != nil {
		return err
	}
	lasts := drill.DefaultFor
	if o.Seconds != 0 {
		if o.Seconds < 0 || o.Seconds > drill.MaxFor.Seconds() {
			return fmt.Errorf("the maximum drill duration is %v", drill.MaxFor)
		}
		lasts = time.Duration(o.Seconds * float64(time.Second))
	}
	return dc.Drills.Run(ctx, drill.Order{
		Site: site, For: lasts, How: cmp.Or(drill.FailureMode(o.How), drill.HowTimeout), Force: o.Force, Fleet: o.Fleet, Weighting: by,
	}, func(e drill.Event) error { return emit(e) })
}
