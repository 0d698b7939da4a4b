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

	"geodns/internal/status/overview"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/project"
)

var alertsFile = project.Path("docs/alerts-short.yml")

// alertRules holds the relevant fields of alertsFile.
type alertRules struct {
	Groups []struct {
		Rules []struct {
			Alert, Expr         string
			Labels, Annotations map[string]string
		}
	}
}

func readAlerts(t *testing.T) (text string, rules alertRules) {
	t.Helper()
	data, err := os.ReadFile(alertsFile)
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
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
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
}

func TestManualNamesOnlyRealAlertsAndIncidents(t *testing.T) {
	rules, _ := readAlerts(t)
	rules += "alert: GeodnsIncident\n" // geodns itself sends this one to Alertmanager
	pages, err := filepath.Glob(project.Path("docs/*.md"))
	must(t, err)
	nested, err := filepath.Glob(project.Path("docs/*/*.md"))
	if err != nil || len(nested) == 0 {
		t.Fatal("no runbooks", err)
	}
	alert, incident := regexp.MustCompile("`(Geodns[A-Z]\\w+)`"), regexp.MustCompile("incident\\s`([a-z-]+)`")
	for _, page := range slices.Concat(pages, nested) {
		text, err := os.ReadFile(page)
		must(t, err)
		for _, m := range alert.FindAllStringSubmatch(string(text), -1) {
			if !strings.Contains(rules, "alert: "+m[1]+"\n") {
				t.Errorf("%s: there is no alert %s", page, m[1])
			}
		}
		for _, m := range incident.FindAllStringSubmatch(string(text), -1) {
			if !slices.ContainsFunc(overview.KindRows(), func(r overview.KindRow) bool { return r.Kind == m[1] }) {
				t.Errorf("%s: there is no incident %s", page, m[1])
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

// trial writes a promtool test case with the series and the alerts expected at the given minute.
func trial(b *strings.Builder, all series, minute int, firing []string) {
	fmt.Fprintf(b, "- interval: 1m\n  input_series:\n")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(b, "  - {series: '%s', values: '%s'}\n", name, all[name])
	}
	fmt.Fprintf(b, "  promql_expr_test:\n  - expr: count by (alertname) (ALERTS{alertstate=\"firing\"})\n    eval_time: %dm\n    exp_samples:\n", minute)
	for _, alert := range firing {
		fmt.Fprintf(b, "    - {labels: '{alertname=%q}', value: 1}\n", alert)
	}
}
