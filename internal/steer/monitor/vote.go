package monitor

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file is the monitor's part in a fleet. It implements fleet.Voter.

// editWait is how long an edited check keeps the previous vote, in addition to the time for a verdict.
// It covers the zone transfer and the delay before the peers list the new target.
const editWait = 15 * time.Second

// proofWait is how long a new vote against a reachable target must last to move a shared failover. It
// covers partitions that are too short to make the peers silent.
const proofWait = 2 * time.Second

// Drills reports whether a node's verdict may be the result of a drill.
type Drills interface{ Touched(node string) bool }

// election is the state of voting. Monitor.mu guards it.
type election struct {
	drills  Drills
	local   bool // all servers are on this machine, so they mean the same by a loopback address
	changed due.Signal
	targets map[health.TargetID][]*target // two if zones disagree on Key.Near
	tallies map[health.TargetID]health.Tally
	roster  []health.TargetID // nil if targets have changed
}

// poll is a target's part in the election.
type poll struct {
	id        health.TargetID // zero if the target is never voted on
	node      string          // key.Node, which is too slow to call in every sweep
	ballot    health.State    // what this server reports
	tally     health.Tally    // what the peers report; zero during a drill
	result    health.State    // the outcome of the vote
	overruled bool            // result differs from this server's verdict
	loan      loan
	disputed  time.Time // see Target.Disputed
	calmAt    time.Time // until then the TTL stays short, because the fleet voted the target down
	provenAt  time.Time // if the fleet votes down a target that is up from here: when that counts as a failed probe
	carried   bool      // an upgrade has passed on a fresh verdict, which counts as probed
	heldUntil time.Time // tally is that of the check before it was edited
}

// EnableVoting makes verdicts subject to the fleet's vote. Call it before any program is bound. local is
// true if the whole fleet runs on this machine.
func (m *Monitor) EnableVoting(drills Drills, local bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.election = &election{
		drills: drills, local: local, changed: due.NewSignal(),
		targets: map[health.TargetID][]*target{}, tallies: map[health.TargetID]health.Tally{},
	}
}

// enrol adds a new target, unless other servers may see something else in its place. e may be nil.
func (e *election) enrol(t *target) {
	a, c := t.key.Addr.Unmap(), &t.check
	if e == nil || t.key.Refused || a.IsLoopback() && !e.local || a.IsLinkLocalUnicast() ||
		c.NoVote || c.Role == steertxt.RoleReplica || c.Type.ReportsState() {
		return
	}
	t.id, t.node = health.IdentifyTarget(t.key.Addr, t.key.Check), t.key.Node()
	if c.Flaky.Out {
		t.flaky.id = health.IdentifyTarget(t.key.Addr, t.key.Check+flakyQuestion)
	}
	for _, id := range t.questions() {
		e.targets[id] = append(e.targets[id], t)
	}
	e.roster = nil
}

// questions returns the IDs under which the fleet votes on a target.
func (t *target) questions() []health.TargetID {
	return slices.DeleteFunc([]health.TargetID{t.id, t.flaky.id}, func(id health.TargetID) bool { return id == 0 })
}

func (e *election) withdraw(t *target) {
	for _, id := range t.questions() {
		if e.targets[id] = slices.DeleteFunc(e.targets[id], func(x *target) bool { return x == t }); len(e.targets[id]) == 0 {
			delete(e.targets, id)
		}
		e.roster = nil
	}
}

// inheritVote keeps a server overruled while the peers catch up with an edited check.
func (t *target) inheritVote(old *target) {
	if old.overruled && t.id != 0 {
		t.tally, t.overruled, t.disputed = old.tally, true, old.disputed
		t.result = old.result
		t.heldUntil = time.Now().Add(editWait + t.rule.Every + t.rule.Timeout)
	}
}

// voted returns the state that answers use.
func (t *target) voted() health.State {
	if t.overruled {
		return t.result
	}
	return t.judged.State
}

