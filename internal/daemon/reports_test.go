package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/internal/service/files"
	"geodns/tests/harness"
)

// Regression: explain did not say why a probe failed, and showed ttl=2 as a range.
func TestExplainFailedProbe(t *testing.T) {
	p := serveZone(t, "probe-allow: [127.0.0.1]", fmt.Sprintf(`x A 127.0.0.1
c._check TXT "v=check2; type=tcp; port=%d; every=1s; fall=1; rise=2"
x._steer TXT "v=steer2; check=c; ttl=2"
`, harness.FreePort(t).Port()))
	var text string
	harness.Within(harness.Patience, time.Millisecond, func() bool {
		text = fmt.Sprint(p.d.admin.Commands.Explain(control.Question{Name: "x.a.example", Type: "A", Client: "192.0.2.1"}))
		return strings.Contains(text, "is down (connection refused)")
	})
	if !strings.Contains(text, "is down (connection refused)") || strings.Contains(text, "ttl=2-2") {
		t.Errorf("explain of a failed probe gave this, want the refused connection and no ttl=2-2:\n%s", text)
	}
}

// Regression: a zone served from the store, because its file was broken at startup, was not counted.
func TestRestoredZoneIsCounted(t *testing.T) {
	p := serveZone(t, "", "")
	p.put(t, "a.example.zone", pairText(2, "x A broken\n"))
	for _, when := range []string{"before", "after"} {
		p.d.Reload(control.ReloadRequest{})
		if s, zones, records := p.d.admin.Commands.Status(false), p.metric("zones", ""), p.metric("records", ""); s.Zones != 1 || s.Records != 3 || zones != 1 || records != 3 {
			t.Errorf("%s a restart: %d zones and %d records; in the metrics, %v and %v", when, s.Zones, s.Records, zones, records)
		}
		p.stop()
		if err := p.start(); err != nil {
			t.Fatal(err)
		}
		p.put(t, "duplicate.zone", "$ORIGIN a.example.\n"+pairText(3, "x A broken\n"))
	}
}

// Regression: targets that are not probed pushed the healthy ones out of geodns status.
func TestUnprobedTargetsComeLast(t *testing.T) {
	node := serveZone(t, "", "").d.server.Addrs()[0]
	p := serveZone(t, "probe-allow: [127.0.0.1]", fmt.Sprintf("x A 127.0.0.1\nx A 192.0.2.1\nc._check TXT \"v=check2; type=tcp; port=%d\"\nx._steer TXT \"v=steer2; check=c\"\n", node.Port()))
	if list := p.d.admin.Commands.Status(false).Nodes.Targets; len(list) != 2 || list[1].Refused == "" {
		t.Errorf("targets = %+v, want two, with the refused one last", list)
	}
}

// Regression: the log did not say which zone was edited, or which serial it was given.
func TestEditsAreLogged(t *testing.T) {
	p := serveZone(t, "", "")
	edit := func(zones, want string) {
		p.d.files.Lock() // the watcher must not split the batch
		defer p.d.files.Unlock()
		for _, c := range zones {
			p.put(t, string(c)+".example.zone", pairText(1, "x A 192.0.2.1\n"))
		}
		_, err := p.d.files.Load(files.Options{})
		if log := p.log.String(); err != nil || !strings.Contains(log, want) {
			t.Errorf("the log lacks %s (%v):\n%s", want, err, log)
		}
	}
	edit("a", `"a.example. 2"`)
	edit("bcdefghijklm", `.example. 1, and 2 more"`)
}

// Regression: geodns reload --force logged an error that asked for geodns reload --force.
func TestForcedReloadShrinksCatalogQuietly(t *testing.T) {
	p := serveZone(t, "catalog: {produce: catalog.example}", "")
	for range 5 {
		for i := range 9 {
			p.put(t, fmt.Sprintf("z%d.example.zone", i), pairText(1, ""))
		}
		p.d.Reload(control.ReloadRequest{Force: true})
		for i := range 9 {
			if err := os.Remove(filepath.Join(p.dir, fmt.Sprintf("z%d.example.zone", i))); err != nil {
				t.Fatal(err)
			}
		}
		if r := p.d.Reload(control.ReloadRequest{Force: true}); r.GoneAll != 9 || strings.Contains(p.log.String(), "catalog-update-failed") {
			t.Fatalf("a forced reload removed %d zones, want 9 and no catalog-update-failed:\n%s", r.GoneAll, p.said())
		}
	}
}
