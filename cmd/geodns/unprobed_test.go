package main

import (
	"strings"
	"testing"
)

func TestPlanFailsIfNoHostIsLeft(t *testing.T) {
	const hosts = "a A 192.0.2.8\nb A 192.0.2.9\nboth A 192.0.2.10\nboth A 198.51.100.10\n" +
		"p._node TXT \"v=node1; target=p.example.net.; site=fra\"\nq._node TXT \"v=node1; target=q.example.net.; site=nyc\"\n"
	for records, want := range map[string]int{
		"x MX 1 a\nx MX 2 b\nx._steer TXT \"v=steer1; type=MX\"":    exitFailure,
		"x SRV 1 1 80 a\nx._steer TXT \"v=steer1; type=SRV\"":       exitFailure,
		"x CNAME a\nx._steer TXT \"v=steer1; pool=p\"":              exitFailure,
		"x MX 1 a\nx MX 2 both\nx._steer TXT \"v=steer1; type=MX\"": exitOK,
		"x CNAME a\nx._steer TXT \"v=steer1; pool=p,q\"":            exitOK,
	} {
		dir, text := reviewDir(t, "zones/a.example.zone", reviewZone+hosts+records+"\n"), "x.a.example"
		if want == exitFailure {
			text = "1 name would have no reachable address"
		}
		t.Log(records)
		geodns.expect(t, "drill plan --lose fra --config "+dir+"/geodns.yaml", want, text)
	}
}

func TestBareZonesNoteQueryAllow(t *testing.T) {
	const note = "query-allow in .*geodns.yaml is not applied"
	dir := reviewDir(t, "geodns.yaml", "zones: zones\nzone: {a.example: {query-allow: [10.0.0.0/8]}}\n",
		"zones/a.example.expect", "DE www A gets fra\n") + "/zones"
	geodns.expect(t, "test "+dir, exitOK, note)
	geodns.expect(t, "diff --max-move 10% "+dir+" "+dir, exitFailure, note)
}

// The members of fleet.servers are notified without transfer.notify.
func TestCheckKnowsThatMembersAreNotified(t *testing.T) {
	const (
		allowed = "zones: zones\nstore: db\nzone: {a.example: {transfer: {allow: [192.0.2.99]}}}\n"
		listed  = "fleet: {key-file: fleet.key, servers: [{name: ns1, address: 192.0.2.51, site: fra}, {name: ns2, address: 192.0.2.52, site: nyc}]}\n"
	)
	for settings, warns := range map[string]bool{allowed: true, allowed + listed: false} {
		out := geodns.expect(t, "check --no-secrets --config "+reviewDir(t, "geodns.yaml", settings)+"/geodns.yaml", exitOK)
		if strings.Contains(out, "no server is notified") != warns {
			t.Errorf("check with %s prints:\n%s\nwant a warning that no server is notified: %v", settings, out, warns)
		}
	}
}
