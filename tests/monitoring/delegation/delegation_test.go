// Package delegation makes mistakes at a real registry and in firewalls, and checks what the guide's fleet tells the person on call.
package delegation

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

// promised is the time within which a mistake must notify.
const promised = 15 * time.Minute

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	_ = flag.Set("test.parallel", "8") // the tests wait for the servers' timers
	os.Exit(harness.Main(m, &target))
}

// company is the guide's fleet below a registry, with a chat.
type company struct {
	*harness.Fleet
	t       *testing.T
	tree    *dnstree.Tree
	primary *harness.Machine
	right   []string // the records at the registry

	mu       sync.Mutex
	messages []message
}

type message struct {
	Incident struct{ ID string }
	body     string
}

// startCompany serves example.org and more domains in org, and returns when all members have seen them delegated.
func startCompany(t *testing.T, labels ...string) *company {
	t.Parallel()
	c := &company{t: t, Fleet: harness.NewFleet(t, target, "example.org")}
	c.tree = dnstree.Start(t, c.Address(9, 1))
	resolver := c.tree.StartResolver(c.Address(9, 3), 5*time.Second)
	c.right = c.listRecords("example")
	for _, label := range labels {
		records := c.listRecords(label)
		c.right = append(c.right, records...)
		c.Clone.Append("zones/"+label+".org.zone", append([]string{"$TTL 60", "@ SOA ns1 hostmaster 1 3600 600 604800 60"}, records...)...)
	}
	c.tree.Delegate(c.right...)
	c.Clone.Write("chat.secret", "http://"+c.openChat(resolver.Addr)+"/\n")
	c.Clone.MustShell("geodns seal chat.secret")
	c.Clone.Set("dnssec: {resolver: "+resolver.Addr+":53}", "probe-allow: [10.0.0.0/8]",
		`zone: {"*": {dnssec: on}, unsigned.org: {dnssec: off}}`, "notifications: {receivers: [{name: chat, url-file: chat.secret.age}]}")
	c.ServeWeb(c.Web[0])
	c.ServeWeb(c.Web[1])
	c.primary = c.Start()
	c.awaitStatus("sees all zones delegated", func(s control.Status) bool {
		return s.Delegations != nil && s.Delegations.Delegated == 1+len(labels)
	})
	return c
}

func (c *company) listRecords(label string) (records []string) {
	for _, m := range c.Members {
		host := m.Name + "." + label + ".org."
		records = append(records, label+".org. NS "+host, host+" A "+m.Addr)
	}
	return records
}

func (c *company) openChat(host string) (address string) {
	listener, err := net.Listen("tcp", host+":0")
	if err != nil {
		c.t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: harness.Patience, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		m := message{body: string(body)}
		_ = json.Unmarshal(body, &m) // a message without an ID fails every wait
		c.mu.Lock()
		defer c.mu.Unlock()
		c.messages = append(c.messages, m)
	})}
	go func() { _ = server.Serve(listener) }()
	c.t.Cleanup(func() { _ = server.Close() })
	return listener.Addr().String()
}

func (c *company) readChat() []message {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.messages)
}

// awaitMessage waits for a message about an incident that has a text in its JSON.
func (c *company) awaitMessage(since time.Time, id, text string) {
	c.t.Helper()
	matches := func(m message) bool { return m.Incident.ID == id && strings.Contains(m.body, text) }
	if !harness.Within(promised-time.Since(since), time.Second, func() bool { return slices.ContainsFunc(c.readChat(), matches) }) {
		c.t.Fatalf("the chat has %v, want a message about %s with %s", c.readChat(), id, text)
	}
	c.t.Logf("%s with %s after at most %s", id, text, time.Since(since).Round(time.Second))
}

func (c *company) awaitEnd(since time.Time, id string) {
	c.t.Helper()
	c.awaitMessage(since, id, `"event":"ended"`)
}

func (c *company) awaitStatus(what string, ok func(control.Status) bool) {
	c.t.Helper()
	for _, m := range c.Running() {
		err := harness.Retry(promised, time.Second, func() error {
			s, err := control.NewClient(m.Socket).Status(c.t.Context(), false)
			if err == nil && !ok(s) {
				return fmt.Errorf("it has the delegations %+v and the problems %v", s.Delegations, s.Problems)
			}
			return err
		})
		if err != nil {
			c.t.Fatalf("timed out waiting until %s %s: %v", m, what, err)
		}
	}
}

