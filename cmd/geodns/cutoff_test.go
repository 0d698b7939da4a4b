package main

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// Regression: after losing the site with the primary and the active database, geodns failback on
// the surviving secondary reported success but changed nothing.
func TestFailbackWhileCutOff(t *testing.T) {
	needs.Programs(t, "dig")
	const db = "$TTL 60\n@ SOA ns1.example.net. hostmaster 1 3600 600 604800 60\n@ NS ns1.example.net.\n" +
		"db A 192.0.2.1\ndb A 198.51.100.1\ndb._steer TXT \"v=steer2; policy=failover; order=ams,fra; failback=manual; check=none\"\n" +
		"ams._site TXT \"v=site1; net=192.0.2.0/24\"\nfra._site TXT \"v=site1; net=198.51.100.0/24\"\n"
	at := harness.FreePort(t)
	primary := startSiteWith(t, fmt.Sprintf("store: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1], notify: [%q]}\n%s", at, unwatched),
		[2]string{"zones/d.example.zone", db})
	s := newSite(t)
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\nsecondary: [{zone: d.example, primaries: [%q]}]\n", at, primary.addr()))
	s.begin()
	answers := func(want string) func() bool {
		return func() bool {
			out, _ := exec.Command("dig", "@"+at.Addr().String(), "-p", fmt.Sprint(at.Port()), "+short", "db.d.example").CombinedOutput()
			return strings.TrimSpace(string(out)) == want
		}
	}
	const ams, fra = "192.0.2.1", "198.51.100.1"
	await(t, "the copy is answered", answers(ams))
	await(t, "the primary's decision has come", func() bool { return strings.Contains(s.must("status"), "follows the primary") })
	s.refused("db.d.example.: this server follows the zone's primary, which is reachable; run geodns failback there", "failback", "db.d.example", "--to", "fra")

	if err := primary.end(); err != nil {
		t.Fatal(err)
	}
	if out := s.must("failback", "db.d.example", "--to", "fra"); !strings.Contains(out, "fra is now active on this server; the primary is unreachable") {
		t.Errorf("failback without the primary prints %q, want fra active on this server only", out)
	}
	if !answers(fra)() {
		t.Error("the lost database is still answered")
	}
	s.has(".*fra serves .*by command on this server.*primary unreachable.*", "status")
	s.restart()
	await(t, "the command outlives a restart", answers(fra))

	primary.begin()
	await(t, "without a key to report with, the primary is followed again", answers(ams))
}

// Regression: neither drain nor undrain mentioned that a manual failover does not switch back.
func TestDrainOfFailover(t *testing.T) {
	s := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\nstore: geodns.db\n"+unwatched, [2]string{"zones/d.example.zone", "$TTL 60\n" +
		"@ SOA ns1.example.net. hostmaster 1 3600 600 604800 60\n@ NS ns1.example.net.\n" +
		"db A 192.0.2.1\ndb A 198.51.100.1\ndb._steer TXT \"v=steer2; policy=failover; order=ams,fra; failback=manual; check=none\"\n" +
		"ams._site TXT \"v=site1; net=192.0.2.0/24\"\nfra._site TXT \"v=site1; net=198.51.100.0/24\"\n"})
	for _, step := range [][2]string{
		{"drain fra", "ams (192.0.2.1) stays active"},
		{"undrain fra", "ams (192.0.2.1) stays active"},
		{"drain ams", "ams (192.0.2.1) -> fra (198.51.100.1); stays there until you run geodns failback"},
		{"undrain ams", "fra (198.51.100.1) stays active until you run geodns failback"},
	} {
		if out := s.must(strings.Fields(step[0])...); !strings.HasPrefix(out, "db.d.example. A: "+step[1]+"\n") {
			t.Errorf("geodns %s prints %q, want the change %q", step[0], out, step[1])
		}
	}
}

// A failover keeps its active step when its zone file is removed and restored.
func TestSideOfRemovedZone(t *testing.T) {
	needs.Programs(t, "dig")
	const head = "$TTL 60\n@ SOA ns1 hostmaster 10 3600 600 604800 60\n NS ns1\nns1 A 127.0.0.1\n"
	const db = head + "db A 192.0.2.1\ndb A 198.51.100.1\ndb._steer TXT \"v=steer2; policy=failover; order=lon,nyc; failback=manual; check=none\"\n" +
		"lon._site TXT \"v=site1; net=192.0.2.0/24\"\nnyc._site TXT \"v=site1; net=198.51.100.0/24\"\n"
	at := harness.FreePort(t)
	s := newSite(t)
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\n", at))
	s.write("zones/d.example.zone", db)
	s.write("zones/x.example.zone", head) // otherwise half of the zones would disappear
	s.write("zones/y.example.zone", head)
	s.begin()
	ask := func() string {
		out, _ := exec.Command("dig", "@"+at.Addr().String(), "-p", fmt.Sprint(at.Port()), "+short", "db.d.example").CombinedOutput()
		return strings.TrimSpace(string(out))
	}
	s.must("failback", "db.d.example", "--to", "nyc", "--reason", "the writer is there now")
	before := ask()
	s.remove("zones/d.example.zone")
	s.geodns("reload", "--force")
	await(t, "it is gone", func() bool { return ask() == "" })
	s.must("zone", "restore", "d.example")
	await(t, "it is back", func() bool { return ask() != "" })
	if after := ask(); after != before {
		t.Errorf("answered %s, and %s before it was gone", after, before)
	}
}
