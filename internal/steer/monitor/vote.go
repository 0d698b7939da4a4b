package monitor

import (
	"time"

	"geodns/internal/health"
)

// This file is the fleet's vote on one target.

// editWait is how long the peers may take to vote on a new or edited check, in addition to the time for a first result.
// It covers the zone transfer and the delay before the peers list the new target.
const editWait = 15 * time.Second

// proofWait is how long a new vote against a reachable target must last to move a shared failover. It
// covers partitions that are too short to make the peers silent.
const proofWait = 2 * time.Second

// poll is a target's part in the election.
type poll struct {
	id        health.TargetID // zero if the target is never voted on
	ballot    health.State    // what this server reports
	tally     health.Tally    // what the peers report; zero during a drill
	result    health.State    // the outcome of the vote
	overruled bool            // result differs from this server's verdict
	borrowed  bool            // result is the peers' verdict, because this server is blind
	loan      loan
	changedAt time.Time // see Target.VotedSince
	disputed  time.Time // see Target.Disputed
	calmAt    time.Time // until then the TTL stays short, because the fleet voted the target down
	provenAt  time.Time // if the fleet votes down a target that is up from here: when that counts as a failed probe
	carried   bool      // an upgrade has passed on a fresh verdict, which counts as probed
	doubtedAt time.Time // since when this server's verdict awaits a new probe: see rejoin.go
	heldUntil time.Time // tally is that of the check before it was edited
	dueAt     time.Time // when the peers should have reported on a new target; zero if it is never voted on
}

// votesDue returns when the peers should have reported on a target that is bound now.
func (t *target) votesDue() time.Time {
	return time.Now().Add(editWait + t.rule.NextResult(1))
}

// inheritVote keeps a server overruled while the peers catch up with an edited check.
func (t *target) inheritVote(old *target) {
	if old.poll.overruled && t.poll.id != 0 {
		t.poll.overruled = true
		t.poll.tally = old.poll.tally
		t.poll.disputed = old.poll.disputed
		t.poll.result = old.poll.result
		t.poll.heldUntil = t.votesDue()
	}
}

// voted returns the state that answers use.
func (t *target) voted() health.State {
	if t.poll.overruled {
		return t.poll.result
	}
	return t.judged.State
}

// vote updates a target's poll, and returns the state that answers use. own is this server's verdict.
func (e *election) vote(t *target, own health.State, now time.Time) health.State {
	p := &t.poll
	if p.id == 0 {
		return own
	}
	ballot := t.ballotFor(own)
	tally := p.chooseTally(e.tallies[p.id], now)
	// The results of a drill are simulated, so they are not voted on. Nor is a writer that may not be probed.
	if (t.refused != "" && t.rule.Writer) || t.isDrilled() {
		ballot = health.Unknown
		tally = health.Tally{}
		p.loan = loan{}
	}
	if t.refuted(tally) {
		ballot = health.Unknown
	}
	if ballot != p.ballot {
		e.ballotsChanged.Wake()
	}
	voted := health.Vote(own, tally)
	if t.rule.Writer {
		voted = t.voteOnWriter(own, tally, now)
	} else if t.needsPeers(tally) || t.refuted(tally) {
		voted = health.Borrow(tally)
	}
	if (t.last.NoRoute || t.isBlind()) && voted != p.result {
		e.dirty.Wake() // no verdict of this server turns with it
	}

	// These two steps compare this vote with the previous one, which p still holds.
	p.provenAt = t.proofTime(own, voted, tally, now)
	peersSawRecoveryFirst := p.result == health.Down && voted == health.Up && t.outcome == health.Failed
	if peersSawRecoveryFirst {
		t.evidence.passingSince = now
	}

	if voted != p.result {
		p.changedAt = now
	}
	if mc := t.seat.machine; mc != nil && tally != p.tally {
		mc.hasNewTallies = true
	}
	p.ballot = ballot
	p.tally = tally
	p.result = voted
	p.noteDispute(own, now)
	if calmedDown := p.noteTrouble(own, now); calmedDown {
		e.dirty.Wake()
	}
	e.noteOverruling(t, own)
	p.borrowed = t.leftToPeers()
	return voted
}

