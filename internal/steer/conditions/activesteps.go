package conditions

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// ActiveStep is a failover and its active step.
type ActiveStep struct {
	// Zone and Owner are in presentation form, with trailing dots. Types lists the steered types as
	// in type=, such as "A,AAAA".
	Zone, Owner, Types string
	steer.FailoverState
	Rule *steer.Rule
	// StandIns holds, by address family, the step that answers in place of the active one, or "". Only UrgentSteps sets it.
	StandIns [steer.V6 + 1]string

	program *steer.LiveProgram
}

func (s *ActiveStep) findStandIns(v *health.Verdicts, c *steer.Chooser) {
	m := &steer.Inputs{LiveProgram: s.program, Verdicts: v, NoClient: true}
	for _, t := range s.Rule.TypeList() {
		if f, isAddress := steer.FamilyOf(t); isAddress {
			s.StandIns[f] = report.StandInNow(m, s.Rule, f, c)
		}
	}
}

func activeStep(apex wire.Domain, b *steer.LiveProgram, r *steer.Rule) ActiveStep {
	return ActiveStep{
		Zone: apex.String(), Owner: ownerOf(apex, r), Types: r.Types().String(),
		FailoverState: b.ActiveStep(r), Rule: r, program: b,
	}
}

// urgency orders failovers: those with an alarm, then those whose step is not up, then those not
// on their preferred step.
func urgency(s *steer.FailoverState) int {
	switch {
	case !s.Alarm.IsZero():
		return 0
	case s.Held:
		return 1
	case !s.First:
		return 2
	}
	return 3
}

// UrgentSteps returns the active steps of up to limit failovers, most urgent first, and the number
// of all served failovers.
func (k *SnapshotKeeper) UrgentSteps(limit int) (list []ActiveStep, all int) {
	var last ActiveStep // once the list is full, failovers that sort after this one are skipped
	trim := func() {
		slices.SortFunc(list, func(a, b ActiveStep) int {
			return cmp.Or(urgency(&a.FailoverState)-urgency(&b.FailoverState),
				comparePairs(a.Zone, a.Owner, b.Zone, b.Owner), strings.Compare(a.Types, b.Types))
		})
		if len(list) > limit {
			last = list[limit]
			list = list[:limit]
		}
	}
	snap := k.served.Load()
	for s := range snap.Zones.Each {
		if s.Steering == nil {
			continue
		}
		for i, state := range s.Steering.States.All {
			if state.Serves() == (steer.FailoverState{}) {
				continue
			}
			all++
			// Describing a failover is costly, so skip those that cannot make the list.
			if last.Rule != nil && sortsAfter(&state.FailoverState, s.Domain(), &last) {
				continue
			}
			list = append(list, activeStep(s.Domain(), s.Steering, s.Steering.Rule(i)))
			if len(list)/2 >= limit { // sort only when the list has doubled
				trim()
			}
		}
	}
	trim()
	c := steer.NewChooser()
	for i := range list {
		list[i].findStandIns(snap.Verdicts, c)
	}
	return list, all
}

// sortsAfter reports whether a failover's urgency and zone alone put it after other in UrgentSteps.
func sortsAfter(s *steer.FailoverState, apex wire.Domain, other *ActiveStep) bool {
	return cmp.Or(urgency(s)-urgency(&other.FailoverState), strings.Compare(apex.String(), other.Zone)) > 0
}

func fullName(apex wire.Domain, owner []byte) string {
	return wire.NameString(slices.Concat(owner, []byte(apex)))
}

func ownerOf(apex wire.Domain, r *steer.Rule) string { return fullName(apex, r.Owner) }

// PreviousPolicies returns a function that looks up the previous policies of an owner (relative to the
// apex). They come from the most recently served version or from the store.
func (k *SnapshotKeeper) PreviousPolicies(apex wire.Domain) func(owner []byte) []steer.FallbackPolicy {
	x := k.readZoneState(apex)
	stored := map[string][]steer.FallbackPolicy{}
	for _, state := range x.states {
		if owner, f := state.Former(); f.Text != "" {
			stored[owner] = append(stored[owner], f)
		}
	}
	return func(owner []byte) []steer.FallbackPolicy {
		return append(x.program.FallbackPolicies(owner), stored[string(owner)]...)
	}
}

