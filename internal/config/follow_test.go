package config

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// The schema determines which keys are reloaded and which need a restart. Regression test: reload
// reported "nothing changed" for keys missing from a hand-written list.
func TestFollow(t *testing.T) {
	read := func(text string) *Config {
		t.Helper()
		c, err := Parse("geodns.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	const began = `{workers: 2, http: "", transfer: {notify: ["192.0.2.1:53"], max: 2}, anchors: ["192.0.2.1:53", "192.0.2.2:53"], keys: [{name: a., algorithm: hmac-sha256, secret: "c2VjcmV0IHNlY3JldA=="}], checks: {db: {user: a, password: b, networks: [192.0.2.0/24]}}}`
	running := read(began)
	if changed, _ := read(began).Reconcile(running); changed != nil {
		t.Errorf("reading the same file again changes %q, want nothing", changed)
	}
	next := read(`{workers: 3, http: "127.0.0.1:80", transfer: {notify: ["192.0.2.2:53"], max: 3}, anchors: ["192.0.2.1:53", "192.0.2.2:53"], keys: [{name: a., algorithm: hmac-sha256, secret: "c2VjcmV0IHNlY3JlTA=="}], checks: {db: {user: a, password: b, networks: [192.0.2.0/24]}}, identity: {nsid: x}}`)
	changed, restart := next.Reconcile(running)
	if got := strings.Join(changed, " "); got != "http keys transfer.notify transfer.max" {
		t.Errorf("Reconcile changes %q, want http keys transfer.notify transfer.max", got)
	}
	if got := strings.Join(restart, " "); got != "workers identity.nsid" || next.Workers != 2 || next.Identity.NSID != "" {
		t.Errorf("restart: %s, workers %d, nsid %q", got, next.Workers, next.Identity.NSID)
	}
	if changed, restart = next.Reconcile(next); changed != nil || restart != nil {
		t.Errorf("Reconcile with itself = %q, %q; want no keys", changed, restart)
	}
}

// Every key except the reserved ones must have a value that can be compared on reload.
func TestEveryKeyHasItsValue(t *testing.T) {
	all := leaves("", schema(Default()))
	for _, name := range []string{"listen", "watch", "log.level", "checks", "catalog.consume", "tls.key"} {
		if !slices.ContainsFunc(all, func(f field) bool { return f.name == name }) {
			t.Errorf("%s has no value", name)
		}
	}
	for _, f := range schema(Default()) {
		if f.value == nil && len(f.keys) == 0 {
			t.Errorf("%s has no value", f.name)
		}
	}
}

// The documentation lists the keys that need a restart.
func TestDocumentedAtStart(t *testing.T) {
	data, err := os.ReadFile("../../docs/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	if want := "`" + strings.Join(RestartKeys(), "`, `") + "`"; !strings.Contains(strings.Join(strings.Fields(string(data)), " "), want) {
		t.Errorf("docs/configuration.md lacks the keys that need a restart: %s", want)
	}
}
