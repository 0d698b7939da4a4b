package metrics

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
)

func TestFleet(t *testing.T) {
	silent := control.FleetServer{Name: "ns?", Problems: []control.FleetProblem{control.FleetSilent}} // two names can become the same text
	f := &control.Fleet{
		Servers: []control.FleetServer{{Self: true}, silent, silent, {Name: `"}`, Problems: []control.FleetProblem{control.FleetDeaf, control.FleetGeography}}},
		Heard:   2, Unreached: []string{"192.0.2.1:7946"}, Disputes: []control.Vote{{Since: time.Now().Add(-1e5 * time.Second)}}, DisputesAll: 7,
	}
	body := scrape(t, func(s sink) { fleetMetrics(s, f, fleet.Status{Rejected: 3}) },
		`geodns_fleet_servers{state="silent"} 2`, `geodns_fleet_servers{state="unreached"} 1`, `geodns_fleet_disputed_targets 7`, `geodns_fleet_rejected_total 3`,
		`geodns_fleet_peer_problems{problem="silent"} 2`, `geodns_fleet_peer_problems{problem="duplicate-name"} 0`,
		`geodns_fleet_peer_problem{peer="ns?",problem="silent"} 1`, `geodns_fleet_peer_problem{peer="\"}",problem="other-geography"} 1`)
	if !strings.Contains(body, "\ngeodns_fleet_dispute_seconds 100") {
		t.Errorf("the age of the dispute is wrong:\n%s", body)
	}
	if body := scrape(t, func(s sink) { fleetMetrics(s, nil, fleet.Status{}) }); strings.Contains(body, "fleet") {
		t.Errorf("without a fleet:\n%s", body)
	}
}
