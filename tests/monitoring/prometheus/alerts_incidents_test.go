package prometheus

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/status/overview"
	"geodns/tests/harness/suite"
)

func incidentSeries(kind, level, cause string) string {
	return fmt.Sprintf(`geodns_incidents{job="geodns", instance="one", kind=%q, level=%q, cause=%q}`, kind, level, cause)
}

// faultSeries returns the series that make an alert fire for the server "one", without an incident, and the minute.
func faultSeries(t *testing.T, alert string) (series, int) {
	for _, s := range sick {
		if s.alert == alert {
			all := well()
			all[strings.Replace(s.metric, `"two"`, `"one"`, 1)] = s.values
			return all, max(s.minute, 5)
		}
	}
	t.Fatalf("the table sick lacks %s", alert)
	return nil, 0
}

func TestEveryIncidentAlerts(t *testing.T) {
	text, _ := readAlerts(t)
	kinds := []string{"of-a-later-release"}
	for _, row := range overview.KindRows() {
		kinds = append(kinds, row.Kind)
	}
	for _, m := range regexp.MustCompile(`geodns_incidents\w*\{kind=~?"([^"]+)"`).FindAllStringSubmatch(text, -1) {
		for pattern := range strings.SplitSeq(m[1], "|") {
			if !slices.ContainsFunc(kinds, regexp.MustCompile("^"+pattern+"$").MatchString) {
				t.Errorf("the rules use %s, want a kind of incident", pattern)
			}
		}
	}
	var b strings.Builder
	for level, severity := range map[string]string{"critical": "page", "warning": "ticket", "planned": "", "notice": "", "ok": ""} {
		var want []string
		b.WriteString("- interval: 1m\n  input_series:\n")
		for _, kind := range kinds {
			fmt.Fprintf(&b, "  - {series: '%s', values: 1x6}\n", incidentSeries(kind, level, kind))
			if severity != "" && (kind != "cut-off" || level != "critical") { // that kind is always a warning
				want = append(want, fmt.Sprintf("{labels: '{cause=%q, severity=%q}', value: 1}", kind, severity))
			}
		}
		const query = `count by (cause, severity) (ALERTS{alertstate="firing"})`
		fmt.Fprintf(&b, "  promql_expr_test:\n  - {expr: '%s', eval_time: 5m, exp_samples: [%s]}\n", query, strings.Join(want, ", "))
	}
	// One fault with a consequence raises one alert, and none if it is planned.
	for _, c := range []struct{ cause, level, effect, effectLevel, want string }{
		{"drain", "planned", "fleet-silent", "warning", ""},
		{"drain", "planned", "primary", "critical", "GeodnsCriticalIncident"},
		{"cut-off", "warning", "primary", "critical", "GeodnsIncident"},
		{"etcd", "warning", "primary", "critical", "GeodnsCriticalIncident"},
		{"name-down", "critical", "site-down", "critical", "GeodnsCriticalIncident"},
	} {
		all := series{incidentSeries(c.cause, c.level, c.cause): "1x6", incidentSeries(c.effect, c.effectLevel, c.cause): "1x6"}
		trial(&b, all, 5, strings.Fields(c.want))
	}
	promtool(t, "test", "rules", writeTrials(t, text, "1m", b.String()))
}

// TestAlerts has the same faults on a server that exports no incidents.
func TestPagesFollowIncidents(t *testing.T) {
	suite.Extra.Only(t)
	text, _ := readAlerts(t)
	var b strings.Builder
	for alert, kind := range map[string]string{
		"GeodnsNothingLive": "name-down", "GeodnsFailoverHeld": "name-down", "GeodnsWriters": "writer", "GeodnsUnsteered": "unsteered",
		"GeodnsAliasTargetGone": "alias-gone", "GeodnsCheckEditFails": "check-edit", "GeodnsRiskyChange": "risky-change",
		"GeodnsZoneExpired": "zone-down", "GeodnsServfail": "zone-down", "GeodnsZoneBogus": "dnssec-bogus",
		"GeodnsSignaturesExpiring": "dnssec-failing", "GeodnsDelegationBroken": "delegation-lost",
	} {
		all, minute := faultSeries(t, alert)
		all[incidentSeries(kind, "warning", kind)] = "1x3000"
		trial(&b, all, minute, []string{"GeodnsIncident"})
		all[incidentSeries(kind, "critical", kind)] = "1x3000" // of another zone
		trial(&b, all, minute, []string{alert})
	}
	const wrongDS = `geodns_delegation_problems{job="geodns", instance="one", problem="delegation-ds-wrong"}`
	for level, want := range map[string]string{"critical": "GeodnsDelegationBroken", "warning": "GeodnsIncident"} {
		trial(&b, series{wrongDS: "1x7", incidentSeries("dnssec-bogus", level, "dnssec-bogus"): "1x7"}, 6, []string{want})
	}
	trial(&b, series{wrongDS: "1x7"}, 4, nil)
	// An upgraded server does not silence an older one.
	trial(&b, series{
		incidentSeries("none", "ok", "none"):                                       "1x3",
		`geodns_steered_names{job="geodns", instance="two", state="nothing-live"}`: "1x3",
	}, 2, []string{"GeodnsNothingLive"})
	// Nodes that pass their probes again start no page, and end none.
	for alert, metric := range map[string]string{
		"GeodnsSiteDown":      `geodns_site_recovering_nodes{job="geodns", instance="one", site="fra"}`,
		"GeodnsManyNodesDown": `geodns_nodes_recovering{job="geodns", instance="one"}`,
	} {
		for recovering, want := range map[string][]string{"0 10x4": nil, "0 0 10x3": {alert}} {
			all, _ := faultSeries(t, alert)
			all[metric] = recovering
			trial(&b, all, 4, want)
		}
	}
	promtool(t, "test", "rules", writeTrials(t, text, "1m", b.String()))
}

