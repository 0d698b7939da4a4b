package monitor

import (
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file finds the check that a new target had before an edit.

// edit pairs a new target with its previous check.
type edit struct {
	target *target
	from   fallback
	// resumes is set if the edit was on trial before a restart, so that some node has passed the previous check.
	resumes bool
}

// exempt reports whether an edit applies without a trial.
func (e edit) exempt() bool {
	notProbed := e.target.task == nil
	sameCheck := e.from.key.Check == e.target.key.Check
	// An outdated check must never choose a database.
	hasRole := e.target.check.Role != steertxt.RoleAny || e.from.check.Role != steertxt.RoleAny
	return notProbed || sameCheck || hasRole
}

// editsOf returns the added targets whose check has been edited. If the zone still uses the predecessor under
// the same check name, the new target is only another variant of the check, such as a pool's check-port=.
func (ts *trials) editsOf(req *bindRequest, added, slots []uint32) (list []edit) {
	type use struct {
		slot  uint32
		check checkName
	}
	used := make(map[use]bool, len(slots))
	for i, slot := range slots {
		check := &req.program.Checks[req.program.Targets[i].Check]
		used[use{slot, checkName{check.Zone, check.Name}}] = true
	}
	for _, slot := range added {
		if _, switched := req.switches[slot]; switched {
			continue
		}
		t := ts.targets.bySlot[slot]
		old := ts.targets.predecessor(t)
		if old == nil || old.task == nil || !ts.schedules.of(&old.check).Serves(old.task, req.zone) {
			continue
		}
		if !used[use{old.slot, t.checkName()}] {
			list = append(list, newEdit(t, old))
		}
	}
	return list
}

// newEdit pairs a new target with the check that decides for the one before it.
func newEdit(t, old *target) edit {
	from := fallback{key: old.key, check: old.check}
	if f := old.fallback; f != nil { // after a second edit, the check that worked still decides
		from = fallback{key: f.key, check: f.check}
	}
	old.refresh()
	from.wasUp = old.voted() == health.Up || (old.feelsLoad() && old.serves(time.Now()))
	return edit{target: t, from: from}
}

// variant identifies a target's check apart from the node, and from a steered name that it sends.
func (t *target) variant() string {
	if t.sentName != "" {
		return t.check.Nameless()
	}
	return t.check.String()
}

// model is the previous check of a target on trial, from which that of an added node or name follows.
type model struct {
	previous steertxt.Check
	sentName string // of that target
}

// fallbackFor returns the check that a new target would have had before the edit.
func (m *model) fallbackFor(t *target) *fallback {
	check := m.previous
	for _, name := range []*string{&check.Host, &check.SNI} {
		if *name != "" && *name == m.sentName && t.sentName != "" {
			*name = t.sentName
		}
	}
	text := check.String()
	if host := t.key.host(); host != "" {
		text = hostKey(host, text).Check
	}
	return &fallback{key: t.key.withCheck(text), check: check, wasUp: true} // like any node without a verdict, it counts as live
}

// withCheck returns the key of the same node with another check.
func (k Key) withCheck(text string) Key {
	k.Check = text
	return k
}
