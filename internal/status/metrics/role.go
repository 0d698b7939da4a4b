package metrics

import (
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

var (
	termDesc         = desc("primary_term", "The term of the primary of fleet.servers; 0 until the first geodns promote.", "primary")
	isPrimaryDesc    = desc("is_primary", "1 if this server is the primary of fleet.servers.")
	roleProblemsDesc = desc("role_problems", "Problems of a server in fleet.servers, by their code in geodns status.", "problem")
	protectedDesc    = desc("takeover_protected", "1 if any one server or site can be lost, with fleet.etcd.")
	aloneDesc        = desc("takeover_alone", "1 if this primary acknowledges updates without a standby.")
	inSyncDesc       = desc("takeover_in_sync", "1 if a server is in the in-sync set.", "server")
	etcdUpDesc       = desc("takeover_etcd_up", "1 if etcd answers this server.")
	pullFailingDesc  = desc("pull_failing", "1 if the last geodns pull failed.")
)

// roleMetrics exports nothing without fleet.servers.
func roleMetrics(s sink, r *control.Role, problems []problem.Problem) {
	if r == nil {
		return
	}
	s.gauge(termDesc, float64(r.Term), r.Primary)
	s.gauge(isPrimaryDesc, boolValue(r.Primary == r.Self))
	codes := problem.OfRole.Codes()
	if t := r.Takeover; t != nil {
		s.gauge(protectedDesc, boolValue(t.Protected))
		s.gauge(aloneDesc, boolValue(t.Alone))
		s.gauge(etcdUpDesc, boolValue(t.Etcd))
		for _, server := range r.Servers {
			s.gauge(inSyncDesc, boolValue(slices.Contains(t.Set, server.Name)), server.Name)
		}
		codes = append(codes, problem.OfTakeover.Codes()...)
	}
	s.gauges(roleProblemsDesc, countByCode(codes, problems))
}

// countByCode counts problems, with a zero for each of the codes that has none.
func countByCode(codes []problem.Code, problems []problem.Problem) counts {
	byCode := counts{}
	for _, code := range codes {
		byCode[string(code)] = 0
	}
	for _, p := range problems {
		byCode[string(p.Code)]++
	}
	return byCode
}
