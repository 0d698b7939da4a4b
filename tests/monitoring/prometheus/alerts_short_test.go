package prometheus

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/status/overview"
)

func incidentSeries(kind, level, cause string) string {
	return fmt.Sprintf(`geodns_incidents{job="geodns", instance="one", kind=%q, level=%q, cause=%q}`, kind, level, cause)
}

func TestRulesDoNotGrow(t *testing.T) {
	text, _ := readAlerts(t)
	if got := strings.Count(text, "- alert:"); got > 10 {
		t.Errorf("alerts-short.yml has %d rules, want at most 10; report a new fault as an incident", got)
	}
}

func TestEveryIncidentAlerts(t *testing.T) {
	text, _ := readAlerts(t)
	kinds := []string{"of-a-later-release"}
	for _, row := range overview.KindRows() {
		kinds = append(kinds, row.Kind)
	}
	for _, m := range regexp.MustCompile(`\bkind=~?"([^"]+)"`).FindAllStringSubmatch(text, -1) {
		for kind := range strings.SplitSeq(m[1], "|") {
			if !slices.Contains(kinds, kind) {
				t.Errorf("the rules use %s, want a kind of incident", kind)
			}
		}
	}
	var b strings.Builder
	for level, severity := range map[string]string{"critical": "page", "warning": "ticket", "planned": "", "notice": "", "ok": ""} {
		var want []string
		b.WriteString("- interval: 1m\n  input_series:\n  - {series: 'up{job=\"geodns\", instance=\"one\"}', values: 1x6}\n")
		for _, kind := range kinds {
			fmt.Fprintf(&b, "  - {series: '%s', values: 1x6}\n", incidentSeries(kind, level, kind))
			if severity != "" {
				want = append(want, fmt.Sprintf("{labels: '{cause=%q, severity=%q}', value: 1}", kind, severity))
			}
		}
		const query = `count by (cause, severity) (ALERTS{alertstate="firing"})`
		fmt.Fprintf(&b, "  promql_expr_test:\n  - {expr: '%s', eval_time: 5m, exp_samples: [%s]}\n", query, strings.Join(want, ", "))
	}
	promtool(t, "test", "rules", writeTrials(t, text, "1m", b.String()))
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
	// A member was stopped on purpose, and stays away for longer than the others excuse that.
	stopped := series{
		up: "1 0x13", `geodns_fleet_own_name{job="geodns", instance="one", peer="ns1"}`: "1 stale",
		`geodns_fleet_peer_stopped{job="geodns", instance="two", peer="ns1"}`: "1x9 stale",
	}
	trial(&b, stopped, 9, nil)
	trial(&b, stopped, 13, []string{"GeodnsGone"})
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
	text, _ := readAlerts(t)
	promtool(t, "test", "rules", writeTrials(t, text, "15s", b.String()))
}
