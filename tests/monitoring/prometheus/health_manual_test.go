package prometheus

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/markdown"
)

// The manual's Prometheus rule finds a failing node as soon as the page promises, and spares a node with few errors.
func TestManualRuleFiresAtUsualScrapeIntervals(t *testing.T) {
	t.Parallel()
	section := markdown.Below(t, markdown.Read(t, "docs/health.md", strings.NewReplacer()), "Errors that only users see")
	rule, _, _ := strings.Cut(markdown.Blocks(section, "yaml"), "\nchecks:")
	// As in a real server, the rule is not evaluated at the instant of a scrape.
	const evaluation = 15*time.Second + time.Millisecond
	const faultBegins = 5 * time.Minute
	var trials strings.Builder
	for _, scrape := range []time.Duration{15 * time.Second, time.Minute} {
		promised := faultBegins + 2*scrape + evaluation
		fmt.Fprintf(&trials, failingNodeTrial, int(scrape.Seconds()), int(faultBegins/scrape), promised.Milliseconds())
	}
	promtool(t, "test", "rules", writeTrials(t, rule, fmt.Sprintf("%dms", evaluation.Milliseconds()), trials.String()))
}

// failingNodeTrial has a node that begins to fail 20 % of its requests, and a node that always fails 5 %.
const failingNodeTrial = `  - name: scraped every %[1]d s
    interval: %[1]ds
    input_series:
      - {series: 'http_requests_total{instance="192.0.2.1:80", code="200"}', values: 0+80x30}
      - {series: 'http_requests_total{instance="192.0.2.1:80", code="500"}', values: 0+0x%[2]d 20+20x9}
      - {series: 'http_requests_total{instance="192.0.2.2:80", code="200"}', values: 0+95x30}
      - {series: 'http_requests_total{instance="192.0.2.2:80", code="500"}', values: 0+5x30}
    alert_rule_test:
      - {alertname: NodeFailsRequests, eval_time: 5m, exp_alerts: []}
      - {alertname: NodeFailsRequests, eval_time: %[3]dms, exp_alerts: [{exp_labels: {instance: "192.0.2.1:80"}}]}
`
