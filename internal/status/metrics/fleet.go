package metrics

import (
	"slices"
	"time"

	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
)

var (
	fleetServersDesc = desc("fleet_servers",
		"Servers of the fleet, by state: heard (including this one), silent, unreached (an entry of fleet.join). "+
			"All geodns_fleet metrics are omitted without a fleet.", "state")
	fleetSitesDesc    = desc("fleet_sites", "Sites with a server that is heard.")
	fleetOwnSiteDesc  = desc("fleet_own_site", "Always 1; the label is the site of this server.", "site")
	fleetProblemsDesc = desc("fleet_peer_problems",
		"Servers of the fleet with a problem: silent, relayed, does-not-hear-us, duplicate-name, unreadable, other-geography.", "problem")
	fleetProblemDesc = desc("fleet_peer_problem", "1 for each current problem of a server of the fleet; omitted if there are too many.",
		"peer", "problem")
	fleetOwnNameDesc = desc("fleet_own_name", "Always 1; the label is the name of this server in the fleet.", "peer")
	fleetStoppedDesc = desc("fleet_peer_stopped",
		"1 for up to ten minutes while another server is stopped on purpose; address is its DNS address.",
		"peer", "address")
	fleetDisputedDesc = desc("fleet_disputed_targets", "Targets that some servers find up and others down.")
	fleetDisputeDesc  = desc("fleet_dispute_seconds", "Age of the oldest dispute; 0 if there is none.")
	fleetBytesDesc    = desc("fleet_bytes_total", "Bytes exchanged with the fleet, by direction: sent, received.", "direction")
	fleetRejectedDesc = desc("fleet_rejected_total",
		"Unusable packets and connections on the fleet's port, such as those with a wrong key.")
	fleetRateDesc = desc("place_fleet_answers_per_second",
		"Estimated answers per second from all name servers that point to a site or node with fleet-capacity=.", "kind", "place", "zone")
	fleetCapacityDesc = desc("place_fleet_capacity", "Capacity of a site or node, in answers per second from all name servers.",
		"kind", "place", "zone")
)

// fleetMetrics exports f, which needs only its oldest dispute.
func fleetMetrics(s sink, f *control.Fleet, traffic fleet.Status) {
	if f == nil {
		return
	}
	s.gauges(fleetServersDesc, counts{
		"heard": uint64(f.Heard), "silent": uint64(len(f.Servers) - f.Heard), "unreached": uint64(len(f.Unreached)),
	})
	s.gauge(fleetSitesDesc, float64(f.Sites))
	if i := slices.IndexFunc(f.Servers, func(x control.FleetServer) bool { return x.Self }); i >= 0 {
		s.gauge(fleetOwnSiteDesc, 1, f.Servers[i].Site)
		s.gauge(fleetOwnNameDesc, 1, f.Servers[i].Name)
	}
	for _, x := range f.Stopped {
		s.gauge(fleetStoppedDesc, 1, x.Name, x.Address)
	}
	for _, p := range control.FleetProblems() {
		var peers []string
		for _, x := range f.Servers {
			if slices.Contains(x.Problems, p) {
				peers = append(peers, x.Name)
			}
		}
		s.gauge(fleetProblemsDesc, float64(len(peers)), string(p))
		slices.Sort(peers)
		for _, name := range slices.Compact(peers[:min(len(peers), MaxPeers)]) {
			s.gauge(fleetProblemDesc, 1, name, string(p))
		}
	}
	var oldest time.Duration
	if len(f.Disputes) > 0 {
		oldest = time.Since(f.Disputes[0].Since)
	}
	s.gauge(fleetDisputedDesc, float64(f.DisputesAll))
	s.gauge(fleetDisputeDesc, oldest.Seconds())
	s.counters(fleetBytesDesc, counts{"sent": traffic.Sent, "received": traffic.Received})
	s.counter(fleetRejectedDesc, traffic.Rejected)
}
