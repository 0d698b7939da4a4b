package zonedir

import (
	"errors"
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
)

// Rule names for problems with merging a zone file and dynamic updates.
const (
	RuleConflict = "update-conflict"
	RuleMerged   = "steering"
)

// RuleVersion is the rule for a valid file whose zone cannot be published, for example without its keys.
const RuleVersion = "version"

// The rules for a valid file that the state of this server keeps out of service.
const (
	RuleSerial    = "serial"
	RuleSecondary = "secondary"
)

// The message and remedy for a zone file that the configuration overrides.
const (
	NotUsed       = "the zone is configured as a secondary or catalog zone, so this file is not used"
	NotUsedRemedy = "remove either the file or the zone's entry in the configuration"
	// ConflictAdvice leads to the reload that ends a RuleConflict.
	ConflictAdvice = "delete the conflicting records with a dynamic update, then run"
)

// Change returns the change that publishes the zone in r.
func (r *Result) Change() publish.Change {
	return publish.Change{
		Apex: r.Apex, Zone: r.Zone, Steering: r.Steering, FileHash: r.Source, By: r.Name, Vacant: r.Zone == nil && !r.Gone,
		Uncommitted: r.Uncommitted, Awaited: r.Awaited, WasMissing: r.WasMissing, Reapply: r.Reapply, Respelled: r.Stats.Respelled > 0,
		Gate: r.Gate,
	}
}

// Check adds to each result what p finds in it, and refuses the zones that p would not publish.
func Check(p *publish.Publisher, list []*Result, rest publish.Rest) []publish.Checked {
	changes := make([]publish.Change, len(list))
	for i, r := range list {
		changes[i] = publish.Change{
			Apex: r.Apex, Zone: r.Zone, FileHash: r.Source, By: r.Name, Reapply: r.Reapply, Respelled: r.Stats.Respelled > 0,
			Awaited: r.Awaited, WasMissing: r.WasMissing, Gate: r.Gate,
		}
	}
	checked := p.Check(changes, rest)
	for i := range checked {
		list[i].judge(&checked[i])
	}
	return checked
}

func (r *Result) judge(c *publish.Checked) {
	for _, conflict := range c.Conflicts {
		r.Warn(RuleConflict, "records in the file are ignored because they conflict with dynamic updates: "+conflict.Error(),
			ConflictAdvice+" geodns reload")
	}
	var serial *publish.SerialError
	var steering *publish.SteeringError
	switch {
	case errors.As(c.Err, &serial):
		r.Refuse(RuleSerial, serial.Error(), serial.Remedy())
	case errors.As(c.Err, &steering) && publish.Failure(c.Problems) == nil:
		r.Refuse(RuleMerged, "the zone has a steering error after merging dynamic updates: "+steering.Problem.Error(),
			"fix the zone file, or fix the error with a dynamic update and then run geodns reload")
	case c.Err != nil && steering == nil:
		r.Refuse(RuleVersion, c.Err.Error(), "")
	default:
		for i := range c.Problems {
			p := &c.Problems[i]
			r.Findings = append(r.Findings, r.Places.Finding(p))
			if with := steer.WithOf(p.Data, []byte(r.Apex)); with != "" && with != r.Apex &&
				lacksDeclaration(p) && !slices.Contains(r.Needs, with) {
				r.Needs = append(r.Needs, with)
			}
		}
		r.Steering, r.Served = c.Steering, c.Served
		r.reviewed = c.Reviewed
		r.others = c.Others
		if r.Risk, _ = errors.AsType[*publish.RiskError](c.Risk); r.Risk != nil {
			r.Needs = append(r.Needs, r.Risk.Awaits...)
		}
		if publish.Failure(c.Problems) != nil {
			r.Zone = nil
		}
	}
}

// lacksDeclaration reports whether a new version of the with= zone may cure a problem.
func lacksDeclaration(p *steer.Problem) bool {
	switch p.Rule {
	case steer.RuleWith, steer.RuleSiteUnknown, steer.RuleStepUnknown, steer.RuleCheckUnknown, steer.RuleNodeUnknown, steer.RuleMapUnknown:
		return true
	}
	return false
}

// IsFaulty reports whether the file is refused for a mistake that its author must correct.
func (r *Result) IsFaulty() bool {
	if r.isWaiting() {
		return false
	}
	if r.Held {
		return r.Risk != nil && r.Risk.Faulty
	}
	rule := first(r.Findings).Rule
	return r.Broken() && rule != RuleSerial && rule != RuleSecondary
}

// isWaiting reports whether a refused file needs nothing but the held change of another zone.
func (r *Result) isWaiting() bool {
	return r.onlyWaits || r.hasOnlyWaitingRisk()
}

func (r *Result) hasOnlyWaitingRisk() bool { return r.Risk.OnlyWaits() && !r.Shrunk }

// Confirm returns the command that applies a held change. A change that waits for a removal would do harm without it.
func (r *Result) Confirm() string {
	if r.hasOnlyWaitingRisk() && r.Risk.Wait.IsForRemoval {
		return publish.ConfirmCommand(r.Risk.Wait.Zone.String())
	}
	return publish.ConfirmCommand(r.Apex.String())
}

// Refuse rejects the zone in r and records the reason.
func (r *Result) Refuse(rule, message, remedy string) {
	r.problem(rule, message, remedy)
	r.Zone, r.Steering = nil, nil
}

// Warn adds a warning about the file as a whole.
func (r *Result) Warn(rule, message, remedy string) {
	r.Findings = append(r.Findings,
		zonefile.Finding{Pos: r.start(), Severity: zonefile.Warning, Rule: rule, Message: message, Remedy: remedy})
}

// RiskIneffective adds the first of r.Ineffective to the Risk of a file that the Judge has reviewed.
func (r *Result) RiskIneffective(w problem.Workflow) {
	if !r.reviewed || len(r.Ineffective) == 0 {
		return
	}
	if r.Risk == nil || r.Risk.OnlyWaits() {
		r.Risk = &publish.RiskError{Summary: riskychange.FailsCheck, Remedy: publish.FileRemedy(w, r.Apex)}
	}
	r.Risk.Faulty = true
	r.Risk.AddEffect(riskychange.FailsCheck + ": " + r.Ineffective[0].Message)
}
