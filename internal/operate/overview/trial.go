package overview

import "geodns/internal/server/control"

// The codes of monitor.Trial.Problem.
const (
	codeOnTrial      = "check-on-trial"
	codeTrialExpired = "check-trial-expired"
)

// checkEdits reports the edited checks that no node passes. One commit can edit many, so they are one incident.
func checkEdits(s *survey) []control.Incident {
	problems, affected := s.problems(codeTrialExpired), "Probably. The nodes now count as down."
	if problems == nil {
		problems, affected = s.problems(codeOnTrial), "Not yet. The previous check decides for ten minutes."
	}
	if problems == nil {
		return nil
	}
	p := problems[0]
	fix := todo("Undo the edit on the primary.", sentence(p.Text)+
		" Revert it in the zone file, or find the serial before it for geodns zone rollback:")
	fix.Commands = []string{s.CLI.Command("zone", "history", short(p.Zone))}
	return []control.Incident{{
		Kind: kindCheckEdit, Headline: "An edited check in " + short(p.Zone) + " fails on every node.",
		Advice: []control.Advice{users(affected, ""), fix},
	}}
}
