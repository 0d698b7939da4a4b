package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/control"
)

func TestRoutez(t *testing.T) {
	p := serveZone(t, "", "x A typo\n")
	expect := func(when string, err error, want string) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: the step failed: %v", when, err)
		}
		if got := p.get(t, "/routez", "curl"); !strings.Contains(got, want) {
			t.Errorf("%s: /routez is %q, want %q", when, got, want)
		}
	}
	expect("without a zone", nil, "503 Service Unavailable\nstill waiting for its zones")
	p.put(t, "a.example.zone", pairText(1, ""))
	p.put(t, "b.example.zone", "x A typo\n")
	p.d.Reload(control.ReloadRequest{})
	expect("with a good zone and a broken one", nil, "200 OK")

	_, err := p.d.admin.Commands.Route(control.RouteRequest{Out: true})
	expect("after route out", err, "taken out")
	p.stop()
	expect("after a restart", p.start(), "taken out")
	for range 2 {
		_, err = p.d.admin.Commands.Route(control.RouteRequest{})
		expect("after route in", err, "200 OK")
	}

	err = os.Remove(filepath.Join(p.dir, "a.example.zone"))
	p.d.Reload(control.ReloadRequest{Force: true})
	expect("after the last zone was deleted", err, "200 OK")
}
