package pager

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

const (
	quietCustomers    = `zone: {"*": {dnssec: on, critical: false}, example.org: {critical: true}}`
	criticalCustomers = `zone: {"*": {dnssec: on}}`
)

// The pauses let some deploys meet nodes that are up, and others nodes whose recovery is damped.
func TestHostingDeploysPageNobody(t *testing.T) {
	suite.Waits(t, 20*time.Minute)
	suite.Outages.Only(t)
	c := startCompany(t, quietCustomers)
	c.breakApplication()
	c.expectPages("a broken application")
	c.chat.Reset()
	for range 6 {
		c.deploy()
		time.Sleep(longerThanWait) // for a message to become due
	}
	c.awaitRecovery()
	c.expectPages("six deploys")
	if got := c.chat.String(); strings.Count(got, "\n") > 2 {
		t.Errorf("six deploys caused these messages, want at most two:\n%s", got)
	}
}

func TestHostingPagesOnlyForOutages(t *testing.T) {
	suite.Waits(t, 30*time.Minute)
	suite.Outages.Only(t)
	c := startCompany(t, quietCustomers)
	c.breakApplication()
	c.expireDomain()

	c.AwaitProtected().MustRun("drain", c.Web[0], "--for", "1h")
	c.AwaitAnswer("www", c.Web[1])
	c.expectPages("a drain")
	primary := c.AwaitProtected()
	primary.MustRun("undrain", c.Web[0])
	c.awaitStatus("has no drain", func(s control.Status) bool { return len(s.Nodes.Drains) == 0 })
	primary.Stop()
	time.Sleep(longerThanWait) // the reboot
	primary.Start()
	c.AwaitProtected()
	c.expectPages("a reboot, and the faults of two customers")
	c.expectOnePagePerOutage()
	c.awaitMessage("started delegation-lost:customer2.org")
}

func TestHostingPagesBesideOpenAlerts(t *testing.T) {
	suite.Waits(t, 30*time.Minute)
	suite.Outages.Only(t)
	c := startCompany(t, criticalCustomers)
	c.breakApplication()
	c.expectPages("a broken application", "firing critical name-down")
	c.expireDomain()
	c.AwaitProtected().Kill()
	c.AwaitPrimary()
	c.expectPages("an expired domain and a takeover", "firing critical delegation-lost")
	c.expectOnePagePerOutage()
}

// expectOnePagePerOutage also fails if an alert of a customer is resolved meanwhile.
func (c *company) expectOnePagePerOutage() {
	c.closePort() // first, because it pages only after five minutes
	for _, node := range c.nodes {
		node.Kill()
	}
	c.expectPages("the death of all web nodes", "firing critical name-down")
	c.expectPages("the closed port", "firing critical name-servers-failing")
	for _, node := range c.nodes {
		c.startNginx(node)
	}
	c.expectPages("the repair", "resolved critical name-down")
}
