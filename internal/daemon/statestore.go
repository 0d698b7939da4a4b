package daemon

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"

	"geodns/internal/conditions"
	"geodns/internal/health"
	"geodns/internal/monitor"
	"geodns/internal/steer"
	"geodns/internal/wire"
	"geodns/internal/zonestore"
)

// stateStore persists drains, failover decisions and steering state. Each drain is stored as a command
// entry (zonestore.State), and rule state is stored as JSON with the node health it was derived
// from. Active failover targets are also stored as command entries, as in earlier releases, so that
// an upgrade or downgrade never sends clients to the wrong database.
type stateStore struct {
	*instance
	commands []zonestore.State // the entries written by the last save
	zones    encodedZones
	leftOut  bool // true if the last save omitted the health of some nodes
}

const (
	kindDrain   = "drain"
	kindActive  = "active"
	subjectRule = "rule " // prefix; the rule's record types are appended
	// maxStoredFailovers limits how many active failover targets are stored as commands, to leave room for
	// drains.
	maxStoredFailovers = 5000
)

// Load returns the stored state. If drains and active failover targets can't be read, it returns
// partial state and the error.
func (s *stateStore) Load() (all conditions.SavedState, err error) {
	data, err := s.store.Memory()
	if err == nil && len(data) > 0 {
		err = json.Unmarshal(data, &all) // unknown fields are ignored
	}
	if err != nil {
		s.storeErrors.Add(1)
		s.log.Warn("cannot read stored steering state: resetting traffic ramp-ups, capacity tracking and last live answers (empty=hold)", "event", "state-read-failed", "error", err)
		all = conditions.SavedState{}
	}
	if all.Zones == nil {
		all.Zones = map[string][]steer.Memory{}
	}
	states, err := s.store.States()
	if err != nil {
		s.storeErrors.Add(1)
		return all, err
	}
	s.commands = slices.DeleteFunc(slices.Clone(states), func(st zonestore.State) bool { return !isKnown(&st) })
	for i := range states {
		st := &states[i]
		types, rule := strings.CutPrefix(st.Subject, subjectRule)
		switch {
		case isDrain(st):
			all.Drains = append(all.Drains, health.Drain{Zone: st.Zone, Name: st.Name, From: st.From, Until: st.Until, Reason: st.Reason, Immediate: st.Value == valueImmediate})
		case st.Kind == kindActive && rule:
			s.log.Info("active failover target restored", "event", "failover-restored", "name", st.Name, "type", types, "step", st.Value, "since", st.From.UTC(), "by", st.By, "reason", st.Reason)
			owner := strings.TrimSuffix(apexOf(st.Name), apexOf(st.Zone))
			restoreFailover(all.Zones, st.Zone, append([]byte{byte(steer.ParseTypes(types))}, owner...),
				steer.Side{Step: st.Value, Since: st.From, Back: st.Until, By: st.By, Reason: st.Reason})
		}
	}
	return all, nil
}

// valueImmediate marks a stored drain that was not scheduled.
const valueImmediate = "immediate"

func isDrain(st *zonestore.State) bool {
	kind, _, _ := strings.Cut(st.Kind, " ")
	return kind == kindDrain
}

func compareStates(a, b zonestore.State) int { return a.Compare(b.Key) }

func isKnown(st *zonestore.State) bool { return isDrain(st) || st.Kind == kindActive }

// restoreFailover adds a rule's active failover target to its restored state.
func restoreFailover(zones map[string][]steer.Memory, zone string, rule []byte, side steer.Side) {
	list := zones[zone]
	i := len(list) - 1 // search backwards: if a rule was replaced, its saved decision follows the new rule's entry
	for i >= 0 && !bytes.Equal(list[i].Rule, rule) {
		i--
	}
	if i < 0 {
		i, list = len(list), append(list, steer.Memory{Rule: rule})
	}
	list[i].Side, zones[zone] = withCounters(side, list[i].Side), list
}

// withCounters combines a failover target stored as a command with the decision counters from the rule's
// state. If the two disagree, the command is newer: it is written first, and older releases write
// nothing else.
func withCounters(side, memory steer.Side) steer.Side {
	side.Commands, side.Turns, side.Copy = memory.Commands, memory.Turns, memory.Copy
	switch {
	case side.By == "primary": // only older releases write "primary" and "cut-off"
		side.By, side.Commands, side.Turns, side.Copy = "", 0, 0, true
	case side.By == "cut-off":
		side.By, side.Commands, side.Turns, side.Copy = steer.ByCommand, side.Commands+1, 0, true
	case side.Step == memory.Step:
		side.Server, side.First = memory.Server, memory.First
	case side.By != "":
		side.Commands, side.Turns = side.Commands+1, 0
	case memory.Step != "":
		side.Turns++
	}
	return side
}

// Save stores drains, failover decisions, steering state and node health.
func (s *stateStore) Save(all conditions.SavedState) error {
	s.zones.update(all.Zones)
	if err := s.saveCommands(&all); err != nil {
		s.storeErrors.Add(1)
		return err // stop here: stored rule state must never be newer than the commands
	}
	if s.store.ReadOnly() == nil {
		s.saveVerdicts(&all)
	}
	return nil
}

