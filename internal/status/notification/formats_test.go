package notification

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

const token = "hush0123456789abcdef0123456789ab"

// service is a webhook, with a lone server that notifies it.
type service struct {
	config *config.Config
	file   string
	kind   string // of the incident

	mu        sync.Mutex
	down      bool
	got       []string
	incidents []control.Incident
}

// newService takes the section notifications, which can name the files url and token. summarize may return "".
func newService(t *testing.T, settings string, summarize func(*http.Request, []byte) string) *service {
	dir := t.TempDir()
	s := &service{file: filepath.Join(dir, "notified"), kind: "x"}
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.down {
			http.Error(w, token, http.StatusServiceUnavailable)
		} else if line := summarize(r, body); line != "" {
			s.got = append(s.got, line)
		}
	}))
	t.Cleanup(hook.Close)
	s.config = loadFiles(t, map[string]string{"url": hook.URL + "/" + token, "token": token + "\n", "yaml": "zones: .\nnotifications: " + settings})
	return s
}

// loadFiles loads the configuration from the file that is named yaml.
func loadFiles(t *testing.T, files map[string]string) *config.Config {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(filepath.Join(dir, "yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func (s *service) startSender(t *testing.T) (sender *Sender, stop func()) {
	var log strings.Builder
	sender = New(Uses{
		Log: slog.New(slog.NewTextHandler(&log, nil)), Name: "ns1", File: s.file, Config: func() *config.Config { return s.config },
		Incidents: func(bool) []control.Incident {
			s.mu.Lock()
			defer s.mu.Unlock()
			return slices.Clone(s.incidents)
		},
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { sender.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
		if text := fmt.Sprint(&log, sender.Problems()); strings.Contains(text, "hush") {
			t.Errorf("the log and the status have %q, want no secret", text)
		}
	}
	t.Cleanup(stop)
	return sender, stop
}

func (s *service) setDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
}

// expect shows an incident of a level for a time, or none for LevelOK, and checks what arrives.
func (s *service) expect(t *testing.T, level control.Level, span time.Duration, want ...string) {
	t.Helper()
	s.mu.Lock()
	s.incidents = nil
	if level != control.LevelOK {
		s.incidents = []control.Incident{{ID: strings.Repeat("x", 300), Kind: s.kind, NeedsPerson: s.kind == control.KindOpened, Level: level, Headline: strings.Repeat(`"<!here>`, 200)}}
	}
	s.mu.Unlock()
	synctest.Sleep(span)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.got, want) {
		t.Errorf("during %v at the level %s, the receiver got %q, want %q", span, level, s.got, want)
	}
	s.got = nil
}

func readLabel(_ *http.Request, body []byte) string {
	var m struct{ Text string }
	_ = json.Unmarshal(body, &m)
	label, _, _ := strings.Cut(m.Text, " `")
	return label
}

// The webhook applies the rules of PagerDuty's page "Send an Alert Event".
func TestPagerDuty(t *testing.T) {
	open := map[string]string{}
	const settings = "{receivers: [{name: p, url-file: url, secret-file: token, format: pagerduty, level: warning}]}"
	s := newService(t, settings, func(r *http.Request, body []byte) string {
		var e struct {
			Key     string `json:"routing_key"`
			Action  string `json:"event_action"`
			Alert   string `json:"dedup_key"`
			Payload struct{ Summary, Source, Severity string }
		}
		err := json.Unmarshal(body, &e)
		switch p := e.Payload; {
		case err != nil, e.Key != token, e.Alert == "", len(e.Alert) > 255, r.Header.Get("Authorization") != "":
		case e.Action == "trigger" && p.Summary != "" && len(p.Summary) <= 1024 && p.Source != "":
			open[e.Alert] = "-" + p.Severity
			return "+" + p.Severity
		case e.Action == "resolve":
			defer delete(open, e.Alert)
			return open[e.Alert]
		}
		return "invalid: " + string(body)
	})
	synctest.Test(t, func(t *testing.T) {
		_, stop := s.startSender(t)
		s.expect(t, control.LevelWarning, 3*wait, "+warning")
		s.expect(t, control.LevelCritical, 3*wait, "+critical", "-warning")
		s.expect(t, control.LevelWarning, 3*wait, "+warning", "-critical")
		s.expect(t, control.LevelNotice, 3*wait, "-warning")
		s.expect(t, control.LevelWarning, 3*wait, "+warning")
		stop()
		s.startSender(t)
		s.expect(t, control.LevelOK, 3*wait, "-warning")
	})
}

// The sender's simulated clock is decades behind that of the webhook. tests/monitoring/pager has the real Alertmanager.
func TestAlertsAreRenewedUntilTheirEnd(t *testing.T) {
	start := time.Now().Add(-time.Hour)
	s := newService(t, "{receivers: [{name: p, url-file: url, format: alertmanager}]}", func(_ *http.Request, body []byte) string {
		var list []alertmanagerAlert
		switch err := json.Unmarshal(body, &list); {
		case err != nil, strings.Contains(fmt.Sprint(list), "<!here>"):
		case len(list) == 0:
			return ""
		case list[0].EndsAt.IsZero():
			return "+" + list[0].Labels["severity"]
		case list[0].EndsAt.After(start):
			return "-" + list[0].Labels["severity"]
		}
		return "invalid: " + string(body)
	})
	synctest.Test(t, func(t *testing.T) {
		s.startSender(t)
		s.expect(t, control.LevelWarning, 130*time.Second, "+warning", "+warning", "+warning")
		s.expect(t, control.LevelCritical, time.Minute, "+critical", "-warning", "-warning", "+critical")
		s.expect(t, control.LevelOK, time.Hour, "-critical", "-critical")
	})
}

func TestChatHearsOfLevels(t *testing.T) {
	for level, fall := range map[string][]string{"notice": nil, "critical": {"IMPROVED"}} {
		s := newService(t, "{receivers: [{name: c, url-file: url, level: "+level+"}]}", readLabel)
		synctest.Test(t, func(t *testing.T) {
			s.startSender(t)
			s.expect(t, control.LevelCritical, 3*wait, "CRITICAL")
			s.expect(t, control.LevelWarning, 3*wait, fall...)
			s.expect(t, control.LevelCritical, 3*wait, "CRITICAL, WORSENED")
			s.expect(t, control.LevelOK, 3*wait, "ENDED")
		})
	}
}

// Regression: a server gave up after 20 attempts.
func TestReceiverReturnsAfterDays(t *testing.T) {
	suite.Slow(t)
	s := newService(t, "{wait: 2m, receivers: [{name: c, url-file: url, secret-file: token}]}", readLabel)
	synctest.Test(t, func(t *testing.T) {
		_, stop := s.startSender(t)
		s.setDown(true)
		s.expect(t, control.LevelCritical, 48*time.Hour)
		s.setDown(false)
		s.expect(t, control.LevelCritical, 6*time.Minute, "CRITICAL")
		s.expect(t, control.LevelCritical, 23*time.Hour)
		stop()
		s.startSender(t)
		s.expect(t, control.LevelCritical, 2*time.Hour, "CRITICAL, REPEATED")
		s.setDown(true)
		s.expect(t, control.LevelOK, 3*time.Hour)
		s.setDown(false)
		s.expect(t, control.LevelOK, 6*time.Minute, "ENDED")
	})
}

func TestHeartbeat(t *testing.T) {
	s := newService(t, "{heartbeat-url-file: url}", func(r *http.Request, _ []byte) string { return r.Method })
	synctest.Test(t, func(t *testing.T) {
		sender, _ := s.startSender(t)
		s.expect(t, control.LevelOK, 150*time.Second, "GET", "GET", "GET")
		s.setDown(true)
		s.expect(t, control.LevelOK, time.Minute)
		if got := sender.Problems(); len(got) != 1 {
			t.Errorf("after a failed heartbeat, the problems are %v, want one", got)
		}
		s.setDown(false)
		s.expect(t, control.LevelOK, time.Minute, "GET")
		if got := sender.Problems(); got != nil {
			t.Errorf("after the next heartbeat, the problems are %v, want none", got)
		}
	})
}

func TestCommandGetsSecretThatStaysHidden(t *testing.T) {
	command := fmt.Sprintf(`[/bin/sh, -c, 'printf "%%-%ds%%s" $GEODNS_SECRET $GEODNS_SECRET >&2; exit 1']`, maxLine-10)
	sender, _ := newService(t, "{receivers: [{name: c, secret-file: token, command: "+command+"}]}", readLabel).startSender(t)
	got, err := sender.Test(t.Context(), control.NotificationTest{})
	if err != nil || !strings.Contains(got[0].Error, config.Secret{}.String()) || strings.Contains(got[0].Error, "hush") {
		t.Errorf("a command that prints its secret gives %+v and %v, want the secret hidden", got, err)
	}
}

func TestNtfyGetsPlainText(t *testing.T) {
	s := newService(t, "{receivers: [{name: n, url-file: url, secret-file: token, format: ntfy}]}", func(r *http.Request, body []byte) string {
		if r.Header.Get("Authorization") != "Bearer "+token || !strings.Contains(string(body), `"<!here>`) {
			return fmt.Sprintf("invalid: %v %s", r.Header, body)
		}
		return r.Header.Get("X-Title") + " " + r.Header.Get("X-Priority")
	})
	synctest.Test(t, func(t *testing.T) {
		s.startSender(t)
		s.expect(t, control.LevelWarning, 3*wait, "geodns: WARNING default")
		s.expect(t, control.LevelCritical, 3*wait, "geodns: CRITICAL, WORSENED urgent")
		s.expect(t, control.LevelOK, 3*wait, "geodns: ENDED low")
	})
}

// Regression: the alert kept the severity info, which a service's rules may ignore.
func TestAlertRisesFromInfoToWarning(t *testing.T) {
	s := newService(t, "{receivers: [{name: p, url-file: url, secret-file: token, format: pagerduty}]}", func(_ *http.Request, body []byte) string {
		var e pagerDutyEvent
		_ = json.Unmarshal(body, &e)
		return e.Payload.Severity
	})
	synctest.Test(t, func(t *testing.T) {
		s.startSender(t)
		s.expect(t, control.LevelWarning, 3*wait, "warning")
		s.expect(t, control.LevelNotice, 3*wait, "info")
		s.expect(t, control.LevelWarning, time.Hour, "warning")
	})
}

func TestChatHearsOnlyTheStartOfAnOpening(t *testing.T) {
	s := newService(t, "{receivers: [{name: c, url-file: url}]}", readLabel)
	s.kind = control.KindOpened
	synctest.Test(t, func(t *testing.T) {
		s.startSender(t)
		s.expect(t, control.LevelNotice, time.Hour, "NOTICE")
		s.expect(t, control.LevelOK, time.Hour)
	})
}
