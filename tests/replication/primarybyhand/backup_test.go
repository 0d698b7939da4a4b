package primarybyhand

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

// parent starts unbound at the router with the DS of the zone's key, and makes it the resolver of all servers.
func (c *cluster) parent() {
	key, err := c.servers[0].key()
	c.must(err)
	s := c.newServer("unbound", c.fleet.Address(2, 1))
	text := fmt.Sprintf(`
  module-config: iterator
  local-zone: "." static
  local-data: "%s"
`, key.ToDS(dns.SHA256))
	s.LaunchServer(thirdparty.Unbound{Dir: s.Dir, Listen: []string{s.Addr}, Config: text})
	c.await("it has the DS", func(s *server) error {
		r, err := s.ask(origin, dns.TypeDS)
		return cmp.Or(err, unless(r != nil && len(r.Answer) == 1, r))
	}, s)
	c.write("geodns.yaml", strings.Replace(c.common(), "resolver: off", "resolver: "+s.Addr+":53", 1)+c.list())
	for _, s := range c.servers {
		s.MustRun("reload")
	}
}

// awaitSigning waits until geodns dnssec status shows a text.
func (c *cluster) awaitSigning(s *server, text string) {
	c.Helper()
	c.await("the DNSSEC status has "+text, func(s *server) error {
		out, _ := s.Run("dnssec", "status", origin)
		return unless(strings.Contains(out, text), out)
	}, s)
}

// setFleetLink connects or disconnects only the fleet's port.
func (s *server) setFleetLink(up bool) {
	rule := map[bool]string{true: "del", false: "add"}[up]
	for _, direction := range []string{"from", "to"} {
		harness.MustRun(s.c.T, "ip", "rule", rule, direction, s.Addr, "dport", "7946", "blackhole")
	}
}

// The primary returns with a backup that lacks a new key, so its own version is taken out of service.
func TestBackupFromBeforeRollOver(t *testing.T) {
	c, ns1, _, ns3 := newCluster(t)
	c.begin()
	c.parent()
	c.awaitSigning(ns1, origin+": secure")
	ns1.Kill()
	harness.MustRun(t, "cp", "-a", ns1.Path("state"), ns1.Path("backup"))
	ns1.Start()
	ns1.add("before")
	ns3.Kill()
	ns1.MustRun("dnssec", "roll", origin)
	c.awaitSigning(ns1, "wait for ns3 or, if it is retired, remove it from fleet.servers")
	ns3.Start()
	bothKeys := func(s *server) error {
		r, err := s.ask(origin, dns.TypeDNSKEY)
		return cmp.Or(err, unless(r != nil && strings.Count(r.String(), "\tDNSKEY\t257 ") == 2, r))
	}
	c.await("the new key is published", bothKeys)
	ns1.add("rolled")
	ns1.MustRun("drain", "fra")
	c.awaitAnswer("www", "192.0.2.17")

	ns1.Kill()
	ns1.Remove("state")
	c.must(os.Rename(ns1.Path("backup"), ns1.Path("state")))
	ns1.setFleetLink(false) // so that it compares the keys before the versions
	ns1.Start()
	c.awaitAnswer("www", "SERVFAIL", ns1)
	ns1.setFleetLink(true)
	ns1.add("restored")
	c.awaitPrimary(ns1, 2)
	c.await("both keys are published", bothKeys)
	c.awaitAnswer("before", added)
	c.awaitAnswer("rolled", added)
	c.awaitAnswer("www", "192.0.2.17")
	c.write(zoneFile, c.zone("edited A "+added))
	c.awaitAnswer("edited", added)
	if text := c.exports(); text != "" {
		t.Errorf("nothing was lost, but this was exported:\n%s", text)
	}
}
