package monitor

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file is the monitor's part in a fleet. It implements fleet.Voter.

// election owns the questions on which the fleet votes, and the peers' answers. Each target is one
// question, and whether it is flaky and its signs can be more. vote.go has the vote on one target.
//
// Invariant: a target is in targets under each of its nonzero IDs. Without a fleet, no target has an ID.
type election struct {
	log   *slog.Logger
	dirty due.Signal

	enabled        bool // false without a fleet
	local          bool // all servers are on this machine, so they mean the same by a loopback address
	ballotsChanged due.Signal
	targets        map[health.TargetID][]*target // two if zones disagree on Key.Near, or while Key.Refused changes
	tallies        map[health.TargetID]health.Tally
	contact        contact
	cachedRoster   []health.TargetID // nil if targets have changed
}

func (e *election) enable(local bool) {
	*e = election{
		log: e.log, dirty: e.dirty,
		enabled: true, local: local, ballotsChanged: due.NewSignal(),
		targets: map[health.TargetID][]*target{}, tallies: map[health.TargetID]health.Tally{},
		contact: contact{expectedBy: time.Now().Add(firstContactWait)},
	}
}

// votesOn reports whether the fleet votes on a target. It does not if other servers may see something
// else in its place.
func (e *election) votesOn(t *target) bool {
	if !e.enabled {
		return false
	}
	addr := t.key.Addr.Unmap()
	differsByMachine := (addr.IsLoopback() && !e.local) || addr.IsLinkLocalUnicast()
	exemptCheck := t.check.NoVote || t.check.Role == steertxt.RoleReplica || t.check.Type.ReportsState()
	return !differsByMachine && !exemptCheck
}

// enrol gives a new target its IDs, if the fleet votes on it.
func (e *election) enrol(t *target) {
	if !e.votesOn(t) {
		return
	}
	t.poll.id = health.IdentifyTarget(t.key.Addr, t.key.Check)
	t.poll.dueAt = t.votesDue()
	t.poll.borrowed = slices.ContainsFunc(e.targets[t.poll.id], (*target).leftToPeers)
	if t.check.Flaky.Out {
		t.flaky.id = health.IdentifyTarget(t.key.Addr, t.key.Check+flakyQuestion)
	}
	for i := range signs {
		if signs[i].applies(t) {
			t.signs[i].id = health.IdentifyTarget(t.key.Addr, t.key.Check+signs[i].question)
		}
	}
	for _, id := range t.questions() {
		e.targets[id] = append(e.targets[id], t)
	}
	e.cachedRoster = nil
}

// withdraw undoes enrol.
func (e *election) withdraw(t *target) {
	for _, id := range t.questions() {
		e.targets[id] = slices.DeleteFunc(e.targets[id], func(other *target) bool { return other == t })
		if len(e.targets[id]) == 0 {
			delete(e.targets, id)
		}
		e.cachedRoster = nil
	}
}

// questions returns the IDs under which the fleet votes on a target.
func (t *target) questions() []health.TargetID {
	ids := []health.TargetID{t.poll.id, t.flaky.id}
	for _, sign := range t.signs {
		ids = append(ids, sign.id)
	}
	return slices.DeleteFunc(ids, func(id health.TargetID) bool { return id == 0 })
}

// ballotOn returns the target's ballot on one of its questions.
func (t *target) ballotOn(id health.TargetID) health.State {
	for _, sign := range t.signs {
		if id == sign.id {
			return sign.ballot
		}
	}
	if id == t.flaky.id {
		return t.flaky.ballot
	}
	return t.poll.ballot
}

// roster returns the IDs of all questions. Sorting by address keeps the failures of one network in one run.
func (e *election) roster() []health.TargetID {
	if e.cachedRoster != nil {
		return e.cachedRoster
	}
	var distinct []*target
	for id, same := range e.targets {
		// A refused target only listens, so it takes no room here.
		i := slices.IndexFunc(same, func(t *target) bool { return !t.key.Refused })
		if i >= 0 && id == same[i].poll.id { // skip the target's entries under its other questions
			distinct = append(distinct, same[i])
		}
	}
	slices.SortFunc(distinct, func(a, b *target) int {
		return cmp.Or(a.key.Addr.Compare(b.key.Addr), cmp.Compare(a.poll.id, b.poll.id))
	})
	var flaky []health.TargetID // they come last, so that they break no run
	for _, t := range distinct {
		e.cachedRoster = append(e.cachedRoster, t.poll.id)
		if t.flaky.id != 0 {
			flaky = append(flaky, t.flaky.id)
		}
	}
	e.cachedRoster = append(e.cachedRoster, flaky...)
	// Signs take only the room that is left. Without a vote, each server goes by its own probes.
	for i := range signs {
		for _, t := range distinct {
			if id := t.signs[i].id; id != 0 && len(e.cachedRoster) < health.MaxQuestions {
				e.cachedRoster = append(e.cachedRoster, id)
			}
		}
	}
	return e.cachedRoster
}

// ballot returns what this server reports on a question. It abstains if two targets share the ID and disagree.
func (e *election) ballot(id health.TargetID) health.State {
	var c health.Count
	for _, t := range e.targets[id] {
		c = c.With(t.ballotOn(id))
	}
	return c.Majority()
}

// setTally stores what the peers report on a question, and returns the targets whose vote may change.
func (e *election) setTally(id health.TargetID, tally health.Tally) []*target {
	if e.tallies[id] == tally {
		return nil
	}
	e.contact.count(e.tallies[id], -1)
	e.contact.count(tally, 1)
	if tally == (health.Tally{}) {
		delete(e.tallies, id)
	} else {
		e.tallies[id] = tally
	}
	return e.targets[id]
}

// EnableVoting makes verdicts subject to the fleet's vote. Call it before any program is bound. local is
// true if the whole fleet runs on this machine.
func (m *Monitor) EnableVoting(local bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.election.enable(local)
}

// Roster implements fleet.Voter.
func (m *Monitor) Roster() []health.TargetID {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.election.roster()
}

// Ballots implements fleet.Voter.
func (m *Monitor) Ballots(ids []health.TargetID) []health.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	states := make([]health.State, len(ids))
	for i, id := range ids {
		states[i] = m.election.ballot(id)
	}
	return states
}

// BallotsChanged implements fleet.Voter.
func (m *Monitor) BallotsChanged() <-chan struct{} { return m.election.ballotsChanged }

// SetTallies implements fleet.Voter. It keeps the tallies of targets that are not bound yet, too.
func (m *Monitor) SetTallies(ids []health.TargetID, tallies []health.Tally) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setTallies(ids, tallies)
}

func (m *Monitor) setTallies(ids []health.TargetID, tallies []health.Tally) {
	now := time.Now()
	m.election.contact.noteSilence(now)
	for i, id := range ids {
		for _, t := range m.election.setTally(id, tallies[i]) {
			was := t.poll.tally.Servers
			m.recorder.record(t, now)
			m.machines.followPeers(t, was, now)
		}
	}
	if m.election.contact.regained() {
		m.doubtVerdicts(now)
	}
}
