package overview

import (
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// A primary that was stopped on purpose is no fault during the quiet minutes. This file says what waits for it meanwhile.

// isPrimaryStopped reports whether a quiet stop explains why there is no primary.
func (fv *fleetView) isPrimaryStopped() bool {
	return fv.Status.Role != nil && fv.wasStopped(fv.Status.Role.Primary)
}

// describeAbsence returns the words that follow the name of a primary that is not heard.
func (fv *fleetView) describeAbsence() string {
	if fv.isPrimaryStopped() {
		return " was stopped"
	}
	return " is silent"
}

// accountForStoppedPrimary lets the stop stand in for the incident of a lost primary.
func accountForStoppedPrimary(s *survey, list []finding) {
	if !s.fleet.isPrimaryStopped() {
		return
	}
	primary := s.Status.Role.Primary
	waitsForPrimary := func(n *name) bool {
		return isStuck(n) && n.inputs.ActiveStep(n.rule).Follows && n.inputs.Copy && !isOutnumbered(n)
	}
	waiting := setOf(distinct(where(s.names, waitsForPrimary)))
	reason := "The failover waits for the primary " + primary + ", which was stopped."
	for i := range list {
		switch x := &list[i]; {
		case x.Kind == kindStopped:
			x.Headline = sentences(x.Headline, describeWait(s.Status.Role))
			x.Hides = append(x.Hides, hiddenBy(s, &control.Incident{Kind: kindPrimary, Subjects: []string{primary}})...)
			isAbsent := func(code problem.Code) bool { return s.problems.listed(code) == nil }
			x.Explains = append(x.Explains, slices.DeleteFunc(staleCodes(), isAbsent)...)
		case x.Kind == kindNameDown && slices.ContainsFunc(x.Subjects, func(name string) bool { return waiting[name] }):
			x.extendHeadline(reason)
		case x.Kind == kindSiteDown && x.Brief.Headline != "" && slices.ContainsFunc(x.impact.dead, waitsForPrimary):
			x.extendBrief(reason) // its message stands in for that about the names
			x.namesStoppedPrimary = true
		}
	}
}

func describeWait(r *control.Role) string {
	if r.Takeover != nil {
		return "Changes wait until another server has replaced " + r.Primary + " as the primary."
	}
	return "Changes wait for " + r.Primary + ", because it is the primary."
}
