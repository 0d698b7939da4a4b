package admin

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// Promote makes this server the primary of fleet.servers.
func (rc *roleCommands) Promote(o control.PromoteRequest) (control.Promotion, error) {
	moves := rc.forecastMoves()
	local := rc.listLocalDrains()
	p, err := rc.Member.Promote(o)
	p.Moves = moves
	p.LocalDrains = local
	p.Alone = rc.Member.Role().HearsNoOther()
	return p, err
}

// listLocalDrains returns the names of the drains that a promotion would spread, although no command has asked for that.
func (rc *roleCommands) listLocalDrains() (names []string) {
	if rc.Settings.Config().Fleet.Leads {
		return nil
	}
	isMembers := func(zone string) bool { return rc.Settings.FromMembers(zonefile.Apex(zone)) }
	for _, d := range rc.Conditions.LocalDrains() {
		if d.Isolated || d.Waits() || d.Over(time.Now()) {
			continue
		}
		if slices.ContainsFunc(rc.Conditions.Declaring(d.Zone, d.Name), isMembers) {
			names = lists.AppendNew(names, d.Name)
		}
	}
	return names
}

// forecastMoves returns the failovers that stay where they are only because this server is not the primary.
func (rc *roleCommands) forecastMoves() (moves []control.FailoverMove) {
	snap := rc.Conditions.Snapshot()
	for z := range snap.Zones.Each {
		if z.Zone == nil || z.Steering == nil || !rc.Settings.FromMembers(z.Domain()) {
			continue
		}
		for _, r := range z.Steering.Rules() {
			if to := findStepAsPrimary(z.Steering, r, snap.Verdicts); to != "" {
				name := wire.NameString(slices.Concat(r.Owner, z.Apex()))
				moves = append(moves, control.FailoverMove{Name: name, From: z.Steering.ActiveStep(r).Step, To: to})
			}
		}
	}
	slices.SortStableFunc(moves, func(a, b control.FailoverMove) int { return cmp.Compare(a.Name, b.Name) })
	return slices.Compact(moves)
}

// findStepAsPrimary returns the step to which a promotion would move a failover, or "".
func findStepAsPrimary(p *steer.LiveProgram, r *steer.Rule, v *health.Verdicts) string {
	if !r.Shared() || r.Spec.ByHand {
		return ""
	}
	active := p.ActiveStep(r)
	if active.Outnumbered {
		return ""
	}
	if !active.Follows || !active.Held || active.Role || active.By == steer.ByForce {
		return ""
	}
	best, _, err := p.Failback(v, r, "", true)
	isUp := best.By != steer.ByForce // only a step that is not up needs the force
	if err != nil || !isUp || best.Step == active.Step {
		return ""
	}
	return best.Step
}
