// Package pager sends notifications to a real Alertmanager and a real ntfy.
package pager

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

// secret is in every URL or token, and has the form of ntfy's tokens.
const secret = "tk_hush0123456789012345678901234"

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

// awaitText allows for a node's 30 good probes, the wait of a notification, and a renewal.
func awaitText(t *testing.T, what, want string, read func() string) {
	t.Helper()
	var got string
	if !harness.Within(4*time.Minute, 200*time.Millisecond, func() bool { got = read(); return got == want }) {
		t.Fatalf("%s: got %q, want %q", what, got, want)
	}
}

// oneNodeZone needs the port of its check.
const oneNodeZone = `$TTL 1
@ SOA ns1 hostmaster 1 3600 600 1209600 1
@ NS ns1
ns1 A 127.0.0.1
www A 127.0.0.1
web._check TXT "v=check2; type=tcp; port=%d; rise=1"
www._steer TXT "v=steer2; policy=all; check=web"
`

// startLoneServer starts a server with a pager for critical incidents. The only node of www is dead until repair.
func startLoneServer(t *testing.T, format, url string) (m *harness.Machine, repair func()) {
	m = harness.NewMachine(t, "ns1", target.Binary)
	m.Write("url", url)
	m.Write("token", secret)
	m.Set(append(m.LocalSettings(), `listen: ["127.0.0.1:53"]`, "probe-allow: [127.0.0.0/8]",
		fmt.Sprintf("notifications: {wait: 1s, receivers: [{name: pager, url-file: url, secret-file: token, format: %s, level: critical}]}", format))...)
	m.Write("zones/example.org.zone", fmt.Sprintf(oneNodeZone, 80))
	m.Start()
	return m, func() { serveHTTP(t, "127.0.0.1:80", func([]byte) {}) }
}

func expectNoSecret(t *testing.T, m *harness.Machine) {
	t.Helper()
	status, err := m.Get("status")
	if text := m.WholeLog() + string(status); err != nil || strings.Contains(text, "hush") {
		t.Errorf("the log and the status of %s are %s (%v), want no secret", m, text, err)
	}
}
