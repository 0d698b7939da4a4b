package daemon

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/analyze/check"
	"geodns/internal/analyze/offline"
	"geodns/internal/control"
	"geodns/internal/health/probe"
	"geodns/tests/harness"
)

const (
	testSecret = "c2VjcmV0IHNlY3JldCBzZWNyZXQ="
	testKeys   = "keys: [{name: k., algorithm: hmac-sha256, secret: " + testSecret + "}, {name: l., algorithm: hmac-sha256, secret: " + testSecret + "}]\n"
)

// serveZone starts a server with extra settings, and extra records in a.example.
func serveZone(t *testing.T, settings, records string) *inProcess {
	t.Helper()
	p := &inProcess{dir: t.TempDir()}
	p.put(t, "geodns.yaml", fmt.Sprintf("listen: [%q]\nhttp: %q\ncontrol: \"\"\nstore: db\nzones: .\nwatch: off\nstart-wait: 0s\n%s\n", harness.FreePort(t), harness.FreePort(t), settings))
	p.put(t, "a.example.zone", pairText(1, records))
	t.Cleanup(p.stop)
	if err := p.start(); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *inProcess) put(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// get returns the status and body of an HTTP response.
func (p *inProcess) get(t *testing.T, path, agent string) string {
	t.Helper()
	req, _ := http.NewRequest(http.MethodGet, "http://"+p.d.Settings.Start.HTTP.String()+path, nil)
	req.Close, req.Header = true, http.Header{"User-Agent": {agent}}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return res.Status + "\n" + string(body)
}

// Regression: /readyz quoted broken zone files to every client.
func TestReadinessHidesReasons(t *testing.T) {
	for _, tt := range []struct {
		allow, agent string
		shown        bool
	}{{"127.0.0.1", "curl", true}, {"192.0.2.1", "curl", false}, {"127.0.0.1", probe.UserAgent, false}} {
		got := serveZone(t, "page-allow: ["+tt.allow+"]", "x A hunter2\n").get(t, "/readyz", tt.agent)
		if !strings.HasPrefix(got, "503") || strings.Contains(got, "hunter2") != tt.shown {
			t.Errorf("/readyz with page-allow %s and agent %s = %s; want 503, with reasons: %t", tt.allow, tt.agent, got, tt.shown)
		}
	}
}

func TestExposedSecretIsReported(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "geodns") // other users cannot enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "secret")
	if err := os.WriteFile(file, []byte(testSecret), 0o640); err != nil {
		t.Fatal(err)
	}
	p := serveZone(t, "keys: [{name: k., algorithm: hmac-sha256, secret-file: "+file+"}]", "")
	if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(file, 0o644)); err != nil {
		t.Fatal(err)
	}
	remedy := "chmod o= " + file
	warns := func(where string, warnings []string, want bool) {
		t.Helper()
		if strings.Contains(strings.Join(warnings, "\n"), remedy) != want {
			t.Errorf("%s warns: %q; want the remedy: %v", where, warnings, want)
		}
	}
	warns("reload", p.d.Reload(control.ReloadRequest{}).Warnings, true)
	warns("status", p.d.admin.Commands.Status(false).Warnings, true)
	if r, err := offline.Check(p.d.o.Config, nil, check.Options{}); err != nil || r.Errors() > 0 || !strings.Contains(fmt.Sprint(r), remedy) {
		t.Errorf("check = %+v, %v, want a warning with %q", r, err, remedy)
	}
	p.stop()
	if err := p.start(); err != nil {
		t.Fatal(err)
	}
	warns("status after a restart", p.d.admin.Commands.Status(false).Warnings, true)
	if err := os.Chmod(file, 0o640); err != nil {
		t.Fatal(err)
	}
	warns("reload after the remedy", p.d.Reload(control.ReloadRequest{}).Warnings, false)
	warns("status after the remedy", p.d.admin.Commands.Status(false).Warnings, false)
}
