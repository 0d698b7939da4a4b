package metrics

import (
	"geodns/internal/base/plain"
	"geodns/internal/server/control"
)

var (
	termDesc         = desc("primary_term", "The term of the primary of fleet.servers; 0 until the first geodns promote.", "primary")
	isPrimaryDesc    = desc("is_primary", "1 if this server is the primary of fleet.servers.")
	roleProblemsDesc = desc("role_problems", "Problems of a server in fleet.servers, by their code in geodns status.", "problem")
	pullFailingDesc  = desc("pull_failing", "1 if the last geodns pull failed.")
)

// roleMetrics exports nothing without fleet.servers.
func roleMetrics(s sink, r *control.Role, problems []plain.Problem) {
	if r == nil {
		return
	}
	s.gauge(termDesc, float64(r.Term), r.Primary)
	s.gauge(isPrimaryDesc, boolValue(r.Primary == r.Self))
	byCode := counts{
		control.CodeNoPrimary: 0, control.CodePrimarySilent: 0, control.CodePrimaryCutOff: 0, control.CodePrimaryWaiting: 0,
		control.CodeExported: 0, control.CodeDrainsEnded: 0, control.CodeCheckoutDiffers: 0, control.CodeKeysNotCopied: 0,
		control.CodeKeysLeft: 0, control.CodeFileHeld: 0, control.CodeMemberDrifted: 0, control.CodeMemberPullFailed: 0,
		control.CodeMemberExported: 0, control.CodePrimaryDamaged: 0,
	}
	for _, p := range problems {
		byCode[p.Code]++
	}
	s.gauges(roleProblemsDesc, byCode)
}
