package prometheus

import (
	"maps"
	"strings"
	"testing"
)

// A server that was stopped on purpose raises no alert, but the same silence does without the stop, or after it.
func TestAlertsDuringAStop(t *testing.T) {
	text, _ := readAlerts(t)
	const one = `{job="geodns", instance="one", `
	silent := series{
		`up{job="geodns", instance="two"}`:                                  "1 0x3000",
		`geodns_fleet_own_name{job="geodns", instance="two", peer="ns2"}`:   "1 stale",
		`geodns_fleet_servers` + one + `state="heard"}`:                     "1x3000",
		`geodns_fleet_servers` + one + `state="unreached"}`:                 "1x3000",
		`geodns_fleet_peer_problem` + one + `peer="ns2", problem="silent"}`: "1x3000",
		`geodns_peers` + one + `state="silent"}`:                            "1x3000",
		`geodns_peer_lag_seconds` + one + `peer="192.0.2.2:53"}`:            "100x3000",
		`geodns_role_problems` + one + `problem="primary-alone"}`:           "1x3000",
		`geodns_role_problems` + one + `problem="etcd-unusable"}`:           "1x3000",
	}
	stopped := func(values string) series {
		all := maps.Clone(silent)
		all[`geodns_fleet_peer_stopped`+one+`peer="ns2", address="192.0.2.2:53"}`] = values
		return all
	}
	alerts := []string{
		"GeodnsGone", "GeodnsFleetUnreached", "GeodnsFleetPeerSilent", "GeodnsSecondaryBehind", "GeodnsPrimaryAlone",
		"GeodnsSecondarySilent", "GeodnsEtcdUnusable",
	}
	var b strings.Builder
	trial(&b, silent, 11, alerts)
	trial(&b, stopped("1x3000"), 11, nil)
	trial(&b, stopped("1x9 stale"), 16, alerts[:5])
	promtool(t, "test", "rules", writeTrials(t, text, "1m", b.String()))
}
