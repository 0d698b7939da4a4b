package prometheus

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/terminal"
)

// dashboardQueries returns the PromQL of the dashboard's panels and variables, as Grafana would send it.
func dashboardQueries(t *testing.T) (queries []string) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	variables := strings.NewReplacer("$job", "geodns", "$instance", ".+", "$__rate_interval", "1m", "$__range", "1h")
	must(t, json.Unmarshal([]byte(markdown.Read(t, "docs/grafana.json", variables)), &dashboard))
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			// label_values(SERIES, LABEL) needs a series that has the label.
			queries = append(queries, regexp.MustCompile(`^label_values\((.*), (\w+)\)$`).ReplaceAllString(v.Query, `$1 unless on ($2) vector(1)`))
		}
	}
	for _, p := range dashboard.Panels {
		if len(p.Targets) == 0 && p.Type != "row" {
			t.Errorf("the panel %q has no query", p.Title)
		}
		for _, target := range p.Targets {
			queries = append(queries, target.Expr)
		}
	}
	if len(queries) < 20 {
		t.Fatalf("found %d queries in docs/grafana.json, want at least 20", len(queries))
	}
	return queries
}

// TestDashboard requires data for each query of the dashboard, and for those in the manual, from a
// Prometheus that scrapes the demo.
func TestDashboard(t *testing.T) {
	open, ports := terminal.WithBinary(t, target), terminal.FreePorts(t)
	open().Start(ports.Replace("bin/geodns demo --port 5353"), terminal.EndOfTour)

	manual, dir, web := markdown.Read(t, "docs/metrics.md", ports), t.TempDir(), harness.FreePort(t)
	if !regexp.MustCompile(`job_name: geodns\n +scrape_interval: 15s`).MatchString(manual) {
		t.Error("docs/metrics.md lacks scrape_interval: 15s for the job geodns; Grafana needs four samples a minute for its rates")
	}
	config := "global: {scrape_interval: 1s}\n" + regexp.MustCompile(`(?m)^ *(scrape_interval|rule_files):.*\n`).ReplaceAllString(markdown.Blocks(manual, "yaml"), "")
	must(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o644))
	open().Start(fmt.Sprintf("cd %q; prometheus --config.file prometheus.yml --web.listen-address %s", dir, web), "Server is ready")

	queries := append(dashboardQueries(t), strings.Split(strings.TrimSpace(markdown.Blocks(manual, "promql")), "\n")...)
	if !harness.Within(2*time.Minute, time.Second, func() bool {
		queries = slices.DeleteFunc(queries, func(query string) bool { return hasData(t, "http://"+web.String(), query) })
		return len(queries) == 0
	}) {
		t.Fatalf("Prometheus returned no series for these queries, want at least one each:\n%s", strings.Join(queries, "\n"))
	}
}

// hasData reports whether a query returns a number.
func hasData(t *testing.T, prometheus, query string) bool {
	res, err := http.PostForm(prometheus+"/api/v1/query", url.Values{"query": {query}})
	must(t, err)
	defer res.Body.Close()
	var reply struct {
		Error string
		Data  struct {
			Result []struct{ Value [2]json.RawMessage }
		}
	}
	must(t, json.NewDecoder(res.Body).Decode(&reply))
	if reply.Error != "" {
		t.Fatalf("Prometheus rejected the query %s: %s", query, reply.Error)
	}
	return len(reply.Data.Result) > 0 && string(reply.Data.Result[0].Value[1]) != `"NaN"`
}
