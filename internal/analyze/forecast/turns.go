package forecast

import (
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
)

// probeGroup identifies the names that take turns at a node: their checks differ only in the name that they send.
type probeGroup struct{ node, check string }

func probeGroupOf(t *steer.Target, c *steer.Check) probeGroup {
	return probeGroup{t.Name(), c.Nameless()}
}

// timeTurns returns how long a verdict on a target can take while its name waits for turns, or 0 if that adds nothing.
func (v *version) timeTurns(t *steer.Target, c *steer.Check) time.Duration {
	// The probes of several names overlap, which makes up for the wait if the timeout is long, as it is by default.
	overlaps := c.Timeout >= 2*c.Every
	if !c.SendsName || overlaps {
		return 0
	}
	if v.probeGroups == nil {
		v.probeGroups = v.listProbeGroups()
	}
	if len(v.probeGroups[probeGroupOf(t, c)]) <= health.Turns {
		return 0
	}
	// After its own probe, a name borrows no result for one and a half intervals, and then waits for the next one.
	gap := c.Every*3/2 + c.Every/health.Turns
	return time.Duration(c.Fall)*gap + c.Timeout
}

// listProbeGroups returns the names that each probe group sends, across all zones.
func (v *version) listProbeGroups() map[probeGroup]map[string]bool {
	probeGroups := map[probeGroup]map[string]bool{}
	for z := range v.Snapshot.Zones.Each {
		if z.Steering == nil {
			continue
		}
		for i, t := range z.Steering.UsedTargets {
			c := &z.Steering.Checks[t.Check]
			if !c.SendsName {
				continue
			}
			key := probeGroupOf(&z.Steering.Targets[i], c)
			if probeGroups[key] == nil {
				probeGroups[key] = map[string]bool{}
			}
			probeGroups[key][c.SentName()] = true
		}
	}
	return probeGroups
}
