package persist

import (
	"errors"
	"maps"
	"reflect"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/zonestore"
)

const (
	// maxStoredFailovers limits how many active failover steps are stored as commands, to leave room for
	// drains.
	maxStoredFailovers = 5000
	// maxStoredDefaults is the separate limit for failovers that have never left their first step.
	// It is low because commands are written as a whole, and that step is the default anyway.
	maxStoredDefaults = 100
	// maxAmendedCommands is the number of stored commands above which a full save is required.
	maxAmendedCommands = maxStoredFailovers + 500
)

// saveCommands replaces the stored drains, and the active failover steps of all zones or of only
// those in state.
func (s *stateStore) saveCommands(state *conditions.SavedState, allZones bool) error {
	if s.commands == nil {
		all, err := s.DB.Entries()
		if err != nil {
			return err
		}
		s.commands = slices.DeleteFunc(all, func(st zonestore.Entry) bool { return !isKnown(&st) })
	}
	replaced := func(st zonestore.Entry) bool {
		_, listed := state.Zones[st.Zone]
		return allZones || listed || isDrain(&st)
	}
	var old []zonestore.Entry
	var forget []zonestore.Key
	for _, st := range s.commands {
		if replaced(st) {
			old, forget = append(old, st), append(forget, st.Key)
		}
	}
	others := len(s.commands) - len(old)
	list := failoverStates(state.Zones, maxStoredDefaults-others)
	if others+len(list) > maxAmendedCommands {
		return zonestore.ErrSnapshotDue
	}
	list = append(list, drainStates(state.Drains)...)
	slices.SortFunc(old, compareStates)
	slices.SortFunc(list, compareStates)
	if reflect.DeepEqual(old, list) {
		s.tooManyEntries.Store(false)
		return nil
	}
	err := s.replaceEntries(list, forget)
	s.tooManyEntries.Store(errors.Is(err, zonestore.ErrTooManyEntries))
	if err != nil {
		s.commands = nil
		return err
	}
	s.commands = append(slices.DeleteFunc(s.commands, replaced), list...)
	return nil
}

func drainStates(drains []health.Drain) (list []zonestore.Entry) {
	for i, d := range drains {
		list = append(list, zonestore.Entry{Key: drainKey(drains, i), From: d.From, Until: d.Until, Reason: d.Reason, By: d.Token})
		if d.Immediate {
			list[i].Value = valueImmediate
		}
	}
	return list
}

// failoverStates returns the zones' active failover steps as commands, within the limits.
func failoverStates(zones map[string][]steer.SavedRule, maxDefaults int) []zonestore.Entry {
	moved, defaults := map[string][]zonestore.Entry{}, map[string][]zonestore.Entry{}
	for zone, memories := range zones {
		seen := map[string]bool{}
		for _, m := range slices.Backward(memories) { // in the order of restoreFailover
			active, to := &m.Side, moved
			if active.Step == "" || seen[string(m.Rule)] {
				continue
			}
			if active.First && active.By == "" && active.Commands == 0 && active.Turns <= 1 { // the initial choice counts as a turn
				to = defaults
			}
			seen[string(m.Rule)] = true
			owner := wire.NameString(append(slices.Clone(m.Rule[1:]), zonefile.Apex(zone)...))
			to[zone] = append(to[zone], zonestore.Entry{
				Key:   zonestore.Key{Zone: zone, Subject: subjectRule + steer.TypeSet(m.Rule[0]).String(), Name: owner, Kind: kindActive},
				Value: active.Step, From: active.Since, Until: active.Back, By: active.By, Reason: active.Reason,
			})
		}
	}
	return append(fairShare(moved, maxStoredFailovers), fairShare(defaults, maxDefaults)...)
}

// fairShare picks up to limit entries round-robin, so that a large zone can't crowd out the others.
func fairShare(zones map[string][]zonestore.Entry, limit int) (picked []zonestore.Entry) {
	for round, waiting := 0, slices.Sorted(maps.Keys(zones)); len(waiting) > 0; round++ {
		for _, zone := range waiting {
			if len(picked) >= limit {
				return picked
			}
			picked = append(picked, zones[zone][round])
		}
		waiting = slices.DeleteFunc(waiting, func(zone string) bool { return len(zones[zone]) == round+1 })
	}
	return picked
}
