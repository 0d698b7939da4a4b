package innocent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/thirdparty"
)

const (
	mainZone = "example.org"
	secret   = "aW5ub2NlbnQgYWN0cywgYW5kIG5vIHNlY3JldCBhdCBhbGw="
)

type setup struct {
	members             int
	fleet, signed, bind bool
	// formerSerial is that of the copy which BIND has from before the first install, or 0.
	formerSerial uint32
}

// company is an operator's clone, with the name servers, a registry and a chat.
type company struct {
	*harness.Fleet
	setup
	t      *testing.T
	random *rand.Rand

	tree      *dnstree.Tree
	secondary *harness.Machine // BIND, or nil
	chat      chat
	// Only the insider may query private zones.
	insider, outsider string

	count     int               // makes names and addresses unique
	entries   map[string]string // the settings below "zone" in geodns.yaml
	domains   []string          // those that the registry delegates
	drained   string            // an address, or ""
	challenge string            // the token in the main zone, or ""
	launched  []string          // the zones that have been opened
	inService bool              // all zones have "alias: in-service"
	mailSite  int               // the number of the mailboxes' active site
	relayHost int               // how often the mail servers have been renumbered
	mailHost  int               // how often the mailboxes have been renumbered
	aliases   map[question]bool // those of the last commit that an ALIAS answers
	asked     map[question]bool // all that have ever had an answer
}

func pick[T comparable](random *rand.Rand, list ...T) (none T) {
	if len(list) == 0 {
		return none
	}
	return list[random.IntN(len(list))]
}

func (c *company) nextNumber() int {
	c.count++
	return c.count
}

// startCompany returns once the set-up has been judged. previous is the servers' binary until an upgrade, or "".
func startCompany(t *testing.T, s setup, random *rand.Rand, previous string) *company {
	t.Logf("set-up: %+v", s)
	flags, defaults := "", "drift: refuse, updates: [{key: acme., acme: true}]"
	if s.signed {
		flags = "--dnssec"
		defaults += ", dnssec: on"
	}
	c := &company{
		Fleet: harness.NewFleetOf(t, target, mainZone, s.members, flags), setup: s, t: t, random: random,
		entries: map[string]string{"*": defaults}, domains: []string{mainZone}, asked: map[question]bool{},
	}
	c.insider = c.addAddress()
	c.outsider = c.addAddress()
	c.tree = dnstree.Start(t, c.Address(9, 1))
	c.writeMainZone()
	c.writeConfiguration()
	if s.bind {
		c.addSecondary()
	}
	c.Push()
	c.startMembers(cmp.Or(previous, target.Binary))
	c.delegateDomains()
	c.Members[0].MustRun("notifications", "test")
	if got := c.chat.takeMessages(); len(got) == 0 {
		t.Fatal("the chat has no message, want the test message")
	}
	c.judge()
	return c
}

// addAddress gives the test another address, which all name servers can reach.
func (c *company) addAddress() string {
	address := c.Address(8, c.nextNumber())
	harness.MustRun(c.t, "ip", "address", "add", address+"/32", "dev", "lo")
	return address
}

func (c *company) writeMainZone() {
	c.cutLines(c.ZoneFile, `www +30 A .*`) // those nodes are at sites that a lone server lacks
	c.Web = nil
	for range 4 {
		c.writeNode()
	}
	c.Clone.Append("zones/office.inc", c.makeHosts(30)...)
	c.Clone.Append(c.ZoneFile, "@ 30 ALIAS www", "@ MX 10 IN.MAIL.EXAMPLE.NET.", "$INCLUDE office.inc")
}

func (c *company) writeConfiguration() {
	if !c.fleet {
		c.Clone.Set("fleet:", fmt.Sprintf("listen: [%q]", c.Members[0].Addr+":53"))
	}
	resolver := c.tree.StartResolver(c.Address(9, 2), 0)
	c.Clone.Set("probe-allow: [10.0.0.0/8]", "keys: [{file: acme.key}, {file: xfer.key}]",
		fmt.Sprintf("dnssec: {resolver: %q}", resolver.Addr+":53"), "notifications: {receivers: [{name: chat, url-file: chat.secret}]}")
	c.writeEntries()
	url := c.chat.start(c.t, c.outsider)
	for _, m := range append([]*harness.Machine{c.Clone}, c.Members...) {
		m.Write("chat.secret", url)
		for _, key := range []string{"acme", "xfer"} {
			m.Write(key+".key", fmt.Sprintf("key %q { algorithm hmac-sha256; secret %q; };\n", key, secret))
		}
	}
}

