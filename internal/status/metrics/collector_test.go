package metrics

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// collecting is a collector without descriptions.
type collecting func(sink)

func (collecting) Describe(chan<- *prometheus.Desc)       {}
func (f collecting) Collect(out chan<- prometheus.Metric) { f(newSink(out)) }

func registryOf(f collecting) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(f)
	return r
}

func scrape(t *testing.T, f collecting, want ...string) string {
	t.Helper()
	w := httptest.NewRecorder()
	promhttp.HandlerFor(registryOf(f), promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	body := w.Body.String()
	for _, line := range want {
		if !strings.Contains(body, "\n"+line+"\n") {
			t.Errorf("/metrics lacks %s:\n%s", line, body)
		}
	}
	return body
}

func TestHistogramIsCumulative(t *testing.T) {
	scrape(t, func(s sink) { s.histogram(durationsDesc, []float64{1e-5, 1e-3}, []uint64{7, 2, 1}, 0.5, "udp") },
		`geodns_request_duration_seconds_bucket{proto="udp",le="0.001"} 9`,
		`geodns_request_duration_seconds_bucket{proto="udp",le="+Inf"} 10`,
		`geodns_request_duration_seconds_sum{proto="udp"} 0.5`)
}

func TestPeers(t *testing.T) {
	list := make([]control.Peer, MaxPeers+1)
	list[0] = control.Peer{Behind: 2, LagSeconds: 90, Errors: 7}
	list[1].Silent, list[2].Ahead, list[3].Unknown = time.Now(), 1, 1
	for i := range list {
		list[i].Address = fmt.Sprintf("192.0.2.%d:53", i)
	}
	states := []string{`geodns_peers{state="behind"} 2`, `geodns_peers{state="silent"} 1`, `geodns_peers{state="unknown"} 1`}
	scrape(t, func(s sink) { peers(s, list[:5]) }, append(states, `geodns_peers{state="in-sync"} 1`,
		`geodns_peer_zones_differing 0`, `geodns_peer_zones_behind{peer="192.0.2.0:53"} 2`, `geodns_peer_lag_seconds{peer="192.0.2.0:53"} 90`,
		`geodns_peer_errors_total{peer="192.0.2.0:53"} 7`, `geodns_peer_convergence_seconds_bucket{peer="192.0.2.0:53",le="1"} 0`)...)
	if body := scrape(t, func(s sink) { peers(s, list) }, states...); strings.Contains(body, "{peer=") {
		t.Error("secondaries have series above the limit")
	}
}

// Regression: above the series limit, the alarm for two writable nodes was dropped.
func TestManyWriters(t *testing.T) {
	c := policyCounts{single: make([]writers, MaxWriters-1), alarming: []writers{{N: 2}}}
	if n := len(c.writers()); n != MaxWriters {
		t.Errorf("at the limit, %d failovers have series", n)
	}
	if c.single = append(c.single, writers{}); !slices.Equal(c.writers(), c.alarming) {
		t.Errorf("%d failovers have series, want the one with two writers", len(c.writers()))
	}
}

func TestScrapeIgnoresZoneCount(t *testing.T) {
	cost := func(zones int) float64 {
		k := conditions.New(snapshot.NewCurrent(), conditions.Options{})
		p := publish.New(k, publish.Options{})
		for i := range zones {
			serveText(t, p, fmt.Sprintf("z%d.test.", i), "db A 192.0.2.1\ndb A 192.0.2.2\ndb._steer TXT \"v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; check=none\"")
		}
		var cached totals
		scrape(t, func(s sink) { cached.collect(s, k.Snapshot(), nil) }, fmt.Sprint(`geodns_failovers{step="first"} `, zones), fmt.Sprint(`geodns_steered_names{state="whole"} `, zones))
		return testing.AllocsPerRun(20, func() { cached.collect(newSink(make(chan prometheus.Metric, 10)), k.Snapshot(), nil) })
	}
	if one, many := cost(1), cost(200); many > one+50 {
		t.Errorf("%v allocations with 200 zones, %v with one", many, one)
	}
}

func serveText(t *testing.T, p *publish.Publisher, name, text string) {
	b := zone.NewBuilder()
	text = "$ORIGIN " + name + "\n$TTL 60\n@ SOA ns h 1 1 1 1 1\n@ NS ns\n" + text + "\n"
	_, _ = zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}, func(f zonefile.Finding) {})
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("the test zone does not build: %v", problems)
	}
	p.Restore(z, nil)
}

func TestBadLabel(t *testing.T) {
	good, err := registryOf(func(s sink) {
		s.gauge(serialDesc, 1, "\xff.")
		s.gauge(zonesDesc, 1)
	}).Gather()
	if err == nil || len(good) != 1 || good[0].GetName() != "geodns_zones" {
		t.Errorf("Gather with one invalid label = %v, %v; want geodns_zones and an error", good, err)
	}
}
