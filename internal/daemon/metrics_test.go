package daemon

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/status/metrics"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// metric returns the sum of the series of a metric whose labels contain value.
func metric(from prometheus.Gatherer, name, value string) (sum float64) {
	families, _ := from.Gather()
	for _, f := range families {
		for _, m := range f.GetMetric() {
			match := value == ""
			for _, l := range m.GetLabel() {
				match = match || l.GetValue() == value
			}
			if match && f.GetName() == "geodns_"+name {
				sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

func (p *inProcess) metric(name, value string) float64 { return metric(p.d.http.Metrics, name, value) }

// scrape checks that the cached totals equal a fresh count. TestActs calls it after every action.
func (x *stage) scrape() {
	p, ok := x.server.(*inProcess)
	if !ok || x.problem != "" {
		return
	}
	totals := func(from prometheus.Gatherer) map[string]string {
		families, _ := from.Gather()
		values := map[string]string{}
		for _, f := range families {
			switch name := strings.TrimPrefix(f.GetName(), "geodns_"); name {
			case "failovers", "steered_names", "writers":
				values[name] = f.String()
			case "zones", "records":
				values[name] = fmt.Sprint(f.GetMetric()[0].GetGauge().GetValue())
			}
		}
		return values
	}
	x.await("the cached totals are current, and agree with the status", func() bool {
		fresh, records := totals(metrics.NewRegistry(p.d.admin)), 0
		for s := range p.d.Snapshot.Load().Zones.Each {
			if s.Zone != nil && wire.NameString(s.Apex()) != p.d.Settings.Config().Catalog.Produce {
				records += s.Zone.Records()
			}
		}
		fresh["zones"], fresh["records"] = fmt.Sprint(p.d.admin.Commands.Status(false).Zones), fmt.Sprint(records)
		return maps.Equal(totals(p.d.http.Metrics), fresh)
	})
}

func TestMetrics(t *testing.T) {
	needs.Programs(t, "promtool")
	p := serveZone(t, "probe-allow: [127.0.0.1]", fmt.Sprintf(`x A 127.0.0.1
lon._site TXT "v=site1; net=127.0.0.1/32; capacity=1000"
c._check TXT "v=check2; type=tcp; port=%d; every=1s; fall=1; rise=2"
x._steer TXT "v=steer2; check=c"
`, harness.FreePort(t).Port()))
	readRcode(t, p.send(t, "udp", new(dns.Msg).SetQuestion("none.a.example.", dns.TypeA).SetEdns0(1232, true)))
	readRcode(t, p.send(t, "tcp", new(dns.Msg).SetQuestion("www.a.example.", dns.TypeA)))
	if _, err := p.d.admin.Commands.Drain(control.DrainRequest{Name: "lon", At: time.Now().Add(time.Hour), Force: true}); err != nil {
		t.Fatal(err)
	}
	p.d.Reload(control.ReloadRequest{})
	var body string
	lacks := func(line string) bool { return !strings.Contains(body, "\n"+line) }
	want := strings.Split(`geodns_requests_total{family="ipv4",proto="udp"} 1
geodns_responses_sent_total{family="ipv4",proto="tcp"} 1
geodns_request_bytes_total{family="ipv4",proto="udp"} 43
geodns_questions_total{type="A"} 2
geodns_request_features_total{feature="do"} 1
geodns_responses_total{rcode="NXDOMAIN"} 1
geodns_responses_total{rcode="other"} 0
geodns_response_size_bytes_count{proto="udp"} 1
geodns_request_duration_seconds_count{proto="tcp"} 1
geodns_tcp_connection_events_total{event="accepted"} 1
geodns_zones 1
geodns_records 7
geodns_zone_loads_total{result="taken"} 1
geodns_zone_serial{zone="a.example."} 1
geodns_zone_loaded_timestamp_seconds{zone="a.example."} 1.
geodns_reloads_total{result="ok"} 1
geodns_last_reload_success 1
geodns_targets{state="down"} 1
geodns_target_up{address="127.0.0.1",check="c",zone="a.example."} 0
geodns_drains{state="active"} 0
geodns_drains{state="scheduled"} 1
geodns_steered_names{state="nothing-live"} 1
geodns_sites_down 1
geodns_incidents{cause="site-down",kind="site-down",level="critical"} 1
geodns_incidents{cause="site-down",kind="name-down",level="critical"} 1
geodns_site_recovering_nodes{site="lon"} 0
geodns_site_state{site="lon",state="down"} 1
geodns_site_state{site="lon",state="up"} 0
geodns_site_nodes{site="lon"} 1
geodns_site_live_nodes{site="lon"} 0
geodns_zone_state{state="down",zone="a.example."} 1
geodns_zone_nodes{zone="a.example."} 1
geodns_zone_live_nodes{zone="a.example."} 0
geodns_zone_queries_total{zone="a.example."} 2
geodns_place_capacity{kind="site",place="lon",zone="a.example."} 1000
geodns_store_errors_total 0
go_goroutines
process_open_fds`, "\n")
	harness.Within(harness.Patience, 10*time.Millisecond, func() bool {
		_, body, _ = strings.Cut(p.get(t, "/metrics", "curl"), "\n")
		return !slices.ContainsFunc(want, lacks)
	})
	if want = slices.DeleteFunc(want, func(line string) bool { return !lacks(line) }); len(want) > 0 {
		t.Errorf("/metrics lacks %q:\n%s", want, body)
	}
	var problems []string
	// We do not control the metric names from client_golang's collectors.
	cmd := exec.Command("promtool", "check", "metrics")
	cmd.Stdin = strings.NewReader(body)
	out, err := cmd.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if !strings.HasPrefix(line, "go_") && !strings.HasPrefix(line, "process_") {
			problems = append(problems, line)
		}
	}
	if len(problems) > 0 || err != nil && len(out) == 0 {
		t.Errorf("promtool check metrics: %v\n%s", err, strings.Join(problems, ""))
	}
}

// A zone's queries are counted across its versions.
func TestZoneUsage(t *testing.T) {
	p := serveZone(t, "", "")
	for serial := 2; serial < 5; serial++ {
		for _, name := range []string{"none.a.example.", "A.EXAMPLE.", "other.example."} {
			readRcode(t, p.send(t, []string{"udp", "tcp"}[serial%2], new(dns.Msg).SetQuestion(name, dns.TypeA)))
		}
		p.put(t, "a.example.zone", pairText(serial, fmt.Sprintf("x A 192.0.2.%d\nx._steer TXT \"v=steer2; pick=1; check=none\"\n", serial)))
		p.d.Reload(control.ReloadRequest{})
	}
	const want = "\ngeodns_zone_queries_total{zone=\"a.example.\"} 6\n"
	for _, path := range []string{"/metrics", "/metrics/zones"} {
		var got string
		harness.Await(t, path+" has "+want, func() bool {
			got = p.get(t, path, "curl")
			return strings.Contains(got, want)
		}, func() string { return got })
	}
}

// Series for single zones and targets are omitted above their limits.
func TestManySeries(t *testing.T) {
	p := serveZone(t, "probe-allow: [127.0.0.0/8]", "")
	port := harness.FreePort(t).Port()
	for more := range 2 {
		var text strings.Builder
		for i := range metrics.MaxTargets + more {
			fmt.Fprintf(&text, "x A 127.88.%d.%d\n", i/200, 1+i%200)
		}
		p.put(t, "a.example.zone", pairText(2+more, fmt.Sprintf("%sc._check TXT \"v=check2; type=tcp; port=%d\"\nx._steer TXT \"v=steer2; check=c\"\n", &text, port)))
		for i := more * (metrics.MaxZones - 1); i < metrics.MaxZones-1+more; i++ {
			p.put(t, fmt.Sprintf("z%d.zone", i), pairText(1, ""))
		}
		p.d.Reload(control.ReloadRequest{})
		body := p.get(t, "/metrics", "curl")
		if zones, targets := strings.Count(body, "{zone="), strings.Count(body, "{address="); zones != 2+4*metrics.MaxZones*(1-more) || targets != 3*metrics.MaxTargets*(1-more) {
			t.Errorf("%d above the limits: %d series of zones and %d of targets", more, zones, targets)
		}
		if zones, targets := p.metric("zones", ""), p.metric("targets", ""); int(zones) != metrics.MaxZones+more || int(targets) != metrics.MaxTargets+more {
			t.Errorf("%d above the limits: %v zones and %v targets are counted", more, zones, targets)
		}
	}
}
