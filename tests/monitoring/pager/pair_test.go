package pager

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/tests/harness"
)

// pair is a primary in lon and a secondary in nyc, with a chat, and the failover box.example.org.
type pair struct {
	*harness.Fleet
	t        *testing.T
	ns1, ns2 *harness.Machine
	stopLon  func()
	stopNYC  func()

	mu       sync.Mutex
	messages []string
}

func startPair(t *testing.T, tag string) *pair {
	p := prepareSites(t, 2, tag)
	p.startByHand()
	return p
}

// prepareSites starts no name server. It also serves for a lone server, and for three with automatic takeover.
func prepareSites(t *testing.T, members int, tag string) *pair {
	t.Parallel()
	p := prepareFleet(t, members)
	p.Clone.Replace(p.ZoneFile, "type=http; path=/", "type=tcp; port=80; every=1s; rise=1")
	p.Clone.Append(p.ZoneFile, "box 30 A "+p.Web[0], "box 30 A "+p.Web[1],
		`box._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web; `+tag+`"`)
	return p
}

// prepareFleet adds the chat and the two sites to the fleet of the guide, and starts its web servers.
func prepareFleet(t *testing.T, members int) *pair {
	f := harness.NewFleet(t, target, "example.org")
	p := &pair{Fleet: f, t: t, ns1: f.Members[0], ns2: f.Members[1], stopLon: f.ServeWeb(f.Web[0]), stopNYC: f.ServeWeb(f.Web[1])}
	chat := f.Address(3, 1) + ":8065"
	serveHTTP(t, chat, p.receive)
	for _, m := range f.Members[members:] {
		f.Clone.MustShell("sed -i '/" + m.Name + "/d; /etcd:/d' geodns.yaml zones/*.zone")
	}
	f.Members = f.Members[:members]
	f.Clone.MustShell("echo http://" + chat + " >chat.secret; geodns seal chat.secret")
	f.Clone.Set("notifications: {wait: 2s, receivers: [{name: chat, url-file: chat.secret.age}]}")
	for i, site := range []string{"lon", "nyc"} {
		f.Clone.Append(f.ZoneFile, fmt.Sprintf(`%s._site TXT "v=site1; net=%s/24"`, site, f.Address(i+1, 0)))
	}
	return p
}

// startByHand starts one or two members, and makes ns1 the primary.
func (p *pair) startByHand() {
	p.Push()
	p.Install(p.Members...)
	for _, m := range p.Members {
		m.Start()
	}
	p.awaitOutput(p.ns1, "promote", "is (already )?the primary")
	p.awaitNodes()
	if len(p.Members) > 1 {
		p.ns1.MustRun("status", "--wait-safe=90s") // a pair's first key can arrive after the zone
	}
}

func (p *pair) awaitNodes() {
	for _, m := range p.Members {
		p.awaitOutput(m, "status", "2 up, 0 down")
	}
	p.AwaitAnswer("box", p.Web[0])
}

func (p *pair) receive(body []byte) {
	var m struct{ Text string }
	_ = json.Unmarshal(body, &m) // awaitMessage shows an empty text
	p.mu.Lock()
	defer p.mu.Unlock()
	p.messages = append(p.messages, strings.ReplaceAll(m.Text, "`", ""))
}

// awaitMatch returns the last group of a pattern, once one of the texts matches.
func (p *pair) awaitMatch(pattern string, read func() []string) string {
	p.t.Helper()
	want := regexp.MustCompile("(?s)" + pattern)
	var got []string
	found := -1
	if !harness.Within(2*time.Minute, 500*time.Millisecond, func() bool {
		got = read()
		found = slices.IndexFunc(got, want.MatchString)
		return found >= 0
	}) {
		p.t.Fatalf("got\n%s\nwant %q", strings.Join(got, "\n\n"), pattern)
	}
	return want.FindStringSubmatch(got[found])[want.NumSubexp()]
}

func (p *pair) awaitMessage(pattern string) string {
	p.t.Helper()
	return p.awaitMatch(pattern, p.readMessages)
}

func (p *pair) readMessages() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.messages)
}

func (p *pair) awaitOutput(m *harness.Machine, command, pattern string) {
	p.t.Helper()
	p.awaitMatch(pattern, func() []string {
		out, _ := m.Run(strings.Fields(command)...) // an incident changes the exit code
		return []string{out}
	})
}

