package manualswitch

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

// TestSampleFiles runs the commands that need no server, on the sample with its mailboxes switched on.
func TestSampleFiles(t *testing.T) {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has these commands")
	}
	sample, err := os.ReadFile(project.Path("zones/cluster.example.zone"))
	if err != nil {
		t.Fatal(err)
	}
	zone := strings.ReplaceAll(string(sample), "\n;imap", "\nimap")
	m := harness.NewMachine(t, "clone", target.Binary)
	for _, dir := range []string{"old", "new"} {
		m.MustShell("mkdir -p " + dir + "/zones")
		m.Write(dir+"/geodns.yaml", "zones: zones\nrisky-changes: strict\nprobe-allow: [127.0.0.0/8]\n")
	}
	m.Write("old/zones/cluster.example.zone", zone)
	m.Write("new/zones/cluster.example.expect", "world imap A down=lon gets lon\nworld imap A drained=lon gets lon\n")
	for _, c := range []struct{ from, to, command, want string }{
		{"", "", "geodns test new && echo accepted", "accepted"},
		{"", "", "geodns explain imap.cluster.example A --config new/geodns.yaml --client 192.0.2.1", "failover=manual allows no other"},
		{"lon,nyc; failover", "nyc,lon; failover", "geodns diff old new", "(?s)assumes that lon is active.*No clients move"},
		{"lon,nyc; failover", "nyc; failover", "geodns diff old new", "Clients of 1 name move"},
		{"failover=manual;", "", "geodns diff old new", "(?s)loses failover=manual.*No clients move. Fallbacks change for 1 name"},
		{"lon,nyc; failover", "lon; failover", "geodns diff old new", `Clients of 1 name may move[^\n]*example\.\)\.( Fallbacks|\n|$)`},
		{"\nimap._steer", "\n;", "rm new/zones/*.expect; geodns diff old new", "(?s)held: .*to the standby.*this assumes that lon is active"},
		{"\nimap", "\npop ALIAS imap\nimap", "geodns diff old new", `A: new\n.*\n.*all\n\n0 records removed`}, // no risk, because it has its target's choice,
		{
			`check=imap"`, "check=db\"\ndb._check TXT \"v=check2; type=mysql; use=db; role=writable\"", "geodns check new/zones",
			"failover=manual cannot be combined with a check that has role=writable",
		},
	} {
		m.Write("new/zones/cluster.example.zone", strings.Replace(zone, c.from, c.to, 1))
		if got := m.MustShell(c.command + " || true"); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("with %q for %q, %s prints\n%s\nwant %q", c.to, c.from, c.command, got, c.want)
		}
	}
}

// Regression: diff said that no clients move, although a server may remember another choice of a deleted policy.
func TestDiffOfNewPolicy(t *testing.T) {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has this command")
	}
	const top = "$TTL 30\n@ SOA ns h 1 3600 600 604800 30\n@ NS ns\nns A 203.0.113.53\n"
	const first, second = "imap A 192.0.2.1\n", "imap A 198.51.100.1\n"
	const policy = `imap._steer TXT "v=steer2; policy=failover; order=192.0.2.1,198.51.100.1; failover=manual; failback=manual; check=none"`
	m := harness.NewMachine(t, "clone", target.Binary)
	for _, dir := range []string{"old", "new"} {
		m.MustShell("mkdir -p " + dir + "/zones")
		m.Write(dir+"/geodns.yaml", "zones: zones\nrisky-changes: strict\n")
	}
	m.Write("new/zones/example.zone", top+first+second+policy+"\n")
	type verdict struct{ held, noted, allClear bool }
	for records, want := range map[string]verdict{
		first: {noted: true}, second: {held: true, noted: true}, "": {allClear: true}, first + second + policy + "\nx TXT x": {allClear: true},
	} {
		m.Write("old/zones/example.zone", top+records+"\n")
		out := m.MustShell("geodns diff old new || true")
		got := verdict{strings.Contains(out, "held: "), strings.Contains(out, "in the last 30 days"), strings.Contains(out, "No clients move")}
		if got != want {
			t.Errorf("from %q, diff prints\n%s\ngot %+v, want %+v", records, out, got, want)
		}
	}
}
