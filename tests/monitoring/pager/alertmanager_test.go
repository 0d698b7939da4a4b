package pager

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// alertmanager is Debian's, with a webhook in place of the phone.
type alertmanager struct {
	*harness.Machine
	t *testing.T

	mu    sync.Mutex
	pages []string
}

type alertLabels struct{ Kind, Severity string }

func serveHTTP(t *testing.T, address string, take func(body []byte)) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: harness.Patience, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			take(body)
		}
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
}

// fetchBody returns nil unless the request succeeds.
func fetchBody(url string) []byte {
	client := http.Client{Timeout: harness.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := client.Get(url)
	if err != nil {
		return nil
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		return nil
	}
	return body
}

func startAlertmanager(t *testing.T, address string) *alertmanager {
	harness.NeedsNamespaces(t)
	needs.Programs(t, "prometheus-alertmanager")
	a := &alertmanager{Machine: harness.NewMachine(t, "alertmanager", target.Binary), t: t}
	a.Addr = address
	serveHTTP(t, address+":9000", a.takePage)
	// No alert expires during a test, so only geodns can resolve one.
	a.Write("config.yml", `global: {resolve_timeout: 1h}
route: {receiver: phone, group_by: ["..."], group_wait: 0s, group_interval: 1s}
receivers: [{name: phone, webhook_configs: [{url: "http://`+address+`:9000"}]}]
`)
	a.launchServer()
	return a
}

func (a *alertmanager) launchServer() {
	a.LaunchProgram("prometheus-alertmanager", "--config.file=config.yml", "--storage.path=state",
		"--web.listen-address="+a.Addr+":9093", "--cluster.listen-address=")
	harness.Await(a.t, "Alertmanager has started", func() bool { return fetchBody(a.url()) != nil })
}

func (a *alertmanager) url() string { return "http://" + a.Addr + ":9093/api/v2/alerts" }

func (a *alertmanager) takePage(body []byte) {
	var page struct {
		Status       string
		CommonLabels alertLabels
	}
	if err := json.Unmarshal(body, &page); err != nil {
		a.t.Errorf("Alertmanager sent %q, want JSON: %v", body, err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pages = append(a.pages, page.Status+" "+page.CommonLabels.Severity+" "+page.CommonLabels.Kind)
}

func (a *alertmanager) countPages() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.pages)
}

// awaitPages requires exactly these pages since its last call.
func (a *alertmanager) awaitPages(occasion string, want ...string) {
	a.t.Helper()
	awaitText(a.t, "the pages after "+occasion, strings.Join(want, ", "), func() string {
		a.mu.Lock()
		defer a.mu.Unlock()
		got := strings.Join(a.pages, ", ")
		if slices.Equal(a.pages, want) {
			a.pages = nil
		} else if len(a.pages) >= len(want) {
			a.t.Fatalf("after %s, the pages are %q, want %q; the alerts are %s", occasion, got, want, fetchBody(a.url()))
		}
		return got
	})
}

// awaitRenewal waits until the alert of a kind is sent again.
func (a *alertmanager) awaitRenewal(kind string) {
	a.t.Helper()
	since := time.Now()
	awaitText(a.t, "the renewed alerts", kind, func() (kinds string) {
		var alerts []struct {
			Labels    alertLabels
			UpdatedAt time.Time
		}
		_ = json.Unmarshal(fetchBody(a.url()), &alerts) // the next poll may succeed
		for _, alert := range alerts {
			if alert.UpdatedAt.After(since) {
				kinds += alert.Labels.Kind
			}
		}
		return kinds
	})
}

func TestAlertmanager(t *testing.T) {
	a := startAlertmanager(t, "127.0.0.1")
	m, repair := startLoneServer(t, "alertmanager", a.url())
	a.awaitPages("the outage", "firing critical name-down")

	a.Kill()
	harness.Await(t, "a renewal has failed", func() bool { return strings.Contains(m.Log(), "notification-failed") })
	expectNoSecret(t, m)
	a.launchServer()
	a.awaitPages("a crash of Alertmanager", "firing critical name-down")

	repair()
	a.awaitPages("the repair", "resolved critical name-down")
	if got := m.MustRun("notifications", "test"); !strings.Contains(got, "pager: skipped") {
		t.Errorf("a test without --critical prints %q, want the pager skipped", got)
	}
	m.MustRun("notifications", "test", "--critical")
	a.awaitPages("the tests", "firing critical test")
}
