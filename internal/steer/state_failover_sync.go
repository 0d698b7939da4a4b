package steer

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/failoversync"
)

// Name servers exchange decisions as TXT records below _state. Primaries send them in the zone, and
// secondaries in reports.

const (
	// StateLabel is the label of the subtree that holds drains and decisions.
	StateLabel = "\x06_state"
	// StateTTL is the TTL of _state records, in seconds. They are never cached.
	StateTTL = 60
	// maxLead limits how far a reported Commands or Turns value may exceed the local one. Otherwise
	// one report could max out a counter, and no command could outrank it.
	maxLead = 1 << 20
	// unnamedPrimary stands for the author of a published decision that names none.
	unnamedPrimary = "the primary"
)

// Shared reports whether the rule is a failover that all name servers must agree on.
func (r *Rule) Shared() bool {
	return r.FailsOver() && (r.needsWriter != nil || r.Spec.Failback.Mode == steertxt.FailbackManual)
}

// HasDecisions reports whether the zone contains decisions from its primary.
func (p *Program) HasDecisions() bool { return len(p.active) > 0 }

func (s *FailoverState) decision() failoversync.Decision {
	d := failoversync.Decision{Commands: s.Commands, Turns: s.Turns, Step: s.Step, Forced: s.By == ByForce}
	// A server that was cut off or rebuilt has missed commands, so its count cannot show that its own is the latest.
	if s.ByHand && s.Commands > 0 {
		d.At = max(s.Since.Unix(), 0)
	}
	return d
}

// moved reports whether the shared decision has changed since the initial one.
func (s *FailoverState) moved() bool { return s.Commands > 0 || s.Turns > 1 }

// SameDecision reports whether s and o represent the same failover decision.
func (s *FailoverState) SameDecision(o *FailoverState) bool { return s.decision() == o.decision() }

// Outranks reports whether the decision of s wins against that of o.
func (s *FailoverState) Outranks(o *FailoverState) bool { return s.decision().Outranks(o.decision()) }

// Record returns the decision as a _state record for owner, or false if there is none to share.
// self is this server's name. types may be 0 if the owner has only one failover.
func (s *FailoverState) Record(apex wire.Domain, owner []byte, types TypeSet, self string) (wire.RR, bool) {
	st := steertxt.State{Active: s.Step, Types: types.Addresses(), Commands: s.Commands, Turns: s.Turns, Force: s.By == ByForce}
	// Omit the details of the initial decision. A server without a store repeats it on every start,
	// and the record must not change under the same serial.
	if s.moved() {
		st.By = cmp.Or(s.Server, self)
		st.Since = s.Since
		st.Reason = strings.TrimSpace(s.Reason)
	}
	rr := wire.RR{
		Owner: slices.Concat(owner, []byte(StateLabel), []byte(apex)), Type: wire.TypeTXT, TTL: StateTTL, Data: wire.AppendText(nil, st.String()),
	}
	return rr, s.Step != "" && s.decision().Counted() && len(rr.Owner) <= wire.MaxName
}

// Decisions holds the _state records that name an active step, by steered owner.
type Decisions map[string][]steertxt.State

// For returns the decision for a rule. Step is empty if none is usable. from is the server name to
// use if the record has none.
func (d Decisions) For(r *Rule, from string) FailoverState {
	for _, c := range d[string(r.Owner)] {
		forOtherTypes := c.Types != nil && !slices.ContainsFunc(c.Types, r.Steers)
		if r.stepNamed(c.Active) < 0 || forOtherTypes {
			continue
		}
		s := FailoverState{
			Step: c.Active, Since: c.Since, Reason: c.Reason, Server: cmp.Or(c.By, from), Commands: c.Commands, Turns: c.Turns,
			ByHand: r.Spec.ByHand,
		}
		if c.Force {
			s.By = ByForce
		} else if c.Commands > 0 && c.Turns == 0 {
			s.By = ByCommand
		}
		return s
	}
	return FailoverState{}
}

// published returns the primary's failover decision, from the transferred zone or an announcement, and the state
// of the link to the primary for this rule.
func (fo failover) published() (FailoverState, failoversync.Link) {
	if !fo.in.Copy {
		return FailoverState{}, fo.in.Link
	}
	inZone := fo.in.active.For(fo.Rule, unnamedPrimary)
	if inZone.Step == "" {
		return FailoverState{}, failoversync.Unpublished
	}
	announced := fo.in.Announced.For(fo.Rule, unnamedPrimary)
	if announced.Step == "" || inZone.decision().Outranks(announced.decision()) {
		return inZone, fo.in.Link
	}
	return announced, fo.in.Link
}

