package onename

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/markdown"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"
)

// hoster has customers on BIND and at a provider's BIND, and reads docs/many-domains.md from top to bottom.
// Its ns1 is the old primary, and its ns2 the provider.
type hoster struct {
	*administrator
	domains  []string // of the customers that have the firm's web and mail servers
	mail     []string
	stopMail func()
	clients  *clients
	typed    int // the number of commands so far
}

const (
	customerCount = 40
	transferKey   = `key "xfer.example" { algorithm hmac-sha256; secret "bXVzdCBiZSAzMiByYW5kb20gb2N0ZXRzLCByZWFsbHk="; };` + "\n"
	hostedHead    = "$TTL 300\n@ IN SOA ns1.example.org. hostmaster.example.org. (\n  2026010100 ; serial\n  3600 600 1209600 300 )\n" +
		"  IN NS ns1.example.org.\n  IN NS provider.org.\n"
	hostedWeb  = "  IN A 192.0.2.10\nwww IN CNAME @\n"
	hostedMail = "@ IN MX 10 mail.example.org.\n  IN TXT \"v=spf1 ip4:192.0.2.25 -all\"\n"
	firmHosts  = "ns1 A 192.0.2.53\n"
	// outsideMail is a customer that must keep its mail provider.
	outsideMail = "elsewhere.org"
)