// vote updates a target's ballot and tally, and returns the state that answers use. m.mu must be held.
func (m *Monitor) vote(t *target, own health.State, now time.Time) health.State {
	if t.id == 0 {
		return own
	}
	e, ballot, tally := m.election, own, m.election.tallies[t.id]
	if own == health.Joining || t.judged.Stale || t.heard.IsZero() && !t.carried || !t.deferredSince.IsZero() {
		ballot = health.Unknown
	}
	if now.Before(t.heldUntil) && tally.Servers.Total() < t.tally.Servers.Total() {
		tally = t.tally
	} else {
		t.heldUntil = time.Time{}
	}
	if t.refused != "" || e.drills.Touched(t.node) {
		ballot, tally = health.Unknown, health.Tally{}
		t.loan = loan{}
	}
	if ballot != t.ballot {
		e.changed.Wake()
	}
	voted := health.Vote(own, tally)
	if t.rule.Writer {
		voted = t.voteOnWriter(own, tally, now)
	}
	switch {
	case own != health.Up || voted != health.Down:
		t.provenAt = time.Time{}
	case t.failedWithPeers(now):
		t.provenAt = now.Add(t.rule.LongestRecovery()) // a short outage: the peers must have time to see its end
	case tally.OneWay || t.tally.OneWay:
		t.provenAt = now.Add(t.rule.LongestRecovery()) // a one-way partition: the wait begins when it ends
	case !t.provenAt.IsZero():
	case t.ballot == health.Up && tally.Servers.Total() == t.tally.Servers.Total():
		t.provenAt = now.Add(proofWait) // a peer has just seen it fail
	default:
		t.provenAt = now.Add(t.rule.LongestRecovery()) // the peers' verdicts may be left over from a partition or an outage
	}
	if t.result == health.Down && voted == health.Up && t.outcome == health.Failed {
		t.evidence.passingSince = now
	}
	t.ballot, t.tally, t.result = ballot, tally, voted
	if !tally.Disputed(own) {
		t.disputed = time.Time{}
	} else if t.disputed.IsZero() {
		t.disputed = now
	}
	if voted == health.Down && own != health.Down {
		t.calmAt = now.Add(health.DampingWindow)
	} else if !t.calmAt.IsZero() && now.After(t.calmAt) {
		t.calmAt = time.Time{}
		m.change()
	}
	if overruled := voted != own; overruled != t.overruled {
		t.overruled = overruled
		text, event := "this server is no longer overruled on a node's health", "vote-agreed"
		if overruled {
			text, event = "the fleet overrules this server on a node's health", "vote-overruled"
		}
		m.o.Log.Info(text, "event", event, "address", t.key.Node(), "check", t.name, "zone", t.zone,
			"here", own.String(), "voted", voted.String(), "peers-up", tally.Servers.Up, "peers-down", tally.Servers.Down)
		m.change()
	}
	return voted
}

// failedWithPeers reports whether a target that is up from here failed a probe just before or after the
// peers found it down.
func (t *target) failedWithPeers(now time.Time) bool {
	unproven := t.provenAt.IsZero() || now.Before(t.provenAt)
	justVotedDown := t.disputed.IsZero() || now.Sub(t.disputed) <= t.rule.Detection()
	return unproven && justVotedDown && now.Sub(t.evidence.failedAt) <= t.rule.Detection()
}

// Roster implements fleet.Voter. Sorting by address keeps the failures of one network in one run.
func (m *Monitor) Roster() []health.TargetID {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.election; e.roster == nil {
		var firsts []*target
		for id, same := range e.targets {
			if id == same[0].id {
				firsts = append(firsts, same[0])
			}
		}
		slices.SortFunc(firsts, func(a, b *target) int { return cmp.Or(a.key.Addr.Compare(b.key.Addr), cmp.Compare(a.id, b.id)) })
		var flaky []health.TargetID // they come last, so that they break no run
		for _, t := range firsts {
			e.roster = append(e.roster, t.id)
			if t.flaky.id != 0 {
				flaky = append(flaky, t.flaky.id)
			}
		}
		e.roster = append(e.roster, flaky...)
	}
	return m.election.roster
}

// Ballots implements fleet.Voter.
func (m *Monitor) Ballots(ids []health.TargetID) []health.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	states := make([]health.State, len(ids))
	for i, id := range ids {
		var c health.Count
		for _, t := range m.election.targets[id] {
			if id == t.id {
				c = c.With(t.ballot)
			} else {
				c = c.With(t.flaky.ballot)
			}
		}
		states[i] = c.Majority()
	}
	return states
}

// BallotsChanged implements fleet.Voter.
func (m *Monitor) BallotsChanged() <-chan struct{} { return m.election.changed }

// SetTallies implements fleet.Voter. It keeps the tallies of targets that are not bound yet, too.
func (m *Monitor) SetTallies(ids []health.TargetID, tallies []health.Tally) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e, now := m.election, time.Now()
	for i, id := range ids {
		if e.tallies[id] == tallies[i] {
			continue
		}
		e.tallies[id] = tallies[i]
		if tallies[i] == (health.Tally{}) {
			delete(e.tallies, id)
		}
		for _, t := range e.targets[id] {
			m.record(t, now)
		}
	}
}

// Disputes returns up to limit targets on which the servers disagree, oldest dispute first, and their
// total number.
func (m *Monitor) Disputes(limit int) (list []Target, total int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []*target
	for _, t := range m.targets {
		if t != nil && !t.disputed.IsZero() {
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b *target) int { return a.disputed.Compare(b.disputed) })
	for _, t := range all[:min(limit, len(all))] {
		list = append(list, m.snapshot(t, time.Now()))
	}
	return list, len(all)
}
