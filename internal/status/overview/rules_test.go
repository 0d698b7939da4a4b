package overview

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
)

// scrapeScene returns promtool's input series, with the scene's name as the job. Silent servers are off after one scrape.
func scrapeScene(t *testing.T, sc scene) string {
	var b strings.Builder
	add := func(server, values, metric, labels string, args ...any) {
		series := fmt.Sprintf("%s{job=%q, instance=%q, %s}", metric, sc.name, server, fmt.Sprintf(labels, args...))
		fmt.Fprintf(&b, "  - {series: %q, values: %q}\n", series, values)
	}
	synctest.Test(t, func(t *testing.T) {
		in := sc.input(t)
		var alarms Alarms
		alarms.Inventory(in, maxZones)
		synctest.Wait() // the second scrape has the secondaries' replies
		all := alarms.Inventory(in, maxZones)
		for c, n := range all.Incidents {
			add(in.Server, fmt.Sprint(n, "x5"), "geodns_incidents", "kind=%q, level=%q, cause=%q", c.Kind, c.Level, c.Cause)
		}
		for _, x := range all.Sites {
			add(in.Server, "1x5", "geodns_site_state", "site=%q, state=%q", x.ID, x.Health)
		}
		for _, x := range fleetOf(in.Status).Stopped {
			add(in.Server, "1x5", "geodns_fleet_peer_stopped", "peer=%q", x.Name)
		}
		for _, x := range fleetOf(in.Status).Servers {
			if slices.Contains(x.Problems, control.FleetSilent) {
				add(x.Name, "1 0x4", "up", "")
				add(x.Name, "1 stale", "geodns_fleet_own_name", "peer=%q", x.Name)
				add(x.Name, "1 stale", "geodns_fleet_own_site", "site=%q", x.Site)
			}
		}
	})
	return b.String()
}

func TestShortRulesPageForTheScenes(t *testing.T) {
	needs.Programs(t, "promtool")
	maintenance := scene{name: "a drained site is off with its member", drained: "nyc", down: "10.0.2.", after: time.Hour, edit: member("ns1", "KkK")}
	planned := []string{"drain begins", "drained and switched off", "a drill", "a member was stopped", "two members were stopped", maintenance.name}
	var input, want strings.Builder
	for _, sc := range append(scenes(t), maintenance) {
		input.WriteString(scrapeScene(t, sc))
		if slices.Contains(planned, sc.name) {
			continue
		}
		o := sc.overview(t)
		isCritical := func(x control.Incident) bool { return x.Level == control.LevelCritical }
		isGone := func(x control.FleetServer) bool { return slices.Contains(x.Problems, control.FleetSilent) }
		for alert, pages := range map[string]bool{
			"GeodnsCriticalIncident": slices.ContainsFunc(o.Incidents, isCritical),
			"GeodnsGone":             o.Fleet != nil && slices.ContainsFunc(o.Fleet.Servers, isGone),
		} {
			if pages {
				fmt.Fprintf(&want, "    - {labels: %q, value: 1}\n", fmt.Sprintf("{alertname=%q, job=%q}", alert, sc.name))
			}
		}
	}
	t.Logf("%d scenes, %d pages", len(scenes(t))+1, strings.Count(want.String(), "\n"))
	rules, err := os.ReadFile(project.Path("docs/alerts-short.yml"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("promtool", "test", "rules", "trials.yml")
	cmd.Dir = t.TempDir()
	for file, text := range map[string]string{
		"rules.yml": strings.ReplaceAll(string(rules), `{job="geodns"}`, ""), // one run covers all scenes
		"trials.yml": "rule_files: [rules.yml]\ntests:\n- interval: 1m\n  input_series:\n" + input.String() + `  promql_expr_test:
  - expr: group by (alertname, job) (last_over_time(ALERTS{alertstate="firing", severity="page"}[5m]))
    eval_time: 5m
    exp_samples:
` + want.String(),
	} {
		if err := os.WriteFile(filepath.Join(cmd.Dir, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("the rules page for other scenes than they should: %v\n%s", err, out)
	}
}