func newHoster(t *testing.T) *hoster {
	needs.Root(t)
	needs.Programs(t, "dig", "rndc", "rndc-confgen", "smtp-sink")
	a := &administrator{T: t, Fleet: harness.NewFleetOf(t, target, "example.org", 3, "")}
	h := &hoster{administrator: a, mail: []string{a.Address(outside, 25), a.Address(outside, 26)}}
	a.Clone.MustShell("git clean -qfdx; git config push.default current; git config maintenance.auto false") // the page has its own geodns init
	a.stopWeb1, h.stopMail = a.ServeWeb(a.Web[0]), h.serveMail(h.mail[0])
	a.ServeWeb(a.Web[1])
	h.serveMail(h.mail[1])
	a.tree = dnstree.Start(t, a.Address(outside, 1))
	a.ns1, a.ns2 = a.newBIND(1), a.newBIND(2)

	page := markdown.Read(t, "docs/many-domains.md", strings.NewReplacer())
	for _, match := range regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```").FindAllStringSubmatch(page, -1) {
		a.blocks = append(a.blocks, h.localize(match[1]))
	}
	h.startBIND()
	h.register(a.ns1.Addr)
	a.resolver = a.tree.StartResolver(a.Address(outside, 3), time.Second) // clients meet each step, although it takes only seconds
	h.clients = startClients(t, a.resolver, h.domains)
	return h
}

// localize replaces the page's addresses with the test's, and moves its domains into the test's registry.
func (h *hoster) localize(text string) string {
	return h.administrator.localize(strings.NewReplacer(
		"203.0.113.80", h.Address(2, 11), "203.0.113.54", h.Members[2].Addr, "192.0.2.25", h.mail[0], "198.51.100.25", h.mail[1],
		"192.0.2.11", h.Address(outside, 11), "shop.example", "customer0.org", "new.example", "new.org",
	).Replace(text))
}

// serveMail runs Postfix's test server on port 25, until stop is called or the test ends.
func (h *hoster) serveMail(address string) (stop func()) {
	harness.MustRun(h.T, "ip", "address", "replace", address, "dev", "lo")
	m := harness.NewMachine(h.T, "mail-"+address, "")
	m.LaunchProgram("smtp-sink", "-u", "nobody", address+":25", "100")
	await(h.T, func() error { return converse(address+":25", "QUIT\r\n", "220 ") })
	return m.Kill
}

// startBIND writes the zones in three styles: with a file of their own, with a shared include, and with one shared file.
func (h *hoster) startBIND() {
	files := map[string]string{"example.org": "db.example.org", outsideMail: "db.elsewhere"}
	texts := map[string]string{
		"db.example.org": hostedHead + hostedWeb + hostedMail + firmHosts + "mail A 192.0.2.25\n",
		"db.elsewhere":   hostedHead + hostedWeb + "@ MX 10 provider.org.\n",
		"db.parked":      hostedHead + hostedWeb + hostedMail,
		"mail.inc":       hostedMail,
	}
	for i := range customerCount {
		name := fmt.Sprintf("customer%d.org", i)
		h.domains, files[name] = append(h.domains, name), "db."+name
		switch i % 3 {
		case 0:
			texts[files[name]] = hostedHead + hostedWeb + hostedMail + fmt.Sprintf("  IN TXT \"token=%d\"\nblog A 192.0.2.99\n", i)
		case 1:
			texts[files[name]] = hostedHead + hostedWeb + "$INCLUDE " + h.ns1.Path("mail.inc") + "\n"
		default:
			files[name] = "db.parked"
		}
	}
	for name, text := range texts {
		h.ns1.Write(name, h.localize(text))
	}
	h.ns1.zone = transferKey
	for name, file := range files {
		h.ns1.zone += fmt.Sprintf("zone %q { type primary; file \"/etc/bind/%s\"; allow-transfer { key xfer.example; };\n"+
			"notify explicit; also-notify { %s key xfer.example; }; };\n", name, file, h.ns2.Addr)
	}
	h.ns1.LaunchServer(h.ns1.configure())
	await(h.T, func() error { return h.ns1.Expect("example.org", h.Web[0]) })
	h.ns2.LaunchServer(h.configureProvider(false, h.ns1.Machine))
	h.awaitOnProvider(h.Web[0], h.listZones()...)
}

func (h *hoster) listZones() []string {
	return append([]string{"example.org", outsideMail}, h.domains...)
}

// configureProvider returns a secondary of all zones, which has BIND's defaults and refuses transfers.
func (h *hoster) configureProvider(followsCatalog bool, primaries ...*harness.Machine) thirdparty.BIND {
	var list string
	for _, m := range primaries {
		list += m.Addr + " key xfer.example; "
	}
	zones := h.listZones()
	options := "allow-transfer { none; }; notify no;"
	if followsCatalog {
		zones = append(zones, "catalog.example")
		options += `catalog-zones { zone "catalog.example" default-primaries { ` + list + "}; };"
	}
	h.ns2.zone = transferKey
	for _, name := range zones {
		h.ns2.zone += fmt.Sprintf("zone %q { type secondary; file \"%[1]s.copy\"; primaries { %s}; };\n", name, list)
	}
	b := h.ns2.configure()
	b.Options += options
	return b
}

func (h *hoster) askProvider(followsCatalog bool) {
	thirdparty.MustPrepare(h.T, h.configureProvider(followsCatalog, h.Members...))
	h.ns2.MustShell("rndc -k rndc.key reconfig")
}

func (h *hoster) awaitOnProvider(want string, names ...string) {
	h.Helper()
	for _, name := range names {
		await(h.T, func() error { return h.ns2.Expect(name, want) })
	}
}

// register delegates all zones, with an address for ns1.
func (h *hoster) register(ns1 string) {
	records := []string{"ns1.example.org. A " + ns1, "provider.org. A " + h.ns2.Addr}
	for _, name := range h.listZones() {
		records = append(records, name+". NS ns1.example.org.", name+". NS provider.org.")
	}
	h.tree.Delegate(records...)
}

// clients visit one domain after the other, and connect to its mail server. Each request has one attempt, at one address.
type clients struct {
	*visitors
	domains []string
}

func startClients(t *testing.T, resolver *dnstree.Resolver, domains []string) *clients {
	c := &clients{&visitors{t: t, resolver: resolver}, domains}
	harness.Repeat(t, 50*time.Millisecond, c.visit)
	return c
}

func (c *clients) visit(round int) {
	c.cache.Lock()
	defer c.cache.Unlock()
	domain := c.domains[round%len(c.domains)]
	hosts, err := c.resolve(domain, dns.TypeMX)
	if c.t.Failed() {
		return
	} else if len(hosts) != 1 {
		c.t.Errorf("%s MX: got %q (%v), want one host", domain, hosts, err)
		return
	}
	for _, r := range [][2]string{{domain, "80"}, {"www." + domain, "80"}, {hosts[0], "25"}} {
		c.lookUps.Add(1)
		if err := c.request(r[0], r[1], round); err != nil {
			c.t.Errorf("a request to %s, port %s, for %s: %v", r[0], r[1], domain, err)
		}
	}
}

func (c *clients) request(host, port string, round int) error {
	addresses, err := c.resolve(host, dns.TypeA)
	if len(addresses) == 0 {
		return fmt.Errorf("no address (error: %v)", err)
	}
	address := net.JoinHostPort(addresses[round/len(c.domains)%len(addresses)], port)
	if port == "80" {
		return converse(address, "GET / HTTP/1.0\r\nHost: "+host+"\r\n\r\n", "HTTP/1.0 200")
	}
	return converse(address, "QUIT\r\n", "220 ")
}

// converse sends a text, and compares the start of the reply.
func converse(address, text, want string) error {
	conn, err := net.DialTimeout("tcp", address, harness.Patience)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(harness.Patience))
	fmt.Fprint(conn, text)
	if reply, err := io.ReadAll(conn); !strings.HasPrefix(string(reply), want) {
		return fmt.Errorf("%s replied %q (error: %v), want %q", address, reply, err, want)
	}
	return nil
}

// awaitRound waits until every domain has had another visit.
func (c *clients) awaitRound() {
	c.t.Helper()
	want := c.lookUps.Load() + int64(3*(len(c.domains)+1))
	await(c.t, func() error {
		if got := c.lookUps.Load(); got < want && !c.t.Failed() {
			return fmt.Errorf("the clients have sent %d requests, want %d", got, want)
		}
		return nil
	})
}

// awaitAddresses waits until the resolver gives these addresses to the web and mail clients of all domains.
func (c *clients) awaitAddresses(web, mail []string) {
	c.t.Helper()
	for _, domain := range c.domains {
		c.awaitAnswer(domain, dns.TypeA, slices.Sorted(slices.Values(web))...)
		c.awaitAnswer("www."+domain, dns.TypeA, slices.Sorted(slices.Values(web))...)
		c.awaitAnswer(domain, dns.TypeMX, "mx.lb.example.org.")
	}
	c.awaitAnswer("mx.lb.example.org", dns.TypeA, mail...)
}