// saveCommands replaces the stored drains and active failover targets.
func (s *stateStore) saveCommands(all *conditions.SavedState) error {
	list := failoverStates(s.zones)
	for i, d := range all.Drains {
		list = append(list, zonestore.State{Key: drainKey(all.Drains, i), From: d.From, Until: d.Until, Reason: d.Reason})
		if d.Immediate {
			list[len(list)-1].Value = valueImmediate
		}
	}
	slices.SortFunc(list, compareStates)
	if s.commands != nil && reflect.DeepEqual(s.commands, list) {
		return nil
	}
	s.commands = nil
	old, err := s.store.States()
	if err != nil {
		return err
	}
	var forget []zonestore.Key
	for i := range old {
		if isKnown(&old[i]) {
			forget = append(forget, old[i].Key)
		}
	}
	if len(list)+len(forget) > 0 {
		if err := s.store.ReplaceStates(list, forget); err != nil {
			return err
		}
	}
	s.commands = list
	return nil
}

// drainKey returns the store key of list[i]. The key includes the start time, except for a name's
// first drain, which must stay readable by older releases.
func drainKey(list []health.Drain, i int) zonestore.Key {
	d := &list[i]
	k := zonestore.Key{Zone: d.Zone, Subject: "site or node", Name: d.Name, Kind: kindDrain}
	if i > 0 && list[i-1].Name == d.Name && list[i-1].Zone == d.Zone {
		k.Kind += " " + d.From.UTC().Format(time.RFC3339Nano)
	}
	return k
}

// failoverStates returns the active failover targets of all zones as commands, in a deterministic order.
// It picks up to maxStoredFailovers round-robin, so that a large zone can't crowd out the others.
func failoverStates(zones encodedZones) (list []zonestore.State) {
	var waiting [][]zonestore.State // one list per zone
	for _, z := range zones {
		if len(z.failovers) > 0 && len(waiting) < maxStoredFailovers {
			waiting = append(waiting, z.failovers)
		}
	}
	for len(waiting) > 0 {
		for i, sides := range waiting {
			if len(list) == maxStoredFailovers {
				return list
			}
			list, waiting[i] = append(list, sides[0]), sides[1:]
		}
		waiting = slices.DeleteFunc(waiting, func(sides []zonestore.State) bool { return len(sides) == 0 })
	}
	return list
}

func zoneFailoverStates(zone string, memories []steer.Memory) (list []zonestore.State) {
	for _, m := range memories {
		if side := &m.Side; side.Step != "" {
			owner := wire.NameString(append(slices.Clone(m.Rule[1:]), apexOf(zone)...))
			list = append(list, zonestore.State{
				Key:   zonestore.Key{Zone: zone, Subject: subjectRule + steer.TypeSet(m.Rule[0]).String(), Name: owner, Kind: kindActive},
				Value: side.Step, From: side.Since, Until: side.Back, By: side.By, Reason: side.Reason,
			})
		}
	}
	slices.SortFunc(list, compareStates)
	return list
}

// saveVerdicts stores node health and the rule state derived from it in one write, so that the
// stored rule state is never newer than the stored health.
func (s *stateStore) saveVerdicts(all *conditions.SavedState) {
	data, err := s.zones.marshal(*all)
	kept := s.monitor.Export()
	verdicts := make([]zonestore.Verdict, 0, len(kept))
	for _, k := range kept {
		if s.loss.Touched(k.Addr) {
			continue // simulated failures must not survive a restart
		}
		t := &k.Target
		verdicts = append(verdicts, zonestore.Verdict{
			Addr: k.Addr, Check: k.Check, State: uint8(t.State),
			Since: t.Since, Seen: t.Seen, Turned: t.Turned, Damping: uint8(t.Damping),
			Fails: t.Fails, Successes: t.Successes,
		})
	}
	verdicts, left := zonestore.FitVerdicts(verdicts)
	s.warnLeftOut(left, kept)
	if err == nil {
		err = s.store.SetVerdicts(verdicts, data)
	}
	if err != nil {
		s.storeErrors.Add(1)
		s.log.Warn("cannot store node health", "event", "verdicts-store-failed", "error", err)
	}
}

// warnLeftOut warns when node health first exceeds the storage limit, and names the zone with the
// longest check definition.
func (s *stateStore) warnLeftOut(left []zonestore.Verdict, kept []monitor.SavedVerdict) {
	if len(left) > 0 && !s.leftOut {
		check := left[len(left)-1].Check
		i := slices.IndexFunc(kept, func(k monitor.SavedVerdict) bool { return k.Check == check })
		s.log.Warn("health state exceeds the storage limit (too many or overly long checks): some nodes will start as unknown after a restart", "event", "verdicts-omitted",
			"nodes", len(left), "zone", kept[i].Zone, "octets", len(check), "remedy", "shorten this zone's check definitions")
	}
	s.leftOut = len(left) > 0
}
