// Package failoversync owns the rules by which name servers agree on the active step of a failover
// when a policy has failback=manual or role=writable. See docs/fleet.md#failover-across-name-servers.
//
// Invariant: given two decisions, every server keeps the same one. The package does no I/O and
// never reads the clock.
package failoversync

import (
	"cmp"
	"slices"
)

// Decision records which failover step is active. The zero value means that none has been chosen
// yet.
type Decision struct {
	// Commands counts the operator commands so far. Turns counts the automatic failovers since the
	// last command. A change of primary counts as a command, so that the new primary's decision wins. It also
	// counts as a turn unless an operator chose the step, because a decision without turns is taken for an operator's.
	Commands, Turns uint64
	Step            string
	// Forced is true if an operator chose a step that was not up. Automatic failover is suspended
	// until that step has come up.
	Forced bool
	// At is the Unix time of the decision if the policy has failover=manual and has had a command, and otherwise zero.
	// It is never before that of the decision that it replaced, whatever the clocks show.
	At int64
}

// Outranks reports whether d takes precedence over o, comparing At, Commands and then Turns. Ties occur
// when two servers decide independently during a partition, and are broken by step name so that
// all servers agree.
func (d Decision) Outranks(o Decision) bool {
	return cmp.Or(cmp.Compare(d.At, o.At), cmp.Compare(d.Commands, o.Commands), cmp.Compare(d.Turns, o.Turns),
		cmp.Compare(d.Step, o.Step)) > 0
}

// Counted reports whether Commands or Turns is non-zero. Both are zero in a decision that was added
// to the zone by hand.
func (d Decision) Counted() bool { return d.Commands > 0 || d.Turns > 0 }

// Command returns the decision that results from an operator's command.
func (d Decision) Command(step string, forced bool) Decision {
	return Decision{Commands: d.Commands + 1, Step: step, Forced: forced}
}

// Merge returns the decision to keep when another server reports o.
func (d Decision) Merge(o Decision) Decision {
	switch {
	case o.Outranks(d):
		return o
	case !d.Outranks(o):
		d.Forced = d.Forced && o.Forced // cleared once either server has seen the step come up
	}
	return d
}

// Follow returns the decision that a secondary keeps after receiving the primary's. If the result
// outranks published, the secondary must report it to the primary.
func (d Decision) Follow(published Decision, l Link) Decision {
	nothingToKeep := d.Step == "" || !d.Counted()
	setByHand := !published.Counted() && l == Connected
	if nothingToKeep || setByHand {
		return published
	}
	return d.Merge(published)
}

// Link is the state of a server's connection to the primary of a zone.
type Link uint8

// Link states.
const (
	// Primary means that this server is the primary.
	Primary Link = iota
	// Unpublished means that the primary publishes no decision, perhaps because it is not geodns.
	Unpublished
	// Connecting means that the server has just started and is waiting for its peers.
	Connecting
	Connected
	Lost
)

// AcceptsCommands reports whether a server in this link state accepts operator commands.
func (l Link) AcceptsCommands() bool { return l != Connected && l != Connecting }

// StepHealth is the health of a failover step as seen by this server.
type StepHealth uint8

// StepHealth values.
const (
	// Unprobed means that no probe result has arrived yet.
	Unprobed StepHealth = iota
	Down
	// Idle means that the database responds but is not writable.
	Idle
	// Stale means that the health state may be out of date. It applies to a standby that is up but
	// has not been probed since the active step went down. It also applies to an active step
	// that is marked down but is passing probes again, or has not been probed since another server
	// chose it, and to any step that is joining.
	Stale
	// Failing means that a standby is still marked up but failed its latest probe.
	Failing
	Up
)

// Step is the name and health of one failover step.
type Step struct {
	Name   string
	Health StepHealth
}

// Inputs holds the state from which a server chooses the active failover step.
type Inputs struct {
	Steps []Step // failover steps in order of preference
	Link  Link
	// Hearing does not matter to a writer, which the databases choose.
	Hearing Hearing
	// DrainedEarlier is true if the active step works, and is out because of a drain that is not being ordered just now.
	DrainedEarlier bool
	// LeadSelf is true if the policy has lead=self, and Writer is true if it uses role=writable.
	LeadSelf, Writer bool
	// Waited means that the wait for the first probe results has timed out.
	Waited bool
	// Returning is true for a short time after all steps were down. It prevents failover to a
	// standby that merely recovered a little sooner than the active step.
	Returning bool
}

// Leads reports whether this server may fail over automatically.
func (o *Inputs) Leads() bool {
	switch {
	case o.IsOutnumbered():
		return false
	case !o.Writer && o.Hearing.ReplacesPrimary(o.Link):
		return !o.DrainedEarlier // a secondary's drain may be local, or cancelled long ago
	case o.Link == Lost:
		return o.LeadSelf || o.Writer
	}
	return o.Link == Primary || o.Link == Unpublished
}

// IsOutnumbered reports whether this server hears too few sites to fail over.
func (o *Inputs) IsOutnumbered() bool { return !o.Writer && o.Hearing.IsMinority() }

// Gone reports whether all failover steps are known to be down or failing.
func (o *Inputs) Gone() bool {
	return !slices.ContainsFunc(o.Steps, func(s Step) bool { return s.Health != Down && s.Health != Failing })
}

// Next re-evaluates d against the current inputs. It keeps the active step unless there is a
// reason to switch.
func (d Decision) Next(o *Inputs) Decision {
	serves := o.health(d.Step)
	if serves == Up {
		d.Forced = false
	}
	step := ""
	switch {
	case !o.Leads(): // the primary decides
	case o.Returning && serves == Down && d.Step != "": // the active step still has time to return
	case o.Writer:
		step = o.writer()
	case d.Step == "" || (serves == Down && !d.Forced):
		step = o.First()
	}
	return d.Move(cmp.Or(step, d.Step), o.Link)
}

// Move returns the decision for an automatic failover to step. A secondary whose primary has
// published no decision leaves Turns at zero, so that the primary's first decision wins. Once
// either counter is non-zero, Turns is always incremented, because other servers may still hold d.
func (d Decision) Move(step string, l Link) Decision {
	if step == d.Step {
		return d
	}
	if l != Unpublished || d.Counted() {
		d.Turns++
	}
	return Decision{Commands: d.Commands, Turns: d.Turns, Step: step}
}

// health returns the health of a failover step, or Down if the step was removed from the zone.
func (o *Inputs) health(step string) StepHealth {
	for i := range o.Steps {
		if o.Steps[i].Name == step {
			return o.Steps[i].Health
		}
	}
	return Down
}

// pending reports whether a probe result for the step must be awaited.
func (o *Inputs) pending(s Step) bool {
	return s.Health == Stale || (s.Health == Unprobed && !o.Waited)
}

// First returns the first failover step that is up. It returns "" if there is none, or if the
// health of a preferred step is still unknown.
func (o *Inputs) First() string {
	for _, s := range o.Steps {
		if s.Health == Up {
			return s.Name
		}
		if o.pending(s) {
			break
		}
	}
	return ""
}

// writer returns the only writable failover step. It returns "" if there is not exactly one, or
// if probe results are pending.
func (o *Inputs) writer() string {
	one := ""
	for _, s := range o.Steps {
		if o.pending(s) || (s.Health == Up && one != "") {
			return ""
		}
		if s.Health == Up {
			one = s.Name
		}
	}
	return one
}
