package steer

import (
	"math"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
	"geodns/internal/steer/failoversync"
)

// Values of FailoverState.By, which is empty after an automatic switch.
const (
	ByCommand = "command"
	// ByForce marks a step that was activated with --force while not up. Automatic failover is
	// suspended until that step has come up.
	ByForce = "force"
)

// FailoverState describes the active step of a failover. It must remain comparable with ==.
type FailoverState struct {
	Step string `json:"Step"` // name as in order=, or "" if none is active yet
	// Since is when the step became active. By is ByCommand, ByForce or "". Reason is the
	// operator's reason or the cause of an automatic move. Server is the name server that decided,
	// or "" for this one.
	Since  time.Time `json:"Since,omitzero"`
	By     string    `json:"By,omitzero"`
	Reason string    `json:"Reason,omitzero"`
	Server string    `json:"Server,omitzero"`

	// First is set for the first step in order=. Held is set if the step stays active although it
	// is not up.
	First bool `json:"First,omitzero"`
	Held  bool `json:"Held,omitzero"`
	// Unproven is set if a better step is up, but the move to it waits for probes.
	Unproven bool `json:"-"`
	// Back is the time of the scheduled failback to a preferred step, or zero if there is none.
	Back time.Time `json:"Back,omitzero"`
	// Plain is set if a server without stored state would choose the same step.
	Plain bool `json:"Plain,omitzero"`
	// Role is set if a check has role=writable. Writers lists the writable steps, separated by
	// commas. Alarm is the time since which there has been no writer or more than one; it is zero
	// if there is exactly one or nothing is known yet.
	Role    bool      `json:"Role,omitzero"`
	Writers string    `json:"Writers,omitzero"`
	Alarm   time.Time `json:"Alarm,omitzero"`
	// Commands and Turns determine the precedence of a shared decision: see failoversync.Decision.
	Commands uint64 `json:"Commands,omitzero"`
	Turns    uint64 `json:"Turns,omitzero"`
	// Copy is set on a secondary, and Link is the state of its connection to the primary. Follows
	// is set if this server does not move the failover automatically. Ahead is set if the primary
	// has not published the decision yet.
	Copy           bool              `json:"Copy,omitzero"`
	Link           failoversync.Link `json:"-"`
	Follows, Ahead bool              `json:"-"`
	// Outnumbered is set if Follows is set because this server hears fewer than half of the sites.
	Outnumbered bool `json:"-"`
	// ByHand is set if the policy has failover=manual.
	ByHand bool `json:"-"`
}

// failover evaluates the steps of a rule under one set of verdicts and drains.
type failover struct {
	*Rule
	in *Inputs
}

func (r *Rule) under(in *Inputs) failover { return failover{r, in} }

// FailsOver reports whether the rule is a failover.
func (r *Rule) FailsOver() bool { return len(r.steps) > 0 }

// put copies the state that queries need from x to n.
func (r *Rule) put(n *QueryState, x *failoverMemory) {
	// The first step is tried first anyway. Mark it active only if no other step may replace it.
	step := r.stepNamed(x.Step)
	held := x.By == ByForce || x.pinned
	firstIsBinding := step == 0 && (r.Shared() || held)
	if (step > 0 || firstIsBinding) && step < math.MaxUint8 {
		n.Active = uint8(step) + 1
		n.Forced = held
	}
	if x.kept != (keptSet{}) {
		n.Kept = r.bits(&x.kept)
	}
}

