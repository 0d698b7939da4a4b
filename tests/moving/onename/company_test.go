package onename

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
)

// outside is the site of the machines that the company does not own.
const outside = 9

// company has a domain with visitors at a provider that signs it, and three new machines.
type company struct {
	*testing.T
	*harness.Fleet
	tree     *dnstree.Tree
	provider *dnstree.Server
	resolver *dnstree.Resolver // the one that the fleet asks
	visitors *visitors
	chat     harness.Output
	stopWeb1 func()

	oldWWW     string // the provider's records for www before the move
	providerNS string
	providerDS string
}

func newCompany(t *testing.T) *company {
	needs.Programs(t, "dig", "nsupdate")
	c := &company{T: t, Fleet: harness.NewFleet(t, target, "example.org")}
	c.Clone.MustShell("git clean -qfdx") // the page has its own geodns init
	c.stopWeb1 = c.ServeWeb(c.Web[0])
	c.ServeWeb(c.Web[1])

	c.tree = dnstree.Start(t, c.Address(outside, 1))
	c.provider = c.tree.AddProvider("provider", c.Address(outside, 2))
	c.providerNS = "example.org. NS " + c.provider.Host
	c.oldWWW = "www 1 A " + c.Web[0]
	c.enterAtProvider(c.oldWWW)
	c.tree.Delegate(c.providerNS, c.providerDS)
	c.resolver = c.tree.StartResolver(c.Address(outside, 4), 0) // geodns must see each step, although it takes only seconds
	c.visitors = startVisitors(t, c.tree.StartResolver(c.Address(outside, 3), 48*time.Hour), c.Web)
	return c
}

// The short TTLs make the resolver follow the delegations that it remembers.
const (
	mailRecords     = "@ 1 MX 10 mail\nmail 1 A 192.0.2.25"
	forgottenRecord = "vpn-paris 1 A 192.0.2.99"
)

// enterAtProvider replaces the records that the moves change, and exports the zone.
func (c *company) enterAtProvider(records ...string) {
	c.Helper()
	records = append(records, "@ 1 A "+c.Web[0], mailRecords, forgottenRecord)
	c.providerDS = c.provider.ServeSigned("example.org", records...)
	c.Clone.Write("../export.zone", "$ORIGIN example.org.\n$TTL 3600\n@ SOA provider.org. hostmaster 1 3600 600 604800 3600\n@ NS provider.org.\n")
	c.Clone.Append("../export.zone", records...)
}

// readBlock returns the first code block of a page that contains a text, with the company's addresses.
func (c *company) readBlock(page, part string) string {
	c.Helper()
	text, err := os.ReadFile(project.Path("docs/guide/" + page))
	if err != nil {
		c.Fatal(err)
	}
	local := strings.NewReplacer(
		"git clone git@git.example:dns.git && cd dns\n", "", "ns.provider.example", c.provider.Addr,
		"203.0.113.53", c.Members[2].Addr, "198.51.100.53", c.Members[1].Addr, "192.0.2.53", c.Members[0].Addr,
		"198.51.100.10", c.Web[1], "192.0.2.10", c.Web[0], "198.51.100.0", c.Address(2, 0), "192.0.2.0", c.Address(1, 0))
	for i, block := range strings.Split(string(text), "```") {
		if _, code, _ := strings.Cut(block, "\n"); i%2 == 1 && strings.Contains(code, part) {
			return local.Replace(code)
		}
	}
	c.Fatalf("docs/guide/%s has no code block with %q", page, part)
	return ""
}

// startFleet runs the guide's geodns init for a zone, and returns the delegation that it has printed.
func (c *company) startFleet(zone string) (delegation string) {
	printed := c.Clone.MustShell(c.readBlock("one-name.md", "geodns init "+zone))
	c.Clone.Replace("zones/"+zone+".zone", "check=web", "check=web; ttl=1")
	c.Clone.Set(c.Clone.LocalSettings()...)
	c.Clone.Set(`dnssec: {resolver: "`+c.resolver.Addr+`:53"}`, "probe-allow: ["+c.Address(0, 0)+"/16]",
		"notifications: {wait: 1s, receivers: [{name: chat, url-file: chat.secret.age}]}")
	c.Clone.MustShell("echo " + c.startChat() + " > chat.secret; geodns seal chat.secret")
	c.Start()
	c.awaitWebServers("www." + strings.TrimPrefix(zone, "www."))
	return strings.Join(regexp.MustCompile(`(?m)^\S+\. (A|NS) .*\n`).FindAllString(printed, -1), "")
}

func (c *company) startChat() (url string) {
	listener, err := net.Listen("tcp", c.Web[1]+":0")
	if err != nil {
		c.Fatal(err)
	}
	record := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&c.chat, r.Body) })
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: record, ReadHeaderTimeout: harness.Patience}}
	server.Start()
	c.Cleanup(server.Close)
	return server.URL
}

// await allows for an election, or for the return of a node that a busy machine has taken for dead.
func await(t *testing.T, try func() error) {
	t.Helper()
	if err := harness.Retry(2*time.Minute, 100*time.Millisecond, try); err != nil {
		t.Fatal(err)
	}
}

func (c *company) awaitOnMembers(name, want string) {
	c.Helper()
	for _, m := range c.Members {
		await(c.T, func() error { return m.Expect(name, want) })
	}
}

func (c *company) awaitWebServers(name string) {
	c.Helper()
	c.awaitOnMembers(name, strings.Join(c.Web, " "))
}

// expireCaches stands for the guide's waits between two changes. The fleet's resolver needs them too: it keeps
// a key until the current second ends, and would then reject the answers of a provider with other keys.
func (c *company) expireCaches() {
	c.Helper()
	c.resolver.Flush()
	c.visitors.expireCache()
}

func (c *company) applyChange() {
	c.Helper()
	c.Push()
	c.Pull()
}

// delegations counts the zones in a server's status.
type delegations struct{ Delegated, Undelegated, Faulty, Unknown int }

// awaitDelegations makes all members ask the parents now, and waits for the results.
func (c *company) awaitDelegations(want delegations) {
	c.Helper()
	for _, m := range c.Members {
		m.MustRun("reload")
	}
	for _, m := range c.Members {
		await(c.T, func() error {
			var status struct{ Delegations delegations }
			body, err := m.Get("status")
			if err = cmp.Or(err, json.Unmarshal(body, &status)); err != nil || status.Delegations != want {
				return fmt.Errorf("the status of %s has %+v (%v), want %+v:\n%s", m, status.Delegations, err, want, body)
			}
			return nil
		})
	}
}
