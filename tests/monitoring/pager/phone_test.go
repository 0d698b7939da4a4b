package pager

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/phone"
	"geodns/tests/harness/suite"
)

// estate has a web node and a mail node in London and in New York. The primary is in London, and so are the mailboxes.
type estate struct {
	*pair
	addresses map[string]string // by node
	stops     map[string]func()
}

const mailboxPolicy = `imap._steer TXT "v=steer2; policy=failover; order=lon,nyc; failover=manual; failback=manual; check=web"`

func startEstate(t *testing.T, members int, wait time.Duration) *estate {
	p := prepareSites(t, members, "failover=manual")
	e := &estate{
		pair: p, stops: map[string]func(){"web1": p.stopLon, "web2": p.stopNYC},
		addresses: map[string]string{"web1": p.Web[0], "web2": p.Web[1], "mail1": p.Address(1, 25), "mail2": p.Address(2, 25)},
	}
	p.Clone.Replace("geodns.yaml", "wait: 2s", "wait: "+wait.String())
	p.Clone.Set("probe-allow: [" + p.Address(0, 0) + "/16]")
	p.Clone.MustShell(`sed -i '/^box/d; s/^lon._site TXT "v=site1;/& name=London;/; s/^nyc._site TXT "v=site1;/& name=New York;/' ` + p.ZoneFile)
	for _, node := range []string{"mail1", "mail2"} {
		harness.MustRun(t, "ip", "address", "add", e.addresses[node]+"/32", "dev", "lo")
		p.Clone.Append(p.ZoneFile, "imap 30 A "+e.addresses[node])
		e.repair(node)
	}
	for node, address := range e.addresses {
		p.Clone.Append(p.ZoneFile, fmt.Sprintf(`%s._node TXT "v=node2; addr=%s"`, node, address))
	}
	p.Clone.Append(p.ZoneFile, mailboxPolicy, "vpn 30 A "+p.Address(1, 99))
	t.Cleanup(func() { t.Log("messages:\n" + strings.Join(p.readMessages(), "\n-----\n") + "\nend of messages") })
	if members == 3 {
		p.Start()
	} else {
		p.Push()
		p.Install(p.Members...)
		p.ns1.Start()
		p.ns2.Start()
	}
	p.awaitOutput(p.ns1, "promote", "is (already |now )?the primary")
	for _, m := range p.Members {
		p.awaitOutput(m, "status", "All sites are up.*4 up, 0 down")
	}
	p.ns1.MustRun("status", "--wait-safe=90s")
	return e
}

func (e *estate) stop(nodes ...string) {
	for _, node := range nodes {
		e.stops[node]()
	}
}

func (e *estate) repair(nodes ...string) {
	for _, node := range nodes {
		e.stops[node] = e.ServeWeb(e.addresses[node])
	}
}

// expectFirst judges the first message. Each pattern must match once: those of top in its first lines, and the others anywhere.
func (e *estate) expectFirst(top []string, others ...string) (text string) {
	e.t.Helper()
	text = e.awaitMessage(`(.+)`)
	faults := phone.FindFaults(text)
	for _, fact := range top {
		if !regexp.MustCompile(fact).MatchString(phone.Top(text)) {
			faults = append(faults, fmt.Sprintf("its first lines lack %q", fact))
		}
	}
	for _, fact := range append(others, top...) {
		if n := len(regexp.MustCompile(fact).FindAllString(text, -1)); n != 1 {
			faults = append(faults, fmt.Sprintf("it has %q %d times, want once", fact, n))
		}
	}
	e.t.Logf("the first message has %d words", phone.CountWords(text))
	if faults != nil {
		e.t.Errorf("the first message is\n%s\nbut %s", text, strings.Join(faults, ";\n"))
	}
	return text
}

// expectLater waits for a message with a label, and returns it.
func (e *estate) expectLater(label, pattern string) (text string) {
	e.t.Helper()
	text = e.awaitMessage(`^(` + label + `.*)`)
	if !regexp.MustCompile("(?s)" + pattern).MatchString(text) {
		e.t.Errorf("got\n%s\nwant %q", text, pattern)
	}
	return text
}

// obey runs the commands of a message on the server that it names for them.
func (e *estate) obey(text string) {
	e.t.Helper()
	names := regexp.MustCompile(`(ns\d)\)?:\n|\(geodns on (ns\d)\)`).FindAllStringSubmatch(text, -1)
	last := names[len(names)-1]
	m := e.Members[slices.IndexFunc(e.Members, func(m *harness.Machine) bool { return m.Name == last[1]+last[2] })]
	for _, command := range phone.Commands(text) {
		if !strings.Contains(command, "--socket") { // the sender does not know another server's
			command += " --socket " + m.Socket
		}
		m.MustShell(command)
	}
}

const (
	switchCommand = `(?m)^\S*geodns failback imap.example.org --to nyc`
	wayBack       = `imap.example.org [^\n]*New York.*latest data[^\n]*:\n\S*geodns failback imap.example.org --to lon`
	since         = `Since \d\d:\d\d`
)

func loseNode(e *estate) {
	e.stop("web1")
	e.expectFirst([]string{"web1 is down", "Other nodes serve the users", "Repair web1"}, "connection refused", since)
	e.repair("web1")
	e.expectLater("ENDED", "web1 is down.*Recovered: web1")
}

