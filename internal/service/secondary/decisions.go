package secondary

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/transfer/failoverreport"
	"geodns/internal/transfer/fetch"
)

// decisionsTimeout limits how long a zone waits for takeDecisions.
const decisionsTimeout = 10 * time.Second

// takeDecisions fetches a member's failover decisions for a rebuilt primary. The member's copy of the zone lacks the
// commands that it got while the primary was lost.
func (sec *Secondary) takeDecisions(ctx context.Context, from fetch.Primary, z *zone.Zone) {
	if _, hasState := z.Find(slices.Concat([]byte(steer.StateLabel), z.Apex())); !hasState {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, decisionsTimeout)
	defer cancel()
	member := &failoverreport.Peer{Server: from, Keys: []string{from.Key}, Zones: []wire.Domain{z.Domain()}}
	adopt := func(apex wire.Domain, _ uint32, records []wire.RR, _ netip.AddrPort) error {
		return sec.Conditions.AdoptEarly(apex, records)
	}
	failoverreport.Gather(ctx, steer.StateLabel, []*failoverreport.Peer{member}, sec.Settings.Keys(), adopt)
	if member.Err != nil {
		sec.Log.Info("cannot fetch failover decisions from a secondary at startup: it will report any newer ones when it reconnects",
			"event", "decisions-unavailable", "secondary", from.Addr, "reason", fetch.WithoutRemedy(member.Err).Error())
	}
}