// Regression: each good probe restarted the wait of these rules, so they never paged.
func TestUnsteadyFaultsPage(t *testing.T) {
	suite.Extra.Only(t) // TestAlerts has the steady faults
	text, _ := readAlerts(t)
	var b strings.Builder
	busy := func(critical, warning string) series {
		return series{
			incidentSeries("nodes-busy", "critical", "nodes-busy"): critical,
			incidentSeries("nodes-busy", "warning", "nodes-busy"):  warning,
		}
	}
	trial(&b, busy(strings.Repeat("1 1 stale ", 3)+"1", strings.Repeat("stale stale 1 ", 3)+"stale"), 4, []string{"GeodnsCriticalIncident"})
	// Its critical moments are too short for a page.
	trial(&b, busy(strings.Repeat("1 stale _x4 ", 2)+"1", strings.Repeat("stale 1x4 ", 2)+"stale"), 6, []string{"GeodnsIncident"})
	// All nodes of a name keep crashing.
	trial(&b, series{
		`geodns_steered_names{job="geodns", instance="one", state="nothing-live"}`: "1x8",
		incidentSeries("name-down", "critical", "name-down"):                       strings.Repeat("1 stale ", 4) + "1",
		incidentSeries("name-down", "warning", "name-down"):                        strings.Repeat("stale 1 ", 4) + "stale",
	}, 4, []string{"GeodnsNothingLive"})
	for recovering, pages := range map[string]bool{strings.Repeat("0 2 ", 15) + "0": true, "0 2x30": false} {
		all := series{
			`geodns_sites_down{job="geodns", instance="one"}`:                           "1x30",
			`geodns_site_state{job="geodns", instance="one", site="fra", state="down"}`: "0 1x30",
			`geodns_site_recovering_nodes{job="geodns", instance="one", site="fra"}`:    recovering,
			`geodns_nodes{job="geodns", instance="one", state="up"}`:                    "4 2x30",
			`geodns_nodes{job="geodns", instance="one", state="down"}`:                  "0 2x30",
			`geodns_nodes_recovering{job="geodns", instance="one"}`:                     recovering,
		}
		trial(&b, all, 9, nil) // so far, it could be a series of deploys
		var want []string
		if pages {
			want = []string{"GeodnsSiteDown", "GeodnsManyNodesDown"}
		}
		trial(&b, all, 13, want)
	}
	promtool(t, "test", "rules", writeTrials(t, text, "30s", strings.ReplaceAll(b.String(), "interval: 1m", "interval: 30s")))
}

func TestOutagesOfZonesAlertOnce(t *testing.T) {
	suite.Extra.Only(t) // TestEveryIncidentAlerts has these kinds without their problems
	text, _ := readAlerts(t)
	const servers, lost = "name-servers-failing", "delegation-lost"
	addFault := func(all series, kind, level, cause string) series {
		all[fmt.Sprintf(`geodns_delegation_problems{job="geodns", instance="one", problem=%q}`, kind)] = "1x7"
		all[incidentSeries(kind, level, cause)] = "1x7"
		return all
	}
	fault := func(kind, level string) series { return addFault(series{}, kind, level, kind) }
	page, ticket := []string{"GeodnsCriticalIncident"}, []string{"GeodnsIncident"}
	var b strings.Builder
	trial(&b, fault("zone-unresolvable", "critical"), 6, page)
	trial(&b, fault("zone-unresolvable", "warning"), 6, ticket)
	trial(&b, fault("delegation-unknown", "warning"), 6, ticket)
	trial(&b, addFault(fault(servers, "critical"), "delegation-server-silent", "warning", servers), 6, page)
	// The domain of the name servers expires. The open alert for another domain must not swallow that.
	expired := addFault(fault(servers, "critical"), lost, "critical", servers)
	trial(&b, expired, 6, page)
	trial(&b, addFault(expired, lost, "critical", lost), 6, []string{"GeodnsCriticalIncident", "GeodnsDelegationBroken"})
	promtool(t, "test", "rules", writeTrials(t, text, "1m", b.String()))
}

// The incident is a warning whenever the nodes pass a probe.
func TestPageForDeadNameStaysOpen(t *testing.T) {
	suite.Extra.Only(t) // TestAlerts has the steady fault
	text, _ := readAlerts(t)
	const dead = `geodns_steered_names{job="geodns", instance="one", state="nothing-live"}`
	critical, warning := incidentSeries("name-down", "critical", "name-down"), incidentSeries("name-down", "warning", "name-down")
	var b strings.Builder
	paged := series{dead: "1x9", critical: "1 1 1 stale", warning: "_ _ _ 1x6"}
	trial(&b, paged, 4, []string{"GeodnsNothingLive"})
	trial(&b, paged, 9, []string{"GeodnsIncident"}) // a zone with "critical: false" may stay broken
	trial(&b, series{dead: "1x9", critical: "1 stale", warning: "_ 1x8"}, 3, nil)
	paged[dead] = "1 1 1 0x6"
	trial(&b, paged, 3, nil)
	promtool(t, "test", "rules", writeTrials(t, text, "1m", b.String()))
}