// ForgetSteps drops the state of a zone that was permanently removed.
func (k *SnapshotKeeper) ForgetSteps(apex wire.Domain) {
	k.replace(func(n *change) bool {
		k.dropAway(apex)
		k.Pending.set(true)
		return false
	})
}

// turn is a change in a rule's state. Either state may be nil.
type turn struct {
	apex    wire.Domain
	was, is *steer.RuleState
}

// ruleID identifies a rule across all zones.
type ruleID struct {
	apex  wire.Domain
	owner string
	types steer.TypeSet
}

// noteTurn queues a change for logging and reports whether other servers need to know about it.
func (k *SnapshotKeeper) noteTurn(t turn) bool {
	was, is := t.was.Serves(), t.is.Serves()
	if was == is {
		return false
	}
	owner, types := cmp.Or(t.is, t.was).Of()
	id := ruleID{t.apex, string(owner), types}
	if before, ok := k.unlogged[id]; ok {
		t.was = before.was
	}
	k.unlogged[id] = t
	return !was.SameDecision(&is) || (unreported(&is) && !unreported(&was))
}

// logTurn logs a move to another step, and any change of the writer alarm.
func (k *SnapshotKeeper) logTurn(id ruleID, t turn) {
	was, s := t.was.Serves(), t.is.Serves()
	log := k.o.Log
	name := fullName(t.apex, []byte(id.owner))
	about := []any{"name", name, "zone", t.apex.String(), "type", id.types.String()}
	if t.is == nil {
		if !was.Alarm.IsZero() {
			log.With("event", "writer-alarm-ended").Info("writer alarm cleared: the failover no longer exists", about...)
		}
		return
	}
	if moved(&was, &s) {
		attrs := append(slices.Clone(about), "from", was.Step, "to", s.Step, "by", cmp.Or(s.By, "verdict"))
		if s.Reason != "" {
			attrs = append(attrs, "reason", s.Reason)
		}
		if s.Server != "" {
			attrs = append(attrs, "server", s.Server)
		}
		log.With("event", "failover-moved").Warn("failover switched to another choice", attrs...)
		// A secondary that only followed its primary had no decision of its own to lose.
		decidedHere := was.Server == "" && (was.Ahead || !was.Copy)
		if s.Server != "" && decidedHere {
			k.logOverruled(t.apex.String(), name, &was, &s)
		}
	}
	about = append(about, "writers", strings.ReplaceAll(s.Writers, ",", " "), "answered", s.Step)
	switch {
	case !s.Alarm.IsZero() && (was.Alarm.IsZero() || was.Writers != s.Writers):
		log.With("event", "writer-alarm-raised").Error(alarmText(&s), about...)
	case s.Alarm.IsZero() && !was.Alarm.IsZero():
		log.With("event", "writer-alarm-ended").Warn("writer alarm cleared: exactly one node is writable again", about...)
	}
}

// moved reports whether a failover has switched from one step to another.
func moved(was, is *steer.FailoverState) bool {
	if was.Step == "" || was.Step == is.Step {
		return false
	}
	sameStart := !is.Since.IsZero() && is.Since.Equal(was.Since)
	sameCounts := is.Commands == was.Commands && is.Turns == was.Turns
	renamed := sameStart && sameCounts && is.Server == was.Server
	undecided := is.Step == "" && is.Since.IsZero() && !is.Role // the choice waits for an ALIAS target
	return !renamed && !undecided
}

// alarmText describes a writer alarm and its effect on answers.
func alarmText(s *steer.FailoverState) string {
	what := "no node is writable"
	if s.Writers != "" {
		what = "several nodes are writable"
	}
	switch {
	case s.Step != "":
		return what + ": queries still get the previous writer; make exactly one node writable"
	case s.Writers == "":
		return what +
			" and no previous writer is known: queries get SERVFAIL, or the first choice while its role is unknown; " +
			"make exactly one node writable"
	}
	return what +
		" and no previous writer is known: queries get the first choice if it is writable, otherwise SERVFAIL; " +
		"make exactly one node writable"
}
