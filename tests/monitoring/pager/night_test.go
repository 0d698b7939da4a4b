package pager

import (
	"encoding/json"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// readIncidentLines returns the warnings about incidents in a server's log, as "event ID severity: message".
func readIncidentLines(m *harness.Machine) (lines []string) {
	for text := range strings.Lines(m.WholeLog()) {
		var line struct{ Level, Msg, Event, Incident, Severity string }
		if json.Unmarshal([]byte(text), &line) == nil && line.Level == "WARN" && strings.HasPrefix(line.Event, "incident-") {
			lines = append(lines, fmt.Sprintf("%s %s %s: %s", line.Event, line.Incident, line.Severity, line.Msg))
		}
	}
	return lines
}

func awaitIncidentLine(t *testing.T, m *harness.Machine, pattern string) {
	t.Helper()
	hasLine := func() bool { return slices.ContainsFunc(readIncidentLines(m), regexp.MustCompile(pattern).MatchString) }
	if !harness.Within(5*time.Minute, 200*time.Millisecond, hasLine) {
		t.Fatalf("%s has logged %q, want a line that matches %q", m, readIncidentLines(m), pattern)
	}
}

func TestOutageIsLoggedWithoutReceivers(t *testing.T) {
	t.Parallel()
	node := harness.FreePort(t)
	m := harness.NewMachine(t, "ns1", target.Binary)
	m.Set(append(m.LocalSettings(), fmt.Sprintf("listen: [%q]", harness.FreePort(t)), `http: ""`, "probe-allow: [127.0.0.0/8]")...)
	m.Write("zones/example.org.zone", fmt.Sprintf(oneNodeZone, node.Port()))
	m.Start()
	awaitIncidentLine(t, m, "incident-started name-down critical: .*www.example.org has no live node.* Yes")
	serveHTTP(t, node.String(), func([]byte) {})
	awaitIncidentLine(t, m, `incident-ended name-down critical: Ended after \d+ .*no live node`)
}

// night is the guide's fleet with 50 zones, a node in London and one in New York, and no receiver.
type night struct {
	*harness.Fleet
	t         *testing.T
	stopNodes [2]func()
}

func startNight(t *testing.T) *night {
	suite.Waits(t, 10*time.Minute)
	suite.Outages.Only(t) // TestOutageIsLoggedWithoutReceivers stays
	t.Parallel()
	n := &night{t: t, Fleet: harness.NewFleet(t, target, "example.org")}
	n.AddIPv6()
	declareSites(n.Fleet)
	n.Clone.Replace(n.ZoneFile, "at=51", "name=London; at=51")
	n.Clone.Replace(n.ZoneFile, "at=40", "name=New York; at=40")
	for i, address := range n.Web { // otherwise a drain would leave the machine's IPv6 address in the answers
		n.Clone.Append(n.ZoneFile, fmt.Sprintf(`web%d._node TXT "v=node2; addr=%s; addr=%s"`, i+1, address, n.IPv6Of(address)))
	}
	n.Clone.MustShell("for i in $(seq 49); do geodns init customer$i.org; done")
	n.startNodes(0, 1)
	n.Start()
	n.awaitCalm()
	time.Sleep(time.Minute) // a server excuses more in its first minute
	return n
}

func (n *night) startNodes(numbers ...int) {
	for _, i := range numbers {
		n.stopNodes[i] = n.ServeWeb(n.Web[i])
	}
}

func (n *night) awaitCalm() {
	n.t.Helper()
	n.AwaitProtected()
	for _, m := range n.Members {
		awaitText(n.t, "the status of "+m.Name, "All sites are up.", func() string {
			headline, _, _ := strings.Cut(m.MustRun("status"), "\n")
			return headline
		})
	}
}

func (n *night) begin(what string) { n.t.Log(time.Now().UTC().Format(time.TimeOnly), what) }

// deploy restarts nodes under a drain, and then edits every zone.
func (n *night) deploy(numbers ...int) {
	n.begin("a deploy")
	for _, i := range numbers {
		address := n.Web[i]
		n.AwaitPrimary().MustRun("drain", address, "--reason", "deploy")
		time.Sleep(longerThanWait) // the cached answers expire
		n.stopNodes[i]()
		time.Sleep(restartTime) // the application restarts
		n.startNodes(i)
		n.AwaitPrimary().MustRun("undrain", address)
		n.awaitCalm()
	}
	n.Clone.MustShell(`for zone in zones/*.zone; do echo 'release TXT "2"' >> $zone; done`)
	n.Push()
	n.Pull()
}

// With -v, it prints what a reader of the warnings and of the page sees in the morning.
func TestNightFitsOneScreen(t *testing.T) {
	n := startNight(t)
	primary := n.AwaitPrimary()
	witness := n.Members[(slices.Index(n.Members, primary)+2)%len(n.Members)]

	n.begin("London is lost for 45 seconds")
	n.stopNodes[0]()
	time.Sleep(longerThanWait) // the outage
	n.startNodes(0)
	awaitIncidentLine(t, witness, "incident-ended site-down:lon warning: .*London is down")
	n.awaitCalm()

	n.begin("both sites are lost for 45 seconds")
	n.stopNodes[0]()
	n.stopNodes[1]()
	time.Sleep(longerThanWait) // the outage
	n.startNodes(0, 1)
	awaitIncidentLine(t, witness, "incident-ended name-down critical: .*no live node")
	n.awaitCalm()

	n.begin("the primary " + primary.Name + " is lost for a minute")
	primary.Kill()
	time.Sleep(time.Minute) // the outage
	primary.Start()
	awaitIncidentLine(t, witness, "incident-ended fleet-silent:"+primary.Name)
	n.awaitCalm()

	n.deploy(1)                // a third outage would damp London for minutes
	time.Sleep(longerThanWait) // for a late line
	lines := readIncidentLines(witness)
	if len(lines) > 24 {
		t.Errorf("got %d lines, want at most 24:\n%s", len(lines), strings.Join(lines, "\n"))
	}
	page := html.UnescapeString(witness.MustShell("curl -s http://127.0.0.1:8053/"))
	for _, outage := range []string{"London was down for", "had no live node", "Name server " + primary.Name + " was off"} {
		if !strings.Contains(page, outage) {
			t.Errorf("the page lacks %q, want every outage of the night", outage)
		}
	}
	t.Log("warnings:\n" + strings.Join(regexp.MustCompile(`.*"level":"(WARN|ERROR)".*`).FindAllString(witness.WholeLog(), -1), "\n"))
	t.Log("page:\n" + page)
}

func TestPlannedWorkLogsNoIncident(t *testing.T) {
	n := startNight(t)
	n.deploy(0, 1)
	for _, m := range n.Members {
		n.begin("a reboot of " + m.Name)
		m.Stop()
		time.Sleep(longerThanWait) // the reboot
		m.Start()
		n.awaitCalm()
		time.Sleep(time.Minute) // so that it judges the next reboot
	}
	for _, m := range n.Members {
		if lines := readIncidentLines(m); lines != nil {
			t.Errorf("%s has logged %q, want no incident", m, lines)
		}
	}
}
