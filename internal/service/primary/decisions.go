package primary

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/transfer"
	"geodns/internal/transfer/divergence"
	"geodns/internal/transfer/failoverreport"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/notify"
)

// gatherDecisions asks the secondaries on the NOTIFY list for failover decisions made while this
// server was down. It times out after start-wait.
func (pr *Primary) gatherDecisions(ctx context.Context) {
	if len(pr.Settings.Start.Transfer.Decisions) == 0 {
		return
	}
	peers := map[notify.Peer]*failoverreport.Peer{}
	choose := pr.newSelector()
	choose.localOnly = true // another operator could replay the signed request
	for _, z := range pr.primaryZonesWith((*steer.Rule).Shared) {
		for _, p := range choose.peers(z) {
			keys := gatherKeys(&pr.Settings.Zones().Zone(z.Domain()).Zone, p)
			if len(keys) == 0 {
				continue
			}
			if peers[p] == nil {
				peers[p] = pr.secondaryAt(p.Addr, keys)
			}
			peers[p].Zones = append(peers[p].Zones, z.Domain())
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pr.Settings.Start.StartWait)
	defer cancel()
	failoverreport.Gather(ctx, steer.StateLabel, slices.Collect(maps.Values(peers)), pr.Settings.Keys(), pr.adoptGathered)
	for p, s := range peers {
		if s.Err != nil {
			reason := fetch.WithoutRemedy(s.Err).Error()
			pr.Log.Info("cannot fetch failover decisions from a secondary at startup: it will report any newer ones when it reconnects",
				"event", "decisions-unavailable",
				"secondary", p.Addr, "reason", reason)
		}
	}
}

func (pr *Primary) secondaryAt(at netip.AddrPort, keys []string) *failoverreport.Peer {
	p := &failoverreport.Peer{Server: pr.Settings.Server(at, ""), Keys: keys}
	p.Server.Pool = new(fetch.Pool)
	return p
}

// gatherKeys returns the keys for querying a secondary. It returns none for a known third party,
// which could replay the signed request to read the decisions.
func gatherKeys(z *transfer.Zone, p notify.Peer) []string {
	if slices.Contains(z.Deciders, p.Key) {
		return []string{p.Key}
	}
	if _, strip := z.Allows(p.Addr.Addr(), ""); strip || p.Key != "" {
		return nil
	}
	return z.Deciders
}

// adoptGathered adopts a secondary's failover decisions.
func (pr *Primary) adoptGathered(apex wire.Domain, serial uint32, records []wire.RR, from netip.AddrPort) error {
	pr.judgeCatchUpSerial(apex, from, serial)
	return pr.Conditions.Adopt(apex, records, from.Addr().String())
}

// judgeCatchUpSerial acts on a secondary's serial before its decisions and drains are published. Otherwise they might get
// a serial that the secondary already has, and never be transferred, or replace a version that is ahead.
func (pr *Primary) judgeCatchUpSerial(apex wire.Domain, from netip.AddrPort, serial uint32) {
	if z := pr.Publisher.Serving(apex); z != nil && serial != 0 && (pr.store.New || wire.NewerSerial(serial, z.Serial())) {
		pr.judgeSighting(apex, divergence.Sighting{Peer: from, Serial: serial})
	}
}

// primaryZonesWith returns this server's primary zones that have a matching rule.
func (pr *Primary) primaryZonesWith(is func(*steer.Rule) bool) (list []*zone.Zone) {
	for s := range pr.Snapshot.Load().Zones.Each {
		if s.Zone != nil && s.Steering != nil && !s.Steering.Copy && slices.ContainsFunc(s.Steering.Rules(), is) {
			list = append(list, s.Zone)
		}
	}
	return list
}

// ungrantedDecisions warns if secondaries can fail over independently but are not allowed to report
// their decisions.
func (pr *Primary) ungrantedDecisions() []problem.Problem {
	if t := pr.Settings.Config().AllTransfers(); len(t.Allow) == 0 || len(t.Decisions) > 0 {
		return nil
	}
	zones := pr.primaryZonesWith(func(r *steer.Rule) bool { return r.Spec.LeadSelf })
	tag, harm := "lead=self", "will be undone when it returns"
	if len(zones) == 0 {
		zones = pr.primaryZonesWith(func(r *steer.Rule) bool { return r.Spec.ByHand })
		tag, harm = "failover=manual", "will send clients to both sites when it returns"
	}
	if len(zones) == 0 {
		return nil
	}
	name := wire.NameString(zones[0].Apex())
	return []problem.Problem{{
		Code: problem.DecisionsNotAllowed, Zone: name, Remedy: "add the secondaries' key to transfer.decisions",
		Text: name +
			" has a failover with " + tag + ", but secondaries are not allowed to report their decisions: " +
			"a failover made while this server is down " + harm,
	}}
}
