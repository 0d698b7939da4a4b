package pager

import (
	"encoding/json"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"geodns/internal/base/humanize"
	"geodns/tests/harness"
)

const (
	manyDomains = 300
	screenLines = 24

	zoneHead = "$TTL 30\n@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60\n@ NS ns1.example.org.\n"
	firmZone = zoneHead + `ns1 A 127.0.0.1
lon._site TXT "v=site1; net=127.0.1.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=127.0.2.0/24; at=40.71,-74.01"
web._check TXT "v=check2; type=tcp; port=80; every=1s; timeout=900ms; rise=1"
www A 127.0.1.1
www A 127.0.2.1
www._steer TXT "v=steer2; policy=all; check=web"
mx A 127.0.1.1
mx A 127.0.2.1
mx._steer TXT "v=steer2; policy=all; check=web"
imap A 127.0.1.1
imap A 127.0.2.1
imap._steer TXT "v=steer2; policy=failover; order=lon,nyc; failover=manual; check=web"
`
	sharedRecords = `@ 30 ALIAS www.example.org.
www CNAME www.example.org.
@ MX 10 mx.example.org.
@ TXT "v=spf1 ip4:127.0.0.0/8 -all"
`
	ownSteering = "%s A 127.0.1.1\n%[1]s A 127.0.2.1\n%[1]s._steer TXT \"v=steer2; with=example.org; check=web; %s\"\n"
	switchImap  = `failback imap\.example\.org --to nyc`
)

// newHoster returns a server for the zone of a firm and those of its customers. A provider's secondary may transfer the latter.
func newHoster(t *testing.T) *harness.Machine {
	m := harness.NewMachine(t, "ns1", target.Binary)
	m.Write("url", "http://127.0.0.1:8099/")
	m.Set(append(m.LocalSettings(), `listen: ["127.0.0.1:53"]`, "probe-allow: [127.0.0.0/8]", "site: lon",
		`zone: {"*.example": {transfer: {allow: [127.0.3.1], notify: ["127.0.3.1:53"]}}}`,
		"notifications: {wait: 1s, receivers: [{name: chat, url-file: url, level: warning}]}")...)
	m.Write("zones/example.org.zone", firmZone)
	m.Write("zones/shared.inc", sharedRecords)
	own := []string{"", "", fmt.Sprintf(ownSteering, "shop", "policy=all"), fmt.Sprintf(ownSteering, "app", "policy=failover; order=lon,nyc"), ""}
	for i := range manyDomains {
		m.Write(fmt.Sprintf("zones/c%d.example.zone", i), zoneHead+"$INCLUDE shared.inc\n"+own[i%len(own)])
		m.Write(fmt.Sprintf("zones/c%d.example.expect", i), "192.0.2.1 @ A only 127.0.1.1 127.0.2.1\n192.0.2.1 www A only 127.0.1.1 127.0.2.1\n")
	}
	return m
}

// expectScreen fails unless an output fits one screen, and has the patterns in this order.
func expectScreen(t *testing.T, what, output string, patterns ...string) {
	t.Helper()
	start := humanize.Clip(output, 3000, "...")
	if lines := strings.Count(output, "\n"); lines > screenLines {
		t.Errorf("%s has %d lines, want at most %d:\n%s", what, lines, screenLines, start)
	}
	if want := "(?s)" + strings.Join(patterns, ".*"); !regexp.MustCompile(want).MatchString(strings.Join(strings.Fields(output), " ")) {
		t.Errorf("%s does not match %s:\n%s", what, want, start)
	}
}

