package reboots

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	privateName    = "db.corp.example."
	privateAddress = "192.0.2.77"
)

// The members go from the previous release to this build one at a time, while a private zone, a drain, a moved failover
// and a key change are in force. With restarts, the fleet's role moves too.
func TestUpgradeInTurn(t *testing.T) {
	t.Parallel()
	previous := suite.Previous(t)
	for _, l := range []layout{pair, guideFleet} {
		for _, way := range []string{"upgrade", "restart"} {
			t.Run(string(l)+"-"+way, func(t *testing.T) {
				suite.Extra.Case(t, previous != "") // TestOneReboot stays
				t.Parallel()
				startCompany(t, l, previous).upgradeInTurn(previous, way == "restart")
			})
		}
	}
}

func (c *company) upgradeInTurn(previous string, restarts bool) {
	serveSecure(c)
	c.addPrivateZone()
	c.watchPrivateZone()
	c.moveMailboxes()
	c.run("drain", c.Web[0])
	c.expect("www", c.Web[1])
	keyChange := replaceKey().steps
	for _, s := range keyChange[:2] {
		s.do(c)
	}
	before := c.readSigning()
	install := func(m *harness.Machine, binary string) {
		c.awaitSafe()
		m.InstallBinary(binary)
		if restarts {
			m.Restart()
		} else {
			c.upgrade(m)
		}
		c.awaitSafe()
		c.expectSigning(before.String())
		c.judge()
		c.awaitPrivateZone()
	}
	for _, m := range slices.Backward(c.Members) { // the primary comes last
		install(m, target.Binary)
	}
	// A secondary goes back, and is upgraded again.
	secondary := c.Members[(slices.Index(c.Members, c.AwaitPrimary())+1)%len(c.Members)]
	install(secondary, previous)
	install(secondary, target.Binary)

	c.promote(secondary)
	c.expectSigning(before.String())
	for _, s := range keyChange[2:] {
		s.do(c)
		c.judge()
	}
}

// moveMailboxes leaves a name with failback=manual on its second choice, while its first one works again.
func (c *company) moveMailboxes() {
	first, second := c.Address(9, 11), c.Address(9, 12)
	c.Clone.MustShell(fmt.Sprintf("ip address add %s dev lo; ip address add %s dev lo", first, second))
	stopFirst := c.ServeWeb(first)
	c.ServeWeb(second)
	c.Clone.Set(fmt.Sprintf("probe-allow: [10.%d.0.0/16]", c.Network))
	c.apply()
	c.Clone.Append(zoneFile, "imap 30 A "+first, "imap 30 A "+second,
		`one._site TXT "v=site1; net=`+first+`/32"`, `two._site TXT "v=site1; net=`+second+`/32"`,
		`imap._steer TXT "v=steer2; policy=failover; order=one,two; failback=manual; check=http"`)
	c.apply()
	c.expect("imap", first)
	stopFirst()
	c.expect("imap", second)
	c.ServeWeb(first)
}

// addPrivateZone admits the members' sites.
func (c *company) addPrivateZone() {
	c.Clone.Set(fmt.Sprintf(`zone: {"*": {dnssec: on}, corp.example: {dnssec: off, query-allow: [10.%d.0.0/22]}}`, c.Network))
	c.apply()
	const file = "zones/corp.example.zone"
	c.Clone.Write(file, "$TTL 300\n@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60\n")
	c.Clone.Append(file, append(c.listServers("corp.example"), privateName+" A "+privateAddress)...)
	c.apply()
	c.awaitPrivateZone()
}

func (c *company) awaitPrivateZone() {
	for _, m := range c.Members {
		c.await(func() error { return m.Expect(privateName, privateAddress) })
	}
}

// watchPrivateZone lets an outsider ask each member until the test ends.
func (c *company) watchPrivateZone() {
	outsider := dns.Client{Timeout: time.Second, Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(c.visitor.Addr)}}}
	var asking sync.WaitGroup
	c.t.Cleanup(asking.Wait)
	for _, m := range c.Members {
		asking.Go(func() {
			var replies, leaks int
			for c.t.Context().Err() == nil {
				if r, _, err := outsider.Exchange(new(dns.Msg).SetQuestion(privateName, dns.TypeA), m.Addr+":53"); err == nil {
					replies++
					leaks += len(r.Answer)
				}
				time.Sleep(20 * time.Millisecond) // paces the outsider
			}
			if replies == 0 || leaks > 0 {
				c.t.Errorf("%s gave an outsider %d private records in %d replies, want replies without any", m, leaks, replies)
			}
		})
	}
}
