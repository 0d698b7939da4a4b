package overview

import (
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// checkEdits reports the edited checks that no node passes. One commit can edit many, so they are one incident.
func checkEdits(s *survey, code problem.Code) []control.Incident {
	problems, affected := s.problems(code), "Not yet. The previous check decides for ten minutes."
	if len(problems) == 0 {
		return nil
	}
	if code == problem.CheckTrialExpired {
		affected = "Probably. The nodes now count as down."
	}
	list := problemIncident(kindCheckEdit, "An edited check in "+short(problems[0].Zone)+" fails on every node.", affected, problems)
	list[0].Level = s.capForAll(zonesOfProblems(problems))
	return list
}
