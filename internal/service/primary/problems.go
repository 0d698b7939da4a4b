package primary

import (
	"slices"
	"time"

	"geodns/internal/base/problem"
)

// Problems lists diverged zones and an outdated catalog. Its warnings are about changes that do not reach the
// secondaries or come back from them.
func (pr *Primary) Problems(scope problem.Scope) []problem.Problem {
	list := pr.divergedProblems()
	if p := pr.Catalog.held.Load(); p != nil {
		list = append(list, *p)
	}
	if scope == problem.OnlyUnready {
		return slices.DeleteFunc(list, func(p problem.Problem) bool { return p.StaysReady })
	}
	return slices.Concat(list, pr.withheldProblems(), pr.unnotifiedWarning(), pr.ungrantedDecisions(), pr.aheadWarnings(time.Now()),
		pr.abandonedWarnings(), pr.equalSerialWarnings(), pr.savedWarnings())
}
