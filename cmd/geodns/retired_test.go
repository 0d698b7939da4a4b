package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/status"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

// Regression: removing a drained node caused the warning that is meant for a node that is back in service.
func TestRetireDrainedNode(t *testing.T) {
	const (
		head   = mailZoneHead + "ns1 A 127.0.0.1\nwww A 10.1.0.11\n"
		policy = "www._steer TXT \"v=steer2; check=none\"\n"
		record = "www A 10.1.0.10\n"
		node   = "web1._node TXT \"v=node2; addr=10.1.0.10\"\n"
	)
	t.Run("a drain that ends by itself", func(t *testing.T) {
		t.Parallel()
		s := startSiteWith(t, storeAndSocket+unwatched, [2]string{"zones/d.example.zone", head + policy + record + node})
		s.must("drain", "web1", "--for", "2h")
		s.status()
		s.write("zones/d.example.zone", head+policy)
		s.must("reload", "--force")
		got := s.status()
		for short, mentions := range map[bool]int{true: 0, false: 1} {
			var out strings.Builder
			status.Print(term.NewPrinter(&out), &got, time.Now(), short)
			if text := out.String(); strings.Count(text, "web1") != mentions || strings.Contains(text, "undrain") {
				t.Errorf("got the status\n%s\nwant no command to run, and web1 %d times", text, mentions)
			}
		}
	})
	for _, c := range []struct {
		name, drain, after string
		want               control.Level
	}{
		{"retired", "web1", head + policy, control.LevelNotice},
		{"retired by address", "10.1.0.10", head + policy, control.LevelNotice},
		{"no longer steered", "web1", head + record, control.LevelWarning},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := startSiteWith(t, storeAndSocket+unwatched, [2]string{"zones/d.example.zone", head + policy + record + node})
			if code, _, errs := s.geodns("drain", c.drain, "--for", "forever"); code != cli.ExitOK {
				t.Fatalf("drain exits with %d, want success: %s", code, errs)
			}
			s.status()
			s.write("zones/d.example.zone", c.after)
			_, out, _ := s.geodns("reload", "--force")
			if warns := strings.Contains(out, "no longer covers its addresses"); warns != (c.want == control.LevelWarning) {
				t.Errorf("reload printed %q, want a warning only if the node is back in service", out)
			}
			for _, when := range []string{"at first", "after a restart"} {
				all := s.status().Incidents
				i := slices.IndexFunc(all, func(x control.Incident) bool { return x.Kind == "drain" })
				if i < 0 || all[i].Level != c.want || all[0].Level != c.want {
					t.Errorf("%s: got %+v, want a drain of the level %s, and nothing worse", when, all, c.want)
				}
				s.restart()
			}
		})
	}
}