func TestReviewOfManyDomainsFitsAScreen(t *testing.T) {
	m := newHoster(t)
	m.MustShell("git init -q . && git add geodns.yaml zones && git -c user.name=a -c user.email=a@example.org commit -qm zones")
	const all = "the same for 300 zones"
	for _, c := range []struct {
		name, edit        string
		check, test, diff []string
	}{
		{"no mistake", "true", []string{"note: .* running primary", all, "301 zones .*: ok"}, []string{"600 passed"}, []string{"No differences"}},
		{
			"an error in the shared file", "echo 'bad A 1.2.3' >> zones/shared.inc",
			[]string{"shared.inc:5:7", all, "300 zones .* would reject"},
			[]string{"shared.inc:5:7", all},
			[]string{"shared.inc:5:7", all},
		},
		{
			"a warning in each file, and an error in one",
			"for f in zones/c*.zone; do echo 'm MX 10 www' >> $f; done; echo 'bad A 1.2.3' >> zones/c99.example.zone",
			[]string{"c99.example.zone:6:7", "mx-cname", "the same for (299|300) zones", "c99.example.zone: .* would reject"},
			[]string{"c99.example.zone:6:7"},
			[]string{"c99.example.zone:6:7"},
		},
		{
			"a new address", "sed -i s/127.0.2.1/127.0.2.2/ zones/example.org.zone; echo 'ftp CNAME www' >> zones/shared.inc",
			nil,
			[]string{"expect:1: failed", all, "expect:2: failed", all, "600 failed"},
			[]string{all, `\+ ftp`, `\+ www.example.org`, "go to 127.0.2.2", "in 301 zones"},
		},
		{
			"no bare domains", "sed -i /ALIAS/d zones/shared.inc",
			nil,
			[]string{"NODATA", all, "300 failed"},
			[]string{"held: ", all, "zone reload c0.example. --force", "users move", "300 names in 300 zones"},
		},
	} {
		m.MustShell("git checkout -q .; " + c.edit)
		for command, patterns := range map[string][]string{"check geodns.yaml": c.check, "test": c.test, "diff": c.diff} {
			expectScreen(t, command+" with "+c.name, m.MustShell(m.Binary+" "+command+" 2>&1 || true"), patterns...)
		}
	}
	if out := m.MustShell(m.Binary + " diff --all || true"); strings.Count(out, "\nzone c") != manyDomains || strings.Contains(out, "the same for") {
		t.Errorf("diff --all lists %d zones, want all of them, and none folded", strings.Count(out, "\nzone c"))
	}
}

// BIND 9.18 took 18 seconds for these zones, and 4 with a higher rate.
func TestPlanOfManyDomainsAllowsForBIND(t *testing.T) {
	m := newHoster(t)
	m.Replace("geodns.yaml", "site: lon", "site: fra")
	for _, c := range []struct{ edit, want string }{
		{"true", `(?s)c0.example. +A +www.example.org. +20s .*300 zones change at once, so the plan allows 16.*serial-query-rate`},
		{"rm zones/c???.* zones/c[2-9]?.*", `c0.example. +A +www.example.org. +6s `}, // 20 zones are left
	} {
		plan := m.MustShell(c.edit + "; " + m.Binary + " drill plan --lose nyc --config geodns.yaml 2>&1 || true")
		if !regexp.MustCompile(c.want).MatchString(plan) || strings.Contains(plan, "serial-query-rate") != strings.Contains(c.want, "serial-query-rate") {
			t.Errorf("after %s, the plan is\n%s\nwant %s", c.edit, plan, c.want)
		}
	}
}

func TestSwitchOfManyDomainsFitsAScreen(t *testing.T) {
	m := newHoster(t)
	m.Append("zones/shared.inc", fmt.Sprintf(ownSteering, "imap", "policy=failover; order=lon,nyc; failover=manual"))
	run, _ := startHoster(t, m)
	expectScreen(t, "a drain", run("drain lon"), "^imap.* and 299 more names", "failback imap.c0.example --to nyc", "likewise for each")
	expectScreen(t, "the status", run("status --short"), "Each of the 301 names needs its own command", "failback imap.c0.example --to nyc")
}

// startHoster starts the server and its nodes, and waits for their verdicts. run returns all that a command prints.
func startHoster(t *testing.T, m *harness.Machine) (run func(command string) string, nodes []net.Listener) {
	for _, address := range []string{"127.0.1.1:80", "127.0.2.1:80"} {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		harness.AcceptProbes(t, l)
		nodes = append(nodes, l)
	}
	m.Start()
	run = func(command string) string {
		return m.MustShell(m.Binary + " " + command + " --socket " + m.Socket + " 2>&1 || true")
	}
	harness.Await(t, "all nodes to be up", func() bool { return strings.Contains(run("status"), " 0 down, 0 unknown") })
	return run, nodes
}

