package monitor

import (
	"time"

	"geodns/internal/health/probe"
)

// Checks that differ only in the host name that they send take turns at a node, so that a thousand names
// cause no more probes than four. While a target waits for its turn, it is lent the results of the others,
// and judges them like its own. So a dead machine leaves all names as fast as it leaves one.

// machineFails is the number of names that must fail in a row before the machine gets the blame.
const machineFails = 3

// rotas owns the groups of targets that take turns.
//
// Invariant: a target is in a rota exactly while its turn.rota is set, and no rota is empty.
type rotas struct {
	judge    *judge
	trials   *trials
	recorder *recorder

	byKey map[string]*rota
}

// rota is the targets of one node that take turns.
type rota struct {
	targets map[*target]bool
	// streak counts the probes that have failed in a row, apart from those of names that were already blamed.
	streak int
	proven bool // some name has passed a probe of its own
}

// turn is a target's part in its rota.
type turn struct {
	rota *rota
	own  probe.Result // the last result of the target's own probe
	// blamed is set if that probe failed while the machine worked. The target then borrows no success.
	blamed bool
	proven bool      // it has passed a probe of its own
	dueAt  time.Time // when it needs the next result
}

// The lanes of probe.Task. Each lane gets an equal share of the turns, so neither a flood of new names nor
// many broken ones can starve the names whose results are lent.
const (
	newLane = iota
	soundLane
	suspectLane
	brokenLane
)

// join adds a target to its rota, if its check sends a name. The target's task must not be scheduled yet.
func (rs *rotas) join(t *target) {
	if !t.check.SendsName {
		return
	}
	key := t.key.Node() + " " + t.check.Nameless()
	if rs.byKey[key] == nil {
		rs.byKey[key] = &rota{targets: map[*target]bool{}}
	}
	t.task.Rota = key
	t.turn = turn{rota: rs.byKey[key], blamed: t.judged.Dead()}
	t.turn.own = probe.Result{Reason: "down, and waiting for its turn to be probed", Weight: -1, CertDays: -1}
	t.turn.rota.targets[t] = true
}

// leave undoes join.
func (rs *rotas) leave(t *target) {
	ro := t.turn.rota
	if ro == nil {
		return
	}
	delete(ro.targets, t)
	if len(ro.targets) == 0 {
		delete(rs.byKey, t.task.Rota)
	}
	t.turn.rota = nil
}

// share passes the result of a target's own probe on to the targets that wait for their turn. The target
// must have judged the result already.
func (rs *rotas) share(from *target, r probe.Result, began, now time.Time) {
	ro := from.turn.rota
	if ro == nil {
		return
	}
	from.turn.own = r
	from.turn.dueAt = now.Add(from.check.Every * 3 / 2) // in a small rota, its next turn comes before that
	aboutMachine := ro.weigh(&from.turn, &r)
	from.task.Lane.Store(from.lane())
	if len(ro.targets) <= probe.Turns {
		return // no target waits
	}
	for t := range ro.targets {
		if now.Before(t.turn.dueAt) {
			continue
		}
		switch {
		case aboutMachine && !(r.OK && t.turn.blamed):
			rs.lend(t, t.borrowed(r), began, now)
		case t.turn.blamed && t.judged.Dead():
			rs.lend(t, t.turn.own, began, now) // a verdict without results would go stale
		}
	}
}

// weigh decides whether the name or the machine is to blame for a result, and reports whether the result
// holds for the other names too.
func (ro *rota) weigh(from *turn, r *probe.Result) (aboutMachine bool) {
	machineDown := ro.streak >= machineFails
	switch {
	case r.Local:
		return true
	case r.OK:
		// A blamed name is probed more often than the others, so its successes would hide a flaky machine.
		aboutMachine = !from.blamed || machineDown
		from.blamed = false
		from.proven = true
		ro.proven = true
		ro.streak = 0
		return aboutMachine
	case from.blamed:
		return false
	case ro.proven && !from.proven && !machineDown: // the machine may not know the name at all
		from.blamed = true
		return false
	}
	ro.streak++
	from.blamed = ro.streak < machineFails
	// A machine that is overloaded or loses packets times out for any name.
	return !from.blamed || r.Silent
}

// lane returns the lane in which a target waits after a probe of its own.
func (t *target) lane() uint32 {
	switch {
	case !t.turn.blamed:
		return soundLane
	case t.judged.Dead() || t.fallback != nil:
		return brokenLane
	}
	return suspectLane
}

// borrowed returns another name's result as this target's. What depends on the name stays its own.
func (t *target) borrowed(r probe.Result) probe.Result {
	own := &t.turn.own
	r.Certificate = own.Certificate
	r.CertDays = own.CertDays
	r.Chain = own.Chain
	r.Unfollowed = own.Unfollowed
	if r.OK {
		r.Reason = "the node passes the probes of other names"
	} else if !r.Local {
		r.Reason = "for another name on this node: " + r.Reason
	}
	return r
}

// lend lets a target judge a result that is not that of a probe of its own.
func (rs *rotas) lend(t *target, r probe.Result, began, now time.Time) {
	t.turn.dueAt = now.Add(t.check.Every * 7 / 8) // a result that comes a moment early must not be missed
	// Only its own probe can show that an edited check works.
	previousDecides := t.fallback != nil && t.fallback.task != nil
	if previousDecides || (!r.OK && rs.trials.excuse(t, &r)) {
		return
	}
	rs.judge.apply(t, r, began, now)
	rs.recorder.record(t, now)
}