// nextFailoverState returns a failover's next state, and when to re-evaluate it even if no verdict changes.
func (fo failover) nextFailoverState(before *RuleState, at time.Time) (x failoverMemory, up map[string]time.Time, again time.Time) {
	x = failoverMemory{
		FailoverState: before.FailoverState, Memory: before.Memory, adopted: before.adopted,
		rivalSince: before.rivalSince, drainsWhileUp: before.drainsWhileUp,
	}
	if old := fo.stepOf(&before.failoverMemory); old >= 0 {
		x.Step = fo.steps[old].name // the step may have been renamed
	} else {
		x.Step, x.By = "", ""
	}
	x.ByHand = fo.Spec.ByHand
	x.Role = fo.needsWriter != nil
	if x.Role {
		again = fo.alarm(&x.FailoverState, at)
	} else {
		x.Writers = ""
		x.Alarm = time.Time{}
	}
	if fo.Shared() {
		fo.follow(&x, at)
	}
	if fo.chosenTooEarly(&x.FailoverState) {
		fo.forgetChoice(&x)
	}
	switch {
	case x.Step == "" && fo.awaitsTarget():
		// The first choice has to wait.
	case x.ByHand:
		fo.awaitCommand(&x, at)
	case fo.Shared():
		again = due.First(again, fo.decide(&x, at))
	default:
		mayWait := fo.needsProof(&x, fo.stepNamed(x.Step)) // asked before the move, since a drain concerns the old step
		up, again = fo.decideLocally(&x, fo.upSince(before), at)
		again = due.First(again, fo.delaySplit(&x, before.splitAt, mayWait, at))
	}
	fo.describeActiveStep(&x)
	x.Back = time.Time{}
	for _, since := range up {
		x.Back = due.First(x.Back, since.Add(fo.Spec.Failback.After))
	}
	if x.Back.After(at) { // a failback that is overdue waits for a probe
		again = due.First(again, x.Back)
	}
	return x, up, again
}

// forgetChoice leaves the failover without an active step, as if none had ever been chosen.
func (fo failover) forgetChoice(x *failoverMemory) {
	x.Step = ""
	x.Since = time.Time{}
	x.By, x.Reason, x.Server = "", "", ""
	if fo.Shared() {
		x.Commands, x.Turns = 0, 0
		x.Memory = failoversync.Memory{}
	}
}

// describeActiveStep sets the fields of x that follow from the active step and its health.
func (fo failover) describeActiveStep(x *failoverMemory) {
	step := fo.stepNamed(x.Step)
	someStepIsUp := fo.firstUp() >= 0
	x.Held = !someStepIsUp
	x.Unproven = false
	if step >= 0 {
		if fo.isUp(step) {
			x.drainsWhileUp = fo.drains(&fo.steps[step])
		} else {
			movesOnProof := !x.Follows && !x.Role && !x.ByHand && x.By != ByForce
			x.Unproven = someStepIsUp && movesOnProof
		}
		// A drained writer keeps serving until another node becomes writable.
		x.Held = !fo.stepUp(&fo.steps[step]) && x.Writers != x.Step
		x.addresses = fo.addressesOf(step)
	}
	x.First = step <= 0
	x.Plain = x.First && x.By == "" && !fo.Shared() && !x.decision().Counted()
}

// upSince returns the recovery time of each step that is preferred over the active one. It also
// accepts state from older releases, which stored a single time for all steps.
func (r *Rule) upSince(x *RuleState) map[string]time.Time {
	if x.up != nil || x.Back.IsZero() {
		return x.up
	}
	up := map[string]time.Time{}
	for i := range r.steps {
		up[r.steps[i].name] = x.Back.Add(-r.Spec.Failback.After)
	}
	return up
}

// decideLocally updates the active step of a failover that each server decides independently. was and up
// are the old and new recovery times of the earlier steps. again is set while a move waits for probes.
func (fo failover) decideLocally(x *failoverMemory, was map[string]time.Time, at time.Time) (up map[string]time.Time, again time.Time) {
	s := &x.FailoverState
	// Drop the fields that only a shared failover uses. If the failover used to be shared, the primary keeps Commands
	// and Turns. They must outrank a secondary's old decision if the failover becomes shared again.
	*s = FailoverState{Step: s.Step, Since: s.Since, By: s.By, Reason: s.Reason, Commands: s.Commands, Turns: s.Turns}
	if fo.in.Copy {
		s.Commands, s.Turns = 0, 0
	}
	old := fo.stepNamed(s.Step)
	if s.By == ByForce {
		if !fo.isUp(old) {
			return nil, time.Time{} // a forced step stays until it has come up
		}
		s.By = ByCommand
	}
	step, up, again := fo.selectStep(x, old, was, at)
	x.waits = !again.IsZero()
	if step != old {
		x.DownSince, x.rivalSince = time.Time{}, time.Time{}
		fo.move(s, fo.steps[step].name, at)
		if s.decision().Counted() {
			s.Turns++ // the counters from when the failover was shared must stay ahead
		}
	}
	return up, again
}