func loseMailboxNode(e *estate) {
	e.stop("mail1")
	top := []string{"mail1 is down", "get errors", "until you switch", "recent enough[^\n]*:\n", switchCommand}
	e.obey(e.expectFirst(top, "connection refused", since))
	e.AwaitAnswer("imap", e.addresses["mail2"])
	e.expectLater("ENDED", `^[^\n]*imap.example.org has been switched to New York.*:\n\S*geodns failback imap.example.org --to lon`)
}

func loseSite(e *estate) {
	e.stop("web1", "mail1")
	e.ns1.Kill()
	top := []string{"London is down", "get errors", "until you switch", "recent enough[^\n]*:\n", switchCommand}
	others := []string{"moved to New York", "vpn.example.org is not steered", "ns1 is silent", since}
	if len(e.Members) == 2 {
		top = append(top, "First check London from outside")
		others = append(others, "zones cannot (be )?change")
	} else {
		others = append(others, `has replaced (ns1|it) as the primary`)
	}
	e.obey(e.expectFirst(top, others...))
	e.AwaitAnswer("imap", e.addresses["mail2"])
	e.expectLater("IMPROVED", `^[^\n]*imap.example.org has been switched to New York`)
	e.repair("web1", "mail1")
	e.ns1.Start()
	end := e.expectLater("ENDED", wayBack)
	if !e.t.Failed() {
		e.awaitOutput(e.ns1, "status", "4 up, 0 down")
		e.obey(end)
		e.AwaitAnswer("imap", e.addresses["mail1"])
	}
}

// Regression: the way back was a command for the secondary, which refuses it once the primary is back.
func TestWayBackAfterLostPrimary(t *testing.T) {
	suite.Extra.Only(t) // TestWayBackIsForThePrimary of package overview stays
	e := startEstate(t, 2, 4*time.Second)
	e.stop("mail1")
	e.ns1.Kill()
	e.obey(e.awaitMessage(`^(CRITICAL.*--to nyc --local.*)`))
	end := e.awaitMessage(`^(ENDED.*--to lon.*)`)
	if !strings.Contains(end, "on the primary") || strings.Contains(end, "--local") {
		t.Fatalf("got\n%s\nwant a command for the primary", end)
	}
	e.repair("mail1")
	e.ns1.Start()
	e.awaitOutput(e.ns1, "status", "4 up, 0 down")
	e.ns1.MustRun("status", "--wait-safe=60s")
	e.ns1.MustShell(phone.Commands(end)[0] + " --socket " + e.ns1.Socket)
	e.AwaitAnswer("imap", e.addresses["mail1"])
}

func loseAllNodes(e *estate) {
	e.stop("web1", "web2", "mail1", "mail2")
	top := []string{"have no live node", "London and New York are down", "get errors", "Bring back a node", "imap.example.org uses", "www.example.org uses"}
	e.expectFirst(top, "connection refused", since)
	e.repair("web1", "web2", "mail1", "mail2")
	e.expectLater("ENDED", "no live node")
}

func losePrimary(e *estate) {
	e.ns1.Kill()
	if len(e.Members) == 3 {
		e.expectFirst([]string{"ns1 is silent", `has replaced (ns1|it) as the primary`, "Check that geodns runs on ns1"}, since)
	} else {
		top := []string{"ns1 is silent", "zones cannot (be )?change", "Queries are (still )?answered", "from outside", "repair the link", `(?m)^\S*geodns promote`}
		e.obey(e.expectFirst(top, since))
	}
	e.ns1.Start()
	e.expectLater("ENDED", "ns1 is silent")
}

func holdChange(e *estate) {
	e.Clone.Replace(e.ZoneFile, mailboxPolicy, "")
	e.Push()
	for _, m := range e.Members {
		_, _ = m.RunWithConfig("pull") // it fails where the change is held
	}
	e.expectFirst([]string{"is held", "imap.example.org", "Revert", "if the change is intended", `(?m)^geodns zone reload`}, since)
	e.Clone.Append(e.ZoneFile, mailboxPolicy)
	e.Push()
	e.Pull()
	e.expectLater("ENDED", "is held")
}

// Regression: a _node record for a dead address sent WORSENED.
func TestNamingADeadNodeSendsNothing(t *testing.T) {
	suite.Outages.Only(t) // TestNamingAFailedNodeIsNoNews of package notification stays
	e := startEstate(t, 2, 2*time.Second)
	e.stop("web1")
	e.awaitMessage("web1 is down")
	e.Clone.Replace(e.ZoneFile, "web1._node", "www1._node")
	e.Push()
	e.Pull()
	e.awaitOutput(e.ns2, "status", "www1 is down")
	e.stop("mail2")
	e.expectLater(`\w+, WORSENED`, `^[^\n]* New: mail2 \([\d.]+\)\.\n`)
}

// With -v, it prints all messages.
func TestNightCanBeReadOnAPhone(t *testing.T) {
	t.Parallel()
	const usualWait, shortWait = 30 * time.Second, 4 * time.Second
	for _, c := range []struct {
		name  string
		wait  time.Duration
		stage func(*estate)
	}{
		{"dead-node", usualWait, loseNode},
		{"dead-mailbox-node", shortWait, loseMailboxNode},
		{"lost-site", usualWait, loseSite},
		{"total-outage", usualWait, loseAllNodes},
		{"takeover", usualWait, losePrimary},
		{"held-change", usualWait, holdChange},
	} {
		for members, kind := range map[int]string{2: "pair", 3: "fleet"} {
			t.Run(kind+"-"+c.name, func(t *testing.T) {
				suite.Waits(t, 6*c.wait)
				suite.Outages.Case(t, members == 2 && c.wait == shortWait)
				c.stage(startEstate(t, members, c.wait))
			})
		}
	}
}