func TestMistakesAtTheRegistry(t *testing.T) {
	suite.Waits(t, promised)
	suite.Outages.Only(t)
	c := startCompany(t, "mixed", "typo", "unsigned", "expired", "moved", "bogus")
	records := slices.DeleteFunc(slices.Clone(c.right), func(record string) bool {
		return slices.ContainsFunc([]string{"unsigned.", "expired.", "moved.", "ns2.typo.org. A"},
			func(gone string) bool { return strings.Contains(record, gone) })
	})
	ownDS := c.primary.MustShell("dig +noall +answer @" + c.primary.Addr + " moved.org DNSKEY | dnssec-dsfromkey -2 -f - moved.org")
	c.tree.Delegate(append(records, "mixed NS registry", "ns2.typo A "+c.Address(9, 99), "moved NS registry", ownDS,
		"bogus DS 1 13 2 "+strings.Repeat("ab", 32))...)
	mistaken := time.Now()
	expected := map[string][]string{
		"delegation-wrong":             {"mixed.org", "typo.org"},
		"delegation-lost:unsigned.org": {"unsigned.org"},
		"delegation-lost:expired.org":  {"expired.org"},
		"delegation-lost:moved.org":    {"moved.org"},
		"dnssec-bogus:bogus.org":       {"bogus.org"},
	}
	for id, zones := range expected {
		for _, zone := range zones {
			c.awaitMessage(mistaken, id, zone)
		}
	}
	c.tree.Delegate(c.right...)
	repaired := time.Now()
	for id := range expected {
		c.awaitEnd(repaired, id)
	}
	for _, m := range c.readChat() {
		t.Log(m.body)
		if expected[m.Incident.ID] == nil || strings.Contains(m.body, "example.org") {
			t.Errorf("got %s, want messages only about the mistakes", m.body)
		}
	}
}

// The port is closed on the primary, because no server can test its own.
func TestClosedPort(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{"udp", "tcp"} {
		t.Run(transport, func(t *testing.T) {
			suite.Waits(t, promised)
			suite.Outages.Only(t)
			needs.Programs(t, "nft")
			c := startCompany(t)
			closePort(c.primary, transport)
			c.awaitMessage(time.Now(), "delegation-server-silent", "over "+strings.ToUpper(transport)+".")
			c.primary.MustShell("nft delete table ip wall")
			c.awaitEnd(time.Now(), "delegation-server-silent")
		})
	}
}

func closePort(m *harness.Machine, transport string) {
	m.MustShell("nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; }; " +
		"add rule ip wall in iif != lo " + transport + " dport 53 drop'")
}

func TestPortClosedEverywhereIsOnePage(t *testing.T) {
	suite.Waits(t, promised)
	suite.Outages.Only(t)
	needs.Programs(t, "nft")
	var labels []string
	for i := range 59 {
		labels = append(labels, fmt.Sprint("customer", i))
	}
	c := startCompany(t, labels...)
	c.primary.Kill()
	c.AwaitPrimary()
	c.primary.Start()
	c.AwaitProtected()
	earlier := len(c.readChat())
	c.tree.Delegate(slices.DeleteFunc(slices.Clone(c.right), func(record string) bool { return strings.Contains(record, "customer7.") })...)
	for _, m := range c.Members {
		closePort(m, "udp")
	}
	closed := time.Now()
	want := []string{"name-servers-failing", "delegation-lost:customer7.org"}
	c.awaitMessage(closed, want[0], "CRITICAL")
	for _, m := range c.Members {
		m.MustShell("nft delete table ip wall")
	}
	c.awaitEnd(time.Now(), want[0])
	for _, m := range c.readChat()[earlier:] {
		t.Log(m.body)
		if strings.Contains(m.body, "CRITICAL") && !slices.Contains(want, m.Incident.ID) {
			t.Errorf("got %s, want no pages but %q", m.body, want)
		}
	}
}

func TestRebootAndLostSiteAreNoFaults(t *testing.T) {
	suite.Waits(t, promised)
	suite.Outages.Only(t)
	c := startCompany(t, "later")
	c.primary.Stop()
	c.reloadAll() // so that a check meets the stopped server
	c.primary.Start()
	lost := c.AwaitProtected()
	harness.MustRun(t, "ip", "link", "set", fmt.Sprintf("c%d%s", c.Network, lost.Name), "down")
	c.reloadAll()

	// A false alarm would come before the end of a real one that begins later.
	c.tree.Delegate(c.listRecords("example")...)
	c.awaitMessage(time.Now(), "delegation-lost:later.org", "later.org")
	c.tree.Delegate(c.right...)
	c.awaitEnd(time.Now(), "delegation-lost:later.org")
	for _, m := range c.readChat() {
		if m.Incident.ID != "delegation-lost:later.org" && strings.Contains(m.body, "delegation") {
			t.Errorf("got %s, want no other message about the delegation", m.body)
		}
	}
}

func (c *company) reloadAll() {
	for _, m := range c.Running() {
		m.MustRun("reload")
	}
}

func TestLossIsKnownAfterATakeoverAndARebuild(t *testing.T) {
	suite.Extra.Only(t) // package service/delegation simulates the same
	c := startCompany(t)
	c.primary.Kill()
	c.primary.Remove("state")
	c.tree.Delegate()
	c.AwaitPrimary()
	c.primary.Start()
	c.reloadAll()
	c.awaitStatus("reports the loss", func(s control.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p problem.Problem) bool { return p.Code == problem.DelegationLost && !p.Unready })
	})
}
