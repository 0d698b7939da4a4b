package steer

import (
	"fmt"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file evaluates geodns failback. It is not on the query path.

// Refusal is the reason why a command was refused.
type Refusal struct {
	Text string
	// Forcible is set if --force overrides the refusal.
	Forcible bool
	// AtPrimary is set if the command must be run on the primary.
	AtPrimary bool
}

// Failback evaluates a command to activate the named step, or the first step that is up if no name
// is given. It returns the FailoverState to pass to Rule.AfterCommand, or an error if the step does not exist.
func (lp *LiveProgram) Failback(v *health.Verdicts, r *Rule, to string, force bool) (s FailoverState, no *Refusal, err error) {
	in := &Inputs{LiveProgram: lp, Verdicts: v}
	step := 0
	if to != "" {
		if step = r.stepNamed(to); step < 0 {
			return s, nil, fmt.Errorf("%s is not a choice in order=%s", to, strings.Join(r.Order(), ","))
		}
	} else if first := r.under(in).firstUp(); first >= 0 {
		step = first
	}
	s = FailoverState{Step: r.steps[step].name, By: ByCommand}
	if r.needsWriter != nil {
		no = r.under(in).refuseWriter(step)
	} else {
		no = r.under(in).refuseStep(step)
	}
	if no != nil && no.Forcible && force {
		no = nil
		// A writer is never held by force: the failover must keep following the writable node.
		if r.needsWriter == nil {
			s.By = ByForce
		}
	}
	if _, link := r.under(in).published(); r.Shared() && !link.AcceptsCommands() {
		no = &Refusal{Text: "this server follows the zone's primary, which is reachable; run geodns failback there", AtPrimary: true}
	}
	return s, no, nil
}

// Standby returns the first step that is up, apart from the active one, or "".
func (in *Inputs) Standby(r *Rule) string {
	for i := range r.steps {
		if i != r.active(in) && r.under(in).isUp(i) {
			return r.steps[i].name
		}
	}
	return ""
}

// WhyNotUp returns the reason that a step, by its index in order=, is not up.
func (in *Inputs) WhyNotUp(r *Rule, step int) string { return r.under(in).why(&r.steps[step]) }

// refuseStep returns the reason not to activate a step, or nil.
func (fo failover) refuseStep(step int) *Refusal {
	name := fo.steps[step].name
	if !fo.isUp(step) {
		s := &fo.steps[step]
		text := name + " is " + fo.why(s)
		if fo.stepEligible(s, pass{stage: Reached}) && !fo.stepEligible(s, pass{stage: PartlyLive}) {
			text += ", but some probes pass, so wait until geodns status shows it as up"
		}
		return &Refusal{Text: text, Forcible: true}
	}
	if first := fo.firstUp(); first < step && fo.Spec.Failback.Mode == steertxt.FailbackAuto {
		return &Refusal{
			Text: fmt.Sprintf("%s is up and is preferred over %s, so failback=auto would switch back immediately; "+
				"drain the preferred choice, or set failback=manual in the zone", fo.steps[first].name, name),
		}
	}
	return nil
}

// why returns the reason that a step is not up.
func (fo failover) why(s *step) string {
	var drained, down bool
	none := true
	fo.eachOf(s, func(x *member) {
		w := fo.eligible(fo.in, x, Normal)
		drained = drained || w == Drained
		down = down || w == Down
		none = false
	})
	switch {
	case none:
		return "without records"
	case fo.in.avoidsFlaky(fo.Rule) && fo.stepIsWhole(s):
		return "flaky"
	case fo.stepUp(s) && fo.hasFloor():
		return "below its minimum of live nodes (floor=), or up in only one address family"
	case fo.stepUp(s):
		return "up in only one address family"
	case down:
		return "down"
	case drained:
		return "drained"
	}
	return "not known to be up"
}

// refuseWriter returns the reason not to treat a step as the writer, or nil. DNS cannot fence a
// node, so no command overrides a known sole writer.
func (fo failover) refuseWriter(step int) *Refusal {
	name := fo.steps[step].name
	names, open, _ := fo.writers()
	switch {
	case slices.Equal(open, []int{step}):
		return nil
	case len(open) == 1:
		return &Refusal{
			Text: fmt.Sprintf("%s is the writable node, not %s; promote %s in the database and DNS answers will follow automatically",
				fo.steps[open[0]].name, name, name),
		}
	case len(names) > 1:
		return &Refusal{
			Text: fmt.Sprintf("%s are writable at the same time (split brain); make all but one read-only",
				strings.Join(names, " and ")),
			Forcible: true,
		}
	case len(names) == 1:
		return &Refusal{Text: names[0] + " is writable but drained; undrain it, or promote another node", Forcible: true}
	}
	return &Refusal{Text: "no node is writable; promote one in the database", Forcible: true}
}
