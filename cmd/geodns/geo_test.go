package main

import (
	"strings"
	"testing"

	"geodns/tests/harness"
)

// Regression: an error in geo.networks left the running server unaffected but prevented the next
// start. The server now starts without the file until it is fixed.
func TestStartWithBrokenNetworks(t *testing.T) {
	s := newSite(t)
	s.write("zones/a.example.zone", harness.ZoneText(1, 4))
	s.write("networks.csv", "10.0.0.0/99,DE\n")
	s.write("geodns.yaml", "listen: [\""+harness.FreePort(t).String()+"\"]\n"+withStore+"geo: {networks: networks.csv}\n")
	s.begin()
	if reasons := s.status().Reasons; len(reasons) != 1 || !strings.Contains(reasons[0], "networks.csv:1:1: ") {
		t.Errorf("with a broken networks.csv, the reasons are %q; want one, with the error's position", reasons)
	}
	s.write("networks.csv", "10.0.0.0/9,DE\n")
	await(t, "it is ready", func() bool { return len(s.status().Reasons) == 0 })
}