func TestOutageOfManyDomainsFitsAScreen(t *testing.T) {
	m := newHoster(t)
	var messages harness.Output
	serveHTTP(t, "127.0.0.1:8099", func(body []byte) {
		var message struct{ Text string }
		_ = json.Unmarshal(body, &message) // the text then stays empty
		fmt.Fprintf(&messages, "%s\f", message.Text)
	})
	awaitMessage := func(about string) (text string) {
		t.Helper()
		harness.Await(t, "a message with "+about, func() bool {
			for text = range strings.SplitSeq(messages.String(), "\f") {
				if strings.Contains(text, about) {
					return true
				}
			}
			return false
		}, messages.String)
		return text + "\n"
	}
	run, nodes := startHoster(t, m)

	expectScreen(t, "a drain", run("drain lon"), "^imap", switchImap, "and 360 more names, A", "and 58 more names, A", "lon .*: drained")
	expectScreen(t, "the status in a drain", run("status --short"), switchImap, "nyc serves .*the same for at least 49 names", "lon is drained by command")
	expectScreen(t, "a refused drain", run("drain nyc"), "more names, A: .* no live nodes left", "refused")
	expectScreen(t, "an undrain", run("undrain lon"), "and 360 more names, A", "no longer drained")
	expectScreen(t, "a drain of an address", run("drain 127.0.1.1 --dry-run"), "^imap", switchImap, "node of 301 zones")
	if out := run("status --all"); strings.Count(out, "\napp.c") != 60 || strings.Contains(out, "the same for") {
		t.Errorf("status --all lists %d names of 60, or folds them", strings.Count(out, "\napp.c"))
	}

	m.Append("zones/shared.inc", "bad A 1.2.3")
	expectScreen(t, "the message about a broken include", awaitMessage("zone files are missing"), "300 zone files", "shared.inc:5:7")
	status := run("status --short")
	expectScreen(t, "the status with a broken include", status, "300 zone files", "shared.inc:5:7", "the same for at least 20 zones")
	if strings.Contains(status, "This name server is degraded") {
		t.Errorf("the broken include has a second incident:\n%s", status)
	}
	m.Write("zones/shared.inc", sharedRecords)
	harness.Await(t, "the repair", func() bool { return strings.Contains(run("status"), ", 0 broken") })

	_ = nodes[0].Close()
	expectScreen(t, "the message about an outage", awaitMessage("lon is down"),
		"imap", "serves at least 301 domains", "Other traffic has moved to nyc", switchImap)
	harness.Await(t, "all failovers to switch", func() bool { return !strings.Contains(run("status --all"), ": lon serves") })
	status = run("status --short")
	expectScreen(t, "the status in an outage", status, switchImap, "nyc serves")
	if strings.Contains(status, "did not fit") {
		t.Errorf("the status in an outage leaves messages out:\n%s", status)
	}
	if long := run("status"); !regexp.MustCompile(`ANSWERED FROM\nimap`).MatchString(long) {
		t.Errorf("the table of names does not begin with imap:\n%s", long)
	}
	_ = nodes[1].Close()
	expectScreen(t, "the message about both sites", awaitMessage("no live node"), "concerns 301 domains")
}

// Regression: the names that shared a web server filled the table, and left no room for that of a mail server.
func TestEachFailedNodeKeepsARow(t *testing.T) {
	m := newHoster(t)
	m.Replace("zones/example.org.zone", "mx A 127.0.1.1", "mx A 127.0.1.25") // nothing listens there
	m.Replace("zones/example.org.zone", "www A 127.0.1.1", "www A 127.0.1.80")
	l, err := net.Listen("tcp", "127.0.2.1:80")
	if err != nil {
		t.Fatal(err)
	}
	harness.AcceptProbes(t, l)
	m.Start()
	var status string
	harness.Await(t, "all verdicts", func() bool {
		status = m.MustShell(m.Binary + " status --socket " + m.Socket + " 2>&1 || true")
		return strings.Contains(status, " 3 down, 0 unknown")
	}, func() string { return status })
	if !regexp.MustCompile(`\nmx\.example\.org\. +A +all +1/2`).MatchString(status) {
		t.Errorf("the table of names has no row for mx:\n%s", status)
	}
}

// Regression: a reload printed 20 warnings that differed only in the zone, and did not count the others.
func TestTypoInSharedAliasIsOneWarning(t *testing.T) {
	m := newHoster(t)
	m.Set("risky-changes: warn")
	m.MustShell("rm zones/*.expect")
	run, _ := startHoster(t, m)
	m.Replace("zones/shared.inc", "ALIAS www.", "ALIAS wwww.")
	// A reload also prints the finding with its position, unless the server has noticed the edit first.
	for _, c := range []struct {
		command, count string
		most           int
	}{{"reload", "300 zones", 2}, {"status", "at least 20 zones", 1}} {
		out := run(c.command)
		if n := strings.Count(out, "has no A or AAAA records"); n > c.most || !strings.Contains(out, "(the same for "+c.count) {
			t.Errorf("%s has %d warnings about the target, want one for %s:\n%s", c.command, n, c.count, humanize.Clip(out, 3000, "..."))
		}
	}
}
