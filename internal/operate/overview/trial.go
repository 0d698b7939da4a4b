package overview

import "geodns/internal/server/control"

// The codes of monitor.Trial.Problem.
const (
	codeOnTrial      = "check-on-trial"
	codeTrialExpired = "check-trial-expired"
)

// checkEdits reports the edited checks that no node passes. One commit can edit many, so they are one incident.
func checkEdits(s *survey, code string) []control.Incident {
	problems, affected := s.problems(code), "Not yet. The previous check decides for ten minutes."
	if len(problems) == 0 {
		return nil
	}
	if code == codeTrialExpired {
		affected = "Probably. The nodes now count as down."
	}
	return problemIncident(kindCheckEdit, "An edited check in "+short(problems[0].Zone)+" fails on every node.", affected, problems)
}