func (c *company) writeEntries() {
	text := "zone:"
	for _, name := range slices.Sorted(maps.Keys(c.entries)) {
		text += fmt.Sprintf("\n  %q: {%s}", name, c.entries[name])
	}
	c.Clone.Set(text)
}

func (c *company) startMembers(binary string) {
	c.Install(c.Members...)
	for _, m := range c.Members {
		m.InstallBinary(binary)
		m.Launch()
	}
	for _, m := range c.Members {
		m.AwaitStart()
	}
	if c.fleet && c.members < 3 {
		c.await(func() error { // it needs to hear the other member first
			_, err := c.Members[0].Run("promote")
			return err
		})
	}
}

// addSecondary starts BIND, which has the main zone in its configuration, and learns of the others from a catalog.
func (c *company) addSecondary() {
	c.secondary = c.NewMachine(4)
	c.Clone.Append(c.ZoneFile, "@ NS ns4", "ns4 A "+c.secondary.Addr)
	c.Clone.Set("catalog: {produce: catalog.example}",
		fmt.Sprintf(`transfer: {allow: ["key:xfer."], notify: [{to: %q, key: xfer.}]}`, c.secondary.Addr))
	if c.formerSerial != 0 {
		c.secondary.Append("main.copy", fmt.Sprintf("@ 3600 SOA ns1 hostmaster %d 3600 600 1209600 60", c.formerSerial))
		for q, data := range c.readCommit() {
			for _, text := range data {
				c.secondary.Append("main.copy", q.name+" "+text)
			}
		}
	}
	c.startSecondary()
}

func (c *company) startSecondary() {
	var primaries string
	for _, m := range c.Members {
		primaries += m.Addr + " key xfer; "
	}
	c.secondary.LaunchServer(thirdparty.BIND{
		Dir: c.secondary.Dir, Listen: []string{c.secondary.Addr},
		Options: `notify no; masterfile-format text; allow-transfer { key xfer; };
			catalog-zones { zone "catalog.example" default-primaries { ` + primaries + `} min-update-interval 1; };`,
		Config: c.Clone.Read("xfer.key") + fmt.Sprintf(`zone "catalog.example" { type secondary; file "catalog.copy"; primaries { %s}; };
			zone %q { type secondary; file "main.copy"; primaries { %[1]s}; };`, primaries, mainZone),
	})
	harness.Await(c.t, "BIND has started", func() bool { return strings.Contains(c.secondary.Log(), "all zones loaded") }, c.secondary.Log)
}

func (c *company) listNameServers() []*harness.Machine {
	if c.secondary == nil {
		return c.Members
	}
	return append(slices.Clone(c.Members), c.secondary)
}

func (c *company) makeNS(zone string) (records []string) {
	for _, m := range c.listNameServers() {
		records = append(records, zone+". NS "+m.Name+"."+mainZone+".")
	}
	return records
}

// delegateDomains updates the registry, once the servers answer.
func (c *company) delegateDomains() {
	c.await(c.checkAnswers)
	var records []string
	for _, m := range c.listNameServers() {
		records = append(records, m.Name+"."+mainZone+". A "+m.Addr)
	}
	for _, domain := range c.domains {
		records = append(records, c.makeNS(domain)...)
	}
	c.tree.Delegate(records...)
}

func (c *company) findPrimary() *harness.Machine {
	if !c.fleet {
		return c.Members[0]
	}
	return c.AwaitPrimary()
}

func (c *company) await(check func() error) {
	c.t.Helper()
	c.must(harness.Retry(90*time.Second, 300*time.Millisecond, check))
}

func (c *company) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// chat is a receiver of notifications.
type chat struct {
	mu       sync.Mutex
	messages []message
	// openings counts the zones that were opened on purpose, and whose notice has yet to arrive. It can come several acts later.
	openings int
}

type message struct {
	Event, Text string
	Incident    control.Incident
}

func (ch *chat) start(t *testing.T, address string) (url string) {
	listener, err := net.Listen("tcp", address+":0")
	if err != nil {
		t.Fatal(err)
	}
	receive := func(_ http.ResponseWriter, r *http.Request) {
		var m message
		if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
			return // the sender was killed
		}
		ch.mu.Lock()
		defer ch.mu.Unlock()
		if m.Incident.Kind == control.KindOpened && ch.openings > 0 {
			ch.openings--
			return
		}
		ch.messages = append(ch.messages, m)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(receive)}}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

func (ch *chat) expectOpening() {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	ch.openings++
}

func (ch *chat) takeMessages() []message {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	list := ch.messages
	ch.messages = nil
	return list
}
