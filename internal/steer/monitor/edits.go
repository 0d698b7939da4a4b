package monitor

import (
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file finds the check that a new target had before an edit.

// edit pairs a new target with its previous check.
type edit struct {
	target *target
	from   fallback
}

// exempt reports whether an edit applies without a trial.
func (e edit) exempt() bool {
	notProbed := e.target.task == nil
	sameCheck := e.from.key.Check == e.target.key.Check
	// An outdated check must never choose a database.
	hasRole := e.target.check.Role != steertxt.RoleAny || e.from.check.Role != steertxt.RoleAny
	return notProbed || sameCheck || hasRole
}

// editsOf returns the added targets that replace one of the zone's. If the predecessor is still among the
// used slots, the new target is only another variant of the check, such as a pool's check-port=.
func (ts *trials) editsOf(zone string, added, used []uint32) (list []edit) {
	sorted := slices.Sorted(slices.Values(used))
	for _, slot := range added {
		t := ts.targets.bySlot[slot]
		old := ts.targets.predecessor(t)
		if old == nil || old.task == nil || !ts.schedules.of(&old.check).Serves(old.task, zone) {
			continue
		}
		if _, stays := slices.BinarySearch(sorted, old.slot); stays {
			continue
		}
		from := fallback{key: old.key, check: old.check}
		if f := old.fallback; f != nil { // after a second edit, the check that worked still decides
			from = fallback{key: f.key, check: f.check}
		}
		from.wasUp = old.voted() == health.Up || (old.feelsLoad() && old.serves(time.Now()))
		list = append(list, edit{target: t, from: from})
	}
	return list
}

// editsSince finds the edits at startup. Saved verdicts don't name their checks, so a target without
// one takes its node's only unused verdict, or else the only one for the same host name.
func (ts *trials) editsSince(saved map[Key]health.Target) (list []edit) {
	type subject struct{ node, sent string }
	unused := map[subject][]Key{}
	for k := range saved {
		near := Key{Addr: k.Addr, Check: k.Check, Near: true}
		if ts.targets.find(k) != nil || ts.targets.find(near) != nil {
			continue
		}
		whole := subject{k.Node(), anySent}
		unused[whole] = append(unused[whole], k)
		if check, ok := k.parseCheck(); ok && check.SendsName {
			named := subject{k.Node(), check.SentName()}
			unused[named] = append(unused[named], k)
		}
	}
	for t := range ts.targets.all {
		keys := unused[subject{t.key.Node(), anySent}]
		if len(keys) > 1 {
			keys = unused[subject{t.key.Node(), t.check.SentName()}]
		}
		if t.judged.State != health.Unknown || len(keys) != 1 {
			continue
		}
		check, ok := keys[0].parseCheck()
		ofAnotherName := check.SendsName && t.sentName != "" && check.SentName() != t.sentName
		if ok && !ofAnotherName {
			list = append(list, edit{target: t, from: fallback{key: keys[0], check: check, wasUp: saved[keys[0]].State == health.Up}})
		}
	}
	return list
}

// parseCheck rebuilds the check of a saved key. ok is false unless the check has the same text again.
func (k Key) parseCheck() (check steertxt.Check, ok bool) {
	hostPrefix := hostKey(k.host(), "").Check
	text := strings.TrimPrefix(k.Check, hostPrefix)
	check, _ = steertxt.ParseCheck([]byte(text), steertxt.Origin{Apex: []byte{0}})
	return check, check.String() == text
}
