package failoversync

import "strings"

// symptoms is a set of broken invariants.
type symptoms uint32

const (
	wrongRefusal symptoms = 1 << iota
	commandIgnored
	commandLeavesDead
	followerMoves
	movesEarly
	movesWhileAllDown
	leavesLiveStep
	noTimeToReturn
	wrongChoice
	forceBroken
	notCounted
	olderWins
	failsBack
	disagreement
	staysOnDead
	neverSettles
	notCovered
)

func (s symptoms) String() string {
	var list []string
	for i, text := range [...]string{
		"a follower accepts a command, or another server refuses it",
		"an accepted command has no effect",
		"a server without its primary accepts a command for a live step, and stays on a dead one",
		"a server moves by itself although it must follow or hold",
		"a step is chosen before the first results are in",
		"the failover moves although all steps failed at once",
		"the failover leaves a step that has not failed",
		"the active step gets no time to return after all were down",
		"the new step is not the first live one, or not the only writable one",
		"a forced step is released before it was up, or forced again",
		"a new decision does not outrank the one before",
		"an older decision replaces a newer one",
		"clients leave a live step for an older decision, without a command",
		"connected servers at rest answer different steps",
		"a server at rest stays on a dead or read-only step although it may move",
		"the servers never come to rest",
		"the exhaustive check did not cover this state",
	} {
		if s>>i&1 != 0 {
			list = append(list, text)
		}
	}
	return strings.Join(list, "; ")
}

func (s symptoms) when(broken bool) symptoms {
	if broken {
		return s
	}
	return 0
}

// claim is the reason why the active step must not change, based on the true history. It is hidden
// from the rules under test.
type claim uint8

const (
	noClaim  claim = iota
	adopted        // it has been up since the server started or took it from another server
	steady         // the server saw it up, and since then no other step was up without it
	blackout       // the server saw all steps down, and the ten seconds are not over
)

func (m *model) claim(s situation, v view) claim {
	switch c := s.steps[s.decided.step]; {
	case s.decided.step == 0:
	case c == up && v.healths[s.decided.step] == Up:
		return steady
	case count(v.healths, Down) == int(m.steps) && !v.stale:
		return blackout
	case v.claim == adopted && c == up,
		v.claim == steady && count(s.steps, up) == 0,
		v.claim == blackout && c != readOnly:
		return v.claim
	}
	return noClaim
}

// mayMove restates rules 4 and 5.
func (m *model) mayMove(l Link) bool {
	return l != Connected && l != Connecting && (l != Lost || m.policy != manual)
}

// checkMove checks an automatic decision.
func (m *model) checkMove(s situation, v view, next packed) symptoms {
	was := s.decided
	found := forceBroken.when(next.forced != (was.forced && v.healths[was.step] != Up))
	if next.step == was.step {
		return found | olderWins.when(next.rank() < was.rank())
	}
	rivals := next.step // the steps up to this one must be known not to be up
	if m.policy == writable {
		rivals = m.steps
	}
	for j := uint8(1); j <= rivals; j++ {
		found |= wrongChoice.when(j != next.step && (v.healths[j] == Up || v.healths[j] == Stale))
	}
	dark := count(s.steps, up) == 0
	provisional := s.link == Unpublished && was.rank() == 0
	return found |
		followerMoves.when(!m.mayMove(s.link)) |
		wrongChoice.when(v.healths[next.step] != Up && (was.step > 0 || !v.gone)) |
		movesEarly.when(live(v.healths[next.step]) && v.awaits(rivals) && !v.waited) |
		movesWhileAllDown.when(v.claim == steady && dark) |
		leavesLiveStep.when((v.claim == steady || v.claim == adopted) && s.steps[was.step] == up) |
		noTimeToReturn.when(v.claim == blackout) |
		notCounted.when(next.rank() <= was.rank() && !provisional) |
		neverSettles.when(next.turns > maxTurns)
}

// maxTurns is far more moves than the faults of any model can cause.
const maxTurns = 60

// checkCommand checks the effect of an accepted command for a step.
func checkCommand(s situation, was, now packed, step uint8) symptoms {
	return commandIgnored.when(now.step != step) |
		commandLeavesDead.when(s.link == Lost && s.steps[step] == up && s.steps[now.step] == down) |
		notCounted.when(now.commands <= was.commands)
}

// checkMerge checks the result of merging another server's decision.
func checkMerge(w *world, was, now packed) symptoms {
	older := now.rank() < was.rank()
	return olderWins.when(older) |
		failsBack.when(older && now.step != was.step && w.steps[was.step] == up && w.steps[now.step] == up) |
		forceBroken.when(now.rank() == was.rank() && now.forced && !was.forced)
}

// checkRest checks a server that has no probe or timeout pending.
func (m *model) checkRest(s situation) symptoms {
	ups := count(s.steps, up)
	better := s.steps[s.decided.step] != up && (ups == 1 || ups > 1 && m.policy != writable)
	return staysOnDead.when(better && count(s.steps, slow) == 0 && m.mayMove(s.link) && !s.decided.forced)
}

// checkAgreement compares a server with the primary, if nothing is pending between them.
func (m *model) checkAgreement(w *world, i uint8) symptoms {
	p := &w.servers[0]
	differ := p.link == Primary && p.decided.step > 0 && p.decided.step != w.servers[i].decided.step
	return disagreement.when(differ && w.connected(i) && len(m.pending(nil, w, i)) == 0)
}