// move records an automatic switch to another failover step, and the reason.
func (fo failover) move(s *FailoverState, to string, at time.Time) {
	switch old := fo.stepNamed(s.Step); {
	case old < 0 && s.Since.IsZero():
		s.Reason = ""
	case old < 0:
		s.Reason = "the active choice was removed from the zone"
	case s.Role:
		s.Reason = to + " was the only writable choice"
	case fo.isUp(old):
		s.Reason = to + " recovered"
	default:
		s.Reason = s.Step + " was " + fo.why(&fo.steps[old])
	}
	s.Step = to
	s.Since = at
	s.By = ""
	s.Server = ""
}

// selectStep returns the active step and, for failback=DURATION, when each earlier step came up. was is
// the previous value of up.
func (fo failover) selectStep(
	x *failoverMemory, old int, was map[string]time.Time, at time.Time,
) (step int, up map[string]time.Time, again time.Time) {
	p, someWorks := fo.bestPass()
	if !someWorks {
		x.DownSince, x.rivalSince = time.Time{}, time.Time{} // a later move must collect its proof afresh
		if old < 0 {
			old = fo.firstUndrained() // stay on the failover step that answers already point to
		}
		return old, nil, time.Time{}
	}
	if old < 0 {
		old = fo.firstHopeful(p) // if it is only joining, the wait for its verdict begins below
	}
	if fo.stepEligible(&fo.steps[old], p) && (x.By == ByCommand || !fo.skips(old, p)) {
		x.DownSince, x.rivalSince = time.Time{}, time.Time{}
		return fo.failBack(old, p, was, at)
	}

	// The active step is down or has never passed, and another one works.
	x.Observe(false, at)
	step, again = fo.proveMove(x, old, p, at)
	if step == old {
		// Queries must not move before the proof either, unless the step has never been found up.
		x.pinned = !fo.joining(&fo.steps[old], p)
		return old, nil, again
	}
	return fo.failBack(step, p, was, at)
}

// failBack returns the first step before from that is due to take over again, or else from. With failback=DURATION,
// each earlier step has its own timer: up holds the times at which they came up, and was is its previous value. again is
// set if a step is due, but its probes have begun to fail.
func (fo failover) failBack(
	from int, p pass, was map[string]time.Time, at time.Time,
) (step int, up map[string]time.Time, again time.Time) {
	for i := range fo.steps[:from] {
		s := &fo.steps[i]
		if !fo.mayMoveTo(i, p) {
			continue
		}
		since, wasUp := was[s.name]
		if !wasUp {
			since = at
		}
		timed := fo.Spec.Failback.Mode == steertxt.FailbackAfter
		if isDue := !timed || at.Sub(since) >= fo.Spec.Failback.After; isDue {
			if !fo.failing(s, p) {
				return i, up, again
			}
			again = at.Add(peersEvery)
		}
		if timed {
			if up == nil {
				up = map[string]time.Time{}
			}
			up[s.name] = since
		}
	}
	return from, up, again
}

// descend returns the first pass between two stages in which some step is eligible, and the first such step.
// If there is none, it returns the pass for live records, and -1.
func (fo failover) descend(first, last Stage) (p pass, step int) {
	for _, p := range &ladder {
		if !p.stage.within(first, last) || !fo.in.tries(fo.Rule, ofSteps, p) {
			continue
		}
		if step := fo.firstIn(p); step >= 0 {
			return p, step
		}
	}
	return pass{stage: Normal}, -1
}

