package metrics

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/needs"
)

// usedZones returns zones z0 to z(n-1), each with as many queries as its number, and the named ones.
func usedZones(n int, names ...string) *snapshot.Table {
	var c snapshot.Change
	for i := range n {
		names = append(names, fmt.Sprintf("z%d.", n-1-i))
	}
	for i, name := range names {
		z := snapshot.Unavailable(zonefile.Apex(name))
		z.CountAfter(nil)
		z.Queries.Store(uint64(len(names) - 1 - i))
		c.Put = append(c.Put, z)
	}
	return snapshot.NewTable().With(c)
}

func TestBusiestZones(t *testing.T) {
	for _, n := range []int{MaxZones, MaxZones + 1, 5000} {
		body := scrape(t, func(s sink) { busiestZones(s, usedZones(n)) },
			fmt.Sprintf(`geodns_zone_queries_total{zone="z%d."} %[1]d`, n-1), fmt.Sprintf(`geodns_zone_queries_total{zone="z%d."} %[1]d`, n-MaxZones))
		if got := strings.Count(body, "{zone="); got != MaxZones {
			t.Errorf("%d zones have %d series", n, got)
		}
	}
}

func TestAllZones(t *testing.T) {
	var out strings.Builder
	WriteAllZones(&out, usedZones(1000, `a\"b\\c\010\255.`))
	body := out.String()
	if n := strings.Count(body, "{zone="); n != 1001 || !strings.Contains(body, "\ngeodns_zone_queries_total{zone=\"z7.\"} 7\n") {
		t.Errorf("%d series:\n%.500s", n, body)
	}
	needs.Programs(t, "promtool")
	cmd := exec.Command("promtool", "check", "metrics")
	cmd.Stdin = strings.NewReader(body)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

func BenchmarkZoneUsage(b *testing.B) {
	zones := usedZones(100_000)
	b.Run("busiest", func(b *testing.B) {
		for b.Loop() {
			busiestZones(newSink(make(chan prometheus.Metric, MaxZones)), zones)
		}
	})
	b.Run("all", func(b *testing.B) {
		for b.Loop() {
			WriteAllZones(io.Discard, zones)
		}
	})
}