// follow merges the primary's decision on a secondary. When a secondary is promoted to primary,
// that ranks like an operator's command, except with failover=manual.
func (fo failover) follow(x *failoverMemory, at time.Time) {
	published, link := fo.published()
	switch d := x.decision(); {
	case published.Step != "":
		x.adopt(d.Follow(published.decision(), link), &published, at)
	case fo.in.Copy || x.Step == "":
		// The primary has published nothing, or this is the primary and has chosen no step yet.
	case x.ByHand:
		fo.outrankNewcomers(x)
	case x.Copy:
		// This server was a secondary at the last evaluation.
		x.countPromotion()
	case !d.Counted():
		// The failover has just become shared.
		x.Turns = fo.initialTurns(x.Step)
	}
	x.Copy = fo.in.Copy
	x.Link = link
	x.Ahead = published.Step != "" && x.decision().Outranks(published.decision())
}

// initialTurns counts the first choice, and one more switch unless the step is the first.
func (r *Rule) initialTurns(step string) uint64 { return uint64(1 + min(r.stepNamed(step), 1)) }

// countPromotion makes a new primary's decision outrank the former primary's. It keeps who chose the step, and why.
func (x *failoverMemory) countPromotion() {
	x.Commands++
	x.Turns = 0
	if x.By == "" {
		x.Turns = 1 // the other servers take a decision without turns for an operator's
	}
	if x.Server == unnamedPrimary {
		x.Server = ""
	}
}

// rank sets the precedence counters (Commands and Turns) for the switch that this server is about
// to make.
func (fo failover) rank(x *failoverMemory, next failoversync.Decision) {
	switch {
	case x.Link == failoversync.Unpublished && len(fo.in.active[string(fo.Owner)]) > 0:
		// The primary published a step that is unknown here. Reset the counters so that the
		// primary's next decision wins.
		next = failoversync.Decision{}
	case x.Link == failoversync.Lost && !x.decision().Counted():
		next.Turns += 2 // take precedence over a newly upgraded primary's initial decision; see failover.follow
	}
	x.Commands = next.Commands
	x.Turns = next.Turns
	x.Ahead = x.Link == failoversync.Lost || x.Link == failoversync.Connected
}

// adopt adopts d, the result of merging the local decision with another server's.
func (x *failoverMemory) adopt(d failoversync.Decision, other *FailoverState, at time.Time) {
	if d.Step == x.Step && d.Commands == x.Commands && d.Turns == x.Turns && d.At == x.decision().At {
		if x.By == ByForce && !d.Forced {
			x.By = ByCommand
		}
		return
	}
	if d.Step != x.Step {
		x.Since = at
		x.DownSince = time.Time{}
	}
	x.Step = d.Step
	x.Commands = d.Commands
	x.Turns = d.Turns
	x.adopted = at
	x.Since = cmp.Or(other.Since, x.Since)
	if x.decision().At != d.At {
		x.Since = other.Since // a record without a time must not be outranked by its own copy
	}
	x.By = other.By
	x.Reason = other.Reason
	x.Server = other.Server
}

// Merged returns a failover's state after merging a decision reported by a secondary.
func (r *Rule) Merged(was *RuleState, reported FailoverState, at time.Time) (*RuleState, error) {
	x := *cmp.Or(was, &RuleState{types: r.Types(), owner: r.Owner})
	if reported.Commands > x.Commands+maxLead || reported.Turns > x.Turns+maxLead {
		return nil, errors.New("the failover decision counters are implausibly high")
	}
	x.ByHand = r.Spec.ByHand // a stored state lacks the field
	reported.ByHand = r.Spec.ByHand
	// Ignore an equal decision. A forced step that is up for a secondary may still be down for this
	// server.
	if reported.decision().Outranks(x.decision()) {
		x.adopt(reported.decision(), &reported, at)
	}
	return &x, nil
}

// Yielded returns a failover's state after a secondary has dropped its decision in favour of the
// primary's.
func (lp *LiveProgram) Yielded(r *Rule, at time.Time) *RuleState {
	x := *lp.States.At(r.Number)
	if published, _ := r.under(&Inputs{LiveProgram: lp}).published(); published.Step != "" {
		x.adopt(published.decision(), &published, at)
	}
	x.Ahead = false
	return &x
}

// IsHeldBack reports whether this server hears too few sites to move the failover, and follows no primary that could.
func (s *FailoverState) IsHeldBack() bool { return s.Outnumbered && s.Link.AcceptsCommands() }

// Unsettled reports whether a shared failover on a secondary needs to contact the primary, because
// the active step is not up or a local decision has yet to be reported.
func (x *RuleState) Unsettled() bool {
	return x != nil && x.Copy && (!x.DownSince.IsZero() || x.Ahead)
}
