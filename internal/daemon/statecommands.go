package daemon

import (
	"maps"
	"slices"

	"geodns/internal/steer"
	"geodns/internal/wire"
	"geodns/internal/zonestore"
)

const (
	// maxStoredFailovers limits how many active failover targets are stored as commands, to leave room for
	// drains.
	maxStoredFailovers = 5000
	// maxStoredDefaults is the separate limit for failovers that have never left their first target.
	// It is low because commands are written as a whole, and that target is the default anyway.
	maxStoredDefaults = 100
)

// failoverCommands holds the active failover targets that are stored as commands, by zone.
type failoverCommands struct{ moved, defaults map[string][]zonestore.State }

func newFailoverCommands() failoverCommands {
	return failoverCommands{map[string][]zonestore.State{}, map[string][]zonestore.State{}}
}

// update replaces the targets of the given zones, and reports whether any of them has or had one.
func (c failoverCommands) update(zones map[string][]steer.Memory) (touched bool) {
	for zone, memories := range zones {
		touched = touched || len(c.moved[zone])+len(c.defaults[zone]) > 0
		delete(c.moved, zone)
		delete(c.defaults, zone)
		seen := map[string]bool{}
		for _, m := range slices.Backward(memories) { // in the order of restoreFailover
			side, to := &m.Side, c.moved
			if side.Step == "" || seen[string(m.Rule)] {
				continue
			}
			if side.First && side.By == "" && side.Commands == 0 && side.Turns == 0 {
				to = c.defaults
			}
			seen[string(m.Rule)], touched = true, true
			owner := wire.NameString(append(slices.Clone(m.Rule[1:]), apexOf(zone)...))
			to[zone] = append(to[zone], zonestore.State{
				Key:   zonestore.Key{Zone: zone, Subject: subjectRule + steer.TypeSet(m.Rule[0]).String(), Name: owner, Kind: kindActive},
				Value: side.Step, From: side.Since, Until: side.Back, By: side.By, Reason: side.Reason,
			})
		}
	}
	return touched
}

// trim drops the targets that exceed the limits and returns the others.
func (c *failoverCommands) trim() (list []zonestore.State) {
	c.moved, c.defaults = fairShare(c.moved, maxStoredFailovers), fairShare(c.defaults, maxStoredDefaults)
	for _, zones := range []map[string][]zonestore.State{c.moved, c.defaults} {
		for _, states := range zones {
			list = append(list, states...)
		}
	}
	return list
}

// fairShare picks up to limit entries round-robin, so that a large zone can't crowd out the others.
func fairShare(zones map[string][]zonestore.State, limit int) map[string][]zonestore.State {
	picked := map[string][]zonestore.State{}
	for round, waiting := 0, slices.Sorted(maps.Keys(zones)); len(waiting) > 0; round++ {
		for _, zone := range waiting {
			if limit--; limit < 0 {
				return picked
			}
			picked[zone] = append(picked[zone], zones[zone][round])
		}
		waiting = slices.DeleteFunc(waiting, func(zone string) bool { return len(zones[zone]) == round+1 })
	}
	return picked
}
