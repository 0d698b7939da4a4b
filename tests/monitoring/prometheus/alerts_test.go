package prometheus

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"geodns/tests/harness/markdown"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

var alertsFile = project.Path("docs/alerts.yml")

// alertRules holds the relevant fields of docs/alerts.yml.
type alertRules struct {
	Groups []struct {
		Rules []struct {
			Alert, Expr         string
			Labels, Annotations map[string]string
		}
	}
}

func readAlerts(t *testing.T) (text string, rules alertRules) { return readRules(t, alertsFile) }

func readRules(t *testing.T, file string) (text string, rules alertRules) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal(data, &rules); err != nil {
		t.Fatal(err)
	}
	return string(data), rules
}

// TestAlertsNameWhatIs checks that alert rules refer only to existing metrics and runbooks, and
// that docs/metrics.md lists the metrics.
func TestAlertsNameWhatIs(t *testing.T) {
	text, rules := readAlerts(t)
	shortText, shortRules := readRules(t, shortAlertsFile)
	text += shortText
	rules.Groups = append(rules.Groups, shortRules.Groups...)
	known := metricNames(t)
	docs, err := os.ReadFile(project.Path("docs/metrics.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range regexp.MustCompile(`\bgeodns_\w+`).FindAllString(text, -1) {
		if !known[name] {
			t.Errorf("the alerts use %s, which geodns does not export", name)
		}
		if !strings.Contains(string(docs), name) {
			t.Errorf("docs/metrics.md does not explain %s", name)
		}
	}
	alerts := map[string]bool{}
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			alerts[r.Alert] = true
			if r.Annotations["summary"] == "" || r.Labels["severity"] != "page" && r.Labels["severity"] != "ticket" {
				t.Errorf("%s lacks a summary, or a severity of page or ticket", r.Alert)
			}
			if r.Annotations["runbook"] == "" {
				t.Errorf("%s has no runbook", r.Alert)
			}
			for _, problem := range markdown.LinkProblems(os.DirFS(project.Root()), "docs/"+r.Annotations["runbook"]) {
				t.Errorf("the runbook link of %s is broken: %s", r.Alert, problem)
			}
		}
	}
	pages, err := filepath.Glob(project.Path("docs/runbooks/*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatal("no runbooks", err)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range regexp.MustCompile(`\bGeodns[A-Z]\w+`).FindAllString(string(text), -1) {
			if !alerts[name] {
				t.Errorf("%s: there is no alert %s", page, name)
			}
		}
	}
}

// metricNames returns the metrics that geodns can export.
func metricNames(t *testing.T) map[string]bool {
	t.Helper()
	files, err := filepath.Glob(project.Path("internal/status/metrics/*.go"))
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`\bdesc\("(\w+)"`).FindAllStringSubmatch(string(text), -1) {
			names["geodns_"+m[1]] = true
		}
	}
	if len(names) < 30 {
		t.Fatalf("%d names of metrics found: has their form changed?", len(names))
	}
	return names
}

// series holds time series in promtool notation, with one sample per minute.
type series map[string]string