// bestPass returns the first pass in which some step works, as far as this server knows, and whether there is one.
func (fo failover) bestPass() (p pass, some bool) {
	p, step := fo.descend(Steady, Reached)
	return p, step >= 0
}

// firstUp returns the index of the first failover step that is up, or -1. If no step is live, a step that
// works by the best evidence counts as up.
func (fo failover) firstUp() int {
	_, step := fo.descend(Steady, Reached)
	return step
}

// isUp reports whether a step is as good as the first one that is up.
func (fo failover) isUp(step int) bool {
	p, _ := fo.bestPass()
	return fo.stepEligible(&fo.steps[step], p)
}

// firstIn returns the first step that is eligible in a pass and is not skipped, or -1.
func (fo failover) firstIn(p pass) int {
	for i := range fo.steps {
		if fo.mayMoveTo(i, p) {
			return i
		}
	}
	return -1
}

// firstUndrained returns the step that answers point to if all are down and none is active.
func (fo failover) firstUndrained() int {
	_, step := fo.descend(AsIfLive, AsIfLive)
	return max(step, 0)
}

// writers returns the names of the writable steps, including drained ones, and the indexes of those that are
// eligible. unknown reports whether any step lacks a verdict.
func (fo failover) writers() (names []string, open []int, unknown bool) {
	for i := range fo.steps {
		s := &fo.steps[i]
		writable := false
		fo.eachOf(s, func(x *member) {
			w := fo.live(fo.in, x, PartlyLive)
			writable = writable || w == Eligible
			unknown = unknown || w == Uncertain
		})
		if writable {
			names = append(names, s.name)
		}
		if fo.stepUp(s) {
			open = append(open, i)
		}
	}
	return names, open, unknown
}

// eachOf calls f for each member of a step.
func (r *Rule) eachOf(s *step, f func(*member)) {
	for i := range s.parts {
		r.eachOf(&s.parts[i], f)
	}
	for i := range r.family {
		fam := &r.family[i]
		switch {
		case s.site != NoSite:
			for _, j := range fam.bySite[s.site].members {
				f(&fam.members[j])
			}
		case s.record[i] >= 0:
			f(&fam.members[s.record[i]])
		}
	}
}

// stepUp reports whether a step has a live record in either family.
func (fo failover) stepUp(s *step) bool { return fo.stepEligible(s, pass{stage: BelowFloor}) }

// stepIsWhole reports whether a step is live in each of its families, and meets its floor.
func (fo failover) stepIsWhole(s *step) bool {
	return fo.stepEligible(s, pass{stage: Normal, floors: true})
}

// stepEligible reports whether a step has an eligible record in either family.
func (fo failover) stepEligible(s *step, p pass) bool {
	if s.parts != nil {
		return fo.partsSuffice(s, p.floors, func(part *step) bool { return fo.stepEligible(part, p) })
	}
	isSite := s.site != NoSite
	if isSite {
		p.stage = fo.stageAt(fo.in, s.site, p)
		if p.floors && !fo.up(fo.in, s.site, V4, p.stage, nil) {
			return false
		}
	}
	some := false
	whole := true
	fo.eachOf(s, func(x *member) {
		w := fo.eligible(fo.in, x, p.stage)
		some = some || (w == Eligible && p.counts(x))
		whole = whole && w.counts()
	})
	// For a node, the floor is that it works in both families.
	meetsFloor := isSite || whole
	return some && (meetsFloor || !p.floors)
}

// partsSuffice reports whether a step such as a+b has a good part. A whole step needs one for each family that it expects.
func (fo failover) partsSuffice(s *step, whole bool, good func(part *step) bool) bool {
	var served familySet
	for i := range s.parts {
		if good(&s.parts[i]) {
			served |= fo.familiesOf(&s.parts[i])
		}
	}
	lost := func(f Family) bool { return served&f.set() == 0 && fo.expectsFamily(s, f) }
	return served != 0 && (!whole || (!lost(V4) && !lost(V6)))
}

func (r *Rule) stepNamed(name string) int {
	return slices.IndexFunc(r.steps, func(s step) bool { return s.name == name })
}