// expectOutput ignores the exit code, because that of a drill depends on timing.
func (p *pair) expectOutput(m *harness.Machine, command, pattern string) {
	p.t.Helper()
	out, _ := m.Run(strings.Fields(command)...)
	if !regexp.MustCompile("(?s)" + pattern).MatchString(out) {
		p.t.Errorf("geodns %s printed\n%s\nwant %q", command, out, pattern)
	}
}

func TestPageHoldsTheSwitch(t *testing.T) {
	p := startPair(t, "failover=manual")
	p.stopLon()
	p.ns1.Kill()
	command := p.awaitMessage(`^CRITICAL.*First check lon from outside.*\n([^\n]*failback box.example.org --to nyc --local[^\n]*)`)
	p.awaitOutput(p.ns2, "status --short", "failback box.example.org --to nyc --local.*The primary is lost|The primary is lost.*--to nyc --local")
	if out := p.ns2.MustRun("promote", "--dry-run"); strings.Contains(out, "would move") {
		t.Errorf("the dry run printed %q, want no move", out)
	}
	p.AwaitAnswer("box", p.Web[0])
	p.ns2.MustShell(command)
	p.AwaitAnswer("box", p.Web[1])
}

func TestPlannedWorkWaitsForAPerson(t *testing.T) {
	p := startPair(t, "failover=manual")
	p.expectOutput(p.ns1, "drill plan --lose lon", `box.example.org. A: waits for a person, as intended`)
	p.expectOutput(p.ns1, "drill run --fleet --lose lon --how refused --for 10s", `\nbox[^\n]*waits for a person\n.*in a real outage`)
	p.AwaitAnswer("box", p.Web[0])
	p.ns1.MustRun("drain", "lon", "--force")
	p.awaitMessage(`^WARNING.*stays at lon.*drained.*failback box.example.org --to nyc`)
}

// Regression: users stayed on the standby after a move whose cause sent no message. A drill is such a cause.
func TestAutomaticMoveIsReported(t *testing.T) {
	p := startPair(t, "failback=manual")
	p.expectOutput(p.ns1, "drill run --fleet --lose lon --how refused --for 20s",
		`in a real outage of lon:\n! box.example.org. A: waits for a person, because the primary is lost too`)
	p.awaitMessage(`^NOTICE.*box.example.org is still failed over.*failback box.example.org`)
	p.ns1.MustRun("failback", "box.example.org", "--to", "nyc")
	p.awaitMessage(`^ENDED.*still failed over`)
	p.stopNYC()
	p.AwaitAnswer("box", p.Web[0])
	p.ServeWeb(p.Web[1])
	p.awaitMessage(`^NOTICE.*box.example.org has failed over from the choice that an operator had made`)
}

// Regression: after a cut link, the advice to promote sent users to both sites without a warning.
func TestPromotionOfAPairIsExplained(t *testing.T) {
	p := startPair(t, "failback=manual")
	p.ns1.Kill()
	p.stopLon()
	p.awaitOutput(p.ns2, "status --short", `First check ns1 and its site from outside\..*do not promote.*geodns promote`)
	p.awaitOutput(p.ns2, "promote --dry-run", "from outside.*box.example.org. would move from lon to nyc")
	p.Clone.Append(p.ZoneFile, "pushed A 192.0.2.77")
	p.Push()
	p.Pull()
	if out := p.ns2.MustRun("promote"); strings.Contains(out, "is not loaded") {
		t.Errorf("after a pull, geodns promote printed %q, want the file loaded", out)
	}
	p.AwaitAnswer("pushed", "192.0.2.77")
	p.AwaitAnswer("box", p.Web[1])
}

func TestPromotionHoldsAnOutdatedCheckout(t *testing.T) {
	p := startPair(t, "failback=manual")
	p.Pull()
	p.Clone.Append(p.ZoneFile, "pushed A 192.0.2.77")
	p.Push()
	if _, err := p.ns1.RunWithConfig("pull"); err != nil {
		t.Fatal(err)
	}
	p.AwaitAnswer("pushed", "192.0.2.77")
	p.expectOutput(p.ns2, "promote", "is not loaded")
	p.AwaitAnswer("pushed", "192.0.2.77")
}
