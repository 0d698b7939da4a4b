package metrics

import (
	"maps"
	"slices"

	"geodns/internal/base/plain"
	"geodns/internal/server/control"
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
		control.CodeMemberExported: 0, control.CodePrimaryDamaged: 0, control.CodeHeldFileShrinks: 0, control.CodeCommitDiffers: 0,
	}
	if t := r.Takeover; t != nil {
		s.gauge(protectedDesc, boolValue(t.Protected))
		s.gauge(aloneDesc, boolValue(t.Alone))
		s.gauge(etcdUpDesc, boolValue(t.Etcd))
		for _, server := range r.Servers {
			s.gauge(inSyncDesc, boolValue(slices.Contains(t.Set, server.Name)), server.Name)
		}
		maps.Copy(byCode, counts{
			control.CodeEtcdUnusable: 0, control.CodePrefixTaken: 0, control.CodeUnprotected: 0, control.CodePrimaryAlone: 0,
			control.CodeManyTakeovers: 0, control.CodeTakeoverConfig: 0,
		})
	}
	for _, p := range problems {
		byCode[p.Code]++
	}
	s.gauges(roleProblemsDesc, byCode)
}