// well returns the metrics of a healthy server.
func well() series {
	return series{
		`geodns_is_primary{job="geodns", instance="one"}`:                                                 "1x3000",
		`geodns_is_primary{job="geodns", instance="two"}`:                                                 "0x3000",
		`geodns_primary_term{job="geodns", instance="one", primary="ns1"}`:                                "2x3000",
		`geodns_primary_term{job="geodns", instance="two", primary="ns1"}`:                                "2x3000",
		`geodns_role_problems{job="geodns", instance="one", problem="primary-silent"}`:                    "0x3000",
		`geodns_role_problems{job="geodns", instance="two", problem="primary-silent"}`:                    "0x3000",
		`up{job="geodns", instance="one"}`:                                                                "1x3000",
		`process_start_time_seconds{job="geodns", instance="one"}`:                                        "-86400x3000",
		`geodns_steered_names{job="geodns", instance="one", state="whole"}`:                               "7x3000",
		`geodns_steered_names{job="geodns", instance="one", state="reduced"}`:                             "0x3000",
		`geodns_steered_names{job="geodns", instance="one", state="nothing-live"}`:                        "0x3000",
		`geodns_targets{job="geodns", instance="one", state="up"}`:                                        "20x3000",
		`geodns_targets{job="geodns", instance="one", state="down"}`:                                      "0x3000",
		`geodns_targets{job="geodns", instance="one", state="unknown"}`:                                   "0x3000",
		`geodns_targets{job="geodns", instance="two", state="up"}`:                                        "20x3000",
		`geodns_targets{job="geodns", instance="two", state="down"}`:                                      "0x3000",
		`geodns_verdict_turns_total{job="geodns", instance="one", state="down"}`:                          "3x3000",
		`geodns_probes_total{job="geodns", instance="one", type="http", result="local"}`:                  "2x3000",
		`geodns_probes_total{job="geodns", instance="one", type="http", result="ok"}`:                     "0+60x3000",
		`geodns_drains{job="geodns", instance="one", state="active"}`:                                     "0x3000",
		`geodns_listeners_running{job="geodns", instance="one"}`:                                          "4x3000",
		`geodns_listeners_started{job="geodns", instance="one"}`:                                          "4x3000",
		`geodns_dropped_total{job="geodns", instance="one", reason="panic"}`:                              "0x3000",
		`geodns_responses_total{job="geodns", instance="one", rcode="SERVFAIL"}`:                          "5x3000",
		`geodns_writers{job="geodns", instance="one", zone="a.example.", name="db.a.example.", type="A"}`: "1x3000",
		`geodns_failovers{job="geodns", instance="one", step="other"}`:                                    "0x3000",
		`geodns_nodes{job="geodns", instance="one", state="up"}`:                                          "20x3000",
		`geodns_nodes{job="geodns", instance="one", state="planned"}`:                                     "20x3000",
		`geodns_site_state{job="geodns", instance="one", site="fra", state="down"}`:                       "1x3000", // in a drill
		`geodns_sites_down{job="geodns", instance="one"}`:                                                 "0x3000",
		`geodns_unsteered_zones{job="geodns", instance="one"}`:                                            "0x3000",
		`geodns_fleet_servers{job="geodns", instance="one", state="unreached"}`:                           "0x3000",
		`geodns_fleet_dispute_seconds{job="geodns", instance="one"}`:                                      "0 20 80 0x3000",
		`geodns_isolated{job="geodns", instance="one"}`:                                                   "0x3000",
		`geodns_anchors{job="geodns", instance="one", state="failing"}`:                                   "0x3000",
		`geodns_zone_failures{job="geodns", instance="one"}`:                                              "0x3000",
		`geodns_secondary_zones{job="geodns", instance="one", state="serving"}`:                           "9x3000",
		`geodns_secondary_zones{job="geodns", instance="one", state="failing"}`:                           "0x3000",
		`geodns_secondary_zones{job="geodns", instance="one", state="expired"}`:                           "0x3000",
		`geodns_last_reload_success{job="geodns", instance="one"}`:                                        "1x3000",
		`geodns_store_errors_total{job="geodns", instance="one"}`:                                         "0x3000",
		`geodns_zone_serial{job="geodns", instance="one", zone="a.example."}`:                             "5x3000",
		`geodns_zone_serial{job="geodns", instance="two", zone="a.example."}`:                             "5x3000",
		`geodns_dnssec_signatures_expire_seconds{job="geodns", instance="two", zone="a.example."}`:        "604800x3000",
		`geodns_peers{job="geodns", instance="one", state="silent"}`:                                      "0x3000",
		`geodns_peer_lag_seconds{job="geodns", instance="one", peer="192.0.2.53:53"}`:                     "0x3000",
	}
}