// ballotFor returns what this server reports to its peers. It abstains unless its own recent probes
// support the verdict.
func (t *target) ballotFor(own health.State) health.State {
	notProbedYet := t.lastBegan.IsZero() && !t.poll.carried
	mayBeIsolated := !t.deferredSince.IsZero()
	if own == health.Joining || t.judged.Stale || notProbedYet || mayBeIsolated {
		return health.Unknown
	}
	return own
}

// chooseTally returns the peers' latest tally, or the inherited one while some of them have yet to report
// on an edited check.
func (p *poll) chooseTally(latest health.Tally, now time.Time) health.Tally {
	if now.Before(p.heldUntil) && latest.Servers.Total() < p.tally.Servers.Total() {
		return p.tally
	}
	p.heldUntil = time.Time{}
	return latest
}

// proofTime returns the next value of poll.provenAt: when the peers' vote against a target that is up from
// here may move a failover. t.poll must still hold the previous vote.
func (t *target) proofTime(own, voted health.State, tally health.Tally, now time.Time) time.Time {
	if own != health.Up || voted != health.Down {
		return time.Time{}
	}
	previous := &t.poll
	afterRecovery := now.Add(t.rule.LongestRecovery())
	sameVoters := previous.ballot == health.Up && tally.Servers.Total() == previous.tally.Servers.Total()
	switch {
	case t.failedWithPeers(now):
		return afterRecovery // a short outage: the peers must have time to see its end
	case tally.OneWay || previous.tally.OneWay:
		return afterRecovery // a one-way partition: the wait begins when it ends
	case !previous.provenAt.IsZero():
		return previous.provenAt // the wait has already begun
	case sameVoters:
		return now.Add(proofWait) // a peer has just seen it fail
	}
	return afterRecovery // the peers' verdicts may be left over from a partition or an outage
}

// failedWithPeers reports whether a target that is up from here failed a probe just before or after the
// peers found it down.
func (t *target) failedWithPeers(now time.Time) bool {
	unproven := t.poll.provenAt.IsZero() || now.Before(t.poll.provenAt)
	justVotedDown := t.poll.disputed.IsZero() || now.Sub(t.poll.disputed) <= t.rule.FailureSpan()
	return unproven && justVotedDown && now.Sub(t.evidence.failedAt) <= t.rule.FailureSpan()
}

// noteDispute records when the servers began to disagree.
func (p *poll) noteDispute(own health.State, now time.Time) {
	if !p.tally.Disputed(own) {
		p.disputed = time.Time{}
	} else if p.disputed.IsZero() {
		p.disputed = now
	}
}

// noteTrouble keeps the TTL short after the fleet has voted a target down, as health.Target.Troubled does
// after this server's own verdict. It reports whether that time has just ended.
func (p *poll) noteTrouble(own health.State, now time.Time) (calmedDown bool) {
	switch {
	case p.result == health.Down && own != health.Down:
		p.calmAt = now.Add(health.DampingWindow)
	case !p.calmAt.IsZero() && now.After(p.calmAt):
		p.calmAt = time.Time{}
		return true
	}
	return false
}

// noteOverruling logs and publishes that the fleet has begun or ceased to overrule this server.
func (e *election) noteOverruling(t *target, own health.State) {
	p := &t.poll
	overruled := p.result != own
	if overruled == p.overruled {
		return
	}
	p.overruled = overruled
	if t.isBlind() || p.borrowed {
		return // this server has no opinion to overrule
	}
	text, event := "this server is no longer overruled on a node's health", "vote-agreed"
	if overruled {
		text, event = "the fleet overrules this server on a node's health", "vote-overruled"
	}
	e.log.Info(text, "event", event, "address", t.key.Node(), "check", t.name, "zone", t.zone,
		"here", own.String(), "voted", p.result.String(), "peers-up", p.tally.Servers.Up, "peers-down", p.tally.Servers.Down)
	e.dirty.Wake()
}

// flakyTally updates this server's ballot on whether a target is flaky, and returns what the peers report.
// Whenever the server abstains on the target's health, it abstains here too.
func (e *election) flakyTally(t *target) health.Tally {
	f := &t.flaky
	if f.id == 0 {
		return health.Tally{}
	}
	ballot := f.own.State
	if t.poll.ballot == health.Unknown {
		ballot = health.Unknown
	}
	if ballot != f.ballot {
		f.ballot = ballot
		e.ballotsChanged.Wake()
	}
	return e.tallies[f.id]
}
