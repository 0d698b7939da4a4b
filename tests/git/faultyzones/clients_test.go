package faultyzones

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"
)

// outcome is what a client gets for a service: one of these, a response code, or a result of SPF.
type outcome string

const (
	works outcome = "works"
	bogus outcome = "bogus"
)

// client is a validating unbound that knows only the test's name server.
type client struct {
	t       *testing.T
	machine *harness.Machine
	config  string
}

const clientConfig = `
  outgoing-interface: %s
  trust-anchor-signaling: no
  infra-cache-min-rtt: 2000 # a server on a busy machine is not down
  discard-timeout: 0
  local-zone: "test." static
  local-data: '` + outsideSPF + `. TXT "v=spf1 ip4:` + mailAddress + ` -all"'
`

func newClient(t *testing.T, name, address string) *client {
	needs.Programs(t, "unbound")
	harness.MustRun(t, "ip", "address", "replace", address, "dev", "lo")
	machine := harness.NewMachine(t, name, "")
	machine.Addr = address
	return &client{t: t, machine: machine, config: fmt.Sprintf(clientConfig, address)}
}

// addStub sends the queries for a zone to a server.
func (c *client) addStub(zone, server string) {
	c.config += fmt.Sprintf("stub-zone:\n  name: %q\n  stub-addr: %s\n", zone, server)
}

func (c *client) addOption(key, value string) {
	c.config += fmt.Sprintf("server:\n  %s: %q\n", key, value)
}

// restart empties all caches. A reload would keep that of lame servers.
func (c *client) restart() {
	c.machine.Kill()
	c.machine.LaunchServer(thirdparty.Unbound{Dir: c.machine.Dir, Listen: []string{c.machine.Addr}, Config: c.config})
	harness.Await(c.t, "unbound answers", func() bool {
		_, err := c.exchange(newQuery("localhost", dns.TypeA), c.machine.Addr)
		return err == nil
	})
}

func newQuery(name string, qtype uint16) *dns.Msg {
	query := new(dns.Msg).SetQuestion(dns.Fqdn(name), qtype).SetEdns0(1232, false)
	query.AuthenticatedData = true
	return query
}

// exchange sends a query from the client's address.
func (c *client) exchange(query *dns.Msg, server string) (*dns.Msg, error) {
	dialer := &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(c.machine.Addr)}}
	sender := dns.Client{Timeout: harness.Patience, Dialer: dialer}
	response, _, err := sender.Exchange(query, net.JoinHostPort(server, "53"))
	return response, err
}

func (c *client) mustExchange(query *dns.Msg, server string) *dns.Msg {
	c.t.Helper()
	response, err := c.exchange(query, server)
	if err != nil {
		c.t.Fatalf("%s asked %s for %v: %v", c.machine, server, query.Question, err)
	}
	return response
}

func findRecord[T dns.RR](response *dns.Msg) (record T, found bool) {
	for _, rr := range response.Answer {
		if record, found = rr.(T); found {
			break
		}
	}
	return record, found
}

// resolve asks unbound, and returns the first record of the type T.
func resolve[T dns.RR](c *client, name string, qtype uint16) (T, outcome) {
	query := newQuery(name, qtype)
	response := c.mustExchange(query, c.machine.Addr)
	record, found := findRecord[T](response)
	if found {
		return record, works
	}
	if response.Rcode == dns.RcodeServerFailure {
		query.CheckingDisabled = true
		if c.mustExchange(query, c.machine.Addr).Rcode != dns.RcodeServerFailure {
			return record, bogus
		}
	}
	if response.Rcode == dns.RcodeSuccess {
		return record, "NODATA"
	}
	return record, outcome(dns.RcodeToString[response.Rcode])
}

func (c *client) visit(name string) outcome {
	_, result := resolve[*dns.A](c, name, dns.TypeA)
	return result
}

func (c *client) mailTo(domain string) outcome {
	mx, result := resolve[*dns.MX](c, domain, dns.TypeMX)
	if result != works {
		return result
	}
	return c.visit(mx.Mx)
}

func (c *client) validates(name string) bool {
	return c.mustExchange(newQuery(name, dns.TypeA), c.machine.Addr).AuthenticatedData
}

// receiver is pyspf. One process serves a whole test, because its start costs more than all checks.
type receiver struct {
	t       *testing.T
	domains io.Writer
	results *bufio.Scanner
}

func startReceiver(t *testing.T, resolver string) *receiver {
	const python = "/usr/bin/python3" // another Python on the PATH lacks Debian's modules
	needs.Programs(t, python, "/usr/lib/python3/dist-packages/spf.py")
	cmd := exec.CommandContext(t.Context(), python, "-W", "ignore", "testdata/receiver.py", resolver, mailAddress)
	cmd.Stderr = os.Stderr
	domains, err := cmd.StdinPipe()
	must(t, err)
	results, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context kills it
	return &receiver{t: t, domains: domains, results: bufio.NewScanner(results)}
}

// check judges a mail that the shared mail host sends for a domain.
func (r *receiver) check(domain string) outcome {
	if _, err := fmt.Fprintln(r.domains, domain); err != nil || !r.results.Scan() {
		r.t.Fatalf("pyspf gave no result for %s (error: %v)", domain, err)
	}
	if r.results.Text() == "pass" {
		return works
	}
	return outcome(r.results.Text())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
