package web

import (
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// Monitoring works with any hostname. The page and the reasons of /readyz need a listed one, because
// a web page can point its own name at this server.
func TestHostnames(t *testing.T) {
	s, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), Sources{
		Metrics: prometheus.NewRegistry(),
		Health:  func() error { return nil },
		Ready:   func() []string { return []string{"private reason"} },
		Notes:   func() []string { return []string{"private note"} },
		Hosts:   func() []string { return []string{"listed.example"} },
		Page:    http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "private page") }),
		Log:     slog.New(slog.DiscardHandler),
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.Serve()
	defer s.Shutdown(t.Context())
	for _, tt := range []struct {
		host, path string
		status     int
		private    bool
	}{
		{"other.example", "/metrics", 200, false},
		{"other.example", "/healthz", 200, false},
		{"other.example", "/readyz", 503, false},
		{"other.example", "/", 421, false},
		{"other.example", "/api/v1/status", 421, false},
		{"listed.example:80", "/readyz", 503, true},
		{"listed.example", "/", 200, true},
	} {
		r, _ := http.NewRequest(http.MethodGet, "http://"+s.Addr().String()+tt.path, nil)
		r.Host, r.Close = tt.host, true
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != tt.status || strings.Contains(string(body), "private") != tt.private {
			t.Errorf("%+v: got %d %q", tt, res.StatusCode, body)
		}
	}
}
