package main

import (
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness"
)

// Covers drill plan and drill run against a running server.
func TestDrillServer(t *testing.T) {
	at := harness.FreePort(t).String()
	s := startSiteWith(t, "control: run/control.sock\nhttp: "+at+"\nprobe-allow: [127.0.0.0/8]\nstart-wait: 1s\n"+unwatched,
		[2]string{"zones/s.example.zone", clitest.DrilledZone})
	s.http = at
	if code, out, errs := s.geodns("drill", "plan", "--lose", "lon"); code == cli.ExitUsage ||
		!strings.Contains(out, "if lon (s.example.) were lost") {
		t.Errorf("plan: code %d\n%s%s", code, out, errs)
	}
	if code, _, errs := s.geodns("drill", "stop"); code != cli.ExitFailure || !strings.Contains(errs, "no drill is running") {
		t.Errorf("stop: code %d, %s", code, errs)
	}
	if code, _, errs := s.geodns("drill", "run", "--lose", "par"); code != cli.ExitFailure || !strings.Contains(errs, `site "par" not found`) {
		t.Errorf("no site: code %d, %s", code, errs)
	}
	done := make(chan string)
	go func() {
		_, out, errs := s.geodns("drill", "run", "--lose", "lon", "--for", "1h", "--force")
		done <- out + errs
	}()
	// It first plans for the whole world, which is slow under the race detector.
	if !harness.Within(2*time.Minute, 20*time.Millisecond, func() bool { return s.status().Drill != nil }) {
		t.Fatal("after drill run, the status has no drill; want one")
	}
	if _, out, _ := s.geodns("status"); !strings.Contains(out, "drill in progress: simulating an outage of lon until ") {
		t.Errorf("the status does not mention the drill:\n%s", out)
	}
	if _, body := s.get("/metrics"); !strings.Contains(body, "geodns_drill 1\n") {
		t.Error("/metrics does not report the drill")
	}
	if code, out, errs := s.geodns("drill", "stop", "-o", "json"); code != cli.ExitOK || !strings.Contains(out, `"site": "lon"`) {
		t.Errorf("stop: code %d\n%s%s", code, out, errs)
	}
	out := <-done
	for _, want := range []string{"simulating an outage of lon from ", "was stopped): 2 targets", "not evaluated: ", "PROMISED"} {
		if !strings.Contains(out, want) {
			t.Errorf("lacks %q:\n%s", want, out)
		}
	}
	if st := s.status(); st.Drill != nil {
		t.Errorf("the drill is still running: %+v", st.Drill)
	}
}
