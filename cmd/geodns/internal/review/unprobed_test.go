package review

import (
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
)

func TestBareZonesNoteQueryAllow(t *testing.T) {
	const note = "query-allow in .*geodns.yaml is not applied"
	dir := clitest.ReviewDir(t, "geodns.yaml", "zones: zones\nzone: {a.example: {query-allow: [10.0.0.0/8]}}\n",
		"zones/a.example.expect", "DE www A gets fra\n") + "/zones"
	geodns.Expect(t, "test "+dir, cli.ExitOK, note)
	geodns.Expect(t, "diff --max-move 10% "+dir+" "+dir, cli.ExitFailure, note)
}

// The members of fleet.servers are notified without transfer.notify.
func TestCheckKnowsThatMembersAreNotified(t *testing.T) {
	const (
		allowed = "zones: zones\nstore: db\nzone: {a.example: {transfer: {allow: [192.0.2.99]}}}\n"
		listed  = "fleet: {key-file: fleet.key, servers: [{name: ns1, address: 192.0.2.51, site: fra}, {name: ns2, address: 192.0.2.52, site: nyc}]}\n"
	)
	for settings, warns := range map[string]bool{allowed: true, allowed + listed: false} {
		out := geodns.Expect(t, "check --no-secrets --config "+clitest.ReviewDir(t, "geodns.yaml", settings)+"/geodns.yaml", cli.ExitOK)
		if strings.Contains(out, "no server is notified") != warns {
			t.Errorf("check with %s prints:\n%s\nwant a warning that no server is notified: %v", settings, out, warns)
		}
	}
}
