package prometheus

import (
	"strings"
	"testing"

	"geodns/tests/harness/project"
)

var shortAlertsFile = project.Path("docs/alerts-short.yml")

func TestRuleFilesDoNotGrow(t *testing.T) {
	countRules := func(file string) (n int) {
		_, rules := readRules(t, file)
		for _, g := range rules.Groups {
			n += len(g.Rules)
		}
		return n
	}
	if got := countRules(alertsFile); got != 73 {
		t.Errorf("alerts.yml has %d rules, want the 73 that were released; report a new fault as an incident", got)
	}
	if got := countRules(shortAlertsFile); got > 10 {
		t.Errorf("alerts-short.yml has %d rules, want at most 10", got)
	}
}

// Package overview tries these rules on its scenes. This test covers what changes with time, and what is no incident.
func TestShortRules(t *testing.T) {
	const one = `{job="geodns", instance="one"}`
	const up, page = "up" + one, "GeodnsCriticalIncident"
	healthy := incidentSeries("none", "ok", "none")
	starting := incidentSeries("zone-down", "critical", "zone-down")
	dead := incidentSeries("name-down", "critical", "name-down")
	var b strings.Builder
	trial(&b, series{}, 6, []string{"GeodnsUnmonitored"})
	trial(&b, series{up: "1x6"}, 6, []string{"GeodnsUnmonitored"})
	trial(&b, series{up: "1 0x5"}, 3, []string{"GeodnsGone"})
	trial(&b, series{up: "1x6", incidentSeries("site-down", "warning", "site-down"): "1x6"}, 6, []string{"GeodnsWarning"})
	trial(&b, series{up: "1x6", incidentSeries("fleet-silent", "warning", "drain"): "1x6"}, 6, nil)
	trial(&b, series{"geodns_listeners_running" + one: "1x2", "geodns_listeners_started" + one: "2x2"}, 2, []string{"GeodnsDeaf"})
	const servfail = `geodns_responses_total{job="geodns", instance="one", rcode="SERVFAIL"}`
	trial(&b, series{up: "1x7", healthy: "1x7", servfail: "0+600x7"}, 7, []string{"GeodnsServfail"})
	trial(&b, series{up: "1x7", healthy: "1x7", servfail: "0 0 6000 12000x4"}, 7, nil) // a restart
	trial(&b, series{up: "1x7", healthy: "1x7", "geodns_dnssec_tables_missing_total" + one: "0+60x7"}, 7, []string{"GeodnsTablesMissing"})
	// A member is off during the drain of a site that shares its label.
	const home = `geodns_fleet_own_site{job="geodns", instance="one", site="lon"}`
	const drained = `geodns_site_state{job="geodns", site="lon.example", state="drained"}`
	trial(&b, series{up: "1 0x4", home: "1 stale", drained: "1x4", incidentSeries("fleet-silent", "warning", "drain"): "1x4"}, 4, nil)
	// Nodes keep crashing, and then recover.
	crashes := series{up: "1x9", dead: "1 stale 1 stale 1 stale", healthy: "_ 1 stale 1 stale 1x4"}
	trial(&b, crashes, 3, []string{page})
	trial(&b, crashes, 9, nil)
	// Two servers are restarted or upgraded in turn. Each is away for a minute, and lacks its zones for another.
	second := strings.NewReplacer(`"one"`, `"two"`).Replace
	for minute := 1; minute <= 6; minute++ {
		trial(&b, series{
			up: "1 0 1x4", starting: "_ _ 1 stale", healthy: "1 stale _ 1x3",
			second(up): "1x2 0 1x2", second(starting): "_x4 1 stale", second(healthy): "1x2 stale _ 1x1",
		}, minute, nil)
	}
	text, _ := readRules(t, shortAlertsFile)
	promtool(t, "test", "rules", writeTrials(t, text, "15s", b.String()))
}
