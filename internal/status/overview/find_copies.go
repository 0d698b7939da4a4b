package overview

import (
	"slices"

	"geodns/internal/base/problem"
)

// findSavedCopies reports the secondaries' copies that this server has saved. The other problems of those zones follow
// from the same event, and need no message of their own.
func findSavedCopies(s *survey) []finding {
	list := problemIncident(kindCopySaved, "A secondary had other records than the primary.",
		"Possibly. Changes that only the secondary had are not served here.", s.problems.listed(problem.CopySaved))
	if list != nil && savesAllCopies(s) {
		list[0].Explains = []problem.Code{problem.ZoneDiverged, problem.SecondaryAhead, problem.SecondaryDiffers, problem.SecondaryReplaced}
		diverged := setOf(zonesOfProblems(s.problems.listed(problem.ZoneDiverged)))
		if !slices.ContainsFunc(s.problems.listed(problem.FileBroken), func(p problem.Problem) bool { return !p.Held || !diverged[p.Zone] }) {
			list[0].Explains = append(list[0].Explains, problem.FileBroken) // the repairs wait for their confirmation
		}
	}
	return list
}

// savesAllCopies reports whether each zone that a secondary has another version of also has a saved copy. An old file
// must not hide the trouble of another zone.
func savesAllCopies(s *survey) bool {
	saved := setOf(zonesOfProblems(s.problems.listed(problem.CopySaved)))
	troubled := zonesOfProblems(s.problems.listed(problem.ZoneDiverged, problem.SecondaryDiffers, problem.SecondaryAhead))
	return !slices.ContainsFunc(troubled, func(zone string) bool { return !saved[zone] })
}