// sick lists, for each alert, the series that trigger it, the minute it fires, and any other alerts
// that fire with it.
var sick = []struct {
	alert, metric, values string
	minute                int
	with                  []string
}{
	{alert: "GeodnsNothingLive", metric: `geodns_steered_names{job="geodns", instance="one", state="nothing-live"}`, values: "2x3000", minute: 2},
	{alert: "GeodnsCriticalIncident", metric: incidentSeries("nodes-busy", "critical", "nodes-busy"), values: "1x3000", minute: 2},
	{alert: "GeodnsIncident", metric: incidentSeries("nodes-busy", "warning", "nodes-busy"), values: "1x3000", minute: 5},
	{alert: "GeodnsNodesDown", metric: `geodns_node_down{job="geodns", instance="one", node="web1", site="fra"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsManyNodesDown", metric: `geodns_nodes{job="geodns", instance="one", state="down"}`, values: "20x3000", minute: 2},
	{alert: "GeodnsSiteDown", metric: `geodns_sites_down{job="geodns", instance="one"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsUnsteered", metric: `geodns_unsteered_zones{job="geodns", instance="one"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsRiskyChange", metric: `geodns_risky_changes{job="geodns", instance="one", outcome="served"}`, values: "1+0x3000", minute: 1},
	{alert: "GeodnsRiskyUpdateRefused", metric: `geodns_risky_changes{job="geodns", instance="one", outcome="refused"}`, values: "1+0x3000", minute: 1},
	{alert: "GeodnsAliasTargetGone", metric: `geodns_alias_trouble_seconds{job="geodns", instance="one", target="a.", state="gone"}`, values: "0+60x3000", minute: 1},
	{alert: "GeodnsAliasLookupsFail", metric: `geodns_alias_trouble_seconds{job="geodns", instance="one", target="a.", state="failing"}`, values: "0+60x3000", minute: 7},
	{alert: "GeodnsAliasProblem", metric: `geodns_alias_problem_zones{job="geodns", instance="one"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsServersDisagree", metric: `geodns_targets{job="geodns", instance="two", state="down"}`, values: "1x3000", minute: 11},
	{alert: "GeodnsFlapping", metric: `geodns_verdict_turns_total{job="geodns", instance="one", state="down"}`, values: "0+1x3000", minute: 31},
	{alert: "GeodnsCannotProbe", metric: `geodns_probes_total{job="geodns", instance="one", type="http", result="local"}`, values: "0+3x3000", minute: 12},
	{alert: "GeodnsDrainOld", metric: `geodns_drains{job="geodns", instance="one", state="active"}`, values: "1x3000", minute: 1441},
	{alert: "GeodnsWriters", metric: `geodns_writers{job="geodns", instance="one", zone="a.example.", name="db.a.example.", type="A"}`, values: "2x3000", minute: 2},
	{alert: "GeodnsFailoverHeld", metric: `geodns_failovers{job="geodns", instance="one", step="held"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsFailedOver", metric: `geodns_failovers{job="geodns", instance="one", step="other"}`, values: "1x3000", minute: 61},
	{alert: "GeodnsIsolated", metric: `geodns_isolated{job="geodns", instance="one"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsAnchorsFail", metric: `geodns_anchors{job="geodns", instance="one", state="failing"}`, values: "1x3000", minute: 31},
	{alert: "GeodnsGone", metric: `up{job="geodns", instance="one"}`, values: "0x3000", minute: 3},
	{alert: "GeodnsDeaf", metric: `geodns_listeners_running{job="geodns", instance="one"}`, values: "3x3000", minute: 2},
	{alert: "GeodnsPanics", metric: `geodns_dropped_total{job="geodns", instance="one", reason="panic"}`, values: "0x10 1x3000", minute: 20},
	{alert: "GeodnsRateLimited", metric: `geodns_responses_limited_total{job="geodns", instance="one"}`, values: "0+600x3000", minute: 21},
	{alert: "GeodnsLimitReached", metric: `geodns_limit_reached_total{job="geodns", instance="one", limit="catalog-zones"}`, values: "0+1x3000", minute: 23},
	{alert: "GeodnsOverloaded", metric: `geodns_dropped_total{job="geodns", instance="one", reason="overload"}`, values: "0+600x3000", minute: 21},
	{alert: "GeodnsQueryLogDrops", metric: `geodns_dnstap_dropped_total{job="geodns", instance="one"}`, values: "0+600x3000", minute: 21},
	{alert: "GeodnsQueryLogDrops", metric: `geodns_dnstap_failing{job="geodns", instance="one"}`, values: "1x3000", minute: 16},
	{alert: "GeodnsStoreFails", metric: `geodns_store_failing{job="geodns", instance="one"}`, values: "1x3000", minute: 1},
	{alert: "GeodnsBalancerDropped", metric: `geodns_proxy_headers_total{job="geodns", instance="one", state="invalid"}`, values: "0+60x3000", minute: 16},
	{alert: "GeodnsCheckEditFails", metric: `geodns_check_edits_failing{job="geodns", instance="one"}`, values: "1x3000", minute: 1},
	{alert: "GeodnsNodeFlaky", metric: `geodns_targets_flaky{job="geodns", instance="one"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsTLSAMismatch", metric: `geodns_tlsa_mismatches{job="geodns", instance="one"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsRouteWithdrawn", metric: `geodns_routable{job="geodns", instance="one"}`, values: "0x3000", minute: 61, with: []string{"GeodnsNoRoute"}},
	{alert: "GeodnsNoRoute", metric: `geodns_routable{job="geodns", instance="one"}`, values: "0x3000", minute: 3},
	{alert: "GeodnsXDPUnused", metric: `geodns_xdp_active{job="geodns", instance="one", interface="eth0"}`, values: "0x3000", minute: 16},
	{alert: "GeodnsServfail", metric: `geodns_responses_total{job="geodns", instance="one", rcode="SERVFAIL"}`, values: "0+600x3000", minute: 11},
	{alert: "GeodnsZoneBroken", metric: `geodns_zone_failures{job="geodns", instance="one"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsZoneExpired", metric: `geodns_secondary_zones{job="geodns", instance="one", state="expired"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsPrimariesFail", metric: `geodns_secondary_zones{job="geodns", instance="one", state="failing"}`, values: "3x3000", minute: 31},
	{alert: "GeodnsReloadBroken", metric: `geodns_last_reload_success{job="geodns", instance="one"}`, values: "0x3000", minute: 6},
	{alert: "GeodnsUpgradeFailed", metric: `geodns_last_upgrade_success{job="geodns", instance="one"}`, values: "0x3000", minute: 6},
	{alert: "GeodnsStoreFails", metric: `geodns_store_errors_total{job="geodns", instance="one"}`, values: "0x10 1x3000", minute: 20},
	{alert: "GeodnsSecondaryBehind", metric: `geodns_peer_lag_seconds{job="geodns", instance="one", peer="192.0.2.53:53"}`, values: "0+60x3000", minute: 8},
	{alert: "GeodnsSecondaryDiffers", metric: `geodns_peer_zones_differing{job="geodns", instance="one"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsSecondarySilent", metric: `geodns_peers{job="geodns", instance="one", state="silent"}`, values: "1x3000", minute: 11},
	{alert: "GeodnsZoneBogus", metric: `geodns_dnssec_problem_zones{job="geodns", instance="one", kind="bogus"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsSignaturesOverdue", metric: `geodns_dnssec_problem_zones{job="geodns", instance="two", kind="overdue"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsDNSSECProblem", metric: `geodns_dnssec_problem_zones{job="geodns", instance="one", kind="other"}`, values: "1x3000", minute: 16},
	{alert: "GeodnsSignaturesExpiring", metric: `geodns_dnssec_signatures_expire_seconds{job="geodns", instance="two", zone="a.example."}`, values: "259260-60x3000", minute: 8},
	{alert: "GeodnsTablesMissing", metric: `geodns_dnssec_tables_missing_total{job="geodns", instance="one"}`, values: "0+60x3000", minute: 8},
	{alert: "GeodnsPrimaryLost", metric: `geodns_role_problems{job="geodns", instance="two", problem="primary-silent"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsPrimaryWaiting", metric: `geodns_role_problems{job="geodns", instance="two", problem="primary-waiting"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsPrimaryAlone", metric: `geodns_role_problems{job="geodns", instance="two", problem="primary-alone"}`, values: "1x3000", minute: 1},
	{alert: "GeodnsUnprotected", metric: `geodns_role_problems{job="geodns", instance="two", problem="unprotected"}`, values: "1x3000", minute: 1},
	{alert: "GeodnsUpdatesUnrecovered", metric: `geodns_role_problems{job="geodns", instance="two", problem="updates-unrecovered"}`, values: "1x3000", minute: 1},
	{alert: "GeodnsEtcdUnusable", metric: `geodns_role_problems{job="geodns", instance="two", problem="etcd-unusable"}`, values: "1x3000", minute: 11},
	{alert: "GeodnsTakeoversFrequent", metric: `geodns_role_problems{job="geodns", instance="two", problem="takeovers-frequent"}`, values: "1x3000", minute: 1},
	{alert: "GeodnsNoPrimary", metric: `geodns_role_problems{job="geodns", instance="two", problem="no-primary"}`, values: "1x3000", minute: 16},
	{alert: "GeodnsVersionsExported", metric: `geodns_role_problems{job="geodns", instance="two", problem="versions-exported"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsZoneFileHeld", metric: `geodns_role_problems{job="geodns", instance="two", problem="zone-file-held"}`, values: "1x3000", minute: 16},
	{alert: "GeodnsMemberDrifted", metric: `geodns_role_problems{job="geodns", instance="two", problem="member-drifted"}`, values: "1x3000", minute: 2},
	{alert: "GeodnsPullFailing", metric: `geodns_pull_failing{job="geodns", instance="two"}`, values: "1x3000", minute: 11},
	{alert: "GeodnsDelegationBroken", metric: `geodns_delegation_problems{job="geodns", instance="two", problem="delegation-lost"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsDelegationFaulty", metric: `geodns_delegation_problems{job="geodns", instance="two", problem="delegation-glue-wrong"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsKeysNotCopied", metric: `geodns_role_problems{job="geodns", instance="two", problem="keys-not-copied"}`, values: "1x3000", minute: 16},
	{alert: "GeodnsFleetPeerSilent", metric: `geodns_fleet_peer_problem{job="geodns", instance="one", peer="ns2", problem="silent"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsFleetUnreached", metric: `geodns_fleet_servers{job="geodns", instance="one", state="unreached"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsFleetRelayed", metric: `geodns_fleet_peer_problem{job="geodns", instance="one", peer="ns2", problem="relayed"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsFleetOneWay", metric: `geodns_fleet_peer_problem{job="geodns", instance="one", peer="ns2", problem="does-not-hear-us"}`, values: "1x3000", minute: 6},
	{alert: "GeodnsFleetDuplicateName", metric: `geodns_fleet_peer_problem{job="geodns", instance="one", peer="ns2", problem="duplicate-name"}`, values: "1x3000", minute: 3},
	{alert: "GeodnsFleetDispute", metric: `geodns_fleet_dispute_seconds{job="geodns", instance="one"}`, values: "0+60x3000", minute: 8},
	{alert: "GeodnsFleetGeographyDiffers", metric: `geodns_fleet_peer_problem{job="geodns", instance="one", peer="ns2", problem="other-geography"}`, values: "1x3000", minute: 121},
	{alert: "GeodnsSerialsDiffer", metric: `geodns_zone_serial{job="geodns", instance="two", zone="a.example."}`, values: "4x3000", minute: 16},
}

// TestAlerts tests the rules with promtool. No alert fires for a healthy server, and each fires
// for its own condition. A ticket that takes long to fire is evaluated alone here.
func TestAlerts(t *testing.T) {
	text, rules := readAlerts(t)
	tested, pages := map[string]bool{}, rules.pages()
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			if text := r.Annotations["summary"]; regexp.MustCompile(`\$value }} (\w+ )?\w+s\b`).MatchString(text) {
				t.Errorf("%s reads wrongly if the value is 1: %s", r.Alert, text)
			}
		}
	}
	// promtool evaluates every rule at every interval, so a trial of a whole day takes longer steps.
	var b, wholeDay strings.Builder
	var files []string
	// No alert is even pending on a healthy server. The trial of GeodnsDrainOld runs these series for a whole day.
	trial(&b, well(), 150, nil)
	b.WriteString("  - {expr: ALERTS, eval_time: 150m, exp_samples: []}\n")
	for _, s := range sick {
		tested[s.alert] = true
		all := well()
		all[s.metric] = s.values
		if pages[s.alert] && !slices.Contains([]string{"GeodnsIsolated", "GeodnsGone", "GeodnsDeaf"}, s.alert) {
			for name, values := range maps.Clone(all) { // a third server sees the same, which must not page again
				if strings.Contains(name, `"one"`) || name == s.metric {
					all[regexp.MustCompile(`instance="\w+"`).ReplaceAllString(name, `instance="three"`)] = values
				}
			}
		}
		switch firing := append([]string{s.alert}, s.with...); {
		case s.minute > 24*60:
			trial(&wholeDay, all, s.minute, firing)
		case s.minute > slowTicket && !pages[s.alert]:
			files = append(files, trialAlone(t, text, all, s.minute, firing))
		default:
			trial(&b, all, s.minute, firing)
		}
	}
	b.WriteString(namedAlerts)
	// One secondary that is cut off does not page, while another hears the primary.
	cut := well()
	cut[`geodns_role_problems{job="geodns", instance="two", problem="primary-silent"}`] = "1x3000"
	cut[`geodns_role_problems{job="geodns", instance="three", problem="primary-silent"}`] = "0x3000"
	cut[`geodns_is_primary{job="geodns", instance="three"}`] = "0x3000"
	cut[`geodns_primary_term{job="geodns", instance="three", primary="ns1"}`] = "2x3000"
	trial(&b, cut, 5, nil)
	outageTrials(&b)
	// A short flood raises no alert.
	burst := well()
	burst[`geodns_responses_limited_total{job="geodns", instance="one"}`] = "0x15 90000x3000"
	burst[`geodns_dropped_total{job="geodns", instance="one", reason="overload"}`] = "0x15 90000x3000"
	burst[`geodns_limit_reached_total{job="geodns", instance="one", limit="tcp-idle"}`] = "0+9x3000"
	burst[`geodns_limit_reached_total{job="geodns", instance="one", limit="tcp-clients"}`] = "0x15 900x3000"
	trial(&b, burst, 18, nil)
	trial(&b, burst, 38, nil)
	// Cover store failures at startup.
	late := well()
	late[`process_start_time_seconds{job="geodns", instance="one"}`] = "0x3000"
	late[`geodns_store_errors_total{job="geodns", instance="one"}`] = "1x3000"
	trial(&b, late, 5, []string{"GeodnsStoreFails"})
	trial(&b, late, 20, nil)
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			if !tested[r.Alert] {
				t.Errorf("nothing here makes %s fire", r.Alert)
			}
		}
	}
	promtool(t, "check", "rules", alertsFile)
	files = append(files, writeTrials(t, text, "1m", b.String()), writeTrials(t, text, "10m", wholeDay.String()))
	promtool(t, append([]string{"test", "rules"}, files...)...)
}

// slowTicket is the minute after which evaluating every rule is too slow for make test.
const slowTicket = 3

// The condition of a slow ticket fires no other alert.
func TestSlowTicketsFireAlone(t *testing.T) {
	suite.Extra.Only(t)
	text, rules := readAlerts(t)
	var b strings.Builder
	for _, s := range sick {
		if s.minute > slowTicket && s.minute <= 24*60 && !rules.pages()[s.alert] {
			all := well()
			all[s.metric] = s.values
			trial(&b, all, s.minute, append([]string{s.alert}, s.with...))
		}
	}
	promtool(t, "test", "rules", writeTrials(t, text, "1m", b.String()))
}

// pages reports for each alert whether it pages.
func (a alertRules) pages() map[string]bool {
	pages := map[string]bool{}
	for _, g := range a.Groups {
		for _, r := range g.Rules {
			pages[r.Alert] = r.Labels["severity"] == "page"
		}
	}
	return pages
}

// trialAlone writes a trial with only the rules that must fire, and the series that they use. It returns the file.
func trialAlone(t *testing.T, rules string, all series, minute int, firing []string) string {
	own := "groups:\n  - name: alone\n    rules:\n"
	for _, alert := range firing {
		own += regexp.MustCompile(`(?m)^      - alert: ` + alert + `\n(        .*\n)+`).FindString(rules)
	}
	maps.DeleteFunc(all, func(name, _ string) bool {
		metric, _, _ := strings.Cut(name, "{")
		return !strings.Contains(own, metric)
	})
	var b strings.Builder
	trial(&b, all, minute, firing)
	return writeTrials(t, own, "1m", b.String())
}

// writeTrials writes rules and their trials, and returns the file for promtool.
func writeTrials(t *testing.T, rules, interval, trials string) string {
	dir := t.TempDir()
	file := filepath.Join(dir, "trials.yml")
	must(t, os.WriteFile(filepath.Join(dir, "rules.yml"), []byte(rules), 0o644))
	must(t, os.WriteFile(file, fmt.Appendf(nil, "rule_files: [rules.yml]\nevaluation_interval: %s\ntests:\n%s", interval, trials), 0o644))
	return file
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command("promtool", args...)
	// It works on one thread, and would spend much of its time collecting a small heap.
	cmd.Env = append(os.Environ(), "GOGC=400", "GOMAXPROCS=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s failed: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// outageTrials checks that one outage pages once, and that it does not hide another. A site is lost in minute 2.
func outageTrials(b *strings.Builder) {
	for _, c := range []struct {
		lastUp   int // the last minute of the server "one"
		primary  int
		lostSite string
		want     []string
	}{
		{1, 1, "lon", []string{"GeodnsSiteDown"}},
		{1, 0, "lon", []string{"GeodnsSiteDown"}},
		{1, 1, "", []string{"GeodnsPrimaryLost"}},
		{1, 0, "", []string{"GeodnsGone"}},
		{1, 1, "nyc", []string{"GeodnsSiteDown", "GeodnsPrimaryLost"}},
		{1, 0, "nyc", []string{"GeodnsSiteDown", "GeodnsGone"}},
		{12, 1, "lon", []string{"GeodnsSiteDown", "GeodnsPrimaryLost"}},
		{12, 0, "lon", []string{"GeodnsSiteDown", "GeodnsGone"}},
	} {
		all := series{
			`up{job="geodns", instance="one"}`:                                             fmt.Sprintf("1x%d 0x3000", c.lastUp),
			`geodns_fleet_own_site{job="geodns", instance="one", site="lon"}`:              fmt.Sprintf("1x%d stale", c.lastUp),
			`geodns_is_primary{job="geodns", instance="one"}`:                              fmt.Sprintf("%dx%d stale", c.primary, c.lastUp),
			`geodns_is_primary{job="geodns", instance="two"}`:                              "0x3000",
			`geodns_primary_term{job="geodns", instance="two"}`:                            "2x3000",
			`geodns_role_problems{job="geodns", instance="two", problem="primary-silent"}`: fmt.Sprintf("0x%d %dx3000", c.lastUp, c.primary),
		}
		if c.lostSite != "" {
			all[`geodns_sites_down{job="geodns", instance="two"}`] = "0 0 1x3000"
			all[`geodns_site_state{job="geodns", instance="two", state="down", site="`+c.lostSite+`"}`] = "0 0 1x3000"
		}
		trial(b, all, 20, c.want)
		fmt.Fprintf(b, "  - {expr: 'count(count_over_time(ALERTS{alertstate=\"firing\"}[1h]))', eval_time: 20m, exp_samples: [{value: %d}]}\n", len(c.want))
	}
}

// namedAlerts is a promtool test case for the texts that name a site or servers.
const namedAlerts = `- interval: 1m
  input_series:
  - {series: 'geodns_sites_down{job="geodns", instance="one"}', values: 1x9}
  - {series: 'geodns_site_state{job="geodns", instance="one", site="fra", state="down"}', values: 1x9}
  - {series: 'geodns_secondary_zones{job="geodns", instance="one", state="expired"}', values: 1x9}
  alert_rule_test:
  - eval_time: 3m
    alertname: GeodnsSiteDown
    exp_alerts:
    - exp_labels: {job: geodns, site: fra, severity: page}
      exp_annotations:
        summary: The site fra has no live node; geodns status says what was lost with it, and what to do
        runbook: runbooks/lost-data-centre.md#a-data-centre-is-lost
  - eval_time: 3m
    alertname: GeodnsZoneExpired
    exp_alerts:
    - exp_labels: {job: geodns, severity: page}
      exp_annotations:
        summary: Secondary zones have expired and return SERVFAIL on one; run geodns zone status there for the cause
        runbook: runbooks/README.md#a-zone-has-expired
`

// trial writes a promtool test case with the series and the alerts expected at the given minute.
func trial(b *strings.Builder, all series, minute int, firing []string) {
	fmt.Fprintf(b, "- interval: 1m\n  input_series:\n")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		// promtool spends most of its time on storing samples, so the series end with the trial.
		values := strings.Replace(all[name], "x3000", fmt.Sprint("x", minute+1), 1)
		fmt.Fprintf(b, "  - {series: '%s', values: '%s'}\n", name, values)
	}
	fmt.Fprintf(b, "  promql_expr_test:\n  - expr: count by (alertname) (ALERTS{alertstate=\"firing\"})\n    eval_time: %dm\n    exp_samples:\n", minute)
	for _, alert := range firing {
		fmt.Fprintf(b, "    - {labels: '{alertname=%q}', value: 1}\n", alert)
	}
}
