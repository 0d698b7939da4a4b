package web

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func start(t testing.TB, e Sources) *Server {
	t.Helper()
	if e.Metrics == nil {
		e.Metrics = twoZones()
	}
	if e.Health == nil {
		e.Health = func() error { return nil }
	}
	if e.Ready == nil {
		e.Ready = func() []string { return nil }
	}
	if e.Log == nil {
		e.Log = slog.New(slog.DiscardHandler)
	}
	s, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), e, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.http.ReadHeaderTimeout, s.http.ReadTimeout = time.Hour, time.Hour // a timeout must not be what frees a slot
	s.Serve()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	return s
}

func get(t testing.TB, s *Server, path string, header ...string) (int, string, http.Header) {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, "http://"+s.Addr().String()+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	res, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(body), res.Header
}

func TestHealth(t *testing.T) {
	var notes []string
	var sick atomic.Bool
	s := start(t, Sources{
		Health: func() error {
			if sick.Load() {
				return errors.New("a worker\nended")
			}
			return nil
		},
		Ready: func() []string {
			if sick.Load() {
				return []string{"draining", "zone a. is broken"}
			}
			return nil
		},
		Notes: func() []string { return notes },
	})
	tests := []struct {
		path, accept string
		sick         bool
		status       int
		body         string
	}{
		{"/healthz", "", false, 200, "ok\n"},
		{"/readyz", "", false, 200, "ok\n"},
		{"/readyz", "application/json", false, 200, `{"ok":true,"reasons":[]}` + "\n"},
		{"/healthz", "", true, 503, "a worker ended\n"},
		{"/readyz", "*/*", true, 503, "draining\nzone a. is broken\n"},
		{"/readyz", "application/json", true, 503, `{"ok":false,"reasons":["draining","zone a. is broken"]}` + "\n"},
		{"/nothing", "", false, 404, "404 page not found\n"},
	}
	for _, tt := range tests {
		sick.Store(tt.sick)
		status, body, _ := get(t, s, tt.path, "Accept", tt.accept)
		if status != tt.status || body != tt.body {
			t.Errorf("%s (%s), sick %v: %d %q; want %d %q", tt.path, tt.accept, tt.sick, status, body, tt.status, tt.body)
		}
	}
	notes = []string{"a primary is lost"}
	sick.Store(false)
	for accept, want := range map[string]string{
		"":                 "ok\nnote: a primary is lost\n",
		"application/json": `{"ok":true,"reasons":[],"notes":["a primary is lost"]}` + "\n",
	} {
		if status, body, _ := get(t, s, "/readyz", "Accept", accept); status != 200 || body != want {
			t.Errorf("/readyz with a note: %d %q, want %q", status, body, want)
		}
	}
	res, err := http.Post("http://"+s.Addr().String()+"/metrics", "text/plain", nil)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	http.DefaultClient.CloseIdleConnections()
	if res.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("POST: %d, want 405", res.StatusCode)
	}
}

func TestAddressTaken(t *testing.T) {
	s := start(t, Sources{})
	_, err := Listen(s.Addr(), Sources{Log: slog.New(slog.DiscardHandler)}, nil)
	if !errors.Is(err, syscall.EADDRINUSE) || !strings.Contains(err.Error(), s.Addr().String()) {
		t.Errorf("Listen on an address in use: %v; want EADDRINUSE, with the address", err)
	}
}

// A server that never served can be shut down.
func TestShutdownUnserved(t *testing.T) {
	s, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), Sources{Log: slog.New(slog.DiscardHandler)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	again, err := Listen(s.Addr(), Sources{Log: slog.New(slog.DiscardHandler)}, nil)
	if err != nil {
		t.Fatalf("the port is not free again: %v", err)
	}
	_ = again.Shutdown(context.Background())
}

