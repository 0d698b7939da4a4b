package main

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/tests/harness"
)

// A failover keeps its active step when a command drains the last one that is up.
func TestExpectationsWithHeldFailover(t *testing.T) {
	zone := harness.ZoneText(1, 5) + `db A 127.0.171.1
db A 127.0.172.1
a._site TXT "v=site1; net=127.0.171.0/24; drain=yes"
b._site TXT "v=site1; net=127.0.172.0/24"
db._steer TXT "v=steer2; policy=failover; order=a,b; check=web"
` + fmt.Sprintf("web._check TXT \"v=check2; type=tcp; port=%d; every=800ms; timeout=800ms; fall=4; rise=2\"\n", listenAt(t, 0, 1))
	s, at := newSite(t), harness.FreePort(t).String()
	s.write("zones/a.example.zone", zone)
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: control.sock\nhttp: \"\"\nwatch: off\nprobe-allow: [127.0.0.0/8]\n", at))
	s.begin()
	await(t, "both nodes are up", func() bool { return s.status().Nodes.Counts.Up == 2 })
	s.must("drain", "b", "--force")
	got := observed(t, at, "db.a.example", netip.MustParsePrefix("11.0.0.0/24"))
	geodns.Expect(t, "test "+clitest.ReviewDir(t, "zones/a.example.zone", zone, "zones/a.example.expect",
		"DE db A drained=b gets "+strings.Join(got, " ")+"\n"), cli.ExitOK)
}
