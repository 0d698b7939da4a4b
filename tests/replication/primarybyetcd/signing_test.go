package primarybyetcd

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

const quickCheck = `quick._check TXT "v=check2; type=tcp; port=80; every=1s; rise=2"`

// addMailboxes adds imap, which only the primary moves from mailAddress to the second web server.
func (c *cluster) addMailboxes() (stopMail func()) {
	first := c.mailAddress()
	second := c.fleet.Web[1]
	c.clone.Append(zoneFile, "imap A "+first, "imap A "+second, quickCheck,
		fmt.Sprintf(`imap._steer TXT "v=steer2; policy=failover; order=%s,%s; failback=manual; check=quick"`, first, second))
	c.clone.Set(fmt.Sprintf("probe-allow: [10.%d.0.0/16]", c.fleet.Network))
	c.deliver(c.servers...)
	return c.fleet.ServeWeb(first)
}

func (m *machine) stepClock(offset time.Duration) {
	if runtime.GOARCH != "amd64" {
		m.c.Skip("a process's clock can be stepped only on amd64")
	}
	m.c.must(m.SetClock(offset))
}

// awaitClockFlaw waits until a member's status says that another is not ready because of its clock.
func (m *machine) awaitClockFlaw(other *machine) {
	m.c.Helper()
	m.c.await(other.Name+" fails the rehearsal", func() error {
		status, err := m.status()
		if err != nil {
			return err
		}
		for _, s := range status.Role.Servers {
			if s.Name == other.Name && s.Ready == control.ReadyNo && strings.Contains(s.Why, "clock") {
				return nil
			}
		}
		return fmt.Errorf("%s reports %+v", m.Name, status.Role.Servers)
	})
}

// Clocks that jump together do not confirm each other. One that is trusted confirms them, also beyond its own loss.
func TestJumpedClocks(t *testing.T) {
	suite.Extra.Only(t) // in make test, TestJumpIsForgivenIfClocksAgree and TestClockOnTheWire stand for it
	t.Parallel()
	c := newCluster(t, builtIn)
	stopMail := c.addMailboxes()
	c.begin()
	for _, s := range c.servers {
		s.awaitAnswers()
	}
	c.fleet.AwaitAnswer("imap", c.mailAddress())
	ranked := c.ranked(c.awaitProtected())
	primary := ranked[0]
	for _, s := range ranked {
		s.stepClock(48 * time.Hour)
	}
	primary.awaitClockFlaw(ranked[1])
	primary.awaitClockFlaw(ranked[2])
	stopMail()
	c.fleet.AwaitAnswer("imap", c.fleet.Web[1])
	if role, err := c.protectedRole(); err == nil {
		t.Errorf("got %+v, want no protection while no server can sign", role.Takeover)
	}

	primary.MustRun("dnssec", "resign", origin)
	c.awaitProtected()
	primary.kill()
	successor := c.fleet.AwaitPrimary()
	successor.Append(zoneFile, "new A 192.0.2.9")
	c.fleet.AwaitAnswer("new", "192.0.2.9")
}

// The secondaries follow the failovers and failbacks of a primary that cannot sign.
func TestFailoverWithoutSigning(t *testing.T) {
	t.Parallel()
	c := newCluster(t, builtIn)
	stopMail := c.addMailboxes()
	c.omitEtcd() // so that no takeover ends the fault
	c.startServers()
	c.fleet.AwaitAnswer("imap", c.mailAddress())
	for _, s := range c.servers[1:] { // without a first decision in the zone, a secondary would fail over by itself
		c.await(s.Name+" follows the primary's decision", func() error {
			status, err := s.status()
			if err == nil && (len(status.Nodes.Sides) != 1 || status.Nodes.Sides[0].By != control.ByPrimary) {
				return fmt.Errorf("it has the failovers %+v", status.Nodes.Sides)
			}
			return err
		})
	}
	primary := c.servers[0]
	primary.stepClock(48 * time.Hour) // this also stops transfers
	stopMail()
	c.fleet.AwaitAnswer("imap", c.fleet.Web[1])

	c.fleet.ServeWeb(c.mailAddress())
	c.await("the failback is accepted", func() error {
		_, err := primary.Run("failback", "imap."+origin, "--to", c.mailAddress())
		return err
	})
	c.fleet.AwaitAnswer("imap", c.mailAddress())
	if out, _ := primary.Run("dnssec", "status", "--local", origin); !strings.Contains(out, "jumped by 48 hours") {
		t.Errorf("want a refusal to sign with a clock that no member confirms, got:\n%s", out)
	}
}