// Regression: idle connections could fill every slot and block /healthz. They are now evicted,
// while requests in flight are not.
func TestSilentConnections(t *testing.T) {
	flood := func(s *Server) {
		for range 2 * maxConnections {
			c, err := net.Dial("tcp", s.Addr().String())
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { _ = c.Close() })
		}
	}
	var s *Server
	s = start(t, Sources{Reached: limittest.Expect(t, limit.HTTPConnections), Health: func() error { flood(s); return nil }})
	flood(s)
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	res, err := client.Get("http://" + s.Addr().String() + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if res.StatusCode != http.StatusOK {
		t.Errorf("the request gets status %d, want 200", res.StatusCode)
	}
}

// Regression: one client that never read its responses blocked /metrics and /healthz.
func TestUnreadResponses(t *testing.T) {
	suite.Slow(t)
	big := prometheus.NewRegistry() // more than the sockets buffer
	big.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "big", Help: strings.Repeat("x", 8<<20)}))
	s := start(t, Sources{Metrics: big, Health: func() error { return nil }})
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}}
	for range maxConnections {
		c, err := d.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, _ = io.WriteString(c, "GET /metrics HTTP/1.0\r\n\r\n")
		status := make([]byte, len("HTTP/1.0 200"))
		if _, err := io.ReadFull(c, status); err != nil || string(status) != "HTTP/1.0 200" {
			t.Fatalf("the response begins with %q (error %v), want HTTP/1.0 200", status, err)
		}
	}
	if status, _, _ := get(t, s, "/healthz"); status != http.StatusOK {
		t.Errorf("GET /healthz: status %d, want 200", status)
	}
}

func twoZones() *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "geodns_zones"}, func() float64 { return 2 }))
	return r
}

func TestFormats(t *testing.T) {
	s := start(t, Sources{})
	if status, body, header := get(t, s, "/metrics"); status != 200 || !strings.HasPrefix(header.Get("Content-Type"), "text/plain") || !strings.Contains(body, "\ngeodns_zones 2\n") {
		t.Fatalf("GET /metrics: status %d, %v; want 200, and the metric as text", status, header)
	}
	_, body, header := get(t, s, "/metrics", "Accept", "application/openmetrics-text; version=1.0.0")
	if !strings.HasPrefix(header.Get("Content-Type"), "application/openmetrics-text") || !strings.HasSuffix(body, "# EOF\n") {
		t.Errorf("OpenMetrics: %v, %d octets", header, len(body))
	}
	_, body, header = get(t, s, "/metrics", "Accept-Encoding", "gzip")
	if header.Get("Content-Encoding") != "gzip" || !strings.HasPrefix(body, "\x1f\x8b") {
		t.Errorf("gzip: %v", header)
	}
}

// An invalid metric, here a duplicate, is logged and does not affect the others.
func TestInvalidMetric(t *testing.T) {
	var log bytes.Buffer
	s := start(t, Sources{Log: slog.New(slog.NewTextHandler(&log, nil)), Metrics: prometheus.Gatherers{twoZones(), twoZones()}})
	if status, body, _ := get(t, s, "/metrics"); status != 200 || !strings.Contains(body, "\ngeodns_zones 2\n") {
		t.Errorf("GET /metrics: status %d; want 200, with the valid metric:\n%s", status, body)
	}
	if !strings.Contains(log.String(), "scrape incomplete") {
		t.Errorf("the log does not report the incomplete scrape: %s", &log)
	}
}

func TestAllZones(t *testing.T) {
	live, z := snapshot.NewCurrent(), snapshot.Unavailable(zonefile.Apex("a.example."))
	z.CountAfter(nil)
	live.Store(&snapshot.Snapshot{Zones: snapshot.NewTable().With(snapshot.Change{Put: []*snapshot.Served{z}})})
	s := start(t, Sources{Snapshot: live, Trusted: func(r *http.Request) bool { return r.UserAgent() != "stranger" }})
	if _, body, _ := get(t, s, "/metrics/zones"); !strings.Contains(body, `geodns_zone_queries_total{zone="a.example."} 0`) {
		t.Errorf("/metrics/zones lacks a.example.:\n%s", body)
	}
	if status, body, _ := get(t, s, "/metrics/zones", "User-Agent", "stranger"); status != http.StatusForbidden || !strings.Contains(body, "page-allow") {
		t.Errorf("a client outside page-allow gets %d, want 403 with a remedy: %.200s", status, body)
	}
}
