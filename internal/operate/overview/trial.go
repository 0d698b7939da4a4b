package overview

import "geodns/internal/base/problem"

// findCheckEdits reports the edited checks that no node passes. One commit can edit many, so they are one incident.
func findCheckEdits(s *survey, code problem.Code) []finding {
	problems, affected := s.problems.listed(code), "Not yet. The previous check decides for ten minutes."
	if len(problems) == 0 {
		return nil
	}
	if code == problem.CheckTrialExpired {
		affected = "Probably. The nodes now count as down."
	}
	list := problemIncident(kindCheckEdit, "An edited check in "+short(problems[0].Zone)+" fails on every node.", affected, problems)
	list[0].onlyNonCritical = s.areNonCritical(zonesOfProblems(problems)...)
	return list
}
