package metrics

import "geodns/internal/base/problem"

var delegationProblemsDesc = desc("delegation_problems", "Faults of delegations, by their code in geodns status.", "problem")

func delegationMetrics(s sink, problems []problem.Problem) {
	s.gauges(delegationProblemsDesc, countByCode(problem.OfDelegation.Codes(), problems))
}
